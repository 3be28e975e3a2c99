//! The copies of the application's processes, as other commands see them.
//!
//! Their supervisor (`application/`) may run in another process, so files in the data folder connect the two. The supervisor
//! runs the copies while the file `wanted` exists, except for those that `faults.json` stops, and publishes their state in
//! `copies.json`. A command changes the first two, and waits until the third shows the effect.

use std::fmt;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use zonemq_report::application::Ending;

use crate::files::{durable_file, text_file};
use crate::local::cluster::DataFolder;
use crate::local::launch;
use crate::terminal::paragraph::width;
use crate::terminal::table::Fitted;

/// The supervisor acts within milliseconds, but a copy has some seconds to start or to stop.
const TIMEOUT: Duration = Duration::from_mins(1);
/// The number of lines of a copy's output in a warning.
const SHOWN_LINES: usize = 10;

/// The state of a copy. Its fields up to `restarts` are a stable format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CopyStatus {
    pub(crate) name: String,
    pub(crate) zone: String,
    pub(crate) state: State,
    /// The value of its `PORT`.
    pub(crate) port: u16,
    /// The id of its first process, and of its process group.
    pub(crate) pid: Option<i32>,
    pub(crate) restarts: u32,
}

/// The status of a copy, with what the supervisor knows from its requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CopyReport {
    pub(crate) status: CopyStatus,
    pub(crate) has_made_request: bool,
    /// Whether it is working on a message, or is about to repeat a failed request.
    pub(crate) is_busy: bool,
    /// The number of its sends, deliveries and deletes.
    pub(crate) activity: u64,
    /// How often a fault has killed or paused it while it held a message, or had just deleted one.
    pub(crate) interruptions: usize,
    /// Its messages at the start of the present pause.
    pub(crate) paused_work: Option<Ending>,
    pub(crate) last_ending: Option<Ending>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum State {
    /// Before the start of the application, or after its end.
    Stopped,
    /// It has a process, which is not known to be ready.
    Starting,
    Running,
    Restarting,
    /// It has ended several times in a row soon after its start.
    Failing,
    /// By a fault.
    Paused,
    /// By a fault.
    Killed,
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

fn status_file(folder: &DataFolder) -> PathBuf {
    folder.application().join("copies.json")
}

fn wanted_file(folder: &DataFolder) -> PathBuf {
    folder.application().join("wanted")
}

pub(crate) fn log_file(folder: &DataFolder, copy: &str) -> PathBuf {
    folder.application().join(format!("{copy}.log"))
}

pub(crate) fn are_wanted(folder: &DataFolder) -> bool {
    wanted_file(folder).exists()
}

/// Replaces the published state. It needs no sync, because the copies do not survive a crash of the machine.
pub(crate) fn publish(folder: &DataFolder, copies: &[CopyReport]) -> std::io::Result<()> {
    let file = status_file(folder);
    let new = file.with_added_extension("new");
    fs::write(&new, serde_json::to_vec(copies)?)?;
    fs::rename(new, file)
}

/// The published state, which is empty without a Procfile.
pub(crate) fn published(folder: &DataFolder) -> Vec<CopyReport> {
    let text = fs::read(status_file(folder)).unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}

/// Whether the supervisor had a process of its own, which has ended. The supervisor itself must not ask this, because it would
/// lose its lock.
fn is_supervisor_gone(folder: &DataFolder) -> bool {
    folder.router_lock().exists() && matches!(folder.router_pid(), Ok(None))
}

/// The state of all copies. They end with their supervisor, even if it could not publish that.
pub(crate) fn read(folder: &DataFolder) -> Vec<CopyReport> {
    let mut copies = published(folder);
    if !copies.is_empty() && is_supervisor_gone(folder) {
        for copy in &mut copies {
            (copy.status.state, copy.status.pid, copy.is_busy) = (State::Stopped, None, false);
        }
    }
    copies
}

/// Waits until the condition holds for each copy, or there is no supervisor that could bring it about.
pub(crate) async fn until_all(folder: &DataFolder, condition: impl Fn(&CopyReport) -> bool) -> anyhow::Result<()> {
    let is_met = || Ok(is_supervisor_gone(folder) || published(folder).iter().all(&condition));
    ensure!(launch::wait_until(TIMEOUT, is_met).await?, "the supervisor of the application does not react");
    Ok(())
}

/// Starts the copies, and waits until they are ready. Returns a warning for each copy that keeps ending.
pub(crate) async fn start(folder: &DataFolder) -> anyhow::Result<Vec<String>> {
    let file = wanted_file(folder);
    fs::write(&file, "").with_context(|| format!("{} cannot be written", file.display()))?;
    let has_published = || Ok(status_file(folder).exists() || is_supervisor_gone(folder));
    launch::wait_until(TIMEOUT, has_published).await?;
    // A worker often ends because its queue is missing, which only the command creates.
    let lacks_queue = |it: &CopyReport| it.has_made_request && it.last_ending.is_some();
    let is_starting = |it: &CopyReport| matches!(it.status.state, State::Stopped | State::Starting | State::Restarting);
    until_all(folder, |it| !is_starting(it) || lacks_queue(it)).await?;
    ensure!(!is_supervisor_gone(folder), "the application did not start: see {}", folder.router_log().display());
    let failing = published(folder).into_iter().filter(|it| it.status.state == State::Failing && !lacks_queue(it));
    let warnings = failing.map(|CopyReport { status: CopyStatus { name, .. }, .. }| {
        let output = text_file::quoted_lines(&last_output(folder, &name, SHOWN_LINES));
        format!("warning: {name} keeps ending at its start, and is restarted after longer pauses. Its output:{output}")
    });
    Ok(warnings.collect())
}

/// Stops the copies, if there are any, and waits until they have ended.
pub(crate) async fn stop(folder: &DataFolder) -> anyhow::Result<()> {
    durable_file::ignore_missing(fs::remove_file(wanted_file(folder))).context("the application cannot be stopped")?;
    if let Some(supervisor) = folder.router_pid()? {
        launch::signal(supervisor, nix::sys::signal::Signal::SIGCONT)?;
    }
    until_all(folder, |it| it.status.pid.is_none()).await
}

/// The last lines that a copy has printed.
pub(crate) fn last_output(folder: &DataFolder, copy: &str, lines: usize) -> Vec<String> {
    text_file::tail(&log_file(folder, copy), lines).unwrap_or_default()
}

/// The table of `status` and `top`; `None` if there are no copies.
pub(crate) fn table(copies: &[CopyReport]) -> Option<String> {
    let header = &["process", "zone", "state", "PORT", "pid", "restarts", "last end"];
    let rows = copies.iter().map(|CopyReport { status, last_ending, .. }| {
        vec![
            status.name.clone(),
            status.zone.clone(),
            status.state.to_string(),
            status.port.to_string(),
            status.pid.map_or_else(|| "-".to_owned(), |pid| pid.to_string()),
            status.restarts.to_string(),
            last_ending.as_ref().map_or_else(|| "-".to_owned(), |it| it.how.clone()),
        ]
    });
    let table = Fitted { header, rows: rows.collect(), optional: &["pid", "PORT"], wrapped: Some("last end") };
    (!copies.is_empty()).then(|| table.render(width()))
}
