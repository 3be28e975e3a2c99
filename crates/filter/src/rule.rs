//! The rules of filter policies: parsing, and matching a single value.

use std::net::IpAddr;
use std::ops::Bound;

use serde_json::Value;

use crate::error::PolicyError;
use crate::json::{Json, Member};
use crate::message::{Leaf, Rank};
use crate::number::{Decimal, are_same};
use crate::text_match::{TextMatch, folded};

/// A rule for the value of a key.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Rule {
    Equal(Value),
    EqualIgnoringCase(String),
    Prefix(String),
    Suffix(String),
    Wildcard(TextMatch),
    /// A prefix or suffix of the [`folded`] value.
    AffixIgnoringCase(TextMatch),
    /// Any value except these.
    AnythingBut(Vec<Value>),
    AnythingButPrefix(String),
    /// Any value except strings with one of these prefixes or suffixes.
    AnythingButAffixes(Vec<TextMatch>),
    AnythingButWildcards(Vec<TextMatch>),
    /// Any value except these strings, which are in lower case.
    AnythingButIgnoringCase(Vec<String>),
    Numeric(Bound<Decimal>, Bound<Decimal>),
    /// A range of IP addresses, inclusive.
    Network(IpAddr, IpAddr),
    Exists,
    /// Only holds if the key has no value.
    Absent,
}

impl Rule {
    pub(crate) fn parse(written: &Json) -> Result<Rule, PolicyError> {
        match written {
            Json::Object(members) => only_member(members, parse_match_type),
            Json::Array(_) => Err(PolicyError::NoMatchValue),
            Json::Scalar(value) => Ok(Rule::Equal(value.clone())),
        }
    }

    /// The weight of this rule in the limit on combinations. Each pattern counts, because it may search the whole
    /// value.
    pub(crate) fn weight(&self) -> usize {
        match self {
            Rule::AnythingButWildcards(patterns) => patterns.len(),
            _ => 1,
        }
    }

    /// The number of comparisons that the rule can make with one value.
    pub(crate) fn comparisons(&self) -> usize {
        match self {
            Rule::AnythingBut(excluded) => excluded.len(),
            Rule::AnythingButAffixes(excluded) | Rule::AnythingButWildcards(excluded) => excluded.len(),
            Rule::AnythingButIgnoringCase(excluded) => excluded.len(),
            _ => 1,
        }
    }

