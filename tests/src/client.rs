//! Creates SQS SDK clients for one node, over plain HTTP. They do not retry unless that is requested.

use std::net::SocketAddr;
use std::time::Duration;

use aws_sdk_sqs::Client;
use aws_sdk_sqs::config::retry::RetryConfig;
use aws_sdk_sqs::config::timeout::TimeoutConfig;
use aws_sdk_sqs::config::{BehaviorVersion, Config, Credentials, Region, StalledStreamProtectionConfig};

use crate::queue::Queue;

/// Longer than the longest long poll.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);

/// A client of the node at this address.
pub fn connect(api: SocketAddr) -> Client {
    connect_with_timeout(api, REQUEST_TIMEOUT)
}

/// A client with this timeout for each request.
pub fn connect_with_timeout(api: SocketAddr, request_timeout: Duration) -> Client {
    client(api, request_timeout, RetryConfig::disabled(), any_key())
}

/// A client that signs with this access key.
pub fn connect_as(api: SocketAddr, access_key: &str, secret: &str) -> Client {
    let key = Credentials::new(access_key, secret, None, None, "tests");
    client(api, REQUEST_TIMEOUT, RetryConfig::disabled(), key)
}

/// A client with the SDK's standard retries.
pub fn connect_with_retries(api: SocketAddr) -> Client {
    client(api, REQUEST_TIMEOUT, RetryConfig::standard(), any_key())
}

/// Credentials for a cluster that does not verify signatures.
fn any_key() -> Credentials {
    Credentials::new("zonemq", "zonemq", None, None, "tests")
}

fn client(api: SocketAddr, request_timeout: Duration, retries: RetryConfig, key: Credentials) -> Client {
    let config = Config::builder()
        .behavior_version(BehaviorVersion::latest())
        .region(Region::new("us-east-1"))
        .credentials_provider(key)
        .endpoint_url(format!("http://{api}"))
        .http_client(aws_smithy_http_client::Builder::new().build_http())
        .retry_config(retries)
        .timeout_config(TimeoutConfig::builder().operation_timeout(request_timeout).build())
        .stalled_stream_protection(StalledStreamProtectionConfig::disabled())
        .build();
    Client::from_conf(config)
}

/// Creates a queue and returns its URL.
pub async fn create_queue(client: &Client, name: &str) -> String {
    Queue::create(client, name, &[]).await.url
}
