//! The application of the user, beside a local cluster.

pub(crate) mod fields;
