//! TLS on the same port as plain HTTP: the first byte shows which of them a client uses.

pub(crate) mod authorities;
pub(crate) mod certificate;
pub(crate) mod certificate_authority;
