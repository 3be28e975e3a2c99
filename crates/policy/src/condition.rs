//! The `Condition` element of statements.

use std::net::IpAddr;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value;

use crate::condition_key::{ConditionKey, ContextValue};
use crate::date::seconds;
use crate::partition;
use crate::subnet::Subnet;
use crate::variable::Values;

/// One operator and key of a `Condition`. All of them must hold.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Condition {
    comparison: Comparison,
    is_negated: bool,
    quantifier: Quantifier,
    /// The result if the request does not have the key.
    when_absent: bool,
    /// `None` if requests never have this key.
    key: Option<ConditionKey>,
    /// At least one value must match, or none if the operator is negated.
    values: Vec<ExpectedValue>,
}

/// Which values must match if the key has several values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Quantifier {
    /// No quantifier: never true for keys with several values, as in IAM.
    Single,
    All,
    Any,
}

/// The comparison that an operator makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    Equal,
    EqualIgnoringCase,
    Like,
    Arn,
    Bool,
    Address,
    Number(Order),
    Date(Order),
    Binary,
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    Equals,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// A parsed value of the policy.
#[derive(Clone, Debug, PartialEq)]
enum ExpectedValue {
    Text(String),
    Flag(bool),
    Number(f64),
    /// In seconds since 1970.
    Date(f64),
    Addresses(Subnet),
    Binary(Vec<u8>),
}

impl Condition {
    /// Parses one key of an operator, as in `"StringLike": {"aws:username": ["a*", "b"]}`.
    pub(crate) fn parse(operator: &str, key: &str, values: &Value) -> Result<Condition, String> {
        let (quantifier, name) = operator.split_once(':').unwrap_or(("", operator));
        let (name, if_exists) = match name.strip_suffix("IfExists") {
            Some(name) => (name, true),
            None => (name, false),
        };
        let (comparison, is_negated) = parse_operator(name).ok_or("there is no such operator")?;
        let (quantifier, when_absent) = match quantifier {
            "" => (Quantifier::Single, is_negated || if_exists),
            "ForAllValues" => (Quantifier::All, true),
            "ForAnyValue" => (Quantifier::Any, if_exists),
            _ => return Err("there is no such operator".to_owned()),
        };
        let values = match values {
            Value::Array(values) => values.iter().map(|value| parse_expected(comparison, value)).collect(),
            value => parse_expected(comparison, value).map(|value| vec![value]),
        };
        Ok(Condition {
            comparison,
            is_negated,
            quantifier,
            when_absent,
            key: ConditionKey::named(key),
            values: values?,
        })
    }

    /// Whether the condition is about where, when or how a request is made, so that the same caller can meet it in one
    /// request and fail it in another.
    pub(crate) fn is_circumstantial(&self) -> bool {
        use ConditionKey::{CurrentTime, EpochTime, Referer, SecureTransport, SourceIp, UserAgent};
        matches!(self.key, Some(SourceIp | SecureTransport | UserAgent | Referer | CurrentTime | EpochTime))
    }

    /// Whether the condition holds for a request with these condition keys.
    pub(crate) fn holds(&self, request: Values<'_>) -> bool {
        let value = self.key.as_ref().and_then(request.context);
        if self.comparison == Comparison::Absent {
            let is_absent = ExpectedValue::Flag(value.is_none());
            return self.values.contains(&is_absent);
        }
        let is_expected = |value: &str| self.values.iter().any(|it| self.matches_expected(value, it, request));
        let passes = |value: &String| {
            let is_expected = if self.key.as_ref().is_some_and(ConditionKey::is_arn) {
                partition::passes_as_given_or_in_aws(value, is_expected)
            } else {
                is_expected(value)
            };
            is_expected != self.is_negated
        };
        match (value, self.quantifier) {
            (None, _) => self.when_absent,
            (Some(ContextValue::One(value)), _) => passes(&value),
            (Some(ContextValue::Many(_)), Quantifier::Single) => false,
            (Some(ContextValue::Many(values)), Quantifier::All) => values.iter().all(passes),
            (Some(ContextValue::Many(values)), Quantifier::Any) => values.iter().any(passes),
        }
    }

