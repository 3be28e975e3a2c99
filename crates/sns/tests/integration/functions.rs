//! Subscriptions of Lambda functions, which servers with functions accept.

use crate::server::{Server, TOPIC, server_with_a_topic};

const FUNCTION: &str = "arn:aws:lambda:us-east-1:000000000000:function:audit";

fn server_with_functions() -> Server {
    let mut server = server_with_a_topic();
    server.defaults.has_functions = true;
    server
}

/// The bodies that wait for the function.
fn waiting(server: &Server) -> Vec<String> {
    let state = &server.logged.state;
    let function = state.topics().webhooks().next().expect("a subscription");
    let messages = state.peek(&function.subscription.queue, None, 10);
    let contents = messages.expect("an outbox").into_iter();
    contents
        .map(|it| server.logged.read(it.content).expect("in the log"))
        .map(|it| String::from_utf8_lossy(&it.body).into_owned())
        .collect()
}

#[test]
fn function_needs_no_confirmation_and_is_listed_with_its_arn() {
    let mut server = server_with_functions();
    let arn = server.subscribe(TOPIC, "lambda", FUNCTION, &[]);
    assert!(arn.starts_with(TOPIC), "{arn}");
    server.ok("Publish", &[("TopicArn", TOPIC), ("Message", "shoes")]);
    server.logged.restore_from_snapshot();
    assert_eq!(waiting(&server), ["shoes"]);
    let listed = server.ok("ListSubscriptions", &[]);
    for field in ["Protocol=lambda", &format!("Endpoint={FUNCTION}")] {
        assert!(listed.contains(field), "{field} in {listed}");
    }
}

#[test]
fn function_gets_its_own_text_or_the_default_but_never_that_for_http() {
    let mut server = server_with_functions();
    server.subscribe(TOPIC, "lambda", FUNCTION, &[]);
    for texts in [
        r#"{"default": "a", "http": "b", "lambda": "own"}"#,
        r#"{"default": "default", "http": "b"}"#,
        r#"{"default": "default", "sqs": "c"}"#,
    ] {
        let structure = ("MessageStructure", "json");
        server.ok("Publish", &[("TopicArn", TOPIC), ("Message", texts), structure]);
    }
    assert_eq!(waiting(&server), ["own", "default", "default"]);
}
