//! The configuration of the emulator for other AWS services (`--other-services`): its address, and the callers whose
//! requests are forwarded to it.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use axum::http::{HeaderMap, HeaderValue};
use zonemq_keys::Secret;
use zonemq_policy::Subnet;

/// Another emulator of AWS, which shares the address of a local cluster.
#[derive(Clone, Debug)]
pub struct OtherServices {
    /// The address at which the emulator listens for plain HTTP.
    pub address: zonemq_world::Address,
    /// Whether requests are forwarded for callers on any machine.
    pub from_anywhere: bool,
    /// The networks, besides this machine, for whose callers requests are forwarded if `from_anywhere` is false.
    pub from_networks: Vec<Subnet>,
    /// The secret that admits requests, if the emulator has the bridge to this cluster.
    pub bridge_secret: Option<Secret<String>>,
    /// Whether the emulator has not started yet, because it starts at the first call.
    pub awaits_first_call: Arc<AtomicBool>,
    /// Whether the emulator gets only those calls of STS that zonemq does not answer.
    pub is_only_for_sts: bool,
    /// Receives warnings for the user about forwarded calls that expect the emulator to reach a queue or topic. While the
    /// channel is full, warnings are dropped.
    pub warnings: tokio::sync::mpsc::Sender<String>,
}

impl OtherServices {
    /// Whether the emulator has the bridge to this cluster.
    pub fn is_bridge(&self) -> bool {
        self.bridge_secret.is_some()
    }

    /// Adds the secret in this header, if the emulator has the bridge.
    pub fn add_secret(&self, header: &'static str, headers: &mut HeaderMap) {
        let secret = self.bridge_secret.as_ref();
        // The secret is hexadecimal, and so a valid value.
        if let Some(Ok(secret)) = secret.map(|it| HeaderValue::from_str(it.expose())) {
            headers.insert(header, secret);
        }
    }
}
