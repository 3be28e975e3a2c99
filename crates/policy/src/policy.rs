//! Parses and evaluates policies.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::absent_key::exists_in_aws;
use crate::condition_key::{ConditionKey, ContextValue};
use crate::duplicate_key::duplicate_key_in;
use crate::error::PolicyError;
use crate::listed::{MatchList, texts};
use crate::partition;
use crate::principal::{Exceptions, Named};
use crate::request::{Caller, Request};
use crate::statement::{Effect, Kind, Statement, condition_keys};
use crate::variable::Values;
use crate::wildcard::is_like;

/// The first version of the policy language with variables such as `${aws:username}`.
const VERSION_WITH_VARIABLES: &str = "2012-10-17";

/// The access policy of a queue, a topic or a user.
#[derive(Clone, Debug, PartialEq)]
pub struct Policy {
    statements: Vec<Statement>,
    age: Age,
    absent_keys: BTreeSet<String>,
}

/// The release that stored a policy, as far as it affects the decisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Age {
    Legacy,
    WithoutPartitions,
    Current,
}

/// The decision of a policy on a request, with the `Sid` of the decisive statement if it has one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// No statement applies.
    Nothing,
    /// The request is allowed.
    Allow(Option<String>),
    /// The caller's account is allowed. The user's own policy decides whether the user is.
    AllowAccount(Option<String>),
    /// The request is denied, whatever other policies allow.
    Deny(Option<String>),
}

/// The size of a policy, which services limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// The number of statements.
    pub statements: usize,
    /// The largest number of actions in a statement.
    pub actions: usize,
    /// The largest number of conditions in a statement.
    pub conditions: usize,
    /// The largest number of different principals in a statement.
    pub principals: usize,
}

impl Policy {
    /// Parses the policy of a queue or a topic. Rejects policies with unsupported elements.
    pub fn parse(text: &str) -> Result<Policy, PolicyError> {
        Policy::read(Kind::Resource, text)
    }

    /// Parses a stored policy. Rejects policies with unsupported elements.
    pub fn read(kind: Kind, text: &str) -> Result<Policy, PolicyError> {
        let written = statements(text)?;
        let keys: Vec<_> = written.iter().flat_map(condition_keys).collect();
        let absent = keys.iter().filter(|it| ConditionKey::named(it.key).is_none());
        let statements = (1..).zip(&written).map(|(number, statement)| {
            Statement::parse(kind, statement).map_err(|(element, why)| PolicyError::Part {
                statement: number,
                what: element,
                why,
            })
        });
        Ok(Policy {
            statements: statements.collect::<Result<_, _>>()?,
            age: Age::Current,
            absent_keys: absent.map(|it| it.key.to_owned()).collect(),
        })
    }

    /// Parses a new policy. Also rejects what may have another effect than intended: duplicate keys, `NotPrincipal`
    /// with `Allow`, and condition keys that AWS does not have.
    pub fn read_new(kind: Kind, text: &str) -> Result<Policy, PolicyError> {
        if let Some(key) = duplicate_key_in(text) {
            return Err(PolicyError::Repeated { key });
        }
        let policy = Policy::read(kind, text)?;
        let allows_all_but = |statement: &Statement| {
            statement.effect == Effect::Allow && matches!(statement.principals, MatchList::AllBut(_))
        };
        if let Some(index) = policy.statements.iter().position(allows_all_but) {
            return Err(PolicyError::Part {
                statement: index + 1,
                what: "NotPrincipal".to_owned(),
                why: "only Deny statements can have it".to_owned(),
            });
        }
        for (number, statement) in (1..).zip(&statements(text)?) {
            let mut keys = condition_keys(statement).into_iter().map(|it| it.key);
            let is_unknown = |key: &&str| ConditionKey::named(key).is_none() && !exists_in_aws(key);
            if let Some(key) = keys.find(is_unknown) {
                let statement = number;
                let key = key.to_owned();
                return Err(PolicyError::ConditionKey { statement, key });
            }
        }
        Ok(policy)
    }

    /// Marks a policy as legacy. It was set when requests had fewer [condition keys](ConditionKey), and when
    /// `NotPrincipal` excepted all users of a listed account. It is evaluated under both the old and the current
    /// rules: it allows what both allow, and denies what either denies. It is also
    /// [without partitions](Policy::without_partitions).
    #[must_use]
    pub fn legacy(self) -> Policy {
        Policy { age: Age::Legacy, ..self }
    }

    /// Marks a policy that was set when the ARNs of all requests had the partition `aws`, and variables had no default
    /// values. It is still evaluated in that way.
    #[must_use]
    pub fn without_partitions(self) -> Policy {
        Policy { age: Age::WithoutPartitions, ..self }
    }

    /// The condition keys in the policy that no request has, as they are written.
    pub fn absent_keys(&self) -> impl Iterator<Item = &str> {
        self.absent_keys.iter().map(String::as_str)
    }

    /// The actions in the text of a policy that match no action in `known`, as they are written.
    pub fn actions_besides(text: &str, known: &[String]) -> BTreeSet<String> {
        let known: Vec<String> = known.iter().map(|it| it.to_ascii_lowercase()).collect();
        let statements = statements(text).unwrap_or_default();
        let lists = statements.iter().flat_map(|it| [&it["Action"], &it["NotAction"]]);
        let actions = lists.flat_map(|it| texts(it).unwrap_or_default());
        actions.filter(|it| !known.iter().any(|known| is_like(known, &it.to_ascii_lowercase()))).collect()
    }

