//! Tests the pages of messages against a map, and their memory use.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::collections::interner::Interner;
use crate::ids::{MessageId, SubscriptionId};
use crate::message::ContentLocation;
use crate::messages::fair_order::Position;
use crate::messages::identity::Identity;
use crate::messages::stored_notification::StoredNotification;
use crate::messages::visibility::Visibility;
use crate::state::hash::stable_hash;
use crate::testing::{queue_key, topic_key};
use crate::time::Millis;
use crate::topics::subscription::{Heading, Notification};

fn message(number: u64) -> StoredMessage {
    let location = ContentLocation { index: number, offset: 0, length: 1 };
    let identity = Identity::derived(number.into(), 2, 3);
    StoredMessage::new(Millis(number), identity, location, None)
}

/// A message with any values, and any combination of optional fields.
fn any_message() -> impl Strategy<Value = StoredMessage> {
    let numbers = prop::array::uniform8(prop_oneof![0..3_u64, any::<u64>()]);
    let others = (any::<[u128; 3]>(), any::<[u32; 4]>(), any::<[bool; 7]>());
    (numbers, others, 0..5_usize).prop_map(|(numbers, (ids, counts, has), state)| {
        let times = numbers.map(Millis);
        let [index, secret] = [numbers[6], numbers[7]];
        let id = MessageId(ids[0]);
        let [offset, length, ..] = counts;
        let content = ContentLocation { index, offset, length };
        let group = has[0].then(|| Arc::from(index.to_string()));
        let mut message = StoredMessage::new(times[0], Identity { id, secret }, content, group);
        message.first_received_at = times[1];
        message.last_received_at = times[2];
        message.receive_count = counts[2];
        let states = [
            Visibility::Visible,
            Visibility::VisibleAtTheBack(Position(numbers[3])),
            Visibility::Delayed { until: times[3] },
            Visibility::InFlight { until: times[3] },
            Visibility::DelayedByQueue,
        ];
        message.set_visibility(states[state]);
        if has[1] {
            message.set_dead_letter_source(Arc::new(queue_key(&secret.to_string())));
        }
        if has[1] && has[2] {
            let receive_count = counts[3];
            let sent_at = times[4];
            message.set_history(DeadLetterHistory { receive_count, sent_at });
        }
        if has[3] {
            message.set_dead_letter_id(MessageId(ids[usize::from(has[2])]));
        }
        if has[4] {
            let notification = Notification {
                topic: Arc::new(topic_key("t")),
                subscription: SubscriptionId(index.into()),
                id: MessageId(ids[2]),
                heading: Heading::of(None, has[5].then(|| secret.to_string().into())),
                published_at: times[5],
            };
            let origins = &mut Interner::default();
            let share = |it: &Heading| Arc::new(it.clone());
            message.set_notification(StoredNotification::new(&notification, origins, share));
        }
        if has[6] {
            message.drop_unencoded_fields();
        }
        message
    })
}

#[derive(Clone, Debug)]
enum Step {
    Insert(u64),
    Remove(u64),
    Change(u64),
    Pack(u64),
}

fn step() -> impl Strategy<Value = Step> {
    let key = 0..300_u64;
    prop_oneof![
        3 => key.clone().prop_map(Step::Insert),
        2 => key.clone().prop_map(Step::Remove),
        1 => key.clone().prop_map(Step::Change),
        1 => key.prop_map(Step::Pack),
    ]
}

fn assert_holds(pages: &Pages, expected: &BTreeMap<MessageKey, StoredMessage>) {
    assert_eq!(pages.len(), expected.len() as u64);
    let contents = expected.values().map(|it| it.content);
    assert!(pages.content_locations().eq(contents));
    let expected = expected.iter().map(|(key, message)| (*key, Cow::Borrowed(message)));
    assert!(pages.read_all().eq(expected));
    let open = pages.open.values().map(|it| it.memory_bytes());
    let packed = pages.packed.values().map(|it| it.messages.memory_bytes());
    assert_eq!(pages.memory.bytes(), open.chain(packed).sum::<usize>());
}