    /// Narrows sorted values down to a range that contains every value for which the rule holds.
    pub(crate) fn candidates<'l>(&self, leaves: &'l [Leaf]) -> &'l [Leaf] {
        let range = |first: Rank<'_>, is_in_range: &dyn Fn(Rank<'_>) -> bool| {
            let rest = &leaves[leaves.partition_point(|it| Rank::of(&it.value) < first)..];
            &rest[..rest.partition_point(|it| is_in_range(Rank::of(&it.value)))]
        };
        match self {
            Rule::Equal(value) => range(Rank::of(value), &|it| it == Rank::of(value)),
            Rule::Prefix(prefix) => {
                range(Rank::Text(prefix), &|it| matches!(it, Rank::Text(text) if text.starts_with(prefix)))
            }
            Rule::Numeric(bottom, top) => {
                let rank = |bound: &Bound<Decimal>, otherwise| match bound {
                    Bound::Included(number) | Bound::Excluded(number) => Rank::Number(*number),
                    Bound::Unbounded => otherwise,
                };
                range(rank(bottom, Rank::Other), &|it| it <= rank(top, Rank::Text("")))
            }
            _ => leaves,
        }
    }

    /// The only type of values for which the rule can hold, if there is one.
    pub(crate) fn needed_type(&self) -> Option<&'static str> {
        match self {
            Rule::Equal(value) => type_of(value),
            Rule::Numeric(..) => Some("Number"),
            Rule::EqualIgnoringCase(_)
            | Rule::Prefix(_)
            | Rule::Suffix(_)
            | Rule::Wildcard(_)
            | Rule::AffixIgnoringCase(_)
            | Rule::Network(..) => Some("String"),
            _ => None,
        }
    }

    /// Whether the rule holds for this value, which is neither a list nor an object.
    pub(crate) fn holds_for(&self, value: &Value) -> bool {
        let text = value.as_str();
        match self {
            Rule::Equal(expected) => are_equal(expected, value),
            Rule::EqualIgnoringCase(lower) => text.is_some_and(|text| text.to_lowercase() == *lower),
            Rule::Prefix(prefix) => text.is_some_and(|text| text.starts_with(prefix)),
            Rule::Suffix(suffix) => text.is_some_and(|text| text.ends_with(suffix)),
            Rule::Wildcard(pattern) => text.is_some_and(|text| pattern.matches(text)),
            Rule::AffixIgnoringCase(affix) => text.is_some_and(|text| affix.matches(&folded(text))),
            Rule::AnythingButAffixes(excluded) | Rule::AnythingButWildcards(excluded) => {
                !text.is_some_and(|text| excluded.iter().any(|other| other.matches(text)))
            }
            Rule::AnythingButIgnoringCase(excluded) => {
                !text.is_some_and(|text| excluded.contains(&text.to_lowercase()))
            }
            Rule::AnythingBut(excluded) => !excluded.iter().any(|other| are_equal(other, value)),
            Rule::AnythingButPrefix(prefix) => !text.is_some_and(|text| text.starts_with(prefix)),
            Rule::Numeric(bottom, top) => {
                let number = value.as_number().and_then(Decimal::of);
                number.is_some_and(|number| is_within(number, *bottom, *top))
            }
            Rule::Network(first, last) => {
                let address = text.and_then(|text| text.parse::<IpAddr>().ok());
                // All IPv4 addresses sort before all IPv6 addresses, so a range never contains the other version.
                address
                    .is_some_and(|address| address.is_ipv4() == first.is_ipv4() && (*first..=*last).contains(&address))
            }
            Rule::Exists => true,
            Rule::Absent => false,
        }
    }
}

/// The name of the type of a single value.
pub(crate) fn type_of(value: &Value) -> Option<&'static str> {
    match value {
        Value::String(_) => Some("String"),
        Value::Number(_) => Some("Number"),
        Value::Bool(_) => Some("Boolean"),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

fn are_equal(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => are_same(one, other),
        _ => one == other,
    }
}

fn is_within(number: Decimal, bottom: Bound<Decimal>, top: Bound<Decimal>) -> bool {
    std::ops::RangeBounds::contains(&(bottom, top), &number)
}

/// Parses an object of the form `{"match-type": value}`. An error in its first member is reported before a second one.
fn only_member(
    members: &[Member],
    parse: impl FnOnce(&str, &Json) -> Result<Rule, PolicyError>,
) -> Result<Rule, PolicyError> {
    let (name, value) = members.first().ok_or(PolicyError::NoMatchType)?;
    let rule = parse(name, value)?;
    if members.len() > 1 {
        return Err(PolicyError::SeveralMatchTypes);
    }
    Ok(rule)
}

fn string(value: &Json, match_type: &'static str) -> Result<String, PolicyError> {
    let text = value.as_str().map(str::to_owned);
    text.ok_or(PolicyError::NotAString(match_type))
}

/// Reads a string or a list of strings.
fn strings(value: &Json, match_type: &'static str) -> Result<Vec<String>, PolicyError> {
    match value {
        Json::Array(values) if values.is_empty() => Err(PolicyError::EmptyArray),
        Json::Array(values) => values.iter().map(|it| string(it, match_type)).collect(),
        value => Ok(vec![string(value, match_type)?]),
    }
}

