//! Options that several commands share, and the types of their values.

pub(crate) mod environment;
pub(crate) mod members;
pub(crate) mod memory_size;
pub(crate) mod other_services;
pub(crate) mod service;
pub(crate) mod topics;

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::builder::RangedI64ValueParser;
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use zonemq_node::MAX_QUEUE_GROUPS;

/// Headings under which `--help` groups options.
pub(crate) mod heading {
    pub(crate) const CLUSTER: &str = "Cluster";
    pub(crate) const NETWORK: &str = "Network";
    pub(crate) const SECURITY: &str = "Security";
    pub(crate) const SQS: &str = "SQS";
    pub(crate) const SNS: &str = "SNS topics";
}

/// Other words for `on` and `off`.
const YES: [&str; 3] = ["true", "yes", "1"];
const NO: [&str; 3] = ["false", "no", "0"];

pub(crate) const DEFAULT_DATA: &str = ".zonemq";

/// The data folder of a local cluster.
#[derive(Args, Clone, Debug)]
pub(crate) struct DataArgs {
    /// Data folder of the local cluster
    #[arg(
        long,
        default_value = DEFAULT_DATA,
        value_name = "FOLDER",
        env = "ZONEMQ_DATA",
        hide_env_values = true
    )]
    pub(crate) data: PathBuf,
}

/// A cluster in a local folder, or at the address of a node.
#[derive(Args, Clone, Debug)]
pub(crate) struct EndpointArgs {
    #[command(flatten)]
    pub(crate) data: DataArgs,
    /// URL of any node of a cluster on several machines, for example `http://10.0.0.1:9324`
    #[arg(long, value_name = "URL", value_parser = endpoint, env = "ZONEMQ_ENDPOINT")]
    pub(crate) endpoint: Option<String>,
    #[command(flatten)]
    pub(crate) tls: CaArgs,
}

/// The CA that a command trusts.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct CaArgs {
    /// File with the CA certificate for endpoints that begin with `https://` [default: the CA certificates of this
    /// machine]
    #[arg(long, value_name = "FILE", env = "ZONEMQ_CA")]
    pub(crate) ca: Option<PathBuf>,
}

/// Parses an endpoint, and adds `http://` if it has no scheme.
#[expect(clippy::unnecessary_wraps, reason = "clap expects a result")]
fn endpoint(text: &str) -> Result<String, String> {
    Ok(if text.contains("://") { text.to_owned() } else { format!("http://{text}") })
}

/// The key that signs requests.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct KeyArgs {
    /// File with the cluster key, with which requests to --endpoint are signed. For a local cluster, the key in its
    /// data folder is used
    #[arg(long, value_name = "FILE", env = "ZONEMQ_CLUSTER_KEY")]
    pub(crate) cluster_key: Option<PathBuf>,
}

/// A cluster, and the key that signs requests to it.
#[derive(Args, Clone, Debug)]
pub(crate) struct ClusterArgs {
    #[command(flatten)]
    pub(crate) at: EndpointArgs,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
}

impl ClusterArgs {
    pub(crate) fn local(data: &DataArgs) -> ClusterArgs {
        let data = data.clone();
        EndpointArgs { data, endpoint: None, tls: CaArgs::default() }.into()
    }
}

impl From<EndpointArgs> for ClusterArgs {
    /// For requests that need no signature.
    fn from(at: EndpointArgs) -> ClusterArgs {
        ClusterArgs { at, key: KeyArgs::default() }
    }
}

impl DataArgs {
    /// The option that other commands need for the same cluster.
    pub(crate) fn as_option(&self) -> String {
        if self.data.as_os_str() == DEFAULT_DATA {
            return String::new();
        }
        format!(" --data {}", self.data.display())
    }
}

/// Whether clients must sign requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Auth {
    #[value(aliases = NO)]
    Off,
    Advise,
    #[value(aliases = YES)]
    On,
}

/// The source of TLS certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Tls {
    /// From the cluster's own CA
    Auto,
    /// No TLS
    Off,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Switch {
    #[value(aliases = YES)]
    On,
    #[value(aliases = NO)]
    Off,
}

/// A duration such as `10s`, `500ms` or `12h`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) struct DurationArg(pub(crate) Duration);

