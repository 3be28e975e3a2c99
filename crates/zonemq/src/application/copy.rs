//! The life of one copy: it starts, becomes ready, ends or is killed, and starts again after a pause.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::process::Command;
use tokio::time::Instant;
use zonemq_report::application::{Ending, EventKind};

use super::plan::{CopyPlan, Plan};
use super::work::{Held, Work};
use crate::files::durable_file;
use crate::local::copies::{CopyReport, CopyStatus, State};
use crate::local::journal::Journal;
use crate::local::process_group::ProcessGroup;
use crate::local::sdk_environment::SdkEnvironment;

/// A process that neither uses a queue nor listens counts as ready after this time.
const READY_AFTER: Duration = Duration::from_secs(5);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(10);
/// The pause before a restart. It doubles with each early end in a row (exponential backoff).
const MIN_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// An end is early if the process has run for less than this, and has deleted no message.
const SETTLED_AFTER: Duration = Duration::from_secs(10);
/// After this many early ends in a row, nobody waits for the copy any more.
const FAILING_AFTER: u32 = 3;
/// A larger log is moved to a second file, and begins anew.
const MAX_LOG_BYTES: u64 = 16 << 20;

/// What a copy should do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wanted {
    Running,
    Paused,
    Killed,
    /// It gets SIGTERM, and is killed after this time.
    Stopped(Duration),
}

/// What all copies need for their start.
pub(super) struct Launcher {
    pub(super) plan: Plan,
    pub(super) environment: SdkEnvironment,
}

/// One process of a copy, from its start to its end.
struct Life {
    group: ProcessGroup,
    began: Instant,
    is_ready: bool,
    /// The work in which a fault has paused it.
    paused: Option<Ending>,
    /// When it is killed, once it has been asked to stop.
    kill_at: Option<Instant>,
}

pub(super) struct Copy {
    pub(super) plan: CopyPlan,
    log: PathBuf,
    wanted: Wanted,
    life: Option<Life>,
    starts: u32,
    early_ends: u32,
    restart_at: Instant,
    last_ending: Option<Ending>,
    has_made_request: bool,
    activity: u64,
    interruptions: usize,
    pub(super) work: Work,
    /// The messages of its ended processes, until the supervisor takes them.
    pub(super) left_behind: Vec<Held>,
}

