//! Signs messages of topics for their receivers.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;
use zonemq_queue::command::{Command, Notified, Outcome};
use zonemq_queue::ids::TopicKey;
use zonemq_queue::state::State;
use zonemq_queue::topics::Topic;
use zonemq_queue::topics::command::{TopicCommand, TopicOutcome};
use zonemq_sqs::shared::{Signature, SignatureVersion, Signatures, notification_to_sign};
use zonemq_world::World;

use super::key::{KeyError, SigningKey, path_of};
use super::signer::Signer;
use crate::config::TopicSignatures;
use crate::secrets::cluster_secrets;

/// Name of the key among the shared secrets.
const KEY_NAME: &str = "the key that signs messages of topics";
/// How long a node caches the signature version that a leader reported.
const VERSION_TTL: Duration = Duration::from_secs(1);

impl Signer {
    pub(crate) async fn sign_received(&self, messages: &[Notified]) -> Signatures {
        let signatures = messages.iter().map(async |received| {
            let signature = self.sign_notification(received).await?;
            Some((received.message.id, signature))
        });
        join_all(signatures).await.into_iter().flatten().collect()
    }

    /// The signature of a received message. `None` if it did not come from a topic, or if signing is off or impossible.
    pub(crate) async fn sign_notification(&self, received: &Notified) -> Option<Signature> {
        let notification = received.notification.as_ref()?;
        let text = notification_to_sign(notification, &received.message.content)?;
        self.sign(&notification.topic, text).await
    }

    /// Signs a text with the topic's signature version; `None` if signing is off, the key is not available, or signing
    /// fails.
    pub(crate) async fn sign(&self, topic: &TopicKey, text: String) -> Option<Signature> {
        let key = self.signing_key().await?;
        let version = self.signature_version(topic).await;
        let signature = self.cache.entry(version, &text);
        let signature = signature
            .get_or_try_init(async || {
                let _permit = self.permits.acquire().await.ok();
                let key = key.clone();
                let sign = move || key.sign(version, &text);
                self.node.world.compute(sign).await.ok_or(())?.map_err(log_error)
            })
            .await;
        Some(Signature { version, text: signature.ok()?.clone(), certificate: path_of(key) })
    }

    /// The topic's signature version. A node without a replica of the topic asks its leader, and caches the answer briefly.
    /// If the leader does not answer, the default version is used.
    async fn signature_version(&self, topic: &TopicKey) -> SignatureVersion {
        if let Some(replica) = self.node.groups.route_to_topic(topic).local_service() {
            return replica
                .group
                .read(|state| SignatureVersion::of(state.topics().get(topic).and_then(Topic::signature_version)));
        }
        let mut known = self.versions.lock().await;
        known.retain(|_, (at, _)| at.elapsed() < VERSION_TTL);
        if let Some((_, version)) = known.get(topic) {
            return *version;
        }
        drop(known);
        let describe = TopicCommand::Describe { topic: topic.clone() };
        let reply = self.node.dispatcher.execute(Command::Topic(Box::new(describe)), None).await;
        let mut version = SignatureVersion::of(None);
        if let Ok(Ok(Outcome::Topic(outcome))) = reply
            && let TopicOutcome::Described { attributes, .. } = *outcome
        {
            version = SignatureVersion::of(attributes.get("SignatureVersion").map(String::as_str));
        }
        let mut known = self.versions.lock().await;
        known.insert(topic.clone(), (Instant::now(), version));
        version
    }

    pub(super) async fn signing_key(&self) -> Option<&Arc<SigningKey>> {
        if self.node.config.topic_signatures == TopicSignatures::Off || self.node.config.cluster_keys.is_empty() {
            return None;
        }
        let key = self.key.get_or_try_init(|| self.find_key()).await;
        key.ok()
    }

    /// Reads the cluster's key, and creates one if there is none.
    async fn find_key(&self) -> Result<Arc<SigningKey>, ()> {
        let random = self.node.world.random().clone();
        let has_key = |state: &State| state.access_keys().secret(KEY_NAME).is_some();
        let new = if self.node.groups.cluster().read(has_key) {
            Vec::new()
        } else {
            let make = move || SigningKey::make(&random);
            self.node.world.compute(make).await.ok_or(())?.map_err(log_error)?
        };
        let der = cluster_secrets::secret(&self.node, KEY_NAME, || new).await;
        let key = SigningKey::read(&der.ok_or(())?).map_err(log_error)?;
        Ok(Arc::new(key))
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it ends here")]
fn log_error(error: KeyError) {
    tracing::warn!(%error, "messages of topics are not signed");
}
