//! A cluster of real processes in its own folder, controlled through the `zonemq` command.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Output, Stdio};
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use aws_sdk_sqs::Client;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::Deserialize;
use serde_json::Value;
use tempfile::TempDir;

use crate::ports::PortBlock;
use crate::queue::Queue;
use crate::{binary, client, wait, web};

/// Enough for a debug build on a small, busy machine.
const START_TIMEOUT: Duration = Duration::from_mins(1);

/// By default, three zones with one node each. Dropping it kills all processes and removes the folder.
pub struct TestCluster {
    home: Home,
    up: Option<Child>,
    /// `None` if the program has chosen the ports.
    ports: Option<PortBlock>,
    /// A cache of the API addresses, which never change.
    apis: Mutex<BTreeMap<u64, SocketAddr>>,
}

/// The folder that contains a cluster.
enum Home {
    /// Removed with the cluster.
    Own(TempDir),
    /// Owned by the caller.
    Borrowed(PathBuf),
}

impl Home {
    fn temporary() -> Home {
        Home::Own(TempDir::with_prefix("zonemq-test-").expect("a temporary folder"))
    }
}

/// What `zonemq status --json` prints.
#[derive(Debug, Deserialize)]
pub struct Status {
    pub cluster: String,
    /// One for each node, in the order of the ids.
    pub nodes: Vec<NodeStatus>,
    /// Empty unless the cluster has queue groups.
    pub queue_groups: Vec<QueueGroup>,
}

/// One queue group in `zonemq status --json`.
#[derive(Debug, Deserialize)]
pub struct QueueGroup {
    /// The node that leads it with a majority.
    pub leader: Option<u64>,
    pub voters: BTreeSet<u64>,
    /// Nodes that are being added or removed.
    pub learners: BTreeSet<u64>,
    /// The nodes that should vote; the first one should lead.
    pub wanted: Vec<u64>,
    /// Members that are down or lag.
    pub behind: BTreeSet<u64>,
    /// The messages in its queues and channels.
    pub messages: u64,
}

/// One node in `zonemq status --json`.
#[derive(Debug, Deserialize)]
pub struct NodeStatus {
    /// Counted from 1.
    pub id: u64,
    pub zone: String,
    /// `None` if the node is dead.
    pub pid: Option<i32>,
    pub api: SocketAddr,
    pub alive: bool,
    /// Its role in the Raft group, if it answers.
    pub role: Option<String>,
    pub term: Option<u64>,
    /// For a leader: whether a majority responds to it.
    pub hears_majority: Option<bool>,
    pub last_log_index: Option<u64>,
    pub committed_index: Option<u64>,
    pub applied_index: Option<u64>,
}

impl Status {
    /// The leader with the highest term.
    pub fn leader(&self) -> Option<&NodeStatus> {
        self.nodes.iter().filter(|node| node.role.as_deref() == Some("leader")).max_by_key(|node| node.term)
    }

    /// Whether all nodes are in the leader's term, and have applied its committed entries.
    pub fn all_caught_up(&self) -> bool {
        let Some(leader) = self.leader() else {
            return false;
        };
        self.nodes
            .iter()
            .all(|node| node.role.is_some() && node.term == leader.term && node.applied_index >= leader.committed_index)
    }
}

impl TestCluster {
    /// Starts a new cluster on free ports.
    pub fn start() -> TestCluster {
        TestCluster::start_with(&[])
    }

    /// Starts a new cluster with more arguments for `zonemq up`.
    pub fn start_with(arguments: &[&str]) -> TestCluster {
        let mut cluster = TestCluster::at(Home::temporary());
        let first = cluster.ports.insert(PortBlock::reserve()).first;
        cluster.up(&[&["--port", &first.to_string()], arguments].concat());
        cluster
    }

    /// Starts a cluster in a folder that stays when it is dropped: `data` below `home`. An existing one keeps its ports.
    pub fn start_in(home: &Path, arguments: &[&str]) -> TestCluster {
        let mut cluster = TestCluster::at(Home::Borrowed(home.to_owned()));
        cluster.up(&[&["--port", "0"], arguments].concat());
        cluster
    }

    /// Starts a detached cluster with another program, such as an earlier release.
    pub fn started_by(program: &Path) -> TestCluster {
        TestCluster::started_in_zones(program, "a,b,c")
    }

    /// The same with one node in each of these zones.
    pub fn started_in_zones(program: &Path, zones: &str) -> TestCluster {
        let cluster = TestCluster::at(Home::temporary());
        let started = cluster.run(program, &["up", "--port", "0", "--detach", "--zones", zones]);
        assert!(started.status.success(), "up: {started:?}");
        cluster
    }

    fn at(home: Home) -> TestCluster {
        TestCluster { home, up: None, ports: None, apis: Mutex::default() }
    }

