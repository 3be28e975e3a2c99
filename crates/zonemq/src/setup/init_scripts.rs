//! Finds and runs init scripts, as LocalStack does with those in its folder `ready.d`.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::mem::DropGuard;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::process::Command;

use crate::failure::Failure;
use crate::files::node_folder::is_placeholder;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::sdk_environment::{SdkEnvironment, in_path, write_wrapper};
use crate::setup::image;
use crate::terminal::output::print_error;

const MAX_FILES: usize = 1000;
/// The maximum depth of folders. It also ends a cycle of symbolic links.
const MAX_DEPTH: usize = 8;
const MAX_FIRST_LINE_BYTES: u64 = 1024;
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(10);
/// The environment gives a region a higher priority than a script's `aws configure` or `export` of the other name.
const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

/// The script at this path, or those in this folder: its files in alphabetical order, then its folders.
pub(crate) fn find(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    let shown = path.display();
    let unreadable = |error| Failure::Usage(format!("{shown} cannot be read: {error}"));
    if !fs::metadata(path).map_err(unreadable)?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    list(path, MAX_DEPTH, &mut files).map_err(unreadable)?;
    let (scripts, others): (Vec<_>, Vec<_>) =
        files.into_iter().partition(|file| has_ending(file, "sh") || has_ending(file, "py"));
    for other in others {
        print_error!("{} is not run: init scripts end in .sh or .py", other.display());
    }
    if scripts.is_empty() {
        print_error!("warning: {shown} has no init scripts");
    }
    Ok(scripts)
}

fn list(folder: &Path, depth: usize, files: &mut Vec<PathBuf>) -> io::Result<()> {
    let entries = fs::read_dir(folder)?.take(MAX_FILES + 1);
    let mut paths = entries.map(|it| Ok(it?.path())).collect::<io::Result<Vec<_>>>()?;
    if depth == 0 || files.len() + paths.len() > MAX_FILES {
        return Err(io::Error::other(format!(
            "a folder of init scripts can have {MAX_FILES} files in {MAX_DEPTH} levels"
        )));
    }
    // Kubernetes mounts each file a second time, in a hidden folder.
    let is_hidden = |name: &std::ffi::OsStr| name.as_encoded_bytes().starts_with(b".") || is_placeholder(name);
    paths.retain(|path| !path.file_name().is_some_and(is_hidden));
    paths.sort();
    let (mut folders, plain_files): (Vec<_>, Vec<_>) = paths.into_iter().partition(|path| path.is_dir());
    files.extend(plain_files);
    // The stages of LocalStack are boot, start, ready and shutdown. floci calls the last one stop.
    for last in folders.extract_if(.., |it| it.ends_with("shutdown.d") || it.ends_with("stop.d")) {
        print_error!("{} is not run: init scripts run only at the start", last.display());
    }
    if folders.iter().any(|it| it.ends_with("start.d")) {
        folders.sort_by_key(|it| it.ends_with("ready.d"));
    }
    folders.iter().try_for_each(|it| list(it, depth - 1, files))
}

fn has_ending(file: &Path, ending: &str) -> bool {
    file.extension().is_some_and(|it| it.eq_ignore_ascii_case(ending))
}

/// Runs scripts with the environment of a cluster.
#[derive(Debug)]
pub(crate) struct ScriptRunner {
    /// None if scripts get the environment of this process.
    environment: Option<SdkEnvironment>,
}

impl ScriptRunner {
    /// Writes the files that scripts need into the folder of the cluster.
    pub(crate) fn new(folder: &DataFolder, cluster: &Cluster) -> Result<ScriptRunner, Failure> {
        let tools = folder.script_tools();
        let is_test_server = cluster.audience.is_test_server();
        // The image `zonemq-localstack` directs all clients to this server by itself. Its scripts share keys, region
        // and profiles with the health check and with `docker exec`, as they do in LocalStack.
        if is_test_server && image::replaces_localstack() {
            return Ok(ScriptRunner { environment: None });
        }
        // LocalStack's own setting.
        let region = std::env::var("DEFAULT_REGION").ok().filter(|_| is_test_server);
        let written = write_tools(
            &tools,
            region.as_ref().unwrap_or(&cluster.service.region),
            cluster.other_services.other_services.is_some(),
        );
        written.with_context(|| format!("{} cannot be written", tools.display()))?;
        let path = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths([tools.clone()].into_iter().chain(std::env::split_paths(&path)));
        let mut environment = SdkEnvironment::of(folder, cluster, cluster.first_address())?;
        environment.set("PATH", path.context("the data folder cannot be added to PATH")?);
        environment.set("ZONEMQ_AWS_CLI", in_path("aws").unwrap_or_default());
        // `aws configure` in a script must not replace the user's real keys.
        environment.set("AWS_CONFIG_FILE", tools.join("config"));
        environment.set("AWS_SHARED_CREDENTIALS_FILE", tools.join("credentials"));
        environment.set("AWS_PAGER", "");
        environment.set("LOCALSTACK_HOSTNAME", "localhost");
        environment.set("EDGE_PORT", cluster.nodes[0].api.port().to_string());
        if std::env::var_os("AWS_ENDPOINT_URL").is_none_or(|it| it.is_empty()) {
            environment.set("AWS_ENDPOINT_URL", cluster.endpoint(cluster.first_address()));
        }
        for name in REGION_VARIABLES {
            // A server for tests has the environment that LocalStack had. Other clusters tell their clients the region.
            if is_test_server || std::env::var_os(name).is_none() {
                environment.leave(name);
            }
        }
        let mut regions = REGION_VARIABLES.into_iter().chain(["DEFAULT_REGION"]);
        if let Some((name, region)) =
            regions.find_map(|name| Some((name, std::env::var(name).ok().filter(|it| !it.is_empty())?)))
            && is_test_server
            && region != cluster.service.region
        {
            print_error!(
                "warning: {name} beats the server's region {}: init scripts create their queues in {region}",
                cluster.service.region
            );
        }
        Ok(ScriptRunner { environment: Some(environment) })
    }

