//! Tests of request signatures through the public API.

mod aws_test_suite;
mod requests;
