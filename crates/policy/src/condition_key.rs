//! The condition keys that a request can have.

use std::fmt;

use crate::request::Caller;

/// Looks up the value of a condition key for a request.
pub type Context<'r> = dyn Fn(&ConditionKey) -> Option<ContextValue> + 'r;

/// The value of a condition key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContextValue {
    /// A single value. Times are written like `20260102T030405Z`, booleans as `true` or `false`.
    One(String),
    /// Several values, which only match operators with `ForAllValues:` or `ForAnyValue:`.
    Many(Vec<String>),
}

impl From<String> for ContextValue {
    fn from(value: String) -> ContextValue {
        ContextValue::One(value)
    }
}

impl From<&str> for ContextValue {
    fn from(value: &str) -> ContextValue {
        ContextValue::One(value.to_owned())
    }
}

impl From<bool> for ContextValue {
    fn from(value: bool) -> ContextValue {
        ContextValue::One(value.to_string())
    }
}

macro_rules! condition_keys {
    ($($key:ident $name:literal,)+) => {
        /// A condition key that a request to a queue or a topic can have.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum ConditionKey {
            $(#[doc = concat!("`", $name, "`")] $key,)+
            /// `aws:RequestTag/` and the key of a tag that the request sets.
            RequestTag(String),
            /// `aws:ResourceTag/` and the key of a tag that the queue or topic has.
            ResourceTag(String),
        }

        impl ConditionKey {
            /// All condition keys, except those for individual tags.
            pub const ALL: &[ConditionKey] = &[$(ConditionKey::$key),+];

            /// The condition key with this name. Case is ignored, except in tag keys.
            pub fn named(name: &str) -> Option<ConditionKey> {
                if let Some((kind, tag)) = name.split_once('/') {
                    let tag = tag.to_owned();
                    return match kind.to_ascii_lowercase().as_str() {
                        "aws:requesttag" => Some(ConditionKey::RequestTag(tag)),
                        "aws:resourcetag" => Some(ConditionKey::ResourceTag(tag)),
                        _ => None,
                    };
                }
                $(if name.eq_ignore_ascii_case($name) {
                    return Some(ConditionKey::$key);
                })+
                None
            }
        }

        impl fmt::Display for ConditionKey {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(ConditionKey::$key => f.write_str($name),)+
                    ConditionKey::RequestTag(tag) => write!(f, "aws:RequestTag/{tag}"),
                    ConditionKey::ResourceTag(tag) => write!(f, "aws:ResourceTag/{tag}"),
                }
            }
        }
    };
}

condition_keys! {
    CurrentTime "aws:CurrentTime",
    EpochTime "aws:EpochTime",
    PrincipalAccount "aws:PrincipalAccount",
    PrincipalArn "aws:PrincipalArn",
    PrincipalIsAwsService "aws:PrincipalIsAWSService",
    PrincipalServiceName "aws:PrincipalServiceName",
    PrincipalServiceNamesList "aws:PrincipalServiceNamesList",
    PrincipalType "aws:PrincipalType",
    Referer "aws:referer",
    RequestedRegion "aws:RequestedRegion",
    ResourceAccount "aws:ResourceAccount",
    SecureTransport "aws:SecureTransport",
    SourceAccount "aws:SourceAccount",
    SourceArn "aws:SourceArn",
    SourceIp "aws:SourceIp",
    SourceOwner "aws:SourceOwner",
    TagKeys "aws:TagKeys",
    UserAgent "aws:UserAgent",
    UserId "aws:userid",
    UserName "aws:username",
    ViaAwsService "aws:ViaAWSService",
    SnsEndpoint "sns:Endpoint",
    SnsProtocol "sns:Protocol",
}

impl ConditionKey {
    /// Whether the key's value can be the ARN of a user, queue or topic.
    pub(crate) fn is_arn(&self) -> bool {
        use ConditionKey as Key;
        matches!(self, Key::PrincipalArn | Key::SourceArn | Key::SnsEndpoint)
    }

    /// Whether requests of this caller already had this condition key when [legacy policies](crate::Policy::legacy)
    /// were set.
    pub(crate) fn is_known_to_legacy_policies(&self, caller: Caller<'_>) -> bool {
        use ConditionKey as Key;
        match self {
            Key::CurrentTime | Key::SecureTransport => true,
            Key::EpochTime | Key::PrincipalType | Key::SourceIp => !matches!(caller, Caller::Service(_)),
            Key::PrincipalAccount | Key::PrincipalArn | Key::UserId | Key::UserName => {
                matches!(caller, Caller::Root { .. } | Caller::User { .. })
            }
            Key::PrincipalIsAwsService | Key::PrincipalServiceName | Key::SourceAccount | Key::SourceArn => {
                matches!(caller, Caller::Service(_))
            }
            Key::PrincipalServiceNamesList
            | Key::Referer
            | Key::RequestedRegion
            | Key::ResourceAccount
            | Key::SourceOwner
            | Key::TagKeys
            | Key::UserAgent
            | Key::ViaAwsService
            | Key::SnsEndpoint
            | Key::SnsProtocol
            | Key::RequestTag(_)
            | Key::ResourceTag(_) => false,
        }
    }
}
