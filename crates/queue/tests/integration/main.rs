//! Tests of the state machine through the public API.

mod channels;
mod encrypted_bodies;
mod fifo_queues;
mod filter_results;
mod group_bootstrap;
mod groups;
mod pending_changes;
mod receive_size;
mod replay;
mod replay_cases;
mod script_arguments;
mod script_events;
mod scripts;
mod standard_model;
mod standard_queues;
mod withdrawn_grants;
mod work_budget;
