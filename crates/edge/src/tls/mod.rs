//! Certificates, and the authorities that issue them.

pub mod authorities;
pub mod certificate;
pub mod certificate_authority;