/// Units with their milliseconds.
const TIME_UNITS: [(&str, u64); 4] = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000)];

impl FromStr for DurationArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let with_unit = |(unit, millis)| Some((text.strip_suffix(unit)?, millis));
        let (number, milliseconds_each) = TIME_UNITS.into_iter().find_map(with_unit).unwrap_or_default();
        match number.parse::<u32>() {
            Ok(number) if number > 0 => Ok(DurationArg(Duration::from_millis(u64::from(number) * milliseconds_each))),
            _ => Err("expected a time such as 10s, 500ms or 12h".to_owned()),
        }
    }
}

impl std::fmt::Display for DurationArg {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let millis = self.0.as_millis();
        // In the largest unit that represents it exactly.
        let units = TIME_UNITS.into_iter().rev();
        let fits = |(_, each): &(&str, u64)| millis.is_multiple_of(u128::from(*each));
        let (unit, each) = units.into_iter().find(fits).unwrap_or(("ms", 1));
        write!(f, "{}{unit}", millis / u128::from(each))
    }
}

impl From<DurationArg> for String {
    fn from(timeout: DurationArg) -> Self {
        timeout.to_string()
    }
}

impl TryFrom<String> for DurationArg {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

/// Parses whole seconds: a number, or a time such as `10s` or `2m`.
pub(crate) fn seconds(text: &str) -> Result<u32, String> {
    if let Ok(number) = text.trim_suffix('s').parse() {
        return Ok(number);
    }
    let DurationArg(time) = text.parse()?;
    let whole = u32::try_from(time.as_secs()).ok();
    let whole = whole.filter(|_| time.subsec_nanos() == 0);
    whole.ok_or_else(|| "expected whole seconds".to_owned())
}

/// A value as it is written on the command line.
pub(crate) fn word(value: &impl ValueEnum) -> String {
    let value = value.to_possible_value().expect("no value is skipped");
    value.get_name().to_owned()
}

pub(crate) fn queue_groups() -> RangedI64ValueParser<u32> {
    (1..=i64::from(MAX_QUEUE_GROUPS)).into()
}

/// Parses the name of a node: `n1` or `1`.
pub(crate) fn node_name(name: &str) -> Result<u64, String> {
    let number = name.trim_prefix('n');
    number.parse().map_err(|_| "expected a node such as n1".to_owned())
}

pub(crate) fn zone(name: &str) -> Result<String, String> {
    const MAX_LENGTH: usize = 32;
    let letters_only = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_');
    if name.is_empty() || name.len() > MAX_LENGTH || !letters_only {
        return Err(format!("a zone name has 1 to {MAX_LENGTH} letters, digits, hyphens or underscores"));
    }
    Ok(name.to_owned())
}

/// Parses the name of a queue, which must be safe as a part of a URL.
pub(crate) fn queue_name(name: &str) -> Result<String, String> {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    // In the path of a URL, dots alone would name another path.
    if !["", ".", ".."].contains(&name) && name.len() <= 80 && name.bytes().all(fits) {
        Ok(name.to_owned())
    } else {
        Err("a queue name has 1 to 80 letters, digits, hyphens and underscores".to_owned())
    }
}

pub(crate) fn account(text: &str) -> Result<String, String> {
    if text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit()) {
        Ok(text.to_owned())
    } else {
        Err("an account id has 12 digits".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duration_is_printed_in_its_largest_exact_unit() {
        for text in ["500ms", "1500ms", "10s", "90s", "2m", "24h"] {
            let time: DurationArg = text.parse().expect("well formed");
            assert_eq!(time.to_string(), text);
        }
        let minute: DurationArg = "60s".parse().expect("well formed");
        assert_eq!(minute.to_string(), "1m");
    }

    #[test]
    fn a_timeout_has_a_unit_and_is_not_zero() {
        assert_eq!("10s".parse(), Ok(DurationArg(Duration::from_secs(10))));
        assert_eq!("500ms".parse(), Ok(DurationArg(Duration::from_millis(500))));
        assert_eq!("12h".parse(), Ok(DurationArg(Duration::from_hours(12))));
        for wrong in ["10", "0s", "-1s", "s", "ms", "1d"] {
            assert!(wrong.parse::<DurationArg>().is_err(), "{wrong}");
        }
    }
}
