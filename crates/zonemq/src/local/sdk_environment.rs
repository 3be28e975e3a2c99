//! The environment variables with which AWS SDKs in a child process find a local cluster.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use anyhow::Context;
use tokio::process::Command;
use zonemq_keys::ROOT_KEY_PREFIX;

use crate::failure::Failure;
use crate::local::cluster::{ANY_KEY, CA_VARIABLES, Cluster, DataFolder};
use crate::terminal::paragraph::shell_word;

/// The variables that are removed. They would make SDKs use other keys or ignore the endpoints, or make zonemq use
/// another cluster. `AWS_ENDPOINT_URL` stays: it has a lower priority, and without it the clients of other services
/// would call AWS.
const REMOVED: [&str; 6] = [
    "ZONEMQ_CLUSTER_KEY",
    "ZONEMQ_ENDPOINT",
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_SESSION_TOKEN",
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
];
/// The endpoint of STS. It may name another server, which has the operations that zonemq lacks.
const STS: &str = "AWS_ENDPOINT_URL_STS";
/// The endpoint of Kinesis. Its SDKs for Node.js and Java speak HTTP/2, which zonemq does not pass on, so they call the
/// other emulator directly.
const KINESIS: &str = "AWS_ENDPOINT_URL_KINESIS";

/// The variables that differ from those of this process.
#[derive(Clone, Debug)]
pub(crate) struct SdkEnvironment(BTreeMap<&'static str, OsString>);

impl SdkEnvironment {
    pub(crate) fn of(folder: &DataFolder, cluster: &Cluster, address: SocketAddr) -> Result<SdkEnvironment, Failure> {
        let variables = cluster.sdk_variables(folder, address)?.into_iter();
        let variables = variables.chain(without_proxy(|name| std::env::var(name).ok()));
        let mut environment = SdkEnvironment(variables.map(|(name, it)| (name, it.into())).collect());
        environment.set("ZONEMQ_DATA", folder.path());
        let shared = folder.run_folder();
        fs::create_dir_all(&shared).with_context(|| format!("{} cannot be created", shared.display()))?;
        environment.set("ZONEMQ_RUN_DIR", shared);
        if has_other_sts(|name| std::env::var(name).ok()) {
            environment.leave(STS);
        }
        Ok(environment)
    }

    /// The environment for a command of the user, whose own settings must go on working.
    pub(crate) fn for_command(
        folder: &DataFolder,
        cluster: &Cluster,
        address: SocketAddr,
    ) -> Result<SdkEnvironment, Failure> {
        let mut environment = SdkEnvironment::of(folder, cluster, address)?;
        if let Some(other) = &cluster.other_services.other_services {
            let given = std::env::var("AWS_ENDPOINT_URL").unwrap_or_default();
            if given.is_empty() || is_url_of(other, &given) {
                environment.set("AWS_ENDPOINT_URL", cluster.endpoint(address));
                if std::env::var_os(KINESIS).is_none() {
                    environment.set(KINESIS, format!("http://{other}"));
                }
            }
        }
        let command_folder = folder.command_tools();
        let added = fs::create_dir_all(&command_folder)
            .and_then(|()| environment.keep_authorities(&command_folder))
            .and_then(|()| environment.wrap_aws_cli(&command_folder));
        added.with_context(|| format!("{} cannot be written", command_folder.display()))?;
        Ok(environment)
    }

    /// Adds the user's certificate authorities to the cluster's own.
    fn keep_authorities(&mut self, folder: &Path) -> std::io::Result<()> {
        for name in CA_VARIABLES {
            let user_ca = std::env::var_os(name).and_then(|file| fs::read(file).ok());
            if let Some((cluster_ca, user_ca)) = self.0.get(name).zip(user_ca) {
                let bundle = folder.join(format!("{name}.pem"));
                fs::write(&bundle, [fs::read(cluster_ca)?, user_ca].join(&b'\n'))?;
                self.set(name, bundle);
            }
        }
        Ok(())
    }

    /// Puts wrappers for `aws` and `awslocal` into `PATH`. Version 1 of the AWS CLI does not read the endpoints from
    /// the environment, and would call AWS. `awslocal` would call whatever listens on the port of LocalStack.
    fn wrap_aws_cli(&mut self, folder: &Path) -> std::io::Result<()> {
        for name in ["aws", "awslocal"] {
            let Some(program) = in_path(name) else {
                continue;
            };
            write_wrapper(&folder.join(name), &aws_wrapper(&program))?;
            self.prepend_to_path(folder);
        }
        Ok(())
    }

    /// Puts this program into `PATH` as `zonemq`, so that a test can call `zonemq wait` wherever the program is.
    pub(crate) fn add_this_program(&mut self, folder: &DataFolder) -> anyhow::Result<()> {
        let tools = folder.command_tools();
        let linked = std::env::current_exe().and_then(|program| symlink(program, tools.join("zonemq")));
        linked.with_context(|| format!("{} cannot be written", tools.display()))?;
        self.prepend_to_path(&tools);
        Ok(())
    }

    fn prepend_to_path(&mut self, folder: &Path) {
        let mut path = OsString::from(folder);
        path.push(":");
        path.push(std::env::var_os("PATH").unwrap_or_default());
        self.set("PATH", path);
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

fn aws_wrapper(program: &Path) -> String {
    include_str!("aws_wrapper.sh").replace("PROGRAM", &shell_word(&program.to_string_lossy()))
}

/// The command for a program of the user. An `awslocal` with a path would bypass its wrapper in `PATH`.
pub(crate) fn command_for(program: &Path) -> Command {
    if !(program.ends_with("awslocal") && program.components().count() > 1) {
        return Command::new(program);
    }
    let mut command = Command::new("/bin/sh");
    command.args(["-c", &aws_wrapper(program), "awslocal"]);
    command
}

/// Whether a URL names the server at this host and port.
pub(crate) fn is_url_of(server: &str, url: &str) -> bool {
    let plain = |url: &str| url.trim_end_matches('/').replace("//localhost:", "//127.0.0.1:");
    plain(url) == plain(&format!("http://{server}"))
}

/// Writes a shell script that stands in front of another program in `PATH`.
pub(crate) fn write_wrapper(file: &Path, script: &str) -> std::io::Result<()> {
    fs::write(file, [include_str!("leave_path.sh"), script].concat())?;
    fs::set_permissions(file, fs::Permissions::from_mode(0o755))
}

/// The program that a shell would start.
pub(crate) fn in_path(program: &str) -> Option<PathBuf> {
    let folders = std::env::var_os("PATH")?;
    let mut paths = std::env::split_paths(&folders).map(|folder| folder.join(program));
    let is_program =
        |path: &PathBuf| path.metadata().is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0);
    std::path::absolute(paths.find(is_program)?).ok()
}

/// Whether STS has an endpoint, other than the one that `zonemq up` printed for an earlier cluster. An emulator such as
/// LocalStack serves SQS and STS at one address as well, so the access key decides.
fn has_other_sts(variable: impl Fn(&str) -> Option<String>) -> bool {
    let is_from_up = variable(STS) == variable("AWS_ENDPOINT_URL_SQS")
        && variable("AWS_ACCESS_KEY_ID").is_some_and(|id| id == ANY_KEY || id.starts_with(ROOT_KEY_PREFIX));
    variable(STS).is_some_and(|it| !it.is_empty()) && !is_from_up
}

/// The variables that exempt this machine from a proxy, because the proxy of a company network cannot reach this
/// machine.
fn without_proxy(variable: impl Fn(&str) -> Option<String>) -> [(&'static str, String); 2] {
    const LOCAL_HOSTS: &str = "127.0.0.1,localhost";
    // Programs prefer either `no_proxy` or `NO_PROXY`, so each gets the user's exceptions.
    let given = |name| variable(name).filter(|others| !others.is_empty());
    [["NO_PROXY", "no_proxy"], ["no_proxy", "NO_PROXY"]].map(|[name, other]| {
        match given(name).or_else(|| given(other)) {
            Some(all) if all == "*" => (name, all),
            Some(others) => (name, format!("{others},{LOCAL_HOSTS}")),
            None => (name, LOCAL_HOSTS.to_owned()),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn child_command_bypasses_http_proxies_for_the_local_cluster() {
        let variables = without_proxy(|name| (name == "NO_PROXY").then(|| ".corp".to_owned()));
        assert_eq!(variables[0], ("NO_PROXY", ".corp,127.0.0.1,localhost".to_owned()));
        assert_eq!(variables[1], ("no_proxy", variables[0].1.clone()));
    }
}
