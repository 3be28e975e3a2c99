//! SDK clients that say what happened: plain HTTP, one endpoint, and no retries but where they are asked for.

use std::net::SocketAddr;
use std::time::Duration;

use aws_sdk_sqs::Client;
use aws_sdk_sqs::config::retry::RetryConfig;
use aws_sdk_sqs::config::timeout::TimeoutConfig;
use aws_sdk_sqs::config::{
    BehaviorVersion, Config, Credentials, Region, StalledStreamProtectionConfig,
};

use crate::queue::Queue;

/// Longer than the longest long poll; a request that takes this long is lost.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);

/// A client of the node at this address.
pub fn connect(api: SocketAddr) -> Client {
    connect_for(api, REQUEST_TIMEOUT)
}

/// A client that gives a request up after so long.
pub fn connect_for(api: SocketAddr, request_timeout: Duration) -> Client {
    client(api, request_timeout, RetryConfig::disabled(), any_key())
}

/// A client that signs with this access key.
pub fn connect_as(api: SocketAddr, access_key: &str, secret: &str) -> Client {
    let key = Credentials::new(access_key, secret, None, None, "tests");
    client(api, REQUEST_TIMEOUT, RetryConfig::disabled(), key)
}

/// A client that tries again as SDKs do by themselves.
pub fn connect_as_users_do(api: SocketAddr) -> Client {
    client(api, REQUEST_TIMEOUT, RetryConfig::standard(), any_key())
}

/// Where nobody looks at signatures.
fn any_key() -> Credentials {
    Credentials::new("zonemq", "zonemq", None, None, "tests")
}

fn client(
    api: SocketAddr,
    request_timeout: Duration,
    retries: RetryConfig,
    key: Credentials,
) -> Client {
    let config = Config::builder()
        .behavior_version(BehaviorVersion::latest())
        .region(Region::new("us-east-1"))
        .credentials_provider(key)
        .endpoint_url(format!("http://{api}"))
        .http_client(aws_smithy_http_client::Builder::new().build_http())
        .retry_config(retries)
        .timeout_config(
            TimeoutConfig::builder()
                .operation_timeout(request_timeout)
                .build(),
        )
        .stalled_stream_protection(StalledStreamProtectionConfig::disabled())
        .build();
    Client::from_conf(config)
}

/// Creates a queue and returns its URL.
pub async fn create_queue(client: &Client, name: &str) -> String {
    Queue::create(client, name, &[]).await.url
}