    /// The size of the policy.
    pub fn size(&self) -> Size {
        let statements = || self.statements.iter();
        let length = |(MatchList::Only(values) | MatchList::AllBut(values)): &MatchList<String>| values.len();
        let largest = |count: &dyn Fn(&Statement) -> usize| statements().map(count).max().unwrap_or(0);
        Size {
            statements: self.statements.len(),
            actions: largest(&|it| length(&it.actions)),
            conditions: largest(&|it| it.conditions.len()),
            principals: largest(&|it| it.principals.count()),
        }
    }

    /// Evaluates the policy for a request. `Deny` takes precedence over `Allow`.
    pub fn evaluate(&self, request: &Request<'_>) -> Decision {
        if self.age == Age::Current {
            return self.evaluate_as_given(request);
        }
        let in_aws = |key: &ConditionKey| match (request.context)(key)? {
            ContextValue::One(arn) if key.is_arn() => Some(partition::in_aws(&arn).into_owned().into()),
            value => Some(value),
        };
        let request = Request { resource: &partition::in_aws(request.resource), context: &in_aws, ..*request };
        let decision = self.evaluate_as_given(&request);
        if self.age == Age::WithoutPartitions {
            return decision;
        }
        let legacy_context = |key: &ConditionKey| {
            let was_known = key.is_known_to_legacy_policies(request.caller);
            was_known.then(|| in_aws(key)).flatten()
        };
        decision.or_stricter(self.evaluate_as_given(&Request { context: &legacy_context, ..request }))
    }

    /// Whether an `Allow` could apply to this request if any user of the account made it, from anywhere and at any
    /// time.
    pub fn could_allow(&self, account: &str, request: &Request<'_>) -> bool {
        let action = request.action.to_ascii_lowercase();
        let values = Values { context: request.context, applies_defaults: self.age == Age::Current };
        self.statements.iter().any(|it| {
            let mut conditions = it.conditions.iter();
            it.effect == Effect::Allow
                && it.principals.names_anybody_of(account)
                && it.covers(&action, request.resource, values)
                && conditions.all(|it| it.is_circumstantial() || it.holds(values))
        })
    }

    fn evaluate_as_given(&self, request: &Request<'_>) -> Decision {
        let mut decision = Decision::Nothing;
        let action = request.action.to_ascii_lowercase();
        let exceptions = if self.age == Age::Legacy { Exceptions::AccountOrUser } else { Exceptions::AccountAndUser };
        let values = Values { context: request.context, applies_defaults: self.age == Age::Current };
        let partition = partition::of(request.resource);
        let applies = |statement: &&Statement| statement.applies_to(&action, request.resource, values);
        for statement in self.statements.iter().filter(applies) {
            let sid = statement.sid.clone();
            let named = statement.principals.names(request.caller, partition, exceptions);
            // Earlier releases accepted `NotPrincipal` with `Allow`, which must not allow unsigned requests.
            let is_all_but = matches!(statement.principals, MatchList::AllBut(_));
            match (statement.effect, named) {
                (Effect::Deny, Some(_)) => return Decision::Deny(sid),
                (Effect::Allow, _) if is_all_but && request.caller == Caller::Anonymous => {}
                (Effect::Allow, Some(Named::Itself)) => decision = Decision::Allow(sid),
                (Effect::Allow, Some(Named::Account)) if decision == Decision::Nothing => {
                    decision = Decision::AllowAccount(sid);
                }
                (Effect::Allow, Some(Named::Account)) | (_, None) => {}
            }
        }
        decision
    }
}

impl Decision {
    fn or_stricter(self, other: Decision) -> Decision {
        let strictness = |decision: &Decision| match decision {
            Decision::Allow(_) => 0,
            Decision::AllowAccount(_) => 1,
            Decision::Nothing => 2,
            Decision::Deny(_) => 3,
        };
        if strictness(&other) > strictness(&self) { other } else { self }
    }
}

/// The statements of a policy.
fn statements(text: &str) -> Result<Vec<Value>, PolicyError> {
    let read = |text: &str| -> Result<Value, PolicyError> {
        serde_json::from_str(text).map_err(|error| PolicyError::Json(error.to_string()))
    };
    let mut policy = read(text)?;
    if policy["Version"] != VERSION_WITH_VARIABLES && text.contains("${") {
        // Before this version, `${` is ordinary text.
        policy = read(&text.replace("${", "${$}{"))?;
    }
    let shape_error = |why: &str| PolicyError::Shape(why.to_owned());
    let Value::Object(mut policy) = policy else {
        return Err(shape_error("a policy must be a JSON object"));
    };
    let known = ["Version", "Id", "Statement"];
    if let Some(unknown) = policy.keys().find(|key| !known.contains(&key.as_str())) {
        return Err(PolicyError::Shape(format!("the element {unknown:?} is not supported")));
    }
    match policy.remove("Statement") {
        Some(Value::Array(statements)) => Ok(statements),
        Some(statement) => Ok(vec![statement]),
        None => Err(shape_error("the element Statement is missing")),
    }
}
