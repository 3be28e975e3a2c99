//! Runs the emulator MiniStack, for `--other-services ministack`. Its process runs the *bridge*, which is Python, and puts
//! zonemq in the place of MiniStack's SQS and SNS. `bridge/README.md` describes it.
//!
//! - `installation`: finds MiniStack's Python, and checks its version
//! - `files`: what the process keeps in the folder of a cluster
//! - `sources`: the files of the bridge, which the program contains
//! - `launch`: the environment and settings of the process, and its start

mod files;
mod installation;
mod launch;
mod sources;

use std::io;
use std::path::PathBuf;

pub use files::Files;
pub use installation::{Python, how_to_install};
pub use launch::{Launch, Settings};

/// The name of MiniStack's program, and the value of `--other-services` that starts it.
pub const NAME: &str = "ministack";
/// MiniStack runs code for the services whose names begin like this, as plain processes.
pub const RUN_CODE: [&str; 6] = ["appsync", "cloudcontrol", "cloudformation", "cloudfront", "glue", "lambda"];

/// Why MiniStack has not started, or has not stopped in order.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// MiniStack is missing, or has another version.
    #[error("{0}. {advice}", advice = how_to_install())]
    Installation(String),
    /// No socket could be opened for the process.
    #[error("no port is free for MiniStack")]
    Socket(#[source] io::Error),
    /// The process could not be started, or not be awaited.
    #[error("the Python of MiniStack cannot be started")]
    Process(#[source] io::Error),
    /// The bridge could not be written into this folder.
    #[error("{} cannot be written", .0.display())]
    Write(PathBuf, #[source] io::Error),
    /// The report of the stop could not be read from this file.
    #[error("{} cannot be read", .0.display())]
    Read(PathBuf, #[source] io::Error),
    /// The process has lost something at its end. A full disk can leave its report empty.
    #[error("MiniStack has not stopped in order{}{}", if .0.is_empty() { "" } else { ": " }, .0)]
    Losses(String),
}
