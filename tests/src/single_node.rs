//! A single-node cluster, started with `zonemq node` as a service manager would start it.

use std::fs::{self, File};
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::{Child, Stdio};

use tempfile::TempDir;

use crate::binary;

/// The process ends, and its folder is removed, when this is dropped.
#[derive(Debug)]
pub struct SingleNode {
    home: TempDir,
    pub api: SocketAddr,
    pub process: Child,
}

impl SingleNode {
    /// Starts the node with further arguments, in a new folder that has these files: their names and contents. Does not
    /// wait until it listens.
    pub fn start(arguments: &[&str], files: &[(&str, &str)]) -> SingleNode {
        SingleNode::start_with_log(arguments, files, None)
    }

    /// The same, with another destination for the log than a file in its folder.
    pub fn start_with_log(arguments: &[&str], files: &[(&str, &str)], log: Option<Stdio>) -> SingleNode {
        let home = tempfile::tempdir().expect("a folder");
        let free = || TcpListener::bind("127.0.0.1:0").expect("a free port");
        let [api, peer] = [free(), free()].map(|port| port.local_addr().expect("an address"));
        for (name, text) in files {
            fs::write(home.path().join(name), text).expect("written");
        }
        let file = File::create(home.path().join("log")).expect("a file");
        let process = binary::command()
            .args(["node", "--cluster", "alone", "--id", "1", "--bootstrap"])
            .args(["--member", &format!("1=a@{api}/{peer}"), "--data", "n1"])
            .args(arguments)
            .current_dir(&home)
            .stderr(log.unwrap_or_else(|| file.into()))
            .spawn()
            .expect("zonemq can be started");
        SingleNode { home, api, process }
    }

    /// A file in its folder.
    pub fn file(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// How often this text occurs in the node's log.
    pub fn count_in_log(&self, words: &str) -> usize {
        let log = fs::read_to_string(self.file("log")).expect("a log");
        log.matches(words).count()
    }
}

impl Drop for SingleNode {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
