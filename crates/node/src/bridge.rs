//! What nodes and routers know of the bridge: the Python code in the process of `MiniStack`, which puts zonemq in the place
//! of its SQS and SNS. `crates/zonemq/bridge/README.md` describes it.

use axum::http::{HeaderMap, HeaderValue};

use crate::config::OtherServices;

/// Begins the `User-Agent` of all requests of the bridge.
pub(crate) const AGENT: &str = "zonemq-bridge";
/// Begins the `User-Agent` of those that carry no message, such as the requests for a stack or an alarm.
pub const AGENT_OF_SETTINGS: &str = "zonemq-bridge-settings";
/// Begins the bridge's own paths.
pub const OWN_PATHS: &str = "/_zonemq/";
/// The header in which the secret admits a request to the bridge's own paths.
pub const HEADER_OF_OWN_PATHS: &str = "x-zonemq-secret";
/// The header in which the secret admits a request to `MiniStack`'s services, and to nothing else.
pub(crate) const HEADER_OF_CALLS: &str = "x-zonemq-passed-on";

/// Adds the secret in this header, if the emulator has the bridge.
pub(crate) fn add_secret(to: &OtherServices, header: &'static str, headers: &mut HeaderMap) {
    let secret = to
        .bridge_secret
        .as_ref()
        .map(|it| HeaderValue::from_str(it.expose()));
    // The secret is hexadecimal, and so a valid value.
    if let Some(Ok(secret)) = secret {
        headers.insert(header, secret);
    }
}
