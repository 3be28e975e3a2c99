//! The certificate for TLS clients: from files, which are read again when they change, or from the cluster's own CA.

use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context;
use time::{Date, UtcDateTime};
use tracing::{error, info, warn};
use zonemq_edge::tls::certificate::{Certificate, ShownCertificate};
use zonemq_keys::ClusterKey;
use zonemq_node::ClientTls;

use crate::failure::Failure;
use crate::files::text_file;
use crate::server::args::NodeArgs;
use crate::server::certificate_expiry::{Expiry, ExpiryReminder};

/// Polling interval of the files.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum size of each file, which is more than any certificate chain needs.
const MAX_BYTES: u64 = 1 << 20;

/// The certificate for clients according to the options. Files are watched from now on.
pub(crate) fn client_tls(args: &NodeArgs, keys: &[ClusterKey]) -> Result<ClientTls, Failure> {
    let files = args.tls_cert.as_deref().zip(args.tls_key.as_deref());
    match (args.service.has_tls(), files) {
        // A single node has a key of its own.
        (true, _) if keys.is_empty() && args.members.len() > 1 => Err(Failure::usage(
            "--tls auto needs a cluster key, which protects the private key of the cluster's CA: create one \
             with `zonemq cluster-key > cluster.key`, and start each node with --cluster-key cluster.key",
        )),
        (true, _) => Ok(ClientTls::Auto),
        (false, Some((certificate, key))) => {
            let files = CertificateFiles { certificate: certificate.to_owned(), key: key.to_owned() };
            Ok(ClientTls::Given(files.load_and_watch()?))
        }
        (false, None) if args.require_tls => {
            Err(Failure::usage("--require-tls needs a certificate: use --tls auto, or --tls-cert and --tls-key"))
        }
        (false, None) => Ok(ClientTls::Off),
    }
}

/// The files with the certificate and its private key.
#[derive(Clone, Debug)]
struct CertificateFiles {
    certificate: PathBuf,
    key: PathBuf,
}

/// The contents of both files, or an error.
type Texts = Result<[Vec<u8>; 2], String>;

/// The last state of the files.
struct FileState {
    texts: Texts,
    /// Whether the contents are in use, or their error was reported.
    is_settled: bool,
}

impl CertificateFiles {
    /// Uses the certificate in the files, and each new one. An invalid certificate is an error now; later the
    /// previous one stays in use.
    fn load_and_watch(self) -> Result<ShownCertificate, Failure> {
        let texts = self.read();
        let certificate = parse(&texts).map_err(|why| Failure::Usage(self.refusal(&why)))?;
        let shown = ShownCertificate::default();
        shown.show(certificate);
        let state = FileState { texts, is_settled: true };
        let watched = shown.clone();
        // The files are watched in a separate thread, so that a file system that hangs delays no request.
        thread::Builder::new()
            .name("certificates".to_owned())
            .spawn(move || self.watch(&watched, state))
            .context("cannot start a thread")?;
        Ok(shown)
    }

    /// Runs until the process ends.
    fn watch(&self, shown: &ShownCertificate, mut state: FileState) {
        let mut reminder = ExpiryReminder::default();
        loop {
            self.remind(&mut reminder, shown);
            thread::sleep(POLL_INTERVAL);
            match state.update(self.read()) {
                None => {}
                Some(Ok(certificate)) => {
                    shown.show(certificate);
                    info!(file = ?self.certificate, "using the new certificate");
                }
                Some(Err(why)) => warn!("still using the previous certificate: {}", self.refusal(&why)),
            }
        }
    }

    fn remind(&self, reminder: &mut ExpiryReminder, shown: &ShownCertificate) {
        let Some(validity) = shown.validity() else {
            return;
        };
        // With a clock before 1970, nothing has expired.
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        let Some(expiry) = reminder.due(validity, now) else {
            return;
        };
        let file = self.certificate.display();
        let day = date(validity.until);
        match expiry {
            Expiry::Near => {
                warn!("the certificate in {file} expires on {day}: renew it, or clients will reject it");
            }
            Expiry::Past => {
                error!("the certificate in {file} expired on {day}, and clients reject it: renew it");
            }
        }
    }

    fn read(&self) -> Texts {
        Ok([read(&self.certificate)?, read(&self.key)?])
    }

    fn refusal(&self, why: &str) -> String {
        let certificate = self.certificate.display();
        let key = self.key.display();
        format!("--tls-cert {certificate} and --tls-key {key} cannot be used: {why}")
    }
}

impl FileState {
    /// Returns the new certificate, or an error to report. The files are written one after the other, so an error
    /// counts only if the next poll finds the same contents.
    fn update(&mut self, texts: Texts) -> Option<Result<Certificate, String>> {
        let is_new = texts != self.texts;
        if !is_new && self.is_settled {
            return None;
        }
        self.texts = texts;
        let parsed = parse(&self.texts);
        self.is_settled = parsed.is_ok() || !is_new;
        self.is_settled.then_some(parsed)
    }
}

/// The date in UTC.
fn date(since_epoch: Duration) -> Date {
    let seconds = i64::try_from(since_epoch.as_secs()).unwrap_or(i64::MAX);
    let moment = UtcDateTime::from_unix_timestamp(seconds).unwrap_or(UtcDateTime::MAX);
    moment.date()
}

fn parse(texts: &Texts) -> Result<Certificate, String> {
    let [certificate, key] = texts.as_ref().map_err(Clone::clone)?;
    Certificate::from_pem(certificate, key).map_err(|error| error.to_string())
}

fn read(file: &Path) -> Result<Vec<u8>, String> {
    text_file::read_pem(file, MAX_BYTES).map_err(|error| format!("{}: {error}", file.display()))
}
