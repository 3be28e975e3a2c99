//! The statements of a policy.

use serde_json::{Map, Value};

use crate::condition::Condition;
use crate::listed::{MatchList, texts};
use crate::partition;
use crate::principal::{Principal, principals};
use crate::variable::{Values, Variable};
use crate::wildcard::is_like;

const ELEMENTS: [&str; 9] =
    ["Sid", "Effect", "Principal", "NotPrincipal", "Action", "NotAction", "Resource", "NotResource", "Condition"];

/// The owner of a policy, which determines the elements of its statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The policy of a queue or a topic.
    Resource,
    /// The policy of a user: statements have no principals, and must have resources.
    Identity,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Statement {
    pub(crate) sid: Option<String>,
    pub(crate) effect: Effect,
    pub(crate) principals: MatchList<Principal>,
    pub(crate) actions: MatchList<String>,
    resources: MatchList<String>,
    pub(crate) conditions: Vec<Condition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Allow,
    Deny,
}

/// The invalid element, and the reason.
type InvalidElement = (String, String);

impl Statement {
    pub(crate) fn parse(kind: Kind, statement: &Value) -> Result<Statement, InvalidElement> {
        let invalid = |element: &str, why: &str| (element.to_owned(), why.to_owned());
        let parts = statement.as_object();
        let parts = parts.ok_or_else(|| invalid("the whole", "it must be an object"))?;
        if let Some(unknown) = parts.keys().find(|key| !ELEMENTS.contains(&key.as_str())) {
            return Err(invalid(unknown, "it is not supported"));
        }
        let effect = match parts.get("Effect").and_then(Value::as_str) {
            Some("Allow") => Effect::Allow,
            Some("Deny") => Effect::Deny,
            _ => return Err(invalid("Effect", "it must be Allow or Deny")),
        };
        let sid = parts.get("Sid").and_then(Value::as_str);
        let missing = |element| move || invalid(element, "it is missing");
        let principals = parse_match_list(parts, "Principal", principals)?;
        let resources = parse_match_list(parts, "Resource", texts)?;
        let (principals, resources) = match (kind, principals) {
            (Kind::Resource, principals) => (
                principals.ok_or_else(missing("Principal"))?,
                // By default, the policy applies to its own resource.
                resources.unwrap_or(MatchList::AllBut(Vec::new())),
            ),
            (Kind::Identity, None) => {
                (MatchList::Only(vec![Principal::Everybody]), resources.ok_or_else(missing("Resource"))?)
            }
            (Kind::Identity, Some(_)) => {
                let why = "only policies of queues and topics can have it";
                return Err(invalid("Principal", why));
            }
        };
        Ok(Statement {
            // Some tools write an empty `Sid` into each statement.
            sid: sid.filter(|sid| !sid.is_empty()).map(str::to_owned),
            effect,
            principals,
            actions: parse_match_list(parts, "Action", actions)?.ok_or_else(missing("Action"))?,
            resources,
            conditions: conditions(parts.get("Condition"))?,
        })
    }

    /// Whether the statement applies to this action (in lower case) on this resource, and its conditions hold.
    pub(crate) fn applies_to(&self, action: &str, resource: &str, request: Values<'_>) -> bool {
        self.covers(action, resource, request) && self.conditions.iter().all(|it| it.holds(request))
    }

    /// Like [`applies_to`](Self::applies_to), but ignores the conditions.
    pub(crate) fn covers(&self, action: &str, resource: &str, request: Values<'_>) -> bool {
        let is_resource = |pattern: &String| {
            if !pattern.contains("${") {
                return partition::passes_as_given_or_in_aws(resource, |arn| is_like(arn, pattern));
            }
            let pattern = request.pattern(pattern);
            pattern.is_some_and(|pattern| partition::passes_as_given_or_in_aws(resource, |arn| pattern.matches(arn)))
        };
        self.actions.includes(|pattern| is_like(action, pattern)) && self.resources.includes(is_resource)
    }
}

/// The condition keys that a statement refers to, in conditions or as variables.
pub(crate) fn condition_keys(statement: &Value) -> Vec<Variable<'_>> {
    let operators = statement["Condition"].as_object().into_iter().flatten();
    let keys = operators.filter_map(|(_, keys)| keys.as_object()).flatten();
    let keys = keys.map(|(key, _)| Variable { key, default: None });
    keys.chain(variables_in(statement)).collect()
}

fn variables_in(value: &Value) -> Vec<Variable<'_>> {
    match value {
        Value::String(text) => Variable::all_in(text).collect(),
        Value::Array(values) => values.iter().flat_map(variables_in).collect(),
        Value::Object(parts) => parts.values().flat_map(variables_in).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// Reads an element or its negation, such as `Action` or `NotAction`.
fn parse_match_list<T>(
    parts: &Map<String, Value>,
    name: &str,
    read: impl Fn(&Value) -> Result<Vec<T>, String>,
) -> Result<Option<MatchList<T>>, InvalidElement> {
    let negated = format!("Not{name}");
    let invalid = |why: String| (name.to_owned(), why);
    match (parts.get(name), parts.get(&negated)) {
        (None, None) => Ok(None),
        (Some(_), Some(_)) => Err(invalid(format!("{name} and {negated} cannot be combined"))),
        (Some(value), None) => read(value).map(MatchList::Only).map(Some).map_err(invalid),
        (None, Some(value)) => read(value).map(MatchList::AllBut).map(Some).map_err(invalid),
    }
}

/// Reads actions, in which case is ignored.
fn actions(value: &Value) -> Result<Vec<String>, String> {
    let lower = |action: String| action.to_ascii_lowercase();
    texts(value).map(|actions| actions.into_iter().map(lower).collect())
}

fn conditions(value: Option<&Value>) -> Result<Vec<Condition>, InvalidElement> {
    let invalid = |why: String| ("Condition".to_owned(), why);
    let Some(value) = value else {
        return Ok(Vec::new());
    };
    let object = |value: &Value| value.as_object().cloned();
    let shape_error = || invalid("it must be an object of objects".to_owned());
    let mut conditions = Vec::new();
    for (operator, keys) in object(value).ok_or_else(shape_error)? {
        for (key, values) in object(&keys).ok_or_else(shape_error)? {
            let condition = Condition::parse(&operator, &key, &values);
            conditions.push(condition.map_err(|why| invalid(format!("{operator} of {key}: {why}")))?);
        }
    }
    Ok(conditions)
}
