//! Signatures of messages that topics send: the text to sign, and the signature's fields in the message.

use std::collections::BTreeMap;

use serde::Serialize;
use time::UtcDateTime;
use zonemq_queue::ids::MessageId;
use zonemq_queue::message::Content;
use zonemq_queue::time::Millis;
use zonemq_queue::topics::subscription::Notification;

use crate::arn::arn_of_topic;

/// The fields that a signature covers, in this order. No message has all of them.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct Signed<'m> {
    pub message: &'m str,
    /// The message id that `Publish` returned.
    pub message_id: &'m str,
    /// The subject, a single line.
    pub subject: Option<&'m str>,
    /// The URL that confirms a subscription.
    pub subscribe_url: Option<&'m str>,
    /// The time, as formatted by [`timestamp`].
    pub timestamp: &'m str,
    /// The token that confirms a subscription.
    pub token: Option<&'m str>,
    pub topic_arn: &'m str,
    /// The type of the message, for example `Notification`.
    pub r#type: &'m str,
}

impl Signed<'_> {
    /// The text to sign.
    pub fn text(&self) -> String {
        let members = [
            ("Message", Some(self.message)),
            ("MessageId", Some(self.message_id)),
            ("Subject", self.subject),
            ("SubscribeURL", self.subscribe_url),
            ("Timestamp", Some(self.timestamp)),
            ("Token", self.token),
            ("TopicArn", Some(self.topic_arn)),
            ("Type", Some(self.r#type)),
        ];
        let members = members.into_iter();
        let members = members.filter_map(|(name, value)| Some([name, "\n", value?, "\n"]));
        members.flatten().collect()
    }
}

/// The text to sign for a notification, the same for all subscribers. Notifications of FIFO topics are not signed.
pub fn notification_to_sign(notification: &Notification, content: &Content) -> Option<String> {
    let signed = Signed {
        message: text_of(content),
        message_id: &notification.id.to_string(),
        subject: notification.heading.subject(),
        subscribe_url: None,
        timestamp: &timestamp(notification.published_at),
        token: None,
        topic_arn: &arn_of_topic(&notification.topic),
        r#type: "Notification",
    };
    (!notification.topic.is_fifo()).then(|| signed.text())
}

/// The topic attribute `SignatureVersion`, which selects the digest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum SignatureVersion {
    /// Version 1, which all validators support.
    #[default]
    Sha1,
    /// Version 2.
    Sha256,
}

impl SignatureVersion {
    /// The version for this value of the attribute.
    pub fn of(attribute: Option<&str>) -> SignatureVersion {
        match attribute {
            Some("2") => SignatureVersion::Sha256,
            _ => SignatureVersion::Sha1,
        }
    }

    fn as_str(self) -> &'static str {
        match self {
            SignatureVersion::Sha1 => "1",
            SignatureVersion::Sha256 => "2",
        }
    }
}

/// A signature and the data needed to verify it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// The version, which determines the digest.
    pub version: SignatureVersion,
    /// The signature in base64.
    pub text: String,
    /// The path of the certificate, without the host.
    pub certificate: String,
}

/// Signatures of received messages, by message id.
pub type Signatures = BTreeMap<MessageId, Signature>;

/// The fields of a message that contain its signature.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Proof {
    signature_version: &'static str,
    signature: String,
    #[serde(rename = "SigningCertURL")]
    signing_cert_url: String,
}

/// The hosts for the links in an envelope.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Links {
    /// The base URL of the service, without a trailing slash.
    pub endpoint: String,
    /// The host of the certificate. Default: AWS's own, because some clients reject envelopes with any other host.
    pub certificate_host: Option<String>,
}

impl Links {
    /// The signature fields for a message in this region. They are empty if the cluster has no signing key.
    pub fn proof(&self, region: &str, signature: Option<&Signature>) -> Proof {
        let host = match &self.certificate_host {
            Some(host) => host.clone(),
            None => format!("sns.{region}.amazonaws.com"),
        };
        let path = signature.map_or(CERTIFICATE, |it| &it.certificate);
        let version = signature.map_or(SignatureVersion::default(), |it| it.version);
        Proof {
            signature_version: version.as_str(),
            signature: signature.map_or_else(String::new, |it| it.text.clone()),
            signing_cert_url: format!("https://{host}{path}"),
        }
    }
}

/// The path of the certificate, without the key's id.
pub const CERTIFICATE: &str = "/SimpleNotificationService.pem";

/// The published text.
pub(crate) fn text_of(content: &Content) -> &str {
    std::str::from_utf8(&content.body).unwrap_or_default()
}

/// Formats a time as SNS does: `2026-12-20T09:05:00.000Z`.
pub fn timestamp(at: Millis) -> String {
    let seconds = i64::try_from(at.0 / 1_000).unwrap_or(i64::MAX);
    let moment = UtcDateTime::from_unix_timestamp(seconds).unwrap_or(UtcDateTime::MAX);
    let (year, month, day) = moment.to_calendar_date();
    let (hour, minute, second) = moment.as_hms();
    let month = u8::from(month);
    let millis = at.0 % 1_000;
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{millis:03}Z")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_are_formatted_as_by_sns() {
        for (millis, text) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_709_251_199_999, "2024-02-29T23:59:59.999Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00.000Z"),
        ] {
            assert_eq!(timestamp(Millis(millis)), text);
        }
    }
}
