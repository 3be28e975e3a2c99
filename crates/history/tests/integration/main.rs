//! What the judge takes for a broken promise, what it must not, and how fast it is.

mod builder;
mod fifo;
mod speed;
mod standard;
