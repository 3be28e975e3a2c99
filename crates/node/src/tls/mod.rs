//! Certificates, and the authorities that issue them.

pub(crate) mod authorities;
pub(crate) mod certificate;
pub(crate) mod certificate_authority;
