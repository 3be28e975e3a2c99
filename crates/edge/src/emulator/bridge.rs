//! Constants of the *bridge*, which nodes and routers share. The bridge is Python code in the process of the other
//! emulator, which replaces that emulator's SQS and SNS with zonemq. `crates/README.md` links to its description.

use serde_json::{Map, Value, json};

/// The prefix of the `User-Agent` of all requests of the bridge.
pub const AGENT: &str = "zonemq-bridge";
/// The prefix of the `User-Agent` of the bridge's requests that carry no message, such as the requests for a stack or
/// an alarm.
pub const AGENT_OF_SETTINGS: &str = "zonemq-bridge-settings";
/// The prefix of the bridge's own paths.
pub const OWN_PATHS: &str = "/_zonemq/";
/// The header that carries the shared secret in a request to the bridge's own paths.
pub const HEADER_OF_OWN_PATHS: &str = "x-zonemq-secret";
/// The header that carries the shared secret in a call of the emulator's services. It gives no access to the bridge's
/// own paths.
pub(crate) const HEADER_OF_CALLS: &str = "x-zonemq-passed-on";

/// The header with which the bridge marks a response for a service that is switched off.
pub(crate) const NOT_OFFERED: &str = "x-zonemq-not-offered";

/// The response of `/_localstack/health` before the emulator has started: the services for which scripts commonly wait,
/// under LocalStack's names.
pub(crate) fn health_before_start() -> Value {
    let names = "acm apigateway cloudwatch dynamodb dynamodbstreams ec2 events firehose iam kinesis kms logs route53 s3 \
                 scheduler secretsmanager ses ssm stepfunctions";
    let services: Map<_, _> = names.split(' ').map(|it| (it.to_owned(), json!("available"))).collect();
    json!({ "services": services })
}
