//! The first steps of a new user, with the unmodified SDK on any node.

use aws_sdk_sqs::types::{MessageAttributeValue, MessageSystemAttributeName};
use zonemq_tests::client::create_queue;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::drain::assert_empty;

#[tokio::test(flavor = "multi_thread")]
async fn message_is_sent_received_and_deleted_through_different_nodes() {
    let cluster = TestCluster::start();
    let (one, two, three) = (cluster.client(1), cluster.client(2), cluster.client(3));

    let url = create_queue(&one, "orders").await;
    let found = two.get_queue_url().queue_name("orders").send().await;
    let found = found.expect("found").queue_url.expect("a URL");
    let path = |url: &str| url.splitn(4, '/').last().map(str::to_owned);
    assert_eq!(path(&url), path(&found), "only the host differs by node");

    let attribute = MessageAttributeValue::builder()
        .data_type("String")
        .string_value("blue")
        .build()
        .expect("whole");
    let sent = three
        .send_message()
        .queue_url(&url)
        .message_body("one pair of shoes")
        .message_attributes("colour", attribute)
        .send()
        .await
        .expect("sent");
    assert_eq!(
        sent.md5_of_message_body(),
        Some("a90284d5adbca8b3afcdaba80d78bcb9")
    );

    let received = one
        .receive_message()
        .queue_url(&url)
        .message_attribute_names("All")
        .message_system_attribute_names(MessageSystemAttributeName::All)
        .send()
        .await
        .expect("received");
    let [message] = received.messages() else {
        panic!("one message was sent: {received:?}");
    };
    assert_eq!(message.body(), Some("one pair of shoes"));
    assert_eq!(message.message_id(), sent.message_id());
    let attributes = message.message_attributes().expect("attributes");
    assert_eq!(attributes["colour"].string_value(), Some("blue"));
    let system = message.attributes().expect("system attributes");
    assert_eq!(
        system[&MessageSystemAttributeName::ApproximateReceiveCount],
        "1"
    );

    two.delete_message()
        .queue_url(&url)
        .receipt_handle(message.receipt_handle().expect("a handle"))
        .send()
        .await
        .expect("deleted");
    assert_empty(&three, &url).await;
}
