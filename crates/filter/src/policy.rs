//! Parses policies into combinations of keys, at least one of which must match.

use crate::error::PolicyError;
use crate::json::{Json, Member};
use crate::message::Message;
use crate::rule::{Rule, type_of};
use crate::search::{self, Missing};

/// AWS's limit on the combinations of a policy. They are counted as a product over all keys that must match together,
/// where each key contributes its number of rules times its depth.
const MAX_COMBINATIONS: usize = 150;
/// AWS's limit for top-level keys. The limit on combinations allows at most seven nested keys, since each counts at
/// least twice.
const MAX_KEYS: usize = 5;
const MAX_NESTED_KEYS: usize = 7;
/// The match types. An `$or` whose objects use them is an ordinary key, not a choice between keys.
const OPERATOR_NAMES: [&str; 8] =
    ["anything-but", "cidr", "equals-ignore-case", "exists", "numeric", "prefix", "suffix", "wildcard"];

/// The part of a message to which a policy applies: `FilterPolicyScope`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// The message attributes.
    #[default]
    MessageAttributes,
    /// The body, which must be a JSON object.
    MessageBody,
}

/// The filter policy of a subscription. The limits on policies bound the cost of matching a message.
#[derive(Clone, Debug, PartialEq)]
pub struct FilterPolicy {
    /// At least one combination must match, with all its keys.
    combinations: Vec<Vec<Key>>,
    comparisons: usize,
}

/// A key of a policy that a message fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// The key's path from the top level, separated by dots.
    pub key: String,
    /// Whether the message lacks the first name of that path. Otherwise, no rule holds for the value.
    pub is_missing: bool,
    /// Present if the message's value has a type for which no rule of the key can hold.
    pub wrong_type: Option<WrongType>,
}

/// The names of two types, such as `String` and `Number`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrongType {
    /// The type of the value in the message.
    pub found: &'static str,
    /// The type for which the first rule holds.
    pub needed: &'static str,
}

/// A key and its rules.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Key {
    /// The path from the top level, separated by dots. A dot within a name is treated like a level.
    pub(crate) path: String,
    /// At least one rule must hold.
    pub(crate) rules: Vec<Rule>,
    depth: usize,
}

impl Key {
    fn wrong_type(&self, message: &Message) -> Option<WrongType> {
        let found = type_of(&message.leaves_at(&self.path).first()?.value)?;
        let needed: Vec<_> = self.rules.iter().map(Rule::needed_type).collect::<Option<_>>()?;
        let first = *needed.first()?;
        (!needed.contains(&found)).then_some(WrongType { found, needed: first })
    }
}

impl FilterPolicy {
    /// Parses a policy.
    pub fn parse(text: &str, scope: Scope) -> Result<FilterPolicy, PolicyError> {
        let policy = serde_json::from_str(text).map_err(|_| PolicyError::NotJson)?;
        let Json::Object(members) = policy else {
            return Err(PolicyError::NotAnObject);
        };
        let combinations = Parser { scope, parent: None }.combinations(&members)?;
        let mut sum = 0_usize;
        for keys in &combinations {
            if keys.iter().filter(|key| key.depth == 1).count() > MAX_KEYS {
                return Err(PolicyError::TooManyKeys);
            }
            let rules = |key: &Key| key.rules.iter().map(Rule::weight).sum::<usize>();
            let factors = keys.iter().map(|key| rules(key) * key.depth);
            sum = sum.saturating_add(factors.fold(1, usize::saturating_mul));
        }
        if sum > MAX_COMBINATIONS {
            return Err(PolicyError::TooComplex);
        }
        let rules = combinations.iter().flatten().flat_map(|key| &key.rules);
        Ok(FilterPolicy { comparisons: rules.map(Rule::comparisons).sum(), combinations })
    }

    /// The most comparisons that the policy makes with one value of a message.
    pub fn comparisons(&self) -> usize {
        self.comparisons
    }

    /// Whether the message matches the policy.
    pub fn matches(&self, message: &Message) -> bool {
        if message.has_no_attributes {
            return self.combinations.iter().any(Vec::is_empty);
        }
        self.any_combination_matches(message, Missing::NullAndEmpty)
    }