impl Copy {
    pub(super) fn new(plan: CopyPlan, log: PathBuf) -> Copy {
        Copy {
            plan,
            log,
            wanted: Wanted::Stopped(Duration::ZERO),
            life: None,
            starts: 0,
            early_ends: 0,
            restart_at: Instant::now(),
            last_ending: None,
            has_made_request: false,
            activity: 0,
            interruptions: 0,
            work: Work::default(),
            left_behind: Vec::new(),
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.plan.place.name
    }

    /// Whether the process that sent a request at this time still runs.
    pub(super) fn lives_since(&self, time: Instant) -> bool {
        self.life.as_ref().is_some_and(|it| it.began <= time)
    }

    /// Notes a request. A receive or a send shows that the process is ready, unless it is a server that has yet to listen.
    pub(super) fn note_request(&mut self, uses_queue: bool) {
        self.has_made_request = true;
        let is_server = self.plan.place.process() == "web" || self.plan.command.contains("PORT");
        if let Some(life) = &mut self.life {
            life.is_ready |= uses_queue && !is_server;
        }
    }

    pub(super) fn note_activity(&mut self) {
        self.activity += 1;
    }

    /// Notes that a message is done. A process that ends after each message is then restarted without a longer pause.
    pub(super) fn note_progress(&mut self) {
        self.early_ends = 0;
    }

    /// Takes the next step towards the wanted state.
    pub(super) fn reconcile(&mut self, wanted: Wanted, launcher: &Launcher, journal: &mut Journal) {
        self.wanted = wanted;
        let now = Instant::now();
        let Some(life) = &mut self.life else {
            if wanted == Wanted::Running && now >= self.restart_at {
                self.start(launcher, journal);
            }
            return;
        };
        if let Wanted::Stopped(grace) = wanted {
            let kill_at = *life.kill_at.get_or_insert_with(|| {
                life.group.signal(Signal::SIGTERM);
                life.group.signal(Signal::SIGCONT);
                now + grace
            });
            self.life.take_if(|it| it.group.is_empty() || now >= kill_at);
        } else if let Some(status) = life.group.exit_status() {
            self.early_ends += 1;
            self.end(describe(status), journal);
        } else if wanted == Wanted::Killed {
            self.interruptions += usize::from(self.kill(journal).has_messages());
        } else if wanted == Wanted::Paused && life.paused.is_none() {
            life.group.signal(Signal::SIGSTOP);
            let work = life.paused.insert(self.work.unfinished("was paused".to_owned(), now));
            self.interruptions += usize::from(work.has_messages());
            journal.add(&self.plan.place.name, EventKind::Paused);
        } else if let Some(work) = life.paused.take_if(|_| wanted == Wanted::Running) {
            life.group.signal(Signal::SIGCONT);
            if work.has_messages() {
                self.work.resume(now);
            }
            journal.add(&self.plan.place.name, EventKind::Resumed);
        } else if now - life.began >= SETTLED_AFTER {
            (life.is_ready, self.early_ends) = (true, 0);
        } else if !life.is_ready {
            life.is_ready = now - life.began >= READY_AFTER || is_listening(self.plan.port);
        }
    }

    fn start(&mut self, launcher: &Launcher, journal: &mut Journal) {
        self.starts += 1;
        match self.command(launcher).and_then(|mut command| ProcessGroup::start(&mut command)) {
            Ok(group) => {
                self.life = Some(Life { group, began: Instant::now(), is_ready: false, paused: None, kill_at: None });
                journal.add(self.name(), EventKind::Started);
            }
            Err(error) => {
                self.early_ends += 1;
                self.end(format!("could not be started: {error}"), journal);
            }
        }
    }

    fn command(&self, Launcher { plan, environment }: &Launcher) -> io::Result<Command> {
        let log = self.open_log()?;
        let mut command = Command::new("/bin/sh");
        command.args(["-c", &self.plan.command]).current_dir(&plan.folder);
        // Python would keep its output in a buffer, which a kill discards.
        command.env("PYTHONUNBUFFERED", "1");
        plan.apply(&mut command);
        environment.apply(&mut command);
        command
            .env("AWS_ACCESS_KEY_ID", &self.plan.key.id)
            .env("AWS_SECRET_ACCESS_KEY", &self.plan.key.secret)
            .env("PORT", self.plan.port.to_string())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        Ok(command)
    }

    fn open_log(&self) -> io::Result<File> {
        durable_file::open_or_create(OpenOptions::new().append(true), &self.log)
    }

    /// Kills the copy at once, and returns what it leaves behind.
    pub(super) fn kill(&mut self, journal: &mut Journal) -> Ending {
        self.end("was killed".to_owned(), journal)
    }

    fn end(&mut self, how: String, journal: &mut Journal) -> Ending {
        // This also kills the children that the first process has left.
        self.life = None;
        let now = Instant::now();
        let pause = MIN_PAUSE.saturating_mul(2_u32.saturating_pow(self.early_ends.saturating_sub(1)));
        self.restart_at = now + pause.min(MAX_PAUSE);
        // The journal has the same fact, if the log cannot be written.
        let _ = self.open_log().and_then(|mut log| writeln!(log, "zonemq: {} {how}", self.name()));
        let work = std::mem::take(&mut self.work);
        let ending = work.unfinished(how, now);
        self.left_behind.extend(work.held().cloned());
        journal.add(self.name(), EventKind::Ended(ending.clone()));
        self.last_ending.insert(ending).clone()
    }

    /// Copies a full log, and truncates it, since the process keeps the file open.
    pub(super) fn rotate_log(&self) {
        if fs::metadata(&self.log).is_ok_and(|it| it.len() > MAX_LOG_BYTES) {
            // On a full disk, the old lines are lost, and the truncation makes room.
            let _ = fs::copy(&self.log, self.log.with_added_extension("old"));
            let _ = self.open_log().and_then(|log| log.set_len(0));
        }
    }

    pub(super) fn report(&self) -> CopyReport {
        let state = match (self.wanted, &self.life) {
            (Wanted::Stopped(_), _) => State::Stopped,
            (Wanted::Killed, _) => State::Killed,
            (Wanted::Paused, _) => State::Paused,
            (Wanted::Running, Some(life)) if life.is_ready => State::Running,
            _ if self.early_ends >= FAILING_AFTER => State::Failing,
            (Wanted::Running, Some(_)) => State::Starting,
            (Wanted::Running, None) => State::Restarting,
        };
        let status = CopyStatus {
            name: self.name().to_owned(),
            zone: self.plan.place.zone.clone(),
            state,
            port: self.plan.port,
            pid: self.life.as_ref().map(|it| it.group.id().as_raw()),
            restarts: self.starts.saturating_sub(1),
        };
        CopyReport {
            status,
            has_made_request: self.has_made_request,
            is_busy: self.work.is_busy(Instant::now()),
            activity: self.activity,
            interruptions: self.interruptions,
            paused_work: self.life.as_ref().and_then(|it| it.paused.clone()),
            last_ending: self.last_ending.clone(),
        }
    }
}

fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal().and_then(|it| Signal::try_from(it).ok())) {
        (Some(code), _) => format!("ended with exit code {code}"),
        (None, Some(signal)) => format!("ended by {signal}"),
        (None, None) => "ended".to_owned(),
    }
}

/// Whether a server listens on this port of `localhost`, which some programs take for IPv6.
fn is_listening(port: u16) -> bool {
    let addresses: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    addresses.into_iter().any(|ip| TcpStream::connect_timeout(&SocketAddr::new(ip, port), CONNECT_TIMEOUT).is_ok())
}
