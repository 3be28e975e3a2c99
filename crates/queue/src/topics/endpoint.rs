//! Endpoints of subscriptions: queues and HTTP servers. Messages for an HTTP server wait in an internal queue, so
//! that pending deliveries are part of the state. An e-mail address is stored as an HTTP server that can never confirm,
//! and a Lambda function as one with a [reserved host](EndpointAddress::function).
//!
//! The [glossary](crate#glossary) explains *rules*.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::QueueKey;
use crate::time::Millis;
use crate::topics::subscription::SubscriptionOptions;

/// The endpoint of a subscription.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Endpoint {
    /// A queue, which need not exist.
    Queue(QueueKey),
    /// The URL of an HTTP server.
    Http(EndpointAddress),
    /// An e-mail address. Nothing is sent to it, so its subscription stays pending. Since rules 16.
    Email(EmailProtocol, EndpointAddress),
}

/// The URL or e-mail address of a subscriber. The user, the password and the query of a URL often hold a secret, so it
/// is printed without them, also by `Debug`. A Lambda function is printed as its ARN.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct EndpointAddress(String);

impl EndpointAddress {
    /// The text with its secrets: to call the endpoint, to compare it, and for the responses of SNS.
    pub fn unmasked(&self) -> &str {
        &self.0
    }

    /// The ARN, if this is a Lambda function.
    pub fn function(&self) -> Option<&str> {
        self.0.strip_prefix(FUNCTION_URL_PREFIX)
    }

    /// The address under which the Lambda function with this ARN is subscribed.
    pub fn of_function(arn: &str) -> EndpointAddress {
        EndpointAddress(format!("{FUNCTION_URL_PREFIX}{arn}"))
    }
}

impl From<&str> for EndpointAddress {
    fn from(text: &str) -> EndpointAddress {
        EndpointAddress(text.to_owned())
    }
}

impl fmt::Display for EndpointAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = self.function().unwrap_or(&self.0);
        let Some((scheme, rest)) = text.split_once("://") else {
            return f.write_str(text);
        };
        let (rest, query) = rest.split_once(['?', '#']).map_or((rest, ""), |(rest, _)| (rest, "?…"));
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
        write!(f, "{scheme}://{host}{path}{query}")
    }
}

impl fmt::Debug for EndpointAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.to_string(), f)
    }
}

/// The prefix of the URL of a Lambda function. It has no port, because the port of the server that runs functions can
/// change. No real host is in the domain `invalid` (RFC 2606).
const FUNCTION_URL_PREFIX: &str = "http://lambda.zonemq.invalid/";

/// The SNS protocols for e-mail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum EmailProtocol {
    Text,
    Json,
}

impl EmailProtocol {
    /// The name of the protocol in SNS.
    pub fn as_str(self) -> &'static str {
        match self {
            EmailProtocol::Text => "email",
            EmailProtocol::Json => "email-json",
        }
    }
}

/// The parameters of a new subscription.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewSubscriber {
    /// Where messages are delivered.
    pub endpoint: Endpoint,
    /// The filter policy and the delivery format.
    pub wanted: SubscriptionOptions,
    /// Where messages go that cannot be delivered.
    pub dead_letter_queue: Option<QueueKey>,
    /// The delivery policy in SNS's JSON. For HTTP endpoints.
    pub delivery_policy: Option<String>,
}

impl NewSubscriber {
    /// A queue without a dead-letter queue.
    pub fn of_queue(queue: QueueKey, wanted: SubscriptionOptions) -> NewSubscriber {
        NewSubscriber { endpoint: Endpoint::Queue(queue), wanted, dead_letter_queue: None, delivery_policy: None }
    }
}

/// The scheme of an HTTP endpoint, which is also its SNS protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum Scheme {
    Http,
    Https,
}

impl Scheme {
    /// The scheme of a URL.
    pub fn of(url: &str) -> Option<Scheme> {
        let (scheme, _) = url.split_once("://")?;
        let mut known = [Scheme::Http, Scheme::Https].into_iter();
        known.find(|it| it.as_str().eq_ignore_ascii_case(scheme))
    }

    /// The name of the protocol in SNS.
    pub fn as_str(self) -> &'static str {
        match self {
            Scheme::Http => "http",
            Scheme::Https => "https",
        }
    }
}