/// Parses the value of a match type.
fn parse_match_type(name: &str, value: &Json) -> Result<Rule, PolicyError> {
    match (name, value) {
        ("prefix", Json::Object(members)) => ignoring_case("prefix", TextMatch::Prefix, members),
        ("suffix", Json::Object(members)) => ignoring_case("suffix", TextMatch::Suffix, members),
        ("prefix", _) => string(value, "prefix").map(Rule::Prefix),
        ("suffix", _) => string(value, "suffix").map(Rule::Suffix),
        ("wildcard", _) => TextMatch::wildcard(&string(value, "wildcard")?).map(Rule::Wildcard),
        ("equals-ignore-case", _) => {
            let text = string(value, "equals-ignore-case")?;
            Ok(Rule::EqualIgnoringCase(text.to_lowercase()))
        }
        ("exists", Json::Scalar(Value::Bool(true))) => Ok(Rule::Exists),
        ("exists", Json::Scalar(Value::Bool(false))) => Ok(Rule::Absent),
        ("exists", _) => Err(PolicyError::NotABoolean),
        ("anything-but", Json::Object(members)) => only_member(members, anything_but_matching),
        ("anything-but", _) => anything_but(value.to_value()),
        ("numeric", _) => match value.to_value() {
            Value::Array(expression) => numeric(&expression),
            _ => Err(PolicyError::NumericNotAnArray),
        },
        // AWS's message says `prefix` here.
        ("cidr", _) => network(&string(value, "prefix")?),
        _ => Err(PolicyError::UnknownMatchType(name.to_owned())),
    }
}

/// Parses `{"equals-ignore-case": "text"}` within `prefix` or `suffix`.
fn ignoring_case(
    match_type: &'static str,
    affix: fn(String) -> TextMatch,
    members: &[Member],
) -> Result<Rule, PolicyError> {
    only_member(members, |name, value| {
        if name != "equals-ignore-case" {
            return Err(PolicyError::UnsupportedNested(match_type, name.to_owned()));
        }
        let text = string(value, "equals-ignore-case")?;
        Ok(Rule::AffixIgnoringCase(affix(folded(&text))))
    })
}

/// Parses a match type within `anything-but`.
fn anything_but_matching(name: &str, value: &Json) -> Result<Rule, PolicyError> {
    let affixes = |match_type, affix: fn(String) -> TextMatch| {
        let texts = strings(value, match_type)?;
        if texts.iter().any(String::is_empty) {
            return Err(PolicyError::EmptyAffix);
        }
        Ok(Rule::AnythingButAffixes(texts.into_iter().map(affix).collect()))
    };
    match (name, value.as_str()) {
        ("prefix", Some(prefix)) => Ok(Rule::AnythingButPrefix(prefix.to_owned())),
        ("prefix", None) => affixes("prefix", TextMatch::Prefix),
        ("suffix", _) => affixes("suffix", TextMatch::Suffix),
        ("wildcard", _) => {
            let patterns = strings(value, "wildcard")?;
            let patterns = patterns.iter().map(|it| TextMatch::wildcard(it));
            Ok(Rule::AnythingButWildcards(patterns.collect::<Result<_, _>>()?))
        }
        ("equals-ignore-case", _) => {
            let texts = strings(value, "equals-ignore-case")?;
            let texts = texts.iter().map(|text| text.to_lowercase());
            Ok(Rule::AnythingButIgnoringCase(texts.collect()))
        }
        _ => Err(PolicyError::UnsupportedAnythingBut(name.to_owned())),
    }
}

/// Parses `anything-but` with a value or a list of values.
fn anything_but(value: Value) -> Result<Rule, PolicyError> {
    let excluded = match value {
        Value::String(_) | Value::Number(_) => vec![value],
        Value::Array(excluded) => excluded,
        Value::Null | Value::Bool(_) | Value::Object(_) => {
            return Err(PolicyError::NoAnythingButValue);
        }
    };
    let are_texts = excluded.iter().all(Value::is_string);
    let are_numbers = excluded.iter().all(Value::is_number);
    if excluded.is_empty() || !(are_texts || are_numbers) {
        return Err(PolicyError::MixedAnythingBut);
    }
    Ok(Rule::AnythingBut(excluded))
}

