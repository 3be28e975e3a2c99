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
    let mut all = 0;
    let mut ways_in: BTreeMap<usize, Vec<KeySet>> = BTreeMap::new();
    for (at, matching) in keys.into_iter().enumerate() {
        all |= 1 << at;
        for place in matching {
            ways_in.entry(place).or_insert_with(|| vec![0])[0] |= 1 << at;
        }
    }
    while let Some((place, ways)) = ways_in.pop_last() {
        let ways = distinct(ways);
        if ways == [all] {
            return true;
        }
        match places[place] {
            Place::Top => {}
            // The elements of a list are alternatives.
            Place::Element(list) => ways_in.entry(list).or_default().extend(ways),
            // Each list of an object adds to the matches of the others.
            Place::List(parent) => {
                let before = ways_in.entry(parent).or_insert_with(|| vec![0]);
                let both = before.iter().flat_map(|met| ways.iter().map(move |more| met | more));
                *before = distinct(both.collect());
            }
        }
    }
    false
}

/// Removes duplicates. If one set contains all others, only that set is kept.
fn distinct(mut ways: Vec<KeySet>) -> Vec<KeySet> {
    ways.sort_unstable();
    ways.dedup();
    let all = ways.iter().fold(0, |all, met| all | met);
    if ways.last() == Some(&all) {
        return vec![all];
    }
    ways
}
