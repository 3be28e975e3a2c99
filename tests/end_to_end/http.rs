//! The HTTP layer: oversized, chunked and truncated bodies, and cross-origin requests. The crate `sqs` tests the
//! content of requests.

use reqwest::header::{HOST, ORIGIN};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use zonemq_tests::client::create_queue;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::{Api, JSON, path_of};

#[tokio::test(flavor = "multi_thread")]
async fn truncated_oversized_and_cross_origin_requests_are_rejected() {
    let cluster = TestCluster::start();
    // The first one begins without any queue.
    truncated_body_is_not_reported_as_too_large(&cluster).await;
    oversized_request_is_rejected(&cluster).await;
    chunked_body_is_accepted(&cluster).await;
    cross_origin_request_cannot_purge_a_queue(&cluster).await;
}

async fn oversized_request_is_rejected(cluster: &TestCluster) {
    const MIB: usize = 1 << 20;
    let api = Api::of(cluster, 2);
    let url = create_queue(&cluster.client(1), "orders").await;
    let send = async |bytes: usize| {
        let input = json!({ "QueueUrl": url, "MessageBody": "a".repeat(bytes) });
        api.json("SendMessage", input.to_string()).await
    };
    assert_eq!(send(MIB).await.status, 200, "the limit itself is allowed");
    for bytes in [MIB + 1, 2 * MIB + 1, 4 * MIB] {
        let refused = send(bytes).await;
        refused.assert_json_error("InvalidParameterValueException", "InvalidParameterValue", 400);
        let response: Value = serde_json::from_str(&refused.body).expect("JSON");
        assert_eq!(
            response["message"],
            "One or more parameters are invalid. Reason: Message must be shorter than 1048576 \
             bytes."
        );
    }
    let form = format!("Action=SendMessage&MessageBody={}", "a".repeat(2 * MIB + 1));
    let refused = api.form(&path_of(&url), form).await;
    refused.assert_xml_error("InvalidParameterValue", 400);

    let entry = |id: &str, bytes: usize| json!({ "Id": id, "MessageBody": "a".repeat(bytes) });
    let input = json!({ "QueueUrl": url, "Entries": [entry("a", MIB), entry("b", 1)] });
    let refused = api.json("SendMessageBatch", input.to_string()).await;
    refused.assert_json_error("BatchRequestTooLong", "AWS.SimpleQueueService.BatchRequestTooLong", 400);

    // Larger than any valid request, so it is rejected without parsing. The client gets the response although it is
    // still sending.
    for mebibytes in [9, 40] {
        let refused = send(mebibytes * MIB).await;
        assert_eq!(refused.status, 413, "{refused:#?}");
    }
    let alive = api.json("ListQueues", "{}").await;
    assert_eq!(alive.value()["QueueUrls"], json!([url_at(&api, &url)]));
}

/// The URL of a queue on this node, whose host is the one that the caller used.
fn url_at(api: &Api, url: &str) -> String {
    format!("http://{}{}", api.address, path_of(url))
}

async fn chunked_body_is_accepted(cluster: &TestCluster) {
    let api = Api::of(cluster, 1);
    let url = create_queue(&cluster.client(1), "orders").await;
    create_queue(&cluster.client(1), "others").await;
    let head = format!(
        "POST / HTTP/1.1\r\nHost: {}\r\nContent-Type: {JSON}\r\n\
         X-Amz-Target: AmazonSQS.ListQueues\r\nConnection: close\r\n\
         Transfer-Encoding: chunked\r\n\r\n",
        api.address
    );
    let chunks = ["{\"Queue", "NamePrefix\"", ":\"ord\"}", ""];
    let chunks: Vec<String> = chunks.iter().map(|chunk| format!("{:x}\r\n{chunk}\r\n", chunk.len())).collect();
    let answer = api.exchange((head.clone() + &chunks.concat()).as_bytes()).await;
    let (text, body) = answer.split_once("\r\n\r\n").expect("a head");
    assert!(text.starts_with("HTTP/1.1 200 "), "{answer}");
    assert!(text.contains("x-amzn-requestid: "), "{answer}");
    let body: Value = serde_json::from_str(body).expect("JSON");
    assert_eq!(body, json!({ "QueueUrls": [url] }));

    // No body at all, in chunks.
    let answer = api.exchange((head.clone() + "0\r\n\r\n").as_bytes()).await;
    assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
    // A chunk without a size is malformed. The connection closes, with or without a response.
    let answer = api.exchange((head + "many\r\n{}\r\n0\r\n\r\n").as_bytes()).await;
    assert!(answer.is_empty() || answer.starts_with("HTTP/1.1 4"), "{answer}");
    assert_eq!(api.json("ListQueues", "{}").await.status, 200);
}

async fn truncated_body_is_not_reported_as_too_large(cluster: &TestCluster) {
    let api = Api::of(cluster, 1);
    let request = format!(
        "POST / HTTP/1.1\r\nHost: {}\r\nContent-Type: {JSON}\r\n\
         X-Amz-Target: AmazonSQS.CreateQueue\r\nContent-Length: 100\r\n\r\n\
         {{\"QueueName\":\"half\"}}",
        api.address
    );
    let answer = api.send_truncated(request.as_bytes()).await;
    // The node need not respond, but if it does, the status is 400.
    assert!(answer.is_empty() || answer.starts_with("HTTP/1.1 400 "), "{answer}");
    let lists = api.json("ListQueues", "{}").await;
    assert_eq!(lists.value(), json!({}), "half a request does nothing");
}

async fn cross_origin_request_cannot_purge_a_queue(cluster: &TestCluster) {
    let api = Api::of(cluster, 1);
    let url = create_queue(&cluster.client(1), "orders").await;
    let purge = format!("{}?Action=PurgeQueue", path_of(&url));
    for (header, value) in [(HOST, "evil.example:9324"), (ORIGIN, "http://evil.example")] {
        let asked = api.request(Method::GET, &purge).header(header, value);
        let refused = asked.send().await.expect("an answer");
        assert_eq!(refused.status(), StatusCode::FORBIDDEN);
        let body = refused.text().await.expect("text");
        assert!(body.contains("<Code>AccessDenied</Code>"), "{body}");
        assert!(body.contains("--host-name"), "{body}");
    }
    assert_eq!(api.get(&purge).await.status, 200);
}
