//! Downloads the backup of a running cluster into a file, which gets its name only when it is complete and durable.

use std::fs::File;
use std::io::{Seek, Write};
use std::path::Path;
use std::time::Duration;

use ::http::{Method, StatusCode};
use anyhow::{Context, anyhow};
use http_body_util::{BodyExt, Collected, Limited};
use indicatif::{HumanBytes, HumanCount};
use tokio::time::timeout;
use zonemq_node::{BACKUP_PATH, BackupReader, BackupSummary, Progress};
use zonemq_world::World;
use zonemq_world::real::{RealWorld, or_fsync};

use crate::client::status::best_node;
use crate::client::view::{View, ViewedNode};
use crate::failure::Failure;
use crate::http::{cause, forbidden, no_response};
use crate::options::ClusterArgs;
use crate::terminal::output::{print_error, print_line};
use crate::terminal::paragraph::for_terminal;
use crate::terminal::read_progress;
use crate::terminal::stop_signal::StopSignal;

/// The maximum number of attempts at a backup, which starts over if one of its nodes fails.
const MAX_ATTEMPTS: usize = 5;
/// How long a node may send nothing. It is longer than a node waits for a leader, or for a part of the backup.
const SILENCE_LIMIT: Duration = Duration::from_secs(75);
/// The file is synced after this many bytes. One sync at the end would stall a node on the same disk.
const SYNC_BYTES: usize = 8 << 20;
const MAX_REFUSAL_BYTES: usize = 64 << 10;

/// Why an attempt has failed.
enum AttemptError {
    /// Another node may be able to make the backup.
    Node(anyhow::Error),
    /// The node works, but another node from which it reads has failed.
    Source(anyhow::Error),
    /// No further attempt can succeed.
    Permanent(Failure),
}

pub(super) async fn run(file: &Path, cluster: &ClusterArgs) -> Result<(), Failure> {
    let shown = file.display();
    if file.is_dir() {
        return Err(Failure::Usage(format!(
            "{shown} is a folder: name a new file for the backup of the running cluster, or add a second folder to copy \
             a stopped node"
        )));
    } else if file.symlink_metadata().is_ok() {
        return Err(Failure::Usage(format!("{shown} exists: choose a new name for each backup")));
    }
    let view = View::of(cluster).await?;
    let folder = file.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let partial = tempfile::Builder::new().prefix(".zonemq-").suffix(".partial").tempfile_in(folder);
    let mut partial = partial.map_err(|error| Failure::Usage(format!("{shown} cannot be created: {error}")))?;
    let summary = tokio::select! {
        summary = from_any_node(&view, partial.as_file_mut(), file) => summary?,
        () = stop.received() => return Err(anyhow!("the backup was interrupted, and no file was written").into()),
    };
    let named = partial.persist_noclobber(file).map_err(|failed| failed.error);
    let durable = named.and_then(|_| RealWorld::new().disk().sync_folder(folder));
    durable.with_context(|| format!("{shown} cannot be written"))?;
    print_line!("{shown}: {}", describe(&summary));
    for sentence in advice(&summary, cluster)? {
        print_line!("{}", for_terminal(&sentence));
    }
    Ok(())
}

/// Describes the contents of a backup in one line.
pub(super) fn describe(summary: &BackupSummary) -> String {
    let header = &summary.header;
    let messages = HumanCount(header.messages);
    let bytes = HumanBytes(summary.bytes);
    format!("a complete backup of the cluster {} (messages: {messages}, size: {bytes}).", header.cluster)
}

/// Sentences about the other files that the operator must keep, and about unencrypted data in the backup.
fn advice(summary: &BackupSummary, cluster: &ClusterArgs) -> Result<Vec<String>, Failure> {
    let mut sentences = Vec::new();
    let fingerprints = &summary.header.key_fingerprints;
    if !fingerprints.is_empty() {
        let place = match cluster.local_folder()? {
            Some(folder) => folder.key_file().display().to_string(),
            None => {
                "the file that the nodes name with --cluster-key, or else node.key in the data folder of a single node"
                    .to_owned()
            }
        };
        sentences.push(format!(
            "It cannot be restored without the cluster key, which it does not contain. Keep a copy of the key with the \
             fingerprint {} in another place: {place}.",
            fingerprints.join(" or ")
        ));
    }
    if summary.header.needs_kms_keys {
        sentences.push("Also keep the file that the nodes name with --kms-keys.".to_owned());
    }
    if let Some(folder) = cluster.local_folder()?
        && let Some(local) = folder.load()?
        && (local.other_services.other_services.is_some() || folder.ministack().has_state())
    {
        let mut sentence =
            "It has only queues and topics, and no tables, objects or other data of --other-services.".to_owned();
        if folder.ministack().has_state() {
            let state = folder.ministack().state();
            sentence = format!("{sentence} To keep those, copy {} after `zonemq down`.", state.display());
        }
        sentences.push(sentence);
    }
    if summary.plain_bodies > 0 {
        let count = HumanCount(summary.plain_bodies);
        sentences.push(format!(
            "Message bodies that are not encrypted: {count}. Anyone who can read the file can read them."
        ));
    }
    Ok(sentences)
}

