//! Options for topics: allowed HTTP endpoints, and signatures.

use std::path::PathBuf;

use clap::Args;
use serde::{Deserialize, Serialize};
use tokio::process::Command;
use zonemq_node::{Authorities, InvalidSubnet, Subnet};

use super::word;
use crate::failure::Failure;
use crate::files::text_file;
use crate::options::Switch;
use crate::options::heading::SNS;

#[derive(Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct TopicArgs {
    /// Network or address of HTTP endpoints that can subscribe to topics, in addition to this machine, for example
    /// `10.0.0.0/8`
    #[arg(
        help_heading = SNS,
        long = "webhooks-to",
        value_name = "NETWORK",
        value_delimiter = ',',
        value_parser = network,
        env = "ZONEMQ_WEBHOOKS_TO"
    )]
    webhooks_to: Vec<String>,
    /// File with additional CA certificates for HTTP endpoints that subscribe to topics, in PEM format
    #[arg(help_heading = SNS, long, value_name = "FILE", value_parser = absolute, env = "ZONEMQ_WEBHOOKS_CA")]
    pub(crate) webhooks_ca: Option<PathBuf>,
    /// Sign messages of topics when they are delivered in their envelope. Each signature takes some milliseconds of
    /// CPU time [default: on]
    #[arg(help_heading = SNS, long, value_name = "ON|OFF", env = "ZONEMQ_SNS_SIGNATURES")]
    pub(crate) sns_signatures: Option<Switch>,
    /// Host name in the URL from which receivers download the signing certificate [default: the host name of AWS,
    /// because some clients accept no other]
    #[arg(help_heading = SNS, long, value_name = "HOST", env = "ZONEMQ_SNS_CERTIFICATE_HOST")]
    pub(crate) sns_certificate_host: Option<String>,
}

impl TopicArgs {
    pub(crate) fn webhooks_to(&self) -> Vec<Subnet> {
        let networks = self.webhooks_to.iter();
        networks.filter_map(|it| it.parse().ok()).collect()
    }

    /// Additional CA certificates for HTTP endpoints.
    pub(crate) fn authorities(&self) -> Result<Authorities, Failure> {
        let Some(file) = &self.webhooks_ca else {
            return Ok(Authorities::default());
        };
        let wrong =
            |why: String| Failure::Usage(format!("--webhooks-ca {}: {why}", file.display()));
        let pem = text_file::read_pem(file, text_file::MAX_BYTES);
        let pem = pem.map_err(|why| wrong(why.to_string()))?;
        Authorities::parse(&pem).map_err(|why| wrong(why.to_string()))
    }

    /// Passes these options to a node.
    pub(crate) fn pass_on(&self, command: &mut Command) {
        if let Some(switch) = self.sns_signatures {
            command.args(["--sns-signatures", &word(&switch)]);
        }
        if let Some(host) = &self.sns_certificate_host {
            command.args(["--sns-certificate-host", host]);
        }
        if let Some(file) = &self.webhooks_ca {
            command.arg("--webhooks-ca").arg(file);
        }
        for network in &self.webhooks_to {
            command.args(["--webhooks-to", network]);
        }
    }
}

/// Checks a network, and returns the original text.
fn network(text: &str) -> Result<String, InvalidSubnet> {
    text.parse::<Subnet>().map(|_| text.to_owned())
}

/// Nodes can be restarted from another working directory.
fn absolute(text: &str) -> std::io::Result<PathBuf> {
    std::path::absolute(text)
}