    /// Why the message does not match: the keys that it fails, in the combination with the fewest of them. Empty if
    /// it matches, or if all keys match only in different elements of a list.
    pub fn mismatches(&self, message: &Message) -> Vec<Mismatch> {
        let fails = |key: &&Key| {
            message.has_no_attributes || !search::all_match(std::slice::from_ref(key), message, Missing::NullAndEmpty)
        };
        let describe = |key: &Key| Mismatch {
            key: key.path.clone(),
            is_missing: !message.has_top_level_name(&key.path),
            wrong_type: key.wrong_type(message),
        };
        let all = self.combinations.iter().map(|keys| keys.iter().filter(fails).map(describe).collect());
        all.min_by_key(Vec::len).unwrap_or_default()
    }

    /// Matches as earlier releases did, for policies that they stored: `exists: true` also matched null and empty
    /// strings, and `exists: false` also matched messages without any attributes.
    pub fn matches_by_legacy_rules(&self, message: &Message) -> bool {
        self.any_combination_matches(message, Missing::Nothing)
    }

    fn any_combination_matches(&self, message: &Message, missing: Missing) -> bool {
        let all_keys_match = |keys: &Vec<Key>| search::all_match(keys, message, missing);
        self.combinations.iter().any(all_keys_match)
    }
}

/// The position of an object in a policy.
#[derive(Clone, Copy)]
struct Parser<'p> {
    scope: Scope,
    /// Path and depth of the enclosing key.
    parent: Option<(&'p str, usize)>,
}

impl Parser<'_> {
    /// All combinations of keys that satisfy an object of the policy.
    fn combinations(self, members: &[Member]) -> Result<Vec<Vec<Key>>, PolicyError> {
        // Checked before the following step, which copies all keys for each member.
        match self.parent {
            None if members.len() > MAX_KEYS => return Err(PolicyError::TooManyKeys),
            Some(_) if members.len() > MAX_NESTED_KEYS => return Err(PolicyError::TooComplex),
            _ => {}
        }
        let mut all: Vec<Vec<Key>> = vec![Vec::new()];
        for (name, written) in members {
            let alternatives = self.member_combinations(name, written)?;
            if all.len() * alternatives.len() > MAX_COMBINATIONS {
                return Err(PolicyError::TooComplex);
            }
            let extend_combination = |keys: &Vec<Key>| {
                let keys = keys.clone();
                let alternatives = alternatives.iter();
                alternatives.map(move |more_keys| [keys.as_slice(), more_keys].concat()).collect::<Vec<_>>()
            };
            all = all.iter().flat_map(extend_combination).collect();
        }
        Ok(all)
    }

    /// The combinations that satisfy a single member.
    fn member_combinations(self, name: &str, written: &Json) -> Result<Vec<Vec<Key>>, PolicyError> {
        let (path, depth) = match self.parent {
            None => (name.to_owned(), 1),
            Some((parent, depth)) => (format!("{parent}.{name}"), depth + 1),
        };
        match written {
            Json::Array(choices) if name == "$or" && are_choices(choices) => {
                let mut alternatives = Vec::new();
                for choice in choices.iter().filter_map(Json::as_object) {
                    if choice.is_empty() {
                        return Err(PolicyError::EmptyObject);
                    }
                    alternatives.extend(self.combinations(choice)?);
                }
                Ok(alternatives)
            }
            Json::Array(rules) if rules.is_empty() => Err(PolicyError::EmptyArray),
            Json::Array(rules) => {
                let rules: Result<_, _> = rules.iter().map(Rule::parse).collect();
                let rules = rules?;
                Ok(vec![vec![Key { path, rules, depth }]])
            }
            Json::Object(_) if self.scope == Scope::MessageAttributes => Err(PolicyError::Nested),
            Json::Object(members) if members.is_empty() => Err(PolicyError::EmptyObject),
            Json::Object(members) => {
                let parent = Some((path.as_str(), depth));
                Parser { parent, ..self }.combinations(members)
            }
            Json::Scalar(_) => Err(PolicyError::NeitherObjectNorArray(name.to_owned())),
        }
    }
}

/// Whether `$or` is a choice between keys: two or more objects, none of which is a rule.
fn are_choices(values: &[Json]) -> bool {
    let is_rule = |(name, _): &Member| OPERATOR_NAMES.contains(&name.as_str());
    let is_choice = |value: &Json| {
        let members = value.as_object();
        members.is_some_and(|members| !members.iter().any(is_rule))
    };
    values.len() >= 2 && values.iter().all(is_choice)
}
