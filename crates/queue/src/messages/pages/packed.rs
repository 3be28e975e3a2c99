//! The packed part of a page: up to 64 messages in about a third of the memory of open ones.
//!
//! Each message is a row of 24 numbers in an immutable table that is compressed by [`Columns`]. A column takes as many
//! bits per row as the range of its values needs, so the fields are first made small: times become differences from the
//! send time, and shared values such as group names become indexes into a list (dictionary encoding). A column that is
//! zero in all rows takes no memory.
//!
//! Packing is lossless, because replicas compare the encoded messages. That includes fields without a meaning yet, such
//! as the receive times of a message that was never received.
//!
//! The [glossary](crate#glossary) explains *heading*. An [`Origin`] is the topic and subscription of a notification.

use std::sync::Arc;

use crate::collections::columns::Columns;
use crate::collections::memory::{allocation_bytes, arc_bytes};
use crate::ids::{MessageId, MessageKey, QueueKey};
use crate::message::ContentLocation;
use crate::messages::fair_order::Position;
use crate::messages::identity::Identity;
use crate::messages::stored_message::{DeadLetterHistory, StoredMessage};
use crate::messages::stored_notification::{self, Origin, StoredNotification};
use crate::messages::visibility::Visibility;
use crate::time::Millis;
use crate::topics::subscription::Heading;

// The numbers of the columns. A 128-bit id has two, for its high and low half. Times other than `SENT_AT` are relative to
// `SENT_AT`. `GROUP`, `SOURCE`, `ORIGIN` and `HEADING` are indexes from 1 into the lists of `PackedMessages`, or 0.
const ID: [usize; 2] = [0, 1];
const SECRET: usize = 2;
const INDEX: usize = 3;
const OFFSET: usize = 4;
const LENGTH: usize = 5;
const SENT_AT: usize = 6;
const FIRST_RECEIVED_AT: usize = 7;
const LAST_RECEIVED_AT: usize = 8;
const RECEIVE_COUNT: usize = 9;
const VISIBILITY: usize = 10;
/// The end of a delay or visibility timeout, or the distance from the key to a position at the back of the queue.
const VISIBILITY_VALUE: usize = 11;
const FLAGS: usize = 12;
const GROUP: usize = 13;
const SOURCE: usize = 14;
/// The deduplication id of a dead letter XOR its message id, which is zero if they are equal.
const DEAD_LETTER_ID: [usize; 2] = [15, 16];
const EARLIER_RECEIVES: usize = 17;
const HISTORY_TIME: usize = 18;
const ORIGIN: usize = 19;
const HEADING: usize = 20;
const NOTIFICATION_ID: [usize; 2] = [21, 22];
const PUBLISHED_AT: usize = 23;
type Row = [u64; 24];

// The bits of `FLAGS`.
const HAS_HISTORY: u64 = 1;
const HAS_DEAD_LETTER_ID: u64 = 2;
const HAS_EMPTY_FIELDS: u64 = 4;

/// Up to 64 messages, one in each row.
#[derive(Debug)]
pub(crate) struct PackedMessages {
    columns: Columns<24>,
    groups: Box<[Arc<str>]>,
    sources: Box<[Arc<QueueKey>]>,
    origins: Box<[Arc<Origin>]>,
    headings: Box<[Arc<Heading>]>,
}

/// The index, from 1, of a shared value in a list, to which it is added if it is missing. Returns 0 for `None`.
fn index_in<T: ?Sized>(list: &mut Vec<Arc<T>>, value: Option<&Arc<T>>) -> u64 {
    let Some(value) = value else {
        return 0;
    };
    let known = list.iter().position(|it| Arc::ptr_eq(it, value));
    let at = known.unwrap_or_else(|| {
        list.push(Arc::clone(value));
        list.len() - 1
    });
    at as u64 + 1
}

fn at_index<T: ?Sized>(list: &[Arc<T>], index: u64) -> Option<Arc<T>> {
    list.get(usize::try_from(index.checked_sub(1)?).ok()?).cloned()
}

#[allow(clippy::cast_possible_truncation, reason = "takes the two halves")]
fn put_id(row: &mut Row, [high, low]: [usize; 2], id: u128) {
    row[high] = (id >> 64) as u64;
    row[low] = id as u64;
}

fn id_of([high, low]: [u64; 2]) -> u128 {
    u128::from(high) << 64 | u128::from(low)
}

#[allow(clippy::cast_possible_truncation, reason = "the column holds a `u32`")]
fn narrow(value: u64) -> u32 {
    value as u32
}

fn content_of([index, offset, length]: [u64; 3]) -> ContentLocation {
    ContentLocation { index, offset: narrow(offset), length: narrow(length) }
}

