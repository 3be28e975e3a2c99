//! The first steps of a new user, with the unmodified SDK on any node.

use aws_sdk_sqs::types::{MessageAttributeValue, MessageSystemAttributeName};
use zonemq_tests::binary;
use zonemq_tests::client::create_queue;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::drain::assert_empty;

#[tokio::test(flavor = "multi_thread")]
async fn message_is_sent_received_and_deleted_through_different_nodes() {
    let cluster = TestCluster::start();
    let one = cluster.client(1);
    let two = cluster.client(2);
    let three = cluster.client(3);

    let url = create_queue(&one, "orders").await;
    let found = two.get_queue_url().queue_name("orders").send().await;
    let found = found.expect("found").queue_url.expect("a URL");
    let path = |url: &str| url.splitn(4, '/').last().map(str::to_owned);
    assert_eq!(path(&url), path(&found), "only the host differs by node");

    let attribute = MessageAttributeValue::builder().data_type("String").string_value("blue").build().expect("whole");
    let sent = three
        .send_message()
        .queue_url(&url)
        .message_body("one pair of shoes")
        .message_attributes("colour", attribute)
        .send()
        .await
        .expect("sent");
    assert_eq!(sent.md5_of_message_body(), Some("a90284d5adbca8b3afcdaba80d78bcb9"));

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
    assert_eq!(system[&MessageSystemAttributeName::ApproximateReceiveCount], "1");

    two.delete_message()
        .queue_url(&url)
        .receipt_handle(message.receipt_handle().expect("a handle"))
        .send()
        .await
        .expect("deleted");
    assert_empty(&three, &url).await;
}

/// The commands of the README that use a running cluster.
fn commands_of_the_readme() -> impl Iterator<Item = &'static str> {
    let blocks = include_str!("../../README.md").split("```sh\n").skip(1);
    let lines = blocks.flat_map(|block| block.lines().take_while(|line| *line != "```"));
    lines.filter_map(|line| line.strip_prefix("zonemq "))
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_of_the_readme_cause_a_failover_and_the_first_message_survives_it() {
    let mut cluster = TestCluster::start();
    let mut printed = String::new();
    let mut failovers = 0;
    for command in commands_of_the_readme() {
        let leader = cluster.leader().await;
        let mut shell = binary::command_of("sh");
        shell.args(["-c", &format!("\"$0\" {command}")]).arg(binary::path());
        let output = shell.env("ZONEMQ_DATA", cluster.data()).output();
        let output = output.expect("a shell starts");
        assert!(output.status.success(), "{command}: {output:?}");
        printed += &String::from_utf8_lossy(&output.stdout);
        if command.starts_with("fault kill leader") {
            assert_ne!(cluster.leader().await, leader, "{printed}");
            failovers += 1;
        }
    }
    assert_eq!(failovers, 1, "{printed}");
    assert!(printed.contains("my first message"), "{printed}");
    cluster.caught_up().await;
    let hello = cluster.create_queue(2, "hello").await;
    assert_eq!(hello.receive_one().await.body(), Some("my first message"));
    cluster.down();
}
