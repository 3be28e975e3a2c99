//! Options for topics: allowed HTTP endpoints, and signatures.

use std::net::Ipv6Addr;
use std::path::PathBuf;

use clap::Args;
use serde::{Deserialize, Serialize};
use tokio::process::Command;
use zonemq_edge::tls::authorities::Authorities;
use zonemq_node::{InvalidSubnet, Subnet};

use super::word;
use crate::failure::Failure;
use crate::files::text_file;
use crate::options::Switch;
use crate::options::heading::SNS;

/// The private networks of IPv4 and IPv6, in which containers see their clients and their neighbours.
pub(crate) const PRIVATE_NETWORKS: &str = "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7";
/// The word for these networks in `--webhooks-to`.
const PRIVATE: &str = "private";
/// EC2 serves metadata and credentials in this network, whose prefix has 32 bits.
const EC2_METADATA: Ipv6Addr = Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0);

#[derive(Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct TopicArgs {
    /// Network or address of HTTP endpoints that can subscribe to topics, in addition to this machine, for example
    /// `10.0.0.0/8`. `private` stands for all private networks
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
        let networks = self.webhooks_to.iter().flat_map(|it| match it.as_str() {
            PRIVATE => private_networks_without_metadata(),
            _ => vec![it.clone()],
        });
        networks.filter_map(|it| it.parse().ok()).collect()
    }

    /// Allows HTTP endpoints in private networks, unless the user has named networks.
    pub(crate) fn default_to_private_networks(&mut self) {
        if self.webhooks_to.is_empty() {
            self.webhooks_to.push(PRIVATE.to_owned());
        }
    }

    /// Additional CA certificates for HTTP endpoints.
    pub(crate) fn authorities(&self) -> Result<Authorities, Failure> {
        let Some(file) = &self.webhooks_ca else {
            return Ok(Authorities::default());
        };
        let usage_error = |why: String| Failure::Usage(format!("--webhooks-ca {}: {why}", file.display()));
        let pem = text_file::read_pem(file, text_file::MAX_BYTES);
        let pem = pem.map_err(|why| usage_error(why.to_string()))?;
        Authorities::parse(&pem).map_err(|why| usage_error(why.to_string()))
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

fn private_networks_without_metadata() -> Vec<String> {
    // An address of fc00::/7 is outside of EC2's network if it first differs from it in one of the bits 8 to 32.
    let ipv6_networks = (8..=32).map(|length| {
        let network = Ipv6Addr::from_bits(EC2_METADATA.to_bits() ^ (1 << (128 - length)));
        format!("{network}/{length}")
    });
    let ipv4_networks = PRIVATE_NETWORKS.split(',').filter(|it| it.contains('.'));
    ipv4_networks.map(str::to_owned).chain(ipv6_networks).collect()
}

/// Checks a network, and returns the original text.
fn network(text: &str) -> Result<String, InvalidSubnet> {
    if text == PRIVATE {
        return Ok(text.to_owned());
    }
    text.parse::<Subnet>().map(|_| text.to_owned())
}

/// Makes a path absolute, because nodes can be restarted from another working directory.
fn absolute(text: &str) -> std::io::Result<PathBuf> {
    std::path::absolute(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_allowed(given: &[&str], address: &str) -> bool {
        let mut topics =
            TopicArgs { webhooks_to: given.iter().map(ToString::to_string).collect(), ..TopicArgs::default() };
        topics.default_to_private_networks();
        let address = address.parse().unwrap();
        topics.webhooks_to().iter().any(|it| it.contains(address))
    }

    #[test]
    fn private_networks_exclude_link_local_addresses_and_the_metadata_of_ec2() {
        for address in ["10.1.2.3", "172.18.0.3", "192.168.65.254", "fc00::1", "fd00:ec3::1", "fd00::3", "fdff::1"] {
            assert!(is_allowed(&[], address), "{address}");
        }
        for address in ["169.254.169.254", "fe80::1", "fd00:ec2::254", "fd00:ec2:ffff::1", "192.0.2.1", "fe00::1"] {
            assert!(!is_allowed(&[], address), "{address}");
        }
    }

    #[test]
    fn networks_that_the_user_names_replace_the_private_ones() {
        assert!(is_allowed(&["10.0.0.0/8"], "10.1.2.3"));
        assert!(!is_allowed(&["10.0.0.0/8"], "172.18.0.3"));
    }
}