/// A subscribed HTTP endpoint, or [an e-mail address](Confirmation::AwaitedByEmail).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HttpEndpoint {
    /// The URL or the e-mail address, as given in the subscription.
    pub url: EndpointAddress,
    /// The token that confirms the subscription. It is sent only to the endpoint, so it proves control of the endpoint.
    pub token: Token,
    /// Whether the subscription is confirmed.
    pub confirmation: Confirmation,
    /// The delivery policy in SNS's JSON.
    pub delivery_policy: Option<String>,
}

impl HttpEndpoint {
    /// The scheme of the URL.
    pub fn scheme(&self) -> Scheme {
        // Endpoints that were subscribed by earlier releases use HTTP.
        Scheme::of(self.url.unmasked()).unwrap_or(Scheme::Http)
    }

    /// The protocol, if this is an e-mail address.
    pub fn email_protocol(&self) -> Option<EmailProtocol> {
        match self.confirmation {
            Confirmation::AwaitedByEmail { protocol, .. } => Some(protocol),
            _ => None,
        }
    }

    /// The name of the protocol in SNS.
    pub fn protocol(&self) -> &'static str {
        match self.email_protocol() {
            Some(protocol) => protocol.as_str(),
            None if self.is_function() => "lambda",
            None => self.scheme().as_str(),
        }
    }

    /// Whether this is a Lambda function.
    pub fn is_function(&self) -> bool {
        self.url.function().is_some()
    }

    /// The endpoint as the subscriber has named it: a URL with its password, an e-mail address, or an ARN.
    pub fn unmasked_address(&self) -> &str {
        self.url.function().unwrap_or(self.url.unmasked())
    }

    /// Whether this token confirms the subscription. No token confirms an e-mail address.
    pub(crate) fn accepts(&self, token: Token) -> bool {
        self.token == token && self.email_protocol().is_none()
    }
}

/// Whether an HTTP endpoint has confirmed its subscription.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Confirmation {
    /// The endpoint has not confirmed yet.
    Awaited {
        /// When the endpoint was subscribed.
        since: Millis,
        /// How often the endpoint was subscribed. Each time, it is sent another request to confirm.
        subscribed: u32,
    },
    /// The endpoint has confirmed.
    Given,
    /// Confirmed by a signed request with `AuthenticateOnUnsubscribe`: only signed requests can end the subscription.
    /// Since rules 8.
    GivenBy {
        /// The account that signed the request.
        account: String,
    },
    /// The endpoint is an e-mail address, which is sent no request and so never confirms. Since rules 16.
    AwaitedByEmail {
        /// When the address was subscribed.
        since: Millis,
        /// The protocol with which it was subscribed.
        protocol: EmailProtocol,
    },
}

impl Confirmation {
    /// Whether the subscription is confirmed.
    pub fn is_given(&self) -> bool {
        match self {
            Confirmation::Awaited { .. } | Confirmation::AwaitedByEmail { .. } => false,
            Confirmation::Given | Confirmation::GivenBy { .. } => true,
        }
    }

    /// Confirms the subscription. An earlier signed confirmation stays in force.
    pub(crate) fn give(&mut self, given: Confirmation) {
        if !matches!(self, Confirmation::GivenBy { .. }) {
            *self = given;
        }
    }
}

/// The token that confirms a subscription. Printed as 32 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Token(pub u128);

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// Omits the token, which must not appear in logs.
impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token")
    }
}

impl Token {
    /// Parses a token.
    pub fn parse(text: &str) -> Option<Token> {
        let is_hexadecimal = text.len() == 32 && text.bytes().all(|it| it.is_ascii_hexdigit());
        is_hexadecimal.then(|| u128::from_str_radix(text, 16).ok().map(Token)).flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoint_is_printed_without_user_password_and_query() {
        for (url, name) in [
            ("http://app:8080/hook", "http://app:8080/hook"),
            ("https://me:p@ss@app/a@b?token=1", "https://app/a@b?…"),
            ("https://token@app", "https://app"),
            ("https://app#token", "https://app?…"),
            ("me@example.com", "me@example.com"),
        ] {
            assert_eq!(EndpointAddress::from(url).to_string(), name);
            assert_eq!(format!("{:?}", Endpoint::Http(url.into())), format!("Http({name:?})"));
        }
    }
}