async fn from_any_node(view: &View, file: &mut File, name: &Path) -> Result<BackupSummary, Failure> {
    let first = best_node(view).await?;
    let mut others = view.nodes.iter().filter(|node| node.id != first.id);
    let mut node = first;
    let mut attempts = 0;
    let mut first_error = None;
    loop {
        attempts += 1;
        let progress = Progress::default();
        let attempt = from_node(view, node, (file, name), &progress);
        let (error, next) = match read_progress::shown_as("backing up", &progress, attempt).await {
            Ok(summary) => return Ok(summary),
            Err(AttemptError::Node(error)) => (error, others.next()),
            Err(AttemptError::Source(error)) => (error, Some(node)),
            // Other nodes may refuse a caller that the named one has accepted.
            Err(AttemptError::Permanent(Failure::Usage(why))) if attempts > 1 => (anyhow!(why), None),
            Err(AttemptError::Permanent(failure)) => return Err(failure),
        };
        let Some(next) = next.filter(|_| attempts < MAX_ATTEMPTS) else {
            let before =
                first_error.map_or_else(String::new, |first| format!("; the first attempt failed with: {first:#}"));
            return Err(anyhow!("there is no backup: {error:#}{before}").into());
        };
        print_error!("{error:#}; starting over at n{}", next.id);
        first_error.get_or_insert(error);
        node = next;
    }
}

async fn from_node(
    view: &View,
    node: &ViewedNode,
    (file, name): (&mut File, &Path),
    progress: &Progress,
) -> Result<BackupSummary, AttemptError> {
    let node_failed = |error: anyhow::Error| AttemptError::Node(no_response(&format!("n{}", node.id), error));
    let timed_out = |_| node_failed(anyhow!("operation timed out"));
    let write_failed = |error| AttemptError::Permanent(anyhow!("{} cannot be written: {error}", name.display()).into());
    let url = node.url(BACKUP_PATH);
    let client = view.client.with_timeout(Duration::from_secs(5));
    let response = timeout(SILENCE_LIMIT, client.open(Method::POST, &url, String::new())).await;
    let (head, mut body) = response.map_err(timed_out)?.map_err(node_failed)?.into_parts();
    if head.status != StatusCode::OK {
        let text = timeout(SILENCE_LIMIT, Limited::new(body, MAX_REFUSAL_BYTES).collect()).await;
        let text = text.ok().and_then(Result::ok).map_or_default(Collected::to_bytes);
        return Err(refusal(node, head.status, String::from_utf8_lossy(&text).trim()));
    }
    file.set_len(0).and_then(|()| file.rewind()).map_err(write_failed)?;
    let mut reader = BackupReader::default();
    let mut unsynced = 0;
    while let Some(frame) = timeout(SILENCE_LIMIT, body.frame()).await.map_err(timed_out)? {
        let bytes = frame.map_err(|error| node_failed(cause(&error)))?.into_data().unwrap_or_default();
        reader.check(&bytes).map_err(|error| AttemptError::Source(error.into()))?;
        file.write_all(&bytes).map_err(write_failed)?;
        unsynced += bytes.len();
        if unsynced >= SYNC_BYTES {
            or_fsync(file.sync_data(), file).map_err(write_failed)?;
            unsynced = 0;
        }
        progress.add_done(bytes.len() as u64);
        // The header tells only the size of the bodies.
        let expected = reader.header().map_or(0, |it| it.content_bytes).max(progress.done_bytes());
        progress.add_total(expected.saturating_sub(progress.total_bytes()));
    }
    let summary = reader.finish().map_err(|error| node_failed(error.into()))?;
    or_fsync(file.sync_all(), file).map_err(write_failed)?;
    Ok(summary)
}

fn refusal(node: &ViewedNode, status: StatusCode, text: &str) -> AttemptError {
    AttemptError::Permanent(match status {
        StatusCode::FORBIDDEN => forbidden(text),
        // This node may be cut off from the others, so another one is tried.
        StatusCode::SERVICE_UNAVAILABLE => return AttemptError::Node(anyhow!("n{}: {text}", node.id)),
        _ => anyhow!("n{} responds with {status}: {text}", node.id).into(),
    })
}
