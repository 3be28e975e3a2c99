//! Tests of filter policies through the public API.

mod naive_matcher;
mod rules;
