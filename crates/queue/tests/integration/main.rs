//! Tests of the state machine through the public API.

mod channels;
mod encrypted_bodies;
mod fifo_queues;
mod group_bootstrap;
mod groups;
mod matching_queues;
mod pending_changes;
mod receive_size;
mod script_arguments;
mod script_events;
mod scripts;
mod standard_model;
mod standard_queues;
mod work_budget;