    /// Runs a script to its end. Its output goes to standard error. The script is killed if this is cancelled.
    pub(crate) async fn run(&self, script: &Path) -> anyhow::Result<()> {
        let (program, option) = interpreter(script)?;
        if fs::metadata(script).is_ok_and(|it| it.is_file() && it.len() == 0) {
            print_error!("warning: {} is empty", script.display());
        }
        let mut command = Command::new(&program);
        command.args(option).arg(script);
        if let Some(environment) = &self.environment {
            environment.apply(&mut command);
        }
        let spawned = command.stdin(Stdio::null()).stdout(io::stderr()).process_group(0).spawn();
        let mut child = spawned.with_context(|| format!("{} cannot be started", program.display()))?;
        // The guard kills the script's process group. An error means that the group has ended by itself.
        let kill = |group| _ = killpg(Pid::from_raw(group), Signal::SIGKILL);
        let group = child.id().and_then(|id| i32::try_from(id).ok()).map(|it| DropGuard::new(it, kill));
        let Ok(exit_status) = tokio::time::timeout(SCRIPT_TIMEOUT, child.wait()).await else {
            bail!("it was killed after {} s", SCRIPT_TIMEOUT.as_secs());
        };
        // Processes that the script has started in the background may go on.
        group.map(DropGuard::dismiss);
        let exit_status = exit_status?;
        ensure!(exit_status.success(), "{exit_status}");
        Ok(())
    }
}

fn write_tools(folder: &Path, region: &str, has_other_services: bool) -> io::Result<()> {
    // Scripts of an earlier start may have left settings.
    let _ = fs::remove_dir_all(folder);
    fs::create_dir(folder)?;
    for name in ["aws", "awslocal"] {
        write_wrapper(
            &folder.join(name),
            &include_str!("aws.sh").replace("HAS_OTHER_SERVICES", &has_other_services.to_string()),
        )?;
    }
    fs::write(folder.join("config"), format!("[default]\nregion = {region}\n"))
}

/// The program that runs a script, and its option. The script need not be executable, which it often is not after a
/// checkout on Windows.
fn interpreter(script: &Path) -> anyhow::Result<(PathBuf, Option<OsString>)> {
    let mut line = Vec::new();
    BufReader::new(File::open(script)?.take(MAX_FIRST_LINE_BYTES)).read_until(b'\n', &mut line)?;
    let line = String::from_utf8_lossy(&line);
    // LocalStack runs these in its own interpreter, whatever their first line says.
    if has_ending(script, "py") {
        return Ok(("python3".into(), None));
    }
    ensure!(!line.ends_with("\r\n"), "its lines end in CR LF, which shells do not accept: save it with LF");
    let Some(words) = line.strip_prefix("#!").map(str::trim) else {
        return Ok((in_path("bash").unwrap_or_else(|| "/bin/sh".into()), None));
    };
    Ok(match words.split_once([' ', '\t']) {
        Some((program, option)) => (program.into(), Some(option.trim().into())),
        None => (words.into(), None),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_of_a_folder_run_in_alphabetical_order_before_those_of_its_subfolders() {
        let folder = tempfile::tempdir().expect("a folder");
        for file in [
            "b.sh",
            "a/c.py",
            "10.SH",
            "policy.json",
            "..data/b.sh",
            "ready.d/d.sh",
            "start.d/e.sh",
            "shutdown.d/f.sh",
            "stop.d/g.sh",
        ] {
            let file = folder.path().join(file);
            fs::create_dir_all(file.parent().expect("a parent")).expect("writable");
            fs::write(file, "").expect("writable");
        }
        let expected = ["10.SH", "b.sh", "a/c.py", "start.d/e.sh", "ready.d/d.sh"].map(|it| folder.path().join(it));
        assert_eq!(find(folder.path()).expect("readable"), expected);
    }
}
