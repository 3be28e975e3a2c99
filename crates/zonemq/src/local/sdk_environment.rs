//! The environment variables with which AWS SDKs in a child process find a local cluster.

use std::collections::BTreeMap;
use std::ffi::OsString;

use tokio::process::Command;

use crate::failure::Failure;
use crate::local::cluster::{Cluster, DataFolder};

/// These would make SDKs use other keys or ignore the endpoints, or make zonemq use another cluster.
/// `AWS_ENDPOINT_URL` stays: it has a lower priority, and without it the clients of other services would call AWS.
const REMOVED: [&str; 5] = [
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
    pub(crate) fn of(folder: &DataFolder, cluster: &Cluster) -> Result<SdkEnvironment, Failure> {
        let variables = cluster.sdk_variables(folder)?.into_iter();
        let variables = variables.chain(without_proxy(|name| std::env::var(name).ok()));
        let mut environment =
            SdkEnvironment(variables.map(|(name, it)| (name, it.into())).collect());
        environment.set("ZONEMQ_DATA", folder.path());
        if std::env::var_os(STS).is_some_and(|it| !it.is_empty()) {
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
