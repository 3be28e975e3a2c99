//! The caller of a management command, which the log records for audits.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// The caller, as seen by the node that received the request.
///
/// Stored as a list of numbered strings, so that readers can skip numbers that they do not know.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(u8, String)>", into = "Vec<(u8, String)>")]
pub struct Requester {
    /// The AWS account: twelve digits.
    pub account: String,
    /// The access key id in the request.
    pub principal: Option<String>,
    /// The verified caller, if signatures are required. Then access policies apply.
    pub verified: Option<VerifiedIdentity>,
    /// The IP address of the client.
    pub address: Option<IpAddr>,
    /// Whether the connection used TLS.
    pub transport: Transport,
    /// The `User-Agent` header, for conditions in policies. Not stored in the log.
    pub user_agent: Option<String>,
    /// The `Referer` header, for conditions in policies. Not stored in the log.
    pub referer: Option<String>,
}

/// The transport between client and node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum Transport {
    #[default]
    Plain,
    Tls,
}

/// A caller whose signature was verified, or is missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VerifiedIdentity {
    /// The request is not signed.
    Anonymous,
    /// The root access key.
    Root,
    /// A user with this name.
    User(String),
}

const ANONYMOUS: &str = "anonymous";
const ROOT: &str = "root";
const USER: &str = "user/";
const TLS: &str = "tls";

impl VerifiedIdentity {
    fn into_text(self) -> String {
        match self {
            VerifiedIdentity::Anonymous => ANONYMOUS.to_owned(),
            VerifiedIdentity::Root => ROOT.to_owned(),
            VerifiedIdentity::User(name) => format!("{USER}{name}"),
        }
    }

    fn read(text: &str) -> VerifiedIdentity {
        match text.strip_prefix(USER) {
            Some(name) => VerifiedIdentity::User(name.to_owned()),
            None if text == ROOT => VerifiedIdentity::Root,
            // Kinds of callers from later releases get no more permissions than anonymous ones.
            None => VerifiedIdentity::Anonymous,
        }
    }
}

// The numbers of the fields in the encoding.
const ACCOUNT: u8 = 0;
const PRINCIPAL: u8 = 1;
const ADDRESS: u8 = 2;
const IDENTITY: u8 = 3;
const TRANSPORT: u8 = 4;
const USER_AGENT: u8 = 5;
const REFERER: u8 = 6;

impl Requester {
    /// The caller without the fields that the log does not store.
    #[must_use]
    pub fn for_the_log(self) -> Requester {
        Requester { user_agent: None, referer: None, ..self }
    }
}

impl From<Requester> for Vec<(u8, String)> {
    fn from(requester: Requester) -> Self {
        let principal = requester.principal.map(|principal| (PRINCIPAL, principal));
        let address = requester.address.map(|address| (ADDRESS, address.to_string()));
        let identity = requester.verified.map(|identity| (IDENTITY, identity.into_text()));
        let transport = (requester.transport == Transport::Tls).then(|| (TRANSPORT, TLS.to_owned()));
        let user_agent = requester.user_agent.map(|agent| (USER_AGENT, agent));
        let referer = requester.referer.map(|referer| (REFERER, referer));
        let account = (ACCOUNT, requester.account);
        let first = [Some(account), principal, address, identity, transport];
        let all = first.into_iter().chain([user_agent, referer]);
        all.flatten().collect()
    }
}

impl From<Vec<(u8, String)>> for Requester {
    fn from(texts: Vec<(u8, String)>) -> Self {
        let mut requester = Requester::default();
        for (number, text) in texts {
            match number {
                ACCOUNT => requester.account = text,
                PRINCIPAL => requester.principal = Some(text),
                ADDRESS => requester.address = text.parse().ok(),
                IDENTITY => requester.verified = Some(VerifiedIdentity::read(&text)),
                TRANSPORT if text == TLS => requester.transport = Transport::Tls,
                USER_AGENT => requester.user_agent = Some(text),
                REFERER => requester.referer = Some(text),
                _ => {}
            }
        }
        requester
    }
}

impl fmt::Display for Requester {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "account {}", self.account)?;
        if let Some(principal) = &self.principal {
            write!(f, ", key {principal}")?;
        }
        if let Some(VerifiedIdentity::User(name)) = &self.verified {
            write!(f, " of {name}")?;
        }
        if let Some(address) = &self.address {
            write!(f, ", from {address}")?;
        }
        if self.transport == Transport::Tls {
            write!(f, " over TLS")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_requester_fields_of_later_releases_are_ignored() {
        let requester = Requester {
            account: "000000000000".to_owned(),
            principal: Some("AKID".to_owned()),
            address: Some(IpAddr::from([127, 0, 0, 1])),
            verified: Some(VerifiedIdentity::User("billing".to_owned())),
            transport: Transport::Tls,
            user_agent: Some("curl".to_owned()),
            referer: None,
        };
        let mut texts = Vec::from(requester.clone());
        texts.insert(1, (200, "new".to_owned()));
        assert_eq!(Requester::from(texts), requester);
        let expected = "account 000000000000, key AKID of billing, from 127.0.0.1 over TLS";
        assert_eq!(requester.to_string(), expected);
    }
}
