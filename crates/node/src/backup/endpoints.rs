//! `/admin/backup` streams a backup file of the whole cluster, and `/admin/webhooks/resume` lets a restored cluster call
//! the HTTP endpoints of its original.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use bytes::Bytes;
use futures_util::stream;
use tokio::sync::mpsc;
use tokio::time::timeout;
use zonemq_edge::refusal::Refusal;
use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::command::Command;
use zonemq_raft::backup::{BackupHeader, BackupWriter};
use zonemq_world::{Clock, World};

use super::context::BackupContext;
use super::cut::{self, Cut};

/// The path that responds to a POST request with a backup file.
pub const BACKUP_PATH: &str = "/admin/backup";
/// The path that resumes the deliveries to HTTP endpoints in a restored cluster.
pub const RESUME_WEBHOOKS_PATH: &str = "/admin/webhooks/resume";
/// The maximum number of backups that one node makes concurrently.
pub(crate) const MAX_AT_ONCE: usize = 2;
/// A backup is aborted if a leader or the caller makes no progress for this long, because a running backup keeps disk space
/// from being freed.
const STALL_TIMEOUT: Duration = Duration::from_mins(1);

pub(crate) fn routes(node: &Arc<BackupContext>) -> Router {
    Router::new()
        .route(BACKUP_PATH, post(backup))
        .route(RESUME_WEBHOOKS_PATH, post(resume_webhooks))
        .with_state(node.clone())
}

/// `POST /admin/backup`: streams a backup file. A failure after the response has begun is written as the file's last
/// record.
async fn backup(State(node): State<Arc<BackupContext>>) -> Result<Response, Refusal> {
    let Ok(permit) = node.backups.clone().try_acquire_owned() else {
        let why = format!("this node is making {MAX_AT_ONCE} backups already: wait until one has ended");
        return Err(Refusal::new(StatusCode::TOO_MANY_REQUESTS, why));
    };
    let mut stopping = node.dispatcher.stopping.clone();
    let cut = tokio::select! {
        biased;
        _ = stopping.wait_for(|it| *it) => Err("this node is stopping".to_owned()),
        cut = cut::take(&node) => cut,
    };
    let cut = cut.map_err(Refusal::unavailable)?;
    let (sender, mut receiver) = mpsc::channel(1);
    tokio::spawn(async move {
        let _permit = permit;
        let mut writer = BackupWriter::default();
        let written = tokio::select! {
            biased;
            _ = stopping.wait_for(|it| *it) => Err("the node is stopping".to_owned()),
            written = write(header_of(&node, &cut), cut, &mut writer, &sender) => written,
        };
        match written {
            Ok(()) => tracing::info!("a backup was made"),
            Err(why) => {
                tracing::warn!(why, "a backup has failed");
                // If this cannot be sent, the file still lacks its end record, and is recognized as incomplete.
                let _ = send(&sender, || writer.failure(why)).await;
            }
        }
    });
    let body = stream::poll_fn(move |context| receiver.poll_recv(context).map(|it| it.map(Ok::<_, Infallible>)));
    let headers = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((headers, Body::from_stream(body)).into_response())
}

fn header_of(node: &BackupContext, cut: &Cut) -> BackupHeader {
    let config = &node.config;
    let captured = || cut.iter().map(|(_, it)| it);
    let missing = node.keyring.missing_key(config.last_key.as_ref());
    let mut key_fingerprints = node.keyring.fingerprints();
    key_fingerprints.extend(missing.and_then(|key| key.fingerprint));
    BackupHeader {
        cluster: config.cluster.clone(),
        release: config.build.release.clone(),
        created_at_millis: node.world.clock().now_millis(),
        account: config.account.clone(),
        region: config.region.clone(),
        key_fingerprints,
        needs_kms_keys: config.kms_keys.is_some(),
        groups: captured().next().map_or(0, |own| own.groups),
        messages: captured().map(|it| it.messages).sum(),
        content_bytes: captured().map(|it| it.content_bytes).sum(),
    }
}

async fn write(
    header: BackupHeader,
    cut: Cut,
    writer: &mut BackupWriter,
    sender: &mpsc::Sender<Bytes>,
) -> Result<(), String> {
    send(sender, || writer.header(header)).await?;
    for (group, (mut source, _)) in (0..).zip(cut) {
        loop {
            let part = timeout(STALL_TIMEOUT, source.next_part()).await;
            let part = part.map_err(|_| cut::read_error(group, &"its node does not respond"))?;
            match part.map_err(|error| cut::read_error(group, &error))? {
                Some(part) => send(sender, || writer.part(part)).await?,
                None => break,
            }
        }
    }
    send(sender, || writer.end()).await
}

/// Waits for room in the channel, and only then encodes the record. Checksums are chained, so a record that was encoded but
/// not sent would invalidate the next one.
async fn send(sender: &mpsc::Sender<Bytes>, record: impl FnOnce() -> Bytes) -> Result<(), String> {
    let permit = timeout(STALL_TIMEOUT, sender.reserve()).await.ok().and_then(Result::ok);
    permit.ok_or("the caller does not read it")?.send(record());
    Ok(())
}

async fn resume_webhooks(State(node): State<Arc<BackupContext>>) -> Result<StatusCode, Refusal> {
    let command = Command::AccessKey(Box::new(AccessKeyCommand::resume_webhooks()));
    node.dispatcher.execute(command, None).await??;
    Ok(StatusCode::NO_CONTENT)
}
