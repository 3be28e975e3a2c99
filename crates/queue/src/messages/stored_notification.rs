//! The data of a notification as stored in the state.
//!
//! The [glossary](crate#glossary) explains *channel*, *heading* and *notification*.

use std::sync::Arc;

use crate::collections::interner::Interner;
use crate::collections::memory::arc_bytes;
use crate::ids::{MessageId, SubscriptionId, TopicKey};
use crate::time::Millis;
use crate::topics::published::Published;
use crate::topics::subscription::{Heading, Notification};

/// The SNS envelope data of a message in a queue: a [`Notification`] in a compact form.
///
/// A published message has a *copy* in the queue of each subscriber, and each copy repeats the id and time of the
/// publish. Sharing these in one allocation would save little. It would also take much more memory when one subscriber
/// falls behind, because each of its copies would then keep a whole allocation alive.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct StoredNotification {
    pub(super) origin: Arc<Origin>,
    /// The id that the publisher received, as bytes so that the struct needs no 16-byte alignment.
    pub(super) id: [u8; 16],
    pub(super) published_at: Millis,
    /// The subject and sequence number, shared by all copies of the message. `None` for [`Heading::Plain`].
    pub(super) heading: Option<Arc<Heading>>,
}

/// The data that all notifications of a subscription share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Origin {
    subscription: SubscriptionId,
    topic: Arc<TopicKey>,
}

impl StoredNotification {
    /// Converts a notification from a snapshot or a channel. `share` returns the allocation for its heading, and is not
    /// called for a plain one.
    pub(super) fn new(
        notification: &Notification,
        origins: &mut Interner<Origin>,
        share: impl FnOnce(&Heading) -> Arc<Heading>,
    ) -> Self {
        let heading = &notification.heading;
        StoredNotification {
            origin: origins
                .intern(&Origin { subscription: notification.subscription, topic: Arc::clone(&notification.topic) }),
            id: notification.id.0.to_le_bytes(),
            published_at: notification.published_at,
            heading: (*heading != Heading::Plain).then(|| share(heading)),
        }
    }

    /// The envelope data for one subscription's copy of a published message.
    pub(super) fn of_copy(published: &Published, subscription: SubscriptionId, origins: &mut Interner<Origin>) -> Self {
        let topic = Arc::clone(&published.topic);
        let heading = &published.heading;
        StoredNotification {
            origin: origins.intern(&Origin { subscription, topic }),
            id: published.id.0.to_le_bytes(),
            published_at: published.at,
            heading: (**heading != Heading::Plain).then(|| Arc::clone(heading)),
        }
    }

    pub(super) fn topic(&self) -> &Arc<TopicKey> {
        &self.origin.topic
    }

    /// The notification in the form that replies, snapshots and channels use.
    pub(super) fn unpacked(&self) -> Arc<Notification> {
        Arc::new(Notification {
            topic: Arc::clone(self.topic()),
            subscription: self.origin.subscription,
            id: MessageId(u128::from_le_bytes(self.id)),
            heading: self.heading.as_deref().cloned().unwrap_or(Heading::Plain),
            published_at: self.published_at,
        })
    }

    /// The heap memory of the heading, in bytes.
    pub(super) fn memory_bytes(&self) -> usize {
        self.heading.as_deref().map_or(0, heading_bytes)
    }
}

/// The memory of a heading. Every subscriber's copy of the message counts it, although they share it, because any of them
/// may be the last one that is left.
pub(super) fn heading_bytes(heading: &Heading) -> usize {
    let subject = heading.subject().map_or(0, |it| arc_bytes(it.len()));
    arc_bytes(size_of::<Heading>()) + subject
}
