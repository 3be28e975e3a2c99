//! Parts of the query protocol that `zonemq-sns` uses as well: the caller, form parameters and XML.

use std::collections::BTreeMap;

use bytes::Bytes;
use http::Request;
use zonemq_queue::cluster::requester::Requester;

use crate::caller::{Caller, Identity};
use crate::defaults::Defaults;
use crate::protocol::query;

pub use crate::arn::{arn_of as arn_of_queue, arn_of_topic, is_partition_of, queue_of_arn};
pub use crate::caller::{INVOCATION_ID, claimed_access_key, signed_service};
pub use crate::envelope::envelope;
pub use crate::message_attributes::is_number;
pub use crate::protocol::query::write_text;
pub use crate::queue_address::name_in_emulator_url;
pub use crate::tags::{RESERVED_TAG, has_reserved_prefix};
pub use crate::topic_signatures::{
    CERTIFICATE, Links, Proof, Signature, SignatureVersion, Signatures, Signed, notification_to_sign, timestamp,
};

/// The caller of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings of the server")]
pub struct RequestCaller {
    /// The account id, twelve digits.
    pub account: String,
    /// The region, for example `us-east-1`.
    pub region: String,
    /// The base URL of the service as the caller sees it, without a trailing slash.
    pub endpoint: String,
    /// The caller's identity, for the audit trail of changes.
    pub requester: Requester,
    /// Whether access policies apply. They do if the server requires signatures.
    pub policies_apply: bool,
    /// Whether a subscription may name its queue by a URL, or have an e-mail address, as emulators allow.
    pub is_for_tests: bool,
    /// See [`Defaults::is_for_development`].
    pub is_for_development: bool,
    /// See [`Defaults::has_functions`].
    pub has_functions: bool,
    /// The X-Ray trace header, to be stored with messages.
    pub trace_header: Option<String>,
}

/// The caller of this request.
pub fn caller_of(request: &Request<Bytes>, defaults: &Defaults, identity: &Identity) -> RequestCaller {
    let caller = Caller::of(request, true, defaults, identity);
    RequestCaller {
        account: caller.account.to_owned(),
        region: caller.region.to_owned(),
        endpoint: caller.endpoint().to_string(),
        requester: caller.requester(),
        policies_apply: caller.policies_apply,
        is_for_tests: caller.is_for_tests,
        is_for_development: defaults.is_for_development,
        has_functions: defaults.has_functions,
        trace_header: caller.trace_header.map(str::to_owned),
    }
}

/// The parameters in the URI and the form of a request, by their full names. The error is a message for the caller.
pub fn parameters(request: &Request<Bytes>) -> Result<BTreeMap<String, String>, String> {
    let written = query::parameters(request);
    query::all(&written).map_err(|error| error.message)
}
