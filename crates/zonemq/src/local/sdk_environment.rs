//! The environment variables with which AWS SDKs in a child process find a local cluster.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::SocketAddr;

use tokio::process::Command;
use zonemq_keys::ROOT_KEY_PREFIX;

use crate::failure::Failure;
use crate::local::cluster::{ANY_KEY, Cluster, DataFolder};

/// These would make SDKs use other keys or ignore the endpoints, or make zonemq use another cluster.
/// `AWS_ENDPOINT_URL` stays: it has a lower priority, and without it the clients of other services would call AWS.
const REMOVED: [&str; 6] = [
    "ZONEMQ_CLUSTER_KEY",
    "ZONEMQ_ENDPOINT",
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_SESSION_TOKEN",
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
];
/// Another server has the operations of STS that are not here.
const STS: &str = "AWS_ENDPOINT_URL_STS";

/// The variables that differ from those of this process.
#[derive(Debug)]
pub(crate) struct SdkEnvironment(BTreeMap<&'static str, OsString>);

impl SdkEnvironment {
    pub(crate) fn of(
        folder: &DataFolder,
        cluster: &Cluster,
        address: SocketAddr,
    ) -> Result<SdkEnvironment, Failure> {
        let variables = cluster.sdk_variables(folder, address)?.into_iter();
        let variables = variables.chain(without_proxy(|name| std::env::var(name).ok()));
        let mut environment =
            SdkEnvironment(variables.map(|(name, it)| (name, it.into())).collect());
        environment.set("ZONEMQ_DATA", folder.path());
        if has_other_sts(|name| std::env::var(name).ok()) {
            environment.leave(STS);
        }
        Ok(environment)
    }

    pub(crate) fn set(&mut self, name: &'static str, value: impl Into<OsString>) {
        self.0.insert(name, value.into());
    }

    /// Leaves a variable as this process has it.
    pub(crate) fn leave(&mut self, name: &str) {
        self.0.remove(name);
    }

    pub(crate) fn apply(&self, command: &mut Command) {
        for name in REMOVED {
            command.env_remove(name);
        }
        command.envs(&self.0);
    }
}

/// Whether STS has an endpoint, other than the one that `zonemq up` printed for an earlier cluster. An emulator such as
/// LocalStack serves SQS and STS at one address as well, so the access key decides.
fn has_other_sts(variable: impl Fn(&str) -> Option<String>) -> bool {
    let is_of_up = variable(STS) == variable("AWS_ENDPOINT_URL_SQS")
        && variable("AWS_ACCESS_KEY_ID")
            .is_some_and(|id| id == ANY_KEY || id.starts_with(ROOT_KEY_PREFIX));
    variable(STS).is_some_and(|it| !it.is_empty()) && !is_of_up
}

/// The proxy of a company network cannot reach this machine.
fn without_proxy(variable: impl Fn(&str) -> Option<String>) -> [(&'static str, String); 2] {
    const HERE: &str = "127.0.0.1,localhost";
    ["NO_PROXY", "no_proxy"].map(|name| match variable(name) {
        Some(others) if !others.is_empty() => (name, format!("{others},{HERE}")),
        _ => (name, HERE.to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn child_command_bypasses_http_proxies_for_the_local_cluster() {
        let variables = without_proxy(|name| (name == "NO_PROXY").then(|| ".corp".to_owned()));
        assert_eq!(
            variables[0],
            ("NO_PROXY", ".corp,127.0.0.1,localhost".to_owned())
        );
        assert_eq!(variables[1], ("no_proxy", "127.0.0.1,localhost".to_owned()));
    }
}
