//! Options with which a server for tests shares its address with another emulator of AWS.

use std::ffi::OsString;

use clap::Args;
use serde::{Deserialize, Serialize};
use zonemq_node::OtherServices;
use zonemq_world::Address;

use crate::failure::Failure;

/// The options of `with` and `test`.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OtherServicesArgs {
    /// Pass requests for other AWS services, such as S3, to the emulator at this address: `http://127.0.0.1:5000`
    #[arg(long, value_name = "URL", value_parser = address)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) other_services: Option<String>,
    /// Do that for callers from other machines and containers too
    #[arg(long, requires = "other_services")]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) other_services_from_anywhere: bool,
}

/// The host and port of a URL.
fn address(url: &str) -> Result<String, String> {
    let host = url
        .strip_prefix("http://")
        .map(|rest| rest.trim_end_matches('/'));
    let host =
        host.filter(|host| !host.contains(['/', '@', '?', '#']) && host.parse::<Address>().is_ok());
    host.map(str::to_owned)
        .ok_or_else(|| "expected http://HOST:PORT, without a path".to_owned())
}

impl OtherServicesArgs {
    /// The same options for a command that this one starts.
    pub(crate) fn words(&self) -> Vec<OsString> {
        let address = self
            .other_services
            .iter()
            .map(|it| format!("--other-services=http://{it}"));
        let anywhere = self
            .other_services_from_anywhere
            .then(|| "--other-services-from-anywhere".to_owned());
        address.chain(anywhere).map(OsString::from).collect()
    }

    /// The setting of a node.
    pub(crate) fn for_node(&self) -> Option<OtherServices> {
        Some(OtherServices {
            // It was parsed before.
            address: self.other_services.as_ref()?.parse().ok()?,
            from_anywhere: self.other_services_from_anywhere,
        })
    }

    /// Rejects the server's own address, at which a request would circle for ever.
    pub(crate) fn check_port(&self, own: Option<u16>) -> Result<(), Failure> {
        match self.for_node() {
            Some(OtherServices { address, .. })
                if address.is_loopback() && Some(address.port) == own =>
            {
                Err(Failure::usage(
                    "--other-services names this server itself: give the other emulator another port",
                ))
            }
            _ => Ok(()),
        }
    }
}

/// The same, hidden, for the commands that `with` and `test` start.
pub(crate) fn hidden(option: clap::Arg) -> clap::Arg {
    let is_ours = option.get_id().as_str().starts_with("other_services");
    if is_ours { option.hide(true) } else { option }
}
