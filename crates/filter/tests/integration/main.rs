//! Tests of filter policies through the public API.

mod mismatches;
mod naive_matcher;
mod rules;
