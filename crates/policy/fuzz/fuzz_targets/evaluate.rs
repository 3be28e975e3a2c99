//! Evaluates arbitrary policies for a request with an arbitrary value for each condition key: never panics.
//!
//! `cargo fuzz run -s none evaluate` in `crates/policy`; `-s none` is for a stable toolchain.
//!
//! The first line is the value, the rest is the policy.

#![no_main]

use libfuzzer_sys::fuzz_target;
use zonemq_policy::{Caller, Kind, Policy, Request};

fuzz_target!(|input: &str| {
    let (value, text) = input.split_once('\n').unwrap_or(("", input));
    let read = [Kind::Resource, Kind::Identity].map(|kind| {
        let _ = Policy::read_new(kind, text);
        Policy::read(kind, text)
    });
    for policy in read.into_iter().flatten() {
        for found in [Some(value), None] {
            policy.evaluate(&Request {
                caller: Caller::User { account: "111111111111", name: value },
                action: "sqs:SendMessage",
                resource: "arn:aws:sqs:us-east-1:111111111111:orders",
                context: &|_| found.map(Into::into),
            });
        }
    }
});