    /// Starts a cluster that has lost its majority. It is ready once `zonemq recover` has run with these arguments.
    pub fn up_and_recover(&mut self, arguments: &[&str]) {
        let data = self.data().display().to_string();
        std::thread::scope(|scope| {
            let up = scope.spawn(|| self.up(&[]));
            let recover = [&["recover", "--data", &data], arguments].concat();
            loop {
                let tried = binary::run(&recover);
                if tried.status.success() {
                    break;
                }
                assert!(!up.is_finished(), "ready without a recovery: {tried:?}");
                std::thread::sleep(Duration::from_millis(50));
            }
        });
    }

    /// Runs `zonemq up` on the folder, and waits until the cluster is ready.
    pub fn up(&mut self, arguments: &[&str]) {
        assert!(self.up.is_none(), "the cluster runs already");
        let mut up = binary::command()
            .arg("up")
            .arg("--data")
            .arg(self.data())
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .expect("zonemq can be started");
        let output = up.stdout.take().expect("it is piped");
        self.up = Some(up);
        let (ready, is_ready) = mpsc::channel();
        // Reads to the end, so that `up` never waits for its reader.
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                if line.starts_with("Ready in") {
                    let _ = ready.send(());
                }
            }
        });
        is_ready.recv_timeout(START_TIMEOUT).expect("`zonemq up` says that the cluster is ready");
    }

    /// Stops the cluster gracefully; its data stays.
    pub fn down(&mut self) {
        self.stdout(&["down"]);
        let up = self.up.take().expect("the cluster runs");
        let ended = up.wait_with_output().expect("`up` can be waited for");
        assert!(ended.status.success(), "up: {ended:?}");
    }

    /// Runs `zonemq fault ACTION TARGET` without waiting for its effect.
    pub fn fault(&self, action: &str, target: &str) {
        self.stdout(&["fault", action, target, "--no-watch"]);
    }

    /// The same for one node after the other.
    pub fn fault_nodes(&self, action: &str, ids: &[u64]) {
        for id in ids {
            self.fault(action, &format!("n{id}"));
        }
    }

    /// Runs `zonemq fault WORDS --json`, which must succeed, and returns its JSON.
    pub fn fault_json(&self, words: &str) -> Value {
        let output = self.try_fault(words);
        assert!(output.status.success(), "fault {words}: {output:?}");
        serde_json::from_slice(&output.stdout).expect("it prints JSON")
    }

    /// Runs `zonemq fault WORDS --json`, which may fail.
    pub fn try_fault(&self, words: &str) -> Output {
        let words: Vec<&str> = words.split_whitespace().collect();
        self.zonemq(&[&["fault"], &words[..], &["--json"]].concat())
    }

    /// Kills all nodes at once, as a power cut does, and starts them again.
    pub async fn kill_and_restart_all(&self) {
        let ids: Vec<u64> = self.status().nodes.iter().map(|node| node.id).collect();
        self.fault_nodes("kill", &ids);
        self.fault_nodes("restart", &ids);
        self.caught_up().await;
    }

    /// Advances the clock of the queues through this node's admin API.
    pub async fn advance_clock(&self, id: u64, by: Duration) {
        let advance = serde_json::json!({ "millis": by.as_millis() });
        let url = format!("http://{}/admin/clock/advance", self.api(id));
        let answer = web::client().post(url).json(&advance).send().await;
        let answer = answer.expect("the node answers");
        assert!(answer.status().is_success(), "advance: {answer:?}");
    }

    /// The status and the body of a GET request to a node.
    pub async fn get(&self, id: u64, path: &str) -> (u16, String) {
        let answer = web::get(format!("http://{}{path}", self.api(id))).await;
        let answer = answer.expect("the node answers");
        let status = answer.status().as_u16();
        (status, answer.text().await.expect("text"))
    }

    /// The JSON of a GET request to a node, which must succeed.
    pub async fn get_json(&self, id: u64, path: &str) -> Value {
        let (status, body) = self.get(id, path).await;
        assert_eq!(status, 200, "{path}: {body}");
        serde_json::from_str(&body).expect("JSON")
    }

    /// The sum of a metric over all nodes and labels.
    pub async fn metric(&self, name: &str) -> f64 {
        let mut sum = 0.0;
        for node in self.status().nodes {
            let (_, text) = self.get(node.id, "/metrics").await;
            let is_it = |line: &&str| line.split(['{', ' ']).next() == Some(name);
            let values = text.lines().filter(is_it);
            sum += values.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum::<f64>();
        }
        sum
    }

    /// The API address of a node. Ids start at 1.
    pub fn api(&self, id: u64) -> SocketAddr {
        let mut apis = self.apis.lock().expect("no panic");
        if !apis.contains_key(&id) {
            let nodes = self.status().nodes.into_iter();
            apis.extend(nodes.map(|node| (node.id, node.api)));
        }
        *apis.get(&id).expect("a node of this cluster")
    }

    /// The regional address.
    pub fn regional(&self) -> SocketAddr {
        let file = std::fs::read(self.data().join("cluster.json")).expect("a cluster");
        let stored: Value = serde_json::from_slice(&file).expect("JSON");
        serde_json::from_value(stored["regional"].clone()).expect("an address")
    }

    /// The process of the regional router.
    pub fn router_pid(&self) -> u32 {
        let text = std::fs::read_to_string(self.data().join("router.pid")).expect("a router");
        text.trim().parse().expect("a process id")
    }

    /// Runs a `zonemq` command on this cluster.
    pub fn zonemq(&self, arguments: &[&str]) -> Output {
        self.run(binary::path(), arguments)
    }

    /// Runs a command that prints an access key, and returns its id and secret.
    pub fn access_key(&self, words: &[&str]) -> (String, String) {
        let printed = self.stdout(words);
        let values: Vec<&str> = printed.lines().filter_map(|line| line.split('=').nth(1)).collect();
        (values[0].to_owned(), values[1].to_owned())
    }

    /// Runs a `zonemq` command that must succeed, and returns its standard output.
    pub fn stdout(&self, arguments: &[&str]) -> String {
        let output = self.zonemq(arguments);
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8(output.stdout).expect("UTF-8")
    }

    /// Runs a `zonemq` command with `--json`, which must succeed, and returns its JSON.
    pub fn json(&self, arguments: &[&str]) -> Value {
        serde_json::from_str(&self.stdout(&[arguments, &["--json"]].concat())).expect("JSON")
    }

    /// Runs a command of this program on this cluster.
    pub fn run(&self, program: &Path, arguments: &[&str]) -> Output {
        let data = self.data().display().to_string();
        binary::run_of(program, &[arguments, &["--data", &data]].concat())
    }

    /// Stops a node with SIGTERM, and waits until it has exited.
    pub async fn terminate(&self, id: u64) {
        let status = self.status();
        let pid = status.nodes.iter().find(|node| node.id == id);
        let pid = pid.and_then(|node| node.pid).expect("it runs");
        kill(Pid::from_raw(pid), Signal::SIGTERM).expect("it is there");
        let is_gone = |status: &Status| {
            let node = status.nodes.iter().find(|node| node.id == id);
            node.is_some_and(|node| !node.alive)
        };
        self.wait_until("the node is gone", is_gone).await;
    }

    /// The result of `zonemq status --json`.
    pub fn status(&self) -> Status {
        serde_json::from_str(&self.stdout(&["status", "--json"])).expect("the documented JSON")
    }

    /// Waits until all nodes have applied all that any of them has, and returns the status.
    pub async fn caught_up(&self) -> Status {
        self.wait_until("all nodes caught up", Status::all_caught_up).await
    }

    /// Polls the status until the condition holds, and returns it.
    pub async fn wait_until(&self, what: &str, condition: impl Fn(&Status) -> bool) -> Status {
        let look = async || {
            let status = self.status();
            // `status` blocks the runtime. Yielding lets clients notice which connections have closed.
            tokio::task::yield_now().await;
            status
        };
        wait::until_seen(what, look, condition).await
    }

    /// Waits for a leader, and returns its id.
    pub async fn leader(&self) -> u64 {
        let status = self.wait_until("a node leads", |status| status.leader().is_some()).await;
        status.leader().expect("just seen").id
    }

    /// A client of this node, counted from 1.
    pub fn client(&self, id: u64) -> Client {
        client::connect(self.api(id))
    }

    /// Creates a standard queue, which is then reached through this node.
    pub async fn create_queue(&self, id: u64, name: &str) -> Queue {
        Queue::create(&self.client(id), name, &[]).await
    }

    /// Clients of all nodes but this one.
    pub fn clients_except(&self, id: u64) -> Vec<Client> {
        self.status().nodes.iter().filter(|node| node.id != id).map(|node| client::connect(node.api)).collect()
    }

    /// The folder of the cluster.
    pub fn data(&self) -> PathBuf {
        match &self.home {
            Home::Own(folder) => folder.path().join("data"),
            Home::Borrowed(folder) => folder.join("data"),
        }
    }

    /// The folder of a node, counted from 1.
    pub fn node_folder(&self, id: u64) -> PathBuf {
        self.data().join(format!("n{id}"))
    }
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let files = std::fs::read_dir(self.data()).into_iter().flatten();
            let logs = files.flatten().map(|it| it.path().join("node.log"));
            for log in logs.filter(|it| it.exists()).collect::<BTreeSet<_>>() {
                show_end_of(&log);
            }
        }
        // `status` finds processes by their file locks, so a reused process id is never killed.
        let output = self.zonemq(&["status", "--json"]);
        if let Ok(status) = serde_json::from_slice::<Status>(&output.stdout) {
            for pid in status.nodes.iter().filter_map(|node| node.pid) {
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
        if let Some(mut up) = self.up.take() {
            let _ = up.kill();
            let _ = up.wait();
        }
    }
}

fn show_end_of(log: &Path) {
    // Enough for the backtrace of a panic and the lines before it.
    const LINES: usize = 60;
    let text = std::fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    let end = lines[lines.len().saturating_sub(LINES)..].join("\n  ");
    eprintln!("{} ends with\n  {end}", log.display());
}