proptest! {
    #[test]
    fn packing_keeps_every_field_of_every_message(
        messages in prop::collection::btree_map((0..130_u64).prop_map(MessageKey), any_message(), 0..60),
    ) {
        let mut pages = Pages::default();
        for (key, message) in &messages {
            pages.insert(*key, message.clone());
        }
        let open = pages.clone();
        pages.pack_all();
        assert_holds(&pages, &messages);
        let fields = |(_, it): (_, MessageView<'_>)| (it.id(), it.content(), it.sent_at(), it.is_dead_letter());
        prop_assert!(pages.iter().map(fields).eq(open.iter().map(fields)));
        prop_assert!(pages.histories().eq(open.histories()));
        prop_assert_eq!(stable_hash(&pages), stable_hash(&open));
    }

    #[test]
    fn message_pages_behave_like_a_map_and_their_clones_are_unaffected_by_writes(
        before in prop::collection::vec(step(), 0..200),
        after in prop::collection::vec(step(), 0..200),
    ) {
        let mut pages = Pages::default();
        let mut expected = BTreeMap::new();
        let mut number = 0;
        let mut take = |pages: &mut Pages, expected: &mut BTreeMap<_, _>, step: &Step| {
            number += 1;
            match *step {
                Step::Insert(key) if expected.contains_key(&MessageKey(key)) => {}
                Step::Insert(key) => {
                    pages.insert(MessageKey(key), message(number));
                    expected.insert(MessageKey(key), message(number));
                }
                Step::Remove(key) => {
                    let key = MessageKey(key);
                    assert_eq!(pages.remove(key), expected.remove(&key));
                }
                Step::Pack(key) => pages.pack(PageNumber::of(MessageKey(key))),
                Step::Change(key) => {
                    let key = MessageKey(key);
                    assert_eq!(pages.get(key).as_deref(), expected.get(&key));
                    let changed = pages.get_mut(key).map(|it| *it = message(number));
                    let expected = expected.get_mut(&key).map(|it| *it = message(number));
                    assert_eq!(changed, expected);
                }
            }
        };
        for step in &before {
            take(&mut pages, &mut expected, step);
        }
        let (clone, expected_clone) = (pages.clone(), expected.clone());
        for step in &after {
            take(&mut pages, &mut expected, step);
        }
        assert_holds(&pages, &expected);
        assert_holds(&clone, &expected_clone);

        let mut rebuilt = Pages::default();
        for (number, page) in pages.clone().into_pages() {
            prop_assert!(rebuilt.push_page(number, page).is_some());
        }
        prop_assert_eq!(rebuilt, pages);
    }
}

#[test]
fn page_allocates_at_most_twice_the_space_of_its_messages() {
    let mut page = Page::default();
    for at in 0..64 {
        page.insert(1 << at, message(at));
    }
    assert_eq!(page.messages.capacity(), 64);
    for at in 0..63 {
        page.remove(1 << at);
        assert!(page.messages.capacity() <= 2 * page.messages.len() + 1);
    }
}

#[test]
fn message_page_is_filled_to_capacity_even_if_it_was_cloned() {
    for cloned_at in 0..64 {
        let mut pages = Pages::default();
        let mut clone = None;
        for at in 0..64 {
            if at == cloned_at {
                clone = Some(pages.clone());
            }
            pages.insert(MessageKey(at), message(at));
        }
        assert_eq!(pages.len(), 64);
        assert_eq!(clone.map(|clone| clone.len()), Some(cloned_at));
        let page = pages.open.get(&PageNumber(0)).expect("a page");
        assert_eq!(page.messages.capacity(), 64);
    }
}

#[test]
fn changes_on_every_page_leave_only_few_messages_open() {
    let mut pages = Pages::default();
    for key in 0..64_000 {
        pages.insert(MessageKey(key), message(key));
    }
    let before = pages.memory_bytes();
    for key in (0..64_000).step_by(16) {
        pages.get_mut(MessageKey(key)).unwrap().receive_count = 1;
        assert!(pages.open_len <= OPEN_MESSAGES + 250 + 1);
    }
    assert!(pages.memory_bytes() < before + before / 20);
}

#[test]
fn removals_on_every_page_free_memory() {
    let mut pages = Pages::default();
    for key in 0..64_000 {
        pages.insert(MessageKey(key), message(key));
    }
    let before = pages.memory_bytes();
    for key in (0..64_000).filter(|key| key % 8 != 0) {
        pages.remove(MessageKey(key));
    }
    assert!(pages.memory_bytes() < before / 3);
}

#[test]
fn invalid_pages_are_rejected() {
    let page = |occupied, messages| {
        let messages = vec![message(1); messages].into();
        Arc::new(Page { occupied, messages })
    };
    let mut pages = Pages::default();
    assert_eq!(pages.push_page(PageNumber(1), page(0b10, 2)), None);
    assert_eq!(pages.push_page(PageNumber(1), page(0, 0)), None);
    assert_eq!(pages.push_page(PageNumber(u64::MAX), page(1, 1)), None);
    let keys = pages.push_page(PageNumber(1), page(0b10, 1));
    assert_eq!(keys, Some(vec![MessageKey(65)]));
    assert_eq!(pages.push_page(PageNumber(1), page(0b100, 1)), None);
    assert_eq!(pages.len(), 1);
}

#[test]
fn stored_message_takes_at_most_96_bytes() {
    assert!(size_of::<StoredMessage>() <= 96);
}
