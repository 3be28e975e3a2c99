//! Tests that the judge reports every violation, accepts every valid history, and is fast.

mod builder;
mod duplicates;
mod fifo;
mod late_requests;
mod lines;
mod progress;
mod speed;
mod standard;
