//! The requests to the admin API, each with its path and its body.

use http::Method;
use serde_json::{Value, json};
use zonemq_admin::diagnosis::RecoveryRequest;
use zonemq_admin::requests::{ClockAdvance, KeyChange, MemberChange, PolicyQuestion, RecoverFrom, ScaleRequest};

const MEMBERS_PATH: &str = "/admin/members";
const KEYS_PATH: &str = "/admin/keys";

/// A request that is ready to be signed and sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdminRequest {
    /// GET or POST.
    pub method: Method,
    /// The path, with its query.
    pub path: String,
    /// The body, if there is one.
    pub json: Option<Value>,
}

impl AdminRequest {
    /// Reads any path of a node.
    pub fn get(path: &str) -> AdminRequest {
        AdminRequest { method: Method::GET, path: path.to_owned(), json: None }
    }

    fn post(path: &str, json: Option<Value>) -> AdminRequest {
        AdminRequest { method: Method::POST, path: path.to_owned(), json }
    }

    /// The body as it is sent. It may be empty.
    pub fn body(&self) -> String {
        self.json.as_ref().map_or_default(Value::to_string)
    }

    /// Reads the `Status` of a node.
    pub fn status() -> AdminRequest {
        AdminRequest::get("/admin/status")
    }

    /// Lists the members, as `MemberInfo`.
    pub fn members() -> AdminRequest {
        AdminRequest::get(MEMBERS_PATH)
    }

    /// Changes the members. The response is `Joined` for a join, and otherwise `AcceptedChange`.
    pub fn change_members(change: &MemberChange) -> AdminRequest {
        AdminRequest::post(MEMBERS_PATH, Some(json!(change)))
    }

    /// Lists the access keys, as `KeyInfo`.
    pub fn keys() -> AdminRequest {
        AdminRequest::get(KEYS_PATH)
    }

    /// Changes an access key. The response is empty.
    pub fn change_key(change: &KeyChange) -> AdminRequest {
        AdminRequest::post(KEYS_PATH, Some(json!(change)))
    }

    /// Asks whether the policies allow a request. The response is text.
    pub fn explain_policy(question: &PolicyQuestion) -> AdminRequest {
        AdminRequest::post("/admin/policy", Some(json!(question)))
    }

    /// Turns queue groups on. The response is `Scale`.
    pub fn scale(request: ScaleRequest) -> AdminRequest {
        AdminRequest::post("/admin/scale", Some(json!(request)))
    }

    /// Spreads a queue. Its region and account are needed if several queues have this name. All three must be valid
    /// names, which need no escaping in a URL. The response is `SpreadQueue`.
    pub fn spread(queue: &str, region: Option<&str>, account: Option<&str>) -> AdminRequest {
        let filters = [("region", region), ("account", account)].into_iter();
        let filters = filters.filter_map(|(name, value)| Some(format!("{name}={}", value?)));
        let query = filters.collect::<Vec<_>>().join("&");
        let path = format!("/admin/queues/{queue}/spread?{query}");
        AdminRequest::post(path.trim_end_matches('?'), Some(json!({})))
    }

    /// Plans a recovery, or takes one step of it. The response is `RecoveryPlan`. [`recover`](crate::recover) takes all
    /// steps.
    pub fn recovery(request: &RecoveryRequest) -> AdminRequest {
        AdminRequest::post("/admin/recovery", Some(json!(request)))
    }

    /// Lets the node that gets the request continue with the data of the node `from`. The response is empty.
    pub fn recover_from(from: u64) -> AdminRequest {
        AdminRequest::post("/admin/recover", Some(json!(RecoverFrom { from })))
    }

    /// Advances the queue time of a cluster for tests.
    pub fn advance_clock(millis: u64) -> AdminRequest {
        AdminRequest::post("/admin/clock/advance", Some(json!(ClockAdvance { millis })))
    }

    /// Deletes all queues and topics of a cluster for tests.
    pub fn reset() -> AdminRequest {
        AdminRequest::post("/admin/reset", None)
    }
}

#[cfg(test)]
mod tests {
    use zonemq_admin::requests::NewNode;

    use super::*;

    #[test]
    fn fields_that_earlier_releases_reject_are_sent_only_if_they_are_set() {
        let text = || "x".to_owned();
        let join = AdminRequest::change_members(&MemberChange::Join(NewNode {
            disk: text(),
            zone: text(),
            api: text(),
            peer: text(),
            id: None,
        }));
        let expected = json!({"action": "join", "disk": "x", "zone": "x", "api": "x", "peer": "x"});
        assert_eq!(join.json, Some(expected));
        let create = AdminRequest::change_key(&KeyChange::Create {
            id: text(),
            user: text(),
            account: text(),
            sealed_secret: vec![1],
            policy: None,
        });
        assert!(!create.body().contains("policy"), "{create:?}");
        let question = AdminRequest::explain_policy(&PolicyQuestion {
            account: text(),
            user: None,
            address: None,
            tls: false,
            action: text(),
            queue: text(),
            queue_account: text(),
            region: text(),
        });
        assert!(!question.body().contains("tls"), "{question:?}");
    }
}