impl PackedMessages {
    pub(super) fn new<'m>(messages: impl Iterator<Item = (MessageKey, &'m StoredMessage)>) -> Self {
        let mut groups = Vec::new();
        let mut sources = Vec::new();
        let mut origins = Vec::new();
        let mut headings = Vec::new();
        let mut rows: Vec<Row> = Vec::with_capacity(64);
        for (key, message) in messages {
            let mut row = Row::default();
            let since_sent = |time: Millis| time.0.wrapping_sub(message.sent_at.0);
            put_id(&mut row, ID, message.id().0);
            row[SECRET] = message.secret;
            row[INDEX] = message.content.index;
            row[OFFSET] = message.content.offset.into();
            row[LENGTH] = message.content.length.into();
            row[SENT_AT] = message.sent_at.0;
            row[FIRST_RECEIVED_AT] = since_sent(message.first_received_at);
            row[LAST_RECEIVED_AT] = since_sent(message.last_received_at);
            row[RECEIVE_COUNT] = message.receive_count.into();
            (row[VISIBILITY], row[VISIBILITY_VALUE]) = match message.visibility() {
                Visibility::Visible => (0, 0),
                Visibility::VisibleAtTheBack(position) => (1, position.0.wrapping_sub(key.0)),
                Visibility::Delayed { until } => (2, since_sent(until)),
                Visibility::InFlight { until } => (3, since_sent(until)),
                Visibility::DelayedByQueue => (4, 0),
            };
            row[GROUP] = index_in(&mut groups, message.group());
            row[SOURCE] = index_in(&mut sources, message.dead_letter_source());
            if let Some(id) = message.dead_letter_id() {
                row[FLAGS] |= HAS_DEAD_LETTER_ID;
                put_id(&mut row, DEAD_LETTER_ID, id.0 ^ message.id().0);
            }
            if let Some(history) = message.history() {
                row[FLAGS] |= HAS_HISTORY;
                row[EARLIER_RECEIVES] = history.receive_count.into();
                row[HISTORY_TIME] = since_sent(history.sent_at);
            }
            if let Some(notification) = message.notification() {
                row[ORIGIN] = index_in(&mut origins, Some(&notification.origin));
                row[HEADING] = index_in(&mut headings, notification.heading.as_ref());
                let id = u128::from_le_bytes(notification.id);
                put_id(&mut row, NOTIFICATION_ID, id);
                row[PUBLISHED_AT] = since_sent(notification.published_at);
            }
            if message.is_detached_notification() {
                row[FLAGS] |= HAS_EMPTY_FIELDS;
            }
            rows.push(row);
        }
        debug_assert!((1..=64).contains(&rows.len()), "a page has 1 to 64 messages");
        PackedMessages {
            columns: Columns::new(&rows),
            groups: groups.into(),
            sources: sources.into(),
            origins: origins.into(),
            headings: headings.into(),
        }
    }

    /// The message in a row, which has this key.
    pub(super) fn unpack(&self, row: usize, key: MessageKey) -> StoredMessage {
        let row = self.columns.row(row);
        let id = |columns: [usize; 2]| id_of(columns.map(|it| row[it]));
        let time = |column: usize| Millis(row[SENT_AT].wrapping_add(row[column]));
        let identity = Identity { id: MessageId(id(ID)), secret: row[SECRET] };
        let content = content_of([row[INDEX], row[OFFSET], row[LENGTH]]);
        let group = at_index(&self.groups, row[GROUP]);
        let mut message = StoredMessage::new(Millis(row[SENT_AT]), identity, content, group);
        message.first_received_at = time(FIRST_RECEIVED_AT);
        message.last_received_at = time(LAST_RECEIVED_AT);
        message.receive_count = narrow(row[RECEIVE_COUNT]);
        let until = time(VISIBILITY_VALUE);
        message.set_visibility(match row[VISIBILITY] {
            0 => Visibility::Visible,
            1 => Visibility::VisibleAtTheBack(Position(key.0.wrapping_add(row[VISIBILITY_VALUE]))),
            2 => Visibility::Delayed { until },
            3 => Visibility::InFlight { until },
            _ => Visibility::DelayedByQueue,
        });
        if let Some(source) = at_index(&self.sources, row[SOURCE]) {
            message.set_dead_letter_source(source);
        }
        if row[FLAGS] & HAS_DEAD_LETTER_ID != 0 {
            message.set_dead_letter_id(MessageId(id(DEAD_LETTER_ID) ^ identity.id.0));
        }
        if row[FLAGS] & HAS_HISTORY != 0 {
            message.set_history(DeadLetterHistory {
                receive_count: narrow(row[EARLIER_RECEIVES]),
                sent_at: time(HISTORY_TIME),
            });
        }
        if let Some(origin) = at_index(&self.origins, row[ORIGIN]) {
            message.set_notification(StoredNotification {
                origin,
                id: id(NOTIFICATION_ID).to_le_bytes(),
                published_at: time(PUBLISHED_AT),
                heading: at_index(&self.headings, row[HEADING]),
            });
        }
        if row[FLAGS] & HAS_EMPTY_FIELDS != 0 {
            message.mark_detached_notification();
        }
        message
    }

    pub(super) fn id(&self, row: usize) -> MessageId {
        MessageId(id_of(ID.map(|it| self.columns.get(row, it))))
    }

    /// Returns a function that reads the content location of a row. The three columns are looked up only once.
    pub(super) fn contents(&self) -> impl Fn(usize) -> ContentLocation + Copy {
        let [index, offset, length] = [INDEX, OFFSET, LENGTH].map(|it| self.columns.column(it));
        move |row| content_of([index(row), offset(row), length(row)])
    }

    pub(super) fn sent_at(&self, row: usize) -> Millis {
        Millis(self.columns.get(row, SENT_AT))
    }

    pub(super) fn is_dead_letter(&self, row: usize) -> bool {
        self.columns.get(row, SOURCE) != 0
    }

    /// The memory of the table in an `Arc`, with the headings, but without the names that the messages of a queue share.
    pub(super) fn memory_bytes(&self) -> usize {
        let lists = [
            size_of_val(&*self.groups),
            size_of_val(&*self.sources),
            size_of_val(&*self.origins),
            size_of_val(&*self.headings),
        ];
        let headings = self.headings.iter();
        let headings = headings.map(|it| stored_notification::heading_bytes(it));
        arc_bytes(size_of::<Self>())
            + self.columns.memory_bytes()
            + lists.into_iter().map(allocation_bytes).sum::<usize>()
            + headings.sum::<usize>()
    }
}