/// Parses `["=", 5]`, or one or two bounds, the lower bound first.
fn numeric(expression: &[Value]) -> Result<Rule, PolicyError> {
    let as_written = |value: Option<&Value>| value.map_or("]".to_owned(), Value::to_string);
    let Some(Value::String(operator)) = expression.first() else {
        let found = as_written(expression.first());
        return Err(PolicyError::NoNumericOperator(found));
    };
    let number = |at: usize, operator| match expression.get(at) {
        Some(Value::Number(number)) => Decimal::of(number).ok_or(PolicyError::NumberOutOfRange),
        _ => Err(PolicyError::NotNumeric(operator)),
    };
    let if_nothing_follows = |rule| match expression.len() {
        2 => Ok(rule),
        _ => Err(PolicyError::TooManyNumericElements),
    };
    let (bottom, lowest) = match operator.as_str() {
        "=" => {
            let number = number(1, "equals")?;
            return if_nothing_follows(Rule::Numeric(Bound::Included(number), Bound::Included(number)));
        }
        "<" => {
            let top = Bound::Excluded(number(1, "<")?);
            return if_nothing_follows(Rule::Numeric(Bound::Unbounded, top));
        }
        "<=" => {
            let top = Bound::Included(number(1, "<=")?);
            return if_nothing_follows(Rule::Numeric(Bound::Unbounded, top));
        }
        ">" => {
            let number = number(1, ">")?;
            (Bound::Excluded(number), number)
        }
        ">=" => {
            let number = number(1, ">=")?;
            (Bound::Included(number), number)
        }
        _ => return Err(PolicyError::UnknownNumericOperator(operator.clone())),
    };
    let top = match expression.get(2) {
        None => return Ok(Rule::Numeric(bottom, Bound::Unbounded)),
        Some(Value::String(operator)) => match operator.as_str() {
            "<" => Bound::Excluded(number(3, "<")?),
            "<=" => Bound::Included(number(3, "<=")?),
            _ => return Err(PolicyError::WrongUpperOperator(operator.clone())),
        },
        other => return Err(PolicyError::NoUpperOperator(as_written(other))),
    };
    let (Bound::Excluded(highest) | Bound::Included(highest)) = top else {
        return Ok(Rule::Numeric(bottom, top));
    };
    if expression.len() > 4 {
        return Err(PolicyError::TooManyNumericTerms);
    }
    if lowest >= highest {
        return Err(PolicyError::EmptyRange);
    }
    Ok(Rule::Numeric(bottom, top))
}

/// Parses `10.0.0.0/24`. The range begins at the given address and ends with the last address of its network.
fn network(written: &str) -> Result<Rule, PolicyError> {
    let (address, mask) = written.split_once('/').ok_or(PolicyError::NoMask)?;
    if mask.contains('/') {
        return Err(PolicyError::NoMask);
    }
    let mask: u32 = mask.parse().map_err(|_| PolicyError::MaskNotANumber)?;
    let first = address.parse();
    let first: IpAddr = first.map_err(|_| PolicyError::NoAddress(address.to_owned()))?;
    let last = match first {
        IpAddr::V4(first) => {
            let host_bits = u32::MAX.checked_shr(mask).filter(|_| mask < 32);
            let host_bits = host_bits.ok_or(PolicyError::MaskTooLong { version: 4, bits: 32 })?;
            IpAddr::from((first.to_bits() | host_bits).to_be_bytes())
        }
        IpAddr::V6(first) => {
            let host_bits = u128::MAX.checked_shr(mask).filter(|_| mask < 128);
            let host_bits = host_bits.ok_or(PolicyError::MaskTooLong { version: 6, bits: 128 })?;
            IpAddr::from((first.to_bits() | host_bits).to_be_bytes())
        }
    };
    Ok(Rule::Network(first, last))
}
