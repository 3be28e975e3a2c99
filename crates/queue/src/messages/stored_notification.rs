//! The data of a notification as stored in the state.

use std::sync::Arc;

use crate::collections::interner::Interner;
use crate::collections::memory::arc_bytes;
use crate::ids::{MessageId, SubscriptionId, TopicKey};
use crate::time::Millis;
use crate::topics::published::Published;
use crate::topics::subscription::{Heading, Notification};

/// A [`Notification`] as stored in a queue.
///
/// Each copy has its own id and time. A shared allocation for them would save little, and would cost a subscriber that
/// falls behind the others much more.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct StoredNotification {
    pub(super) origin: Arc<Origin>,
    /// As bytes, which need no alignment.
    pub(super) id: [u8; 16],
    pub(super) published_at: Millis,
    /// Shared by all copies of the message. `None` for [`Heading::Plain`].
    pub(super) heading: Option<Arc<Heading>>,
}

/// The data that all notifications of a subscription share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Origin {
    subscription: SubscriptionId,
    topic: Arc<TopicKey>,
}

impl StoredNotification {
    /// `share` is called unless the heading is plain.
    pub(super) fn new(
        notification: &Notification,
        origins: &mut Interner<Origin>,
        share: impl FnOnce(&Heading) -> Arc<Heading>,
    ) -> Self {
        let heading = &notification.heading;
        StoredNotification {
            origin: origins.intern(&Origin {
                subscription: notification.subscription,
                topic: Arc::clone(&notification.topic),
            }),
            id: notification.id.0.to_le_bytes(),
            published_at: notification.published_at,
            heading: (*heading != Heading::Plain).then(|| share(heading)),
        }
    }

    pub(super) fn of_copy(
        published: &Published,
        subscription: SubscriptionId,
        origins: &mut Interner<Origin>,
    ) -> Self {
        let (topic, heading) = (Arc::clone(&published.topic), &published.heading);
        StoredNotification {
            origin: origins.intern(&Origin {
                subscription,
                topic,
            }),
            id: published.id.0.to_le_bytes(),
            published_at: published.at,
            heading: (**heading != Heading::Plain).then(|| Arc::clone(heading)),
        }
    }

    pub(super) fn topic(&self) -> &Arc<TopicKey> {
        &self.origin.topic
    }

    /// The form for replies, snapshots and channels.
    pub(super) fn unpacked(&self) -> Arc<Notification> {
        Arc::new(Notification {
            topic: Arc::clone(self.topic()),
            subscription: self.origin.subscription,
            id: MessageId(u128::from_le_bytes(self.id)),
            heading: self.heading.as_deref().cloned().unwrap_or(Heading::Plain),
            published_at: self.published_at,
        })
    }

    /// The memory of its heading.
    pub(super) fn memory_bytes(&self) -> usize {
        self.heading.as_deref().map_or(0, heading_bytes)
    }
}

/// The memory of a heading. It counts for each copy, because any of them may be the last one that is left.
pub(super) fn heading_bytes(heading: &Heading) -> usize {
    let subject = heading.subject().map_or(0, |it| arc_bytes(it.len()));
    arc_bytes(size_of::<Heading>()) + subject
}
