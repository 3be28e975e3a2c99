//! `GetCallerIdentity`, the one operation of AWS STS that SDKs and tools call before they use a queue.

use std::borrow::Cow;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Request, Response};
use zonemq_queue::cluster::requester::VerifiedIdentity;
use zonemq_queue::ids::partition_of;

use crate::caller::{Identity, unverified};
use crate::defaults::Defaults;
use crate::protocol::json::TARGET;
use crate::shared::write_text;

/// The answer to `GetCallerIdentity`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallerIdentity {
    account: String,
    arn: String,
    user_id: String,
}

impl CallerIdentity {
    /// The name of the operation.
    pub const OPERATION: &str = "GetCallerIdentity";

    /// Whether a request calls this operation.
    pub fn is_requested(request: &Request<Bytes>) -> bool {
        let query = request.uri().query().unwrap_or_default().as_bytes();
        let mut parameters = [query, request.body()].into_iter();
        let is_action = |pair: &[u8]| pair.strip_prefix(b"Action=") == Some(Self::OPERATION.as_bytes());
        !request.headers().contains_key(TARGET)
            && parameters.any(|text| text.split(|byte| *byte == b'&').any(is_action))
    }

    /// The caller of a request; `None` if the server requires signatures, and there is none.
    pub fn of(request: &Request<Bytes>, defaults: &Defaults, identity: &Identity) -> Option<CallerIdentity> {
        let (account, access_key, region, name) = match identity {
            Identity::Anonymous => return None,
            Identity::Unverified => {
                let (account, access_key, region) = unverified(request, defaults);
                let region = region.unwrap_or(&defaults.region);
                (account, access_key, region, Cow::from("root"))
            }
            Identity::Signed { account, access_key, region, who } => {
                let name = match who {
                    VerifiedIdentity::User(name) => Cow::from(format!("user/{name}")),
                    VerifiedIdentity::Root | VerifiedIdentity::Anonymous => Cow::from("root"),
                };
                (account.as_str(), Some(access_key.as_str()), region.as_str(), name)
            }
        };
        Some(CallerIdentity {
            account: account.to_owned(),
            arn: format!("arn:{}:iam::{account}:{name}", partition_of(region)),
            user_id: access_key.unwrap_or(account).to_owned(),
        })
    }

    /// Encodes the response.
    pub fn into_response(self, request_id: &str) -> Response<Bytes> {
        let mut xml = String::from(
            r#"<GetCallerIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><GetCallerIdentityResult>"#,
        );
        write_text(&mut xml, "Arn", &self.arn);
        write_text(&mut xml, "UserId", &self.user_id);
        write_text(&mut xml, "Account", &self.account);
        xml.push_str("</GetCallerIdentityResult><ResponseMetadata>");
        write_text(&mut xml, "RequestId", request_id);
        xml.push_str("</ResponseMetadata></GetCallerIdentityResponse>");
        let mut response = Response::new(xml.into());
        let kind = HeaderValue::from_static("text/xml");
        response.headers_mut().insert(CONTENT_TYPE, kind);
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(authorization: &str) -> Request<Bytes> {
        let request = Request::post("/").header("authorization", authorization);
        let body = Bytes::from_static(b"Action=GetCallerIdentity&Version=2011-06-15");
        request.body(body).unwrap()
    }

    #[test]
    fn get_caller_identity_returns_the_account_and_name_of_the_caller() {
        let scope = "AWS4-HMAC-SHA256 Credential=111111111111/20261223/us-east-1/sts/aws4_request";
        let request = asked(scope);
        assert!(CallerIdentity::is_requested(&request));
        let defaults = Defaults::default();
        let of = |identity| CallerIdentity::of(&request, &defaults, &identity);
        let unverified = of(Identity::Unverified).unwrap();
        assert_eq!(unverified.arn, "arn:aws:iam::111111111111:root");
        let signed = of(Identity::Signed {
            account: "222222222222".to_owned(),
            access_key: "AKIA1".to_owned(),
            region: "us-east-1".to_owned(),
            who: VerifiedIdentity::User("shop".to_owned()),
        });
        let response = signed.unwrap().into_response("r-1");
        let xml = std::str::from_utf8(response.body()).unwrap();
        assert!(xml.contains("<Arn>arn:aws:iam::222222222222:user/shop</Arn>"), "{xml}");
        assert!(xml.contains("<UserId>AKIA1</UserId><Account>222222222222</Account>"), "{xml}");
        assert_eq!(of(Identity::Anonymous), None);
    }

    /// Terraform builds its ARNs with this partition.
    #[test]
    fn the_arn_of_the_caller_has_the_partition_of_its_region() {
        let request = asked("AWS4-HMAC-SHA256 Credential=a/20261223/eusc-de-east-1/sts/aws4_request");
        let caller = CallerIdentity::of(&request, &Defaults::default(), &Identity::Unverified);
        assert_eq!(caller.unwrap().arn, "arn:aws-eusc:iam::000000000000:root");
    }
}
