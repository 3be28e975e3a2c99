//! Authentication and access control: identifies the caller of a request, and decides which callers may use each of the
//! node's own paths.

pub(crate) mod authentication;
pub(crate) mod console_login;
mod console_session;
pub(crate) mod context;
pub(crate) mod operator_request;
pub(crate) mod path_permissions;
pub(crate) mod request_time;
pub(crate) mod requirement;
