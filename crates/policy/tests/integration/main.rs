//! Tests of access policies through the public API.

mod decisions;
mod parsing;
mod stored_policies;