    fn matches_expected(&self, value: &str, expected: &ExpectedValue, request: Values<'_>) -> bool {
        match (self.comparison, expected) {
            (Comparison::Equal, ExpectedValue::Text(expected)) => {
                request.filled_in(expected).is_some_and(|expected| expected == value)
            }
            (Comparison::EqualIgnoringCase, ExpectedValue::Text(expected)) => {
                request.filled_in(expected).is_some_and(|expected| expected.to_lowercase() == value.to_lowercase())
            }
            (Comparison::Like, ExpectedValue::Text(expected)) => {
                request.pattern(expected).is_some_and(|expected| expected.matches(value))
            }
            (Comparison::Arn, ExpectedValue::Text(expected)) => {
                request.pattern(expected).is_some_and(|expected| expected.matches_arn(value))
            }
            (Comparison::Bool, ExpectedValue::Flag(expected)) => {
                value.eq_ignore_ascii_case(if *expected { "true" } else { "false" })
            }
            (Comparison::Address, ExpectedValue::Addresses(expected)) => {
                let address = value.parse::<IpAddr>();
                address.is_ok_and(|address| expected.contains(address))
            }
            (Comparison::Number(order), ExpectedValue::Number(expected)) => {
                let value = value.parse::<f64>().ok();
                value.is_some_and(|value| order.accepts(value.partial_cmp(expected)))
            }
            (Comparison::Date(order), ExpectedValue::Date(expected)) => {
                let value = seconds(value);
                value.is_some_and(|value| order.accepts(value.partial_cmp(expected)))
            }
            (Comparison::Binary, ExpectedValue::Binary(expected)) => expected == value.as_bytes(),
            _ => false,
        }
    }
}

impl Order {
    fn accepts(self, ordering: Option<std::cmp::Ordering>) -> bool {
        ordering.is_some_and(|ordering| match self {
            Order::Equals => ordering.is_eq(),
            Order::Less => ordering.is_lt(),
            Order::LessOrEqual => ordering.is_le(),
            Order::Greater => ordering.is_gt(),
            Order::GreaterOrEqual => ordering.is_ge(),
        })
    }
}

/// The comparison of an operator, and whether it is negated.
fn parse_operator(operator: &str) -> Option<(Comparison, bool)> {
    let order = |name: &str| {
        Some(match name {
            "Equals" => (Order::Equals, false),
            "NotEquals" => (Order::Equals, true),
            "LessThan" => (Order::Less, false),
            "LessThanEquals" => (Order::LessOrEqual, false),
            "GreaterThan" => (Order::Greater, false),
            "GreaterThanEquals" => (Order::GreaterOrEqual, false),
            _ => return None,
        })
    };
    Some(match operator {
        "StringEquals" => (Comparison::Equal, false),
        "StringNotEquals" => (Comparison::Equal, true),
        "StringEqualsIgnoreCase" => (Comparison::EqualIgnoringCase, false),
        "StringNotEqualsIgnoreCase" => (Comparison::EqualIgnoringCase, true),
        "StringLike" => (Comparison::Like, false),
        "StringNotLike" => (Comparison::Like, true),
        "ArnEquals" | "ArnLike" => (Comparison::Arn, false),
        "ArnNotEquals" | "ArnNotLike" => (Comparison::Arn, true),
        "Bool" => (Comparison::Bool, false),
        "IpAddress" => (Comparison::Address, false),
        "NotIpAddress" => (Comparison::Address, true),
        "BinaryEquals" => (Comparison::Binary, false),
        "Null" => (Comparison::Absent, false),
        _ => {
            if let Some(name) = operator.strip_prefix("Numeric") {
                let (order, is_negated) = order(name)?;
                (Comparison::Number(order), is_negated)
            } else {
                let (order, is_negated) = order(operator.strip_prefix("Date")?)?;
                (Comparison::Date(order), is_negated)
            }
        }
    })
}

fn parse_expected(comparison: Comparison, value: &Value) -> Result<ExpectedValue, String> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        _ => return Err("a value must be a string, a number or a boolean".to_owned()),
    };
    let flag = || match text.to_ascii_lowercase().as_str() {
        "true" => Ok(ExpectedValue::Flag(true)),
        "false" => Ok(ExpectedValue::Flag(false)),
        _ => Err(format!("{text:?} is not true or false")),
    };
    match comparison {
        Comparison::Equal | Comparison::EqualIgnoringCase | Comparison::Like | Comparison::Arn => {
            Ok(ExpectedValue::Text(text))
        }
        Comparison::Bool | Comparison::Absent => flag(),
        Comparison::Address => {
            let subnet = text.parse::<Subnet>().map(ExpectedValue::Addresses);
            subnet.map_err(|error| format!("{text:?} is {error}"))
        }
        Comparison::Number(_) => {
            let number = text.parse::<f64>().map(ExpectedValue::Number);
            number.map_err(|_| format!("{text:?} is not a number"))
        }
        Comparison::Date(_) => seconds(&text)
            .map(ExpectedValue::Date)
            .ok_or_else(|| format!("{text:?} is not a date such as 2026-01-02T03:04:05Z")),
        Comparison::Binary => {
            let bytes = BASE64_STANDARD.decode(&text).map(ExpectedValue::Binary);
            bytes.map_err(|_| format!("{text:?} is not valid base64"))
        }
    }
}
