//! Starts the reference server as three processes.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::Context;
use zonemq_bench::Endpoint;

/// A leader and two followers. They stop when this is dropped, or when this process dies and their standard input
/// closes.
pub struct ReferenceCluster {
    nodes: Vec<Node>,
}

struct Node {
    process: Child,
    address: String,
}

impl ReferenceCluster {
    /// Starts them from `program`, which is `zonemq-checks`, with their files in a new folder.
    pub fn start(program: &Path, folder: &Path) -> anyhow::Result<ReferenceCluster> {
        std::fs::create_dir_all(folder).with_context(|| format!("{} cannot be made", folder.display()))?;
        let mut nodes = Vec::new();
        for file in ["follower-1", "follower-2"] {
            nodes.push(Node::start(program, &folder.join(file), &[])?);
        }
        let followers: Vec<&str> = nodes.iter().map(|node| node.address.as_str()).collect();
        let leader = Node::start(program, &folder.join("leader"), &followers)?;
        nodes.push(leader);
        Ok(ReferenceCluster { nodes })
    }

    /// The address of the leader.
    pub fn endpoint(&self) -> anyhow::Result<Endpoint> {
        let leader = self.nodes.last().context("the reference server has no leader")?;
        Ok(format!("http://{}", leader.address).parse()?)
    }

    /// The process ids of all nodes.
    pub fn pids(&self) -> Vec<u32> {
        self.nodes.iter().map(|node| node.process.id()).collect()
    }
}

impl Node {
    fn start(program: &Path, file: &Path, followers: &[&str]) -> anyhow::Result<Node> {
        let mut process = Command::new(program)
            .arg("reference-server")
            .arg(file)
            .args(followers)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("the reference server cannot be started")?;
        let mut line = String::new();
        let printed = process.stdout.take().map(BufReader::new);
        let mut node = Node { process, address: String::new() };
        printed.context("its output is piped")?.read_line(&mut line)?;
        let address = line.trim().strip_prefix("ready ");
        let address = address.context("the reference server ended before it was ready")?;
        address.clone_into(&mut node.address);
        Ok(node)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
