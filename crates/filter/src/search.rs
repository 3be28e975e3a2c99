//! Matches all keys of a combination against a message with nested lists and objects.
//!
//! In a list, one matching element is enough. But the elements that match different keys must be the same:
//! `{"people": {"first": ["Anna"], "last": ["Jones"]}}` requires one person with both names. Trying all combinations
//! of elements would take exponential time. So the elements with a match are visited once, from the bottom up, and each
//! only yields the sets of keys that can match there together.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::message::{Leaf, Message, Place, TOP};
use crate::policy::Key;
use crate::rule::Rule;

/// A set of keys that match together, one bit for each key. At most twelve keys must match together, so there are few
/// different sets.
type KeySet = u16;

/// The values that `{"exists": true}` treats as missing. `{"exists": false}` treats all values as present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Missing {
    NullAndEmpty,
    Nothing,
}

/// Whether the message matches all keys.
pub(crate) fn all_match(keys: &[Key], message: &Message, missing: Missing) -> bool {
    let mut in_elements = Vec::new();
    for key in keys {
        let leaves = message.leaves_at(&key.path);
        if leaves.is_empty() && key.rules.contains(&Rule::Absent) {
            continue;
        }
        let mut places = matching_places(key, leaves, missing).peekable();
        match places.peek() {
            None => return false,
            Some(&TOP) => {}
            Some(_) => in_elements.push(places),
        }
    }
    in_elements.len() < 2 || match_together(in_elements, &message.places)
}

/// The place of each value for which a rule of the key holds.
fn matching_places(key: &Key, leaves: &[Leaf], missing: Missing) -> impl Iterator<Item = usize> {
    key.rules.iter().flat_map(move |rule| {
        let candidates = rule.candidates(leaves).iter();
        let matching = candidates.filter(move |it| holds_for(rule, &it.value, missing));
        matching.map(|it| it.place)
    })
}

fn holds_for(rule: &Rule, value: &Value, missing: Missing) -> bool {
    match (rule, missing) {
        (Rule::Exists, Missing::NullAndEmpty) => !value.is_null() && value.as_str() != Some(""),
        _ => rule.holds_for(value),
    }
}

/// Whether each key has a match if only one element of each list is chosen. `keys` has the matching places of each key.
fn match_together(keys: Vec<impl Iterator<Item = usize>>, places: &[Place]) -> bool {
    let mut all_keys = 0;
    let mut key_sets_by_place: BTreeMap<usize, Vec<KeySet>> = BTreeMap::new();
    for (bit, matching) in keys.into_iter().enumerate() {
        all_keys |= 1 << bit;
        for place in matching {
            key_sets_by_place.entry(place).or_insert_with(|| vec![0])[0] |= 1 << bit;
        }
    }
    while let Some((place, key_sets)) = key_sets_by_place.pop_last() {
        let key_sets = distinct(key_sets);
        if key_sets == [all_keys] {
            return true;
        }
        match places[place] {
            Place::Top => {}
            // The elements of a list are alternatives.
            Place::Element(list) => key_sets_by_place.entry(list).or_default().extend(key_sets),
            // Each list of an object adds to the matches of the others.
            Place::List(parent) => {
                let parent_sets = key_sets_by_place.entry(parent).or_insert_with(|| vec![0]);
                let combined = parent_sets.iter().flat_map(|matched| key_sets.iter().map(move |more| matched | more));
                *parent_sets = distinct(combined.collect());
            }
        }
    }
    false
}

/// Removes duplicates. If one set contains all others, only that set is kept.
fn distinct(mut key_sets: Vec<KeySet>) -> Vec<KeySet> {
    key_sets.sort_unstable();
    key_sets.dedup();
    let all_keys = key_sets.iter().fold(0, |all_keys, matched| all_keys | matched);
    if key_sets.last() == Some(&all_keys) {
        return vec![all_keys];
    }
    key_sets
}
