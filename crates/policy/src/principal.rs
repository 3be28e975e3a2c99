//! `Principal` and `NotPrincipal`: the callers to which a statement applies.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::listed::{MatchList, texts};
use crate::partition;
use crate::request::Caller;

/// The minimum length of a unique id such as `AIDACKCEVSQ6C2EXAMPLE`.
const MIN_UNIQUE_ID_LENGTH: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Principal {
    Everybody,
    Account(String),
    /// A user, by its full ARN.
    User(String),
    /// A service, for example `sns.amazonaws.com`.
    Service(String),
    /// A kind of caller that does not exist here, such as a federated user.
    Unsupported,
}

/// How a statement refers to a caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Named {
    Itself,
    /// By its account: the user's own policy decides whether the user is allowed.
    Account,
}

/// How `NotPrincipal` is interpreted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exceptions {
    /// As in IAM: a user is excepted if both the user and its account are listed.
    AccountAndUser,
    /// A user is excepted if it is listed, or if its account is listed without any of its users.
    AccountOrUser,
}

impl MatchList<Principal> {
    /// Whether and how the element refers to the caller, whose request is for a resource in this partition.
    pub(crate) fn names(&self, caller: Caller<'_>, partition: &str, exceptions: Exceptions) -> Option<Named> {
        match self {
            MatchList::Only(listed) if listed.iter().any(|it| it.is_caller(caller, partition)) => Some(Named::Itself),
            MatchList::Only(listed) => {
                let is_account = listed.iter().any(|it| it.is_account_of(caller));
                is_account.then_some(Named::Account)
            }
            MatchList::AllBut(listed) => {
                let is_excepted = is_excepted(listed, caller, partition, exceptions);
                (!is_excepted).then_some(Named::Itself)
            }
        }
    }

    /// Whether the element refers to this account, or to any of its users.
    pub(crate) fn names_anybody_of(&self, account: &str) -> bool {
        let MatchList::Only(listed) = self else {
            return true;
        };
        listed.iter().any(|it| match it {
            Principal::Everybody => true,
            Principal::Account(named) => named == account,
            Principal::User(arn) => arn.split(':').nth(4) == Some(account),
            Principal::Service(_) | Principal::Unsupported => false,
        })
    }

    /// The number of different principals.
    pub(crate) fn count(&self) -> usize {
        let (MatchList::Only(listed) | MatchList::AllBut(listed)) = self;
        listed.iter().collect::<BTreeSet<_>>().len()
    }
}

fn is_excepted(listed: &[Principal], caller: Caller<'_>, partition: &str, exceptions: Exceptions) -> bool {
    let lists_any = |is_match: &dyn Fn(&Principal) -> bool| listed.iter().any(is_match);
    let is_listed = lists_any(&|it| it.is_caller(caller, partition));
    let Caller::User { account, .. } = caller else {
        return is_listed || lists_any(&|it| it.is_account_of(caller));
    };
    let is_account_listed = lists_any(&|it| it.is_account_of(caller));
    let user_of_account = format!("arn:aws:iam::{account}:user/");
    match exceptions {
        _ if listed.contains(&Principal::Everybody) => true,
        Exceptions::AccountAndUser => is_listed && is_account_listed,
        Exceptions::AccountOrUser => {
            let lists_users = lists_any(&|it| matches!(it, Principal::User(arn) if arn.starts_with(&user_of_account)));
            is_listed || is_account_listed && !lists_users
        }
    }
}

impl Principal {
    fn is_caller(&self, caller: Caller<'_>, partition: &str) -> bool {
        match (self, caller) {
            (Principal::Everybody, _) => true,
            (Principal::User(named), Caller::User { account, name }) => {
                let arn = format!("arn:{partition}:iam::{account}:user/{name}");
                partition::passes_as_given_or_in_aws(&arn, |arn| arn == named)
            }
            (Principal::Service(named), Caller::Service(name)) => named == name,
            _ => false,
        }
    }

    fn is_account_of(&self, caller: Caller<'_>) -> bool {
        let (Caller::Root { account } | Caller::User { account, .. }) = caller else {
            return false;
        };
        matches!(self, Principal::Account(named) if named == account)
    }
}

pub(crate) fn principals(value: &Value) -> Result<Vec<Principal>, String> {
    let Value::Object(kinds) = value else {
        return match value.as_str() {
            Some("*") => Ok(vec![Principal::Everybody]),
            _ => Err("it must be \"*\" or an object such as {\"AWS\": \"111111111111\"}".to_owned()),
        };
    };
    let mut all = Vec::new();
    for (kind, named) in kinds {
        for named in texts(named)? {
            all.push(match kind.as_str() {
                "AWS" => principal(&named)?,
                "*" if named == "*" => Principal::Everybody,
                "Service" => Principal::Service(named),
                "Federated" | "CanonicalUser" => Principal::Unsupported,
                _ => return Err(format!("the type {kind:?} is not supported")),
            });
        }
    }
    Ok(all)
}

fn principal(named: &str) -> Result<Principal, String> {
    let is_account = |text: &str| text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
    if named == "*" {
        return Ok(Principal::Everybody);
    }
    if is_account(named) {
        return Ok(Principal::Account(named.to_owned()));
    }
    if named.contains(['*', '?']) {
        return Err(format!("{named:?} has a wildcard. Use a Condition with StringLike and aws:PrincipalArn instead"));
    }
    // AWS replaces deleted users and roles by their unique ids.
    let is_unique_id = named.starts_with('A') && named.len() >= MIN_UNIQUE_ID_LENGTH;
    if is_unique_id && named.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return Ok(Principal::Unsupported);
    }
    let mut parts = named.splitn(6, ':');
    let parts = [0; 6].map(|_| parts.next().unwrap_or_default());
    match parts {
        ["arn", _, "iam" | "sts", "", account, resource] if is_account(account) && !resource.is_empty() => {
            Ok(match resource {
                "root" => Principal::Account(account.to_owned()),
                _ => Principal::User(named.to_owned()),
            })
        }
        _ => Err(format!("{named:?} is not an account or the ARN of a user")),
    }
}
