//! A zonemq server for a test, which stops when it is dropped.
//!
//! ```no_run
//! # fn main() -> Result<(), zonemq_test::Error> {
//! let server = zonemq_test::Server::start()?;
//! println!("set the endpoint of your AWS SDK to {}", server.endpoint());
//! # Ok(())
//! # }
//! ```
//!
//! The program `zonemq` must be installed. Each server has a free port and an empty temporary folder, so tests can run
//! at the same time.

use std::env;
use std::ffi::{OsStr, OsString};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::Value;

/// Why a server cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The program cannot be started.
    #[error("{program} cannot be started: {source}. Install zonemq, or set ZONEMQ_BIN to the path of its program")]
    Program {
        /// Its name or path.
        program: String,
        /// The reason.
        source: io::Error,
    },
    /// The server has ended before it was ready. It has printed the reason.
    #[error("the server did not start: its output says why")]
    NotReady,
    /// The server cannot be reached.
    #[error("the server does not respond: {0}")]
    Connection(#[from] io::Error),
    /// The server has rejected a request.
    #[error("the server has rejected the request: {0}")]
    Rejected(String),
}

/// A running server.
#[derive(Debug)]
pub struct Server {
    process: Child,
    endpoint: String,
}

impl Server {
    /// Starts a server, and waits until it is ready. This takes less than half a second. The program is `zonemq`, or
    /// what the environment variable `ZONEMQ_BIN` names.
    ///
    /// # Errors
    ///
    /// If the program is not installed, or the server does not start.
    pub fn start() -> Result<Server, Error> {
        Server::start_with(&[])
    }

    /// Does the same with options of `zonemq test`, such as `["--public-url", "http://localhost:4566"]`.
    ///
    /// # Errors
    ///
    /// If the program is not installed, or the server does not start.
    pub fn start_with(options: &[&str]) -> Result<Server, Error> {
        let program = env::var_os("ZONEMQ_BIN").unwrap_or_else(|| OsString::from("zonemq"));
        Server::spawn(&program, options)
    }

    /// Does the same with this program.
    ///
    /// # Errors
    ///
    /// If the program cannot be started, or the server does not start.
    pub fn start_program(program: impl AsRef<OsStr>) -> Result<Server, Error> {
        Server::spawn(program.as_ref(), &[])
    }

    fn spawn(program: &OsStr, options: &[&str]) -> Result<Server, Error> {
        let has = |option| options.iter().any(|it| it.split('=').next() == Some(option));
        let mut command = Command::new(program);
        command.args(["test", "--local", "--json", "--stop-with-input"]);
        if !has("--port") {
            // It cannot lead to a free port, and SDKs would follow queue URLs to another cluster.
            command.arg("--port=0").env_remove("ZONEMQ_PUBLIC_URL");
            if env::var_os("ZONEMQ_PUBLIC_URL").is_some() && !has("--public-url") {
                eprintln!(
                    "zonemq-test: ZONEMQ_PUBLIC_URL is ignored: pass --port or --public-url to Server::start_with"
                );
            }
        }
        let spawned = command.args(options).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut process =
            spawned.map_err(|source| Error::Program { program: program.to_string_lossy().into_owned(), source })?;
        let mut line = String::new();
        if let Some(output) = process.stdout.take() {
            BufReader::new(output).read_line(&mut line)?;
        }
        let ready: Option<Value> = serde_json::from_str(&line).ok();
        let endpoint = ready.and_then(|ready| Some(ready["endpoint"].as_str()?.to_owned()));
        if let Some(endpoint) = endpoint {
            return Ok(Server { process, endpoint });
        }
        process.wait()?;
        Err(Error::NotReady)
    }

    /// The address for AWS SDKs, for example `http://127.0.0.1:40213`.
    pub fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// Advances the time of the queues, so that delays, timeouts and retention periods end. It cannot be set back.
    ///
    /// # Errors
    ///
    /// If the server does not respond.
    pub fn advance(&self, time: Duration) -> Result<(), Error> {
        self.post("/admin/clock/advance", &format!("{{\"millis\":{}}}", time.as_millis()))
    }

    /// Deletes all queues and topics.
    ///
    /// # Errors
    ///
    /// If the server does not respond.
    pub fn reset(&self) -> Result<(), Error> {
        self.post("/admin/reset", "")
    }

    fn post(&self, path: &str, json: &str) -> Result<(), Error> {
        let host = self.endpoint.trim_start_matches("http://");
        let mut connection = TcpStream::connect(host)?;
        write!(
            connection,
            "POST {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\n\r\n{json}",
            json.len()
        )?;
        let mut answer = String::new();
        connection.read_to_string(&mut answer)?;
        if answer.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(Error::Rejected(answer)) }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // It stops when its standard input ends. There is nobody left to tell of an error.
        drop(self.process.stdin.take());
        let _ = self.process.wait();
    }
}
