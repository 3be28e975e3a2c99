//! Options with which a local cluster shares its address with another emulator of AWS.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::sync::Arc;

use clap::Args;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use zonemq_edge::emulator::config::OtherServices;
use zonemq_keys::ClusterKey;
use zonemq_ministack::NAME as MINISTACK;
use zonemq_world::Address;

use super::topics::PRIVATE_NETWORKS;
use crate::failure::Failure;

const MAX_WARNINGS: usize = 100;
/// The value with which there is no other emulator, whatever the cluster remembers or the image would start.
const NONE: &str = "none";

/// The options of `up`, `with` and `test`.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_field_names, clippy::struct_excessive_bools, reason = "they are the options")]
pub(crate) struct OtherServicesArgs {
    /// Pass requests for other AWS services, such as S3, to the emulator at this address: `http://127.0.0.1:5000`. With
    /// `ministack`, zonemq starts that emulator, and its stacks, events and functions use zonemq's queues and topics. `up`
    /// remembers the value until the next one, which can be `none`
    #[arg(long, value_name = "URL", value_parser = emulator)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) other_services: Option<String>,
    /// Do that for callers from other machines and containers too
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) other_services_from_anywhere: bool,
    /// Do that for callers from private networks too
    #[arg(long, hide = true)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) other_services_from_private: bool,
    /// The emulator is `MiniStack` with the bridge
    #[arg(long, hide = true)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) other_services_bridged: bool,
    /// `MiniStack` starts at the first call, and offers all services that run no code
    #[arg(long, hide = true)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) other_services_on_demand: bool,
    /// The services that `MiniStack` offers, or none for all.
    #[arg(skip)]
    #[serde(skip)]
    pub(crate) other_service_names: Vec<String>,
    /// Pass only the calls of STS that zonemq does not answer to this emulator
    #[arg(long, hide = true, value_parser = address)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) other_sts: Option<String>,
}

fn emulator(text: &str) -> Result<String, String> {
    if [MINISTACK, NONE].contains(&text) {
        return Ok(text.to_owned());
    }
    address(text).map_err(|expected| format!("{expected}, or {MINISTACK}"))
}

/// The host and port of a URL.
fn address(url: &str) -> Result<String, String> {
    let host = url.strip_prefix("http://").map(|rest| rest.trim_end_matches('/'));
    let host = host.filter(|host| !host.contains(['/', '@', '?', '#']) && host.parse::<Address>().is_ok());
    host.map(str::to_owned).ok_or_else(|| "expected http://HOST:PORT, without a path".to_owned())
}

impl OtherServicesArgs {
    /// Whether zonemq has to start the emulator.
    pub(crate) fn starts_ministack(&self) -> bool {
        self.other_services.as_deref() == Some(MINISTACK)
    }

    /// These options without the value `none`. If they name no emulator, the emulator of the cluster's last start is
    /// used. The options for who may call it are never taken from that start.
    pub(crate) fn or_remembered(self, last: Option<&OtherServicesArgs>) -> OtherServicesArgs {
        let remembered = last.and_then(|it| {
            // The address of MiniStack was only for that start.
            let bridged = it.other_services_bridged.then(|| MINISTACK.to_owned());
            bridged.or_else(|| it.other_services.clone())
        });
        OtherServicesArgs { other_services: self.other_services.or(remembered).filter(|it| it != NONE), ..self }
    }

    /// These options as arguments for a child process.
    pub(crate) fn words(&self) -> Vec<OsString> {
        let address = self.other_services.iter().map(|it| match it.as_str() {
            MINISTACK | NONE => format!("--other-services={it}"),
            _ => format!("--other-services=http://{it}"),
        });
        let switches = [
            (self.other_services_from_anywhere, "from-anywhere"),
            (self.other_services_from_private, "from-private"),
            (self.other_services_bridged, "bridged"),
            (self.other_services_on_demand, "on-demand"),
        ];
        let switches = switches.into_iter().filter(|(is_on, _)| *is_on);
        let switches = switches.map(|(_, name)| format!("--other-services-{name}"));
        let sts = self.other_sts.iter().map(|it| format!("--other-sts=http://{it}"));
        address.chain(switches).chain(sts).map(OsString::from).collect()
    }

    /// SDKs call STS at the cluster, which has the port `own_port`. Without it, they would call this URL.
    pub(crate) fn with_sts_at(&self, url: &str, own_port: Option<u16>) -> OtherServicesArgs {
        let is_other = |it: &String| it.parse::<Address>().is_ok_and(|it| Some(it.port) != own_port);
        OtherServicesArgs { other_sts: address(url).ok().filter(is_other), ..self.clone() }
    }

    /// The setting of a node or router with this cluster key. `print` gets each of its warnings once.
    pub(crate) fn for_server(&self, key: Option<&ClusterKey>, print: fn(&str)) -> Option<OtherServices> {
        // No error is lost here: clap has checked the address.
        let address = self.other_services.as_ref().or(self.other_sts.as_ref())?.parse().ok()?;
        let (warnings, mut warning_receiver) = mpsc::channel::<String>(MAX_WARNINGS);
        tokio::spawn(async move {
            let mut printed = BTreeSet::new();
            while let Some(warning) = warning_receiver.recv().await {
                if printed.len() < MAX_WARNINGS && printed.insert(warning.clone()) {
                    print(&format!("zonemq: warning: {warning}\n"));
                }
            }
        });
        Some(OtherServices {
            address,
            from_anywhere: self.other_services_from_anywhere,
            from_networks: PRIVATE_NETWORKS
                .split(',')
                .filter(|_| self.other_services_from_private)
                .filter_map(|it| it.parse().ok())
                .collect(),
            bridge_secret: key.filter(|_| self.other_services_bridged).map(ClusterKey::bridge_secret),
            awaits_first_call: Arc::new(self.other_services_on_demand.into()),
            is_only_for_sts: self.other_services.is_none(),
            warnings,
        })
    }

    /// Rejects options without an effect, and an emulator at the server's `own_port`, which would forward requests in a
    /// loop.
    pub(crate) fn check(&self, own_port: Option<u16>) -> Result<(), Failure> {
        match self.other_services.as_deref().map(str::parse::<Address>) {
            None if self.other_services_from_anywhere => {
                Err(Failure::usage("--other-services-from-anywhere needs --other-services"))
            }
            Some(Ok(address)) if address.is_loopback() && Some(address.port) == own_port => {
                Err(Failure::usage("--other-services names this server itself: give the other emulator another port"))
            }
            _ => Ok(()),
        }
    }
}

/// Hides one of these options, for the commands that run nodes and routers.
pub(crate) fn hidden(option: clap::Arg) -> clap::Arg {
    let is_other_services_option = option.get_id().as_str().starts_with("other_services");
    if is_other_services_option { option.hide(true) } else { option }
}
