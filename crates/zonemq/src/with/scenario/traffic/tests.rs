//! Tests the figures that follow from the requests of an application.

use ::http::{Request, StatusCode};
use serde_json::{Value, json};

use super::super::leftovers::Leftover;
use super::*;

const SECOND: u64 = 1_000_000;

/// Notes a request from one millisecond to another.
fn note(requests: &mut Requests, [from, to]: [u64; 2], form: &str, status: u16, response: &str) {
    let exchange = Exchange {
        request: Request::new(form.to_owned().into()),
        response: Some((StatusCode::from_u16(status).unwrap(), response.to_owned().into())),
        took: Duration::from_millis(to - from),
        began: tokio::time::Instant::now(),
    };
    requests.note(&exchange, "command", Duration::from_millis(from));
}

fn figures(requests: &Requests) -> serde_json::Value {
    let mut figures = Measurements::default();
    requests.measure(&mut figures, [SECOND, 20 * SECOND], Some(&[]));
    figures.figures()
}

#[test]
fn a_published_message_waits_in_its_queue_from_the_publish_on() {
    let mut requests = Requests::default();
    note(&mut requests, [0, 10], "Action=Publish&Message=a", 200, "");
    let message = r#"{"Messages": [{"MessageId": "1", "ReceiptHandle": "h", "Body": "a"}]}"#;
    note(&mut requests, [5_000, 5_010], "Action=ReceiveMessage", 200, message);
    assert!(figures(&requests)["backlog_peak"].is_null(), "the queue is said to be empty");
    note(&mut requests, [5_010, 5_020], "Action=DeleteMessage&ReceiptHandle=h", 200, "");
    assert_eq!(figures(&requests)["wait_mean_millis"], 5_000.0);
    assert_eq!(figures(&requests)["oldest_age_millis"], 5_010.0);
}

#[test]
fn each_subscriber_has_its_own_backlog_even_if_all_bodies_are_equal() {
    let mut requests = Requests::default();
    for at in [0, 1_000] {
        note(&mut requests, [at, at], "Action=Publish&Message=a", 200, "");
    }
    for (id, at) in [(1, 100), (2, 1_100)] {
        let message = format!(r#"{{"Messages": [{{"MessageId": "{id}", "ReceiptHandle": "{id}", "Body": "a"}}]}}"#);
        note(&mut requests, [at, at], "Action=ReceiveMessage&QueueUrl=quick", 200, &message);
        note(&mut requests, [at, at], &format!("Action=DeleteMessage&QueueUrl=quick&ReceiptHandle={id}"), 200, "");
    }
    let mut idle = QueueCount::default();
    idle.name = "idle".to_owned();
    idle.visible = 2;
    idle.found.extend([0, SECOND].map(|sent| Leftover { id: sent.to_string(), sent, dead_letter_source: None }));
    let mut figures = Measurements::default();
    assert_eq!(requests.measure(&mut figures, [SECOND, 20 * SECOND], Some(&[idle])), [] as [std::string::String; 0]);
    let [idle, quick] = [0, 1].map(|at| figures.figures()["queues"][at].take());
    assert_eq!([&idle["backlog_end"], &quick["backlog_peak"]], [2, 1]);
    assert_eq!([&idle["oldest_age_millis"], &quick["wait_mean_millis"]], [20_000.0, 100.0]);

    note(&mut requests, [2_000, 2_000], "Action=Publish&Message=a", 200, "");
    let unknown = requests.measure(&mut figures, [SECOND, 20 * SECOND], Some(&[]));
    assert_eq!(unknown, ["quick"], "a filter has left out one of three");
}

#[test]
fn a_sender_that_waits_or_whose_entries_are_rejected_is_not_available() {
    let mut requests = Requests::default();
    let send = "Action=SendMessageBatch";
    for at in (0..5_000).step_by(100) {
        note(&mut requests, [at, at + 100], send, 200, "");
    }
    note(&mut requests, [5_000, 15_000], send, 200, "");
    let share = figures(&requests)["availability_percent"].as_f64().unwrap();
    assert!((34.0..37.0).contains(&share), "{share}");
    let mut late = Requests::default();
    note(&mut late, [0, 1_100], send, 200, "");
    assert_eq!(figures(&late)["availability_percent"], 0.0);
    let mut rejected = Requests::default();
    note(&mut rejected, [0, 1], send, 200, r#"{"Failed": [{"Code": "InvalidParameterValue"}]}"#);
    assert_eq!(figures(&rejected)["availability_percent"], 0.0);
}

/// Notes a request in JSON that succeeds at this millisecond.
fn note_json(requests: &mut Requests, at: u64, operation: &str, input: &Value, output: &Value) {
    let request = Request::builder().header("x-amz-target", format!("AmazonSQS.{operation}"));
    let exchange = Exchange {
        request: request.body(input.to_string().into()).unwrap(),
        response: Some((StatusCode::OK, output.to_string().into())),
        took: Duration::ZERO,
        began: tokio::time::Instant::now(),
    };
    requests.note(&exchange, "command", Duration::from_millis(at));
}

/// Notes that a message is sent to the queue `jobs`, and received at once.
fn send_and_receive(requests: &mut Requests, at: u64, receive: &Value) {
    let id = at.to_string();
    let queue = json!({"QueueUrl": "jobs"});
    note_json(requests, at, "SendMessage", &queue, &json!({"MessageId": id}));
    note_json(requests, at, "ReceiveMessage", receive, &received(&id));
}

fn received(id: &str) -> Value {
    json!({"Messages": [{"MessageId": id, "ReceiptHandle": id, "Body": "job"}]})
}

#[test]
fn a_rejected_message_leaves_the_backlog_after_the_visibility_timeout_of_its_requests() {
    let backlog_peak = |receive: Value, change: Option<&str>| {
        let mut requests = Requests::default();
        let mut dead = QueueCount::default();
        dead.dead_letter_sources.push("jobs".to_owned());
        for at in (0..10).map(|number| number * 2_000) {
            send_and_receive(&mut requests, at, &receive);
            let entry = json!({"ReceiptHandle": at.to_string(), "VisibilityTimeout": 0});
            let mut input = match change {
                Some("ChangeMessageVisibilityBatch") => json!({"Entries": [entry]}),
                _ => entry,
            };
            input["QueueUrl"] = json!("jobs");
            if let Some(operation) = change {
                note_json(&mut requests, at + 10, operation, &input, &json!({}));
            }
            dead.found.push(Leftover { id: at.to_string(), sent: 0, dead_letter_source: Some("jobs".to_owned()) });
        }
        let mut figures = Measurements::default();
        requests.measure(&mut figures, [SECOND, 20 * SECOND], Some(&[dead]));
        figures.figures()["backlog_peak"].take()
    };
    let plain = || json!({"QueueUrl": "jobs"});
    assert_eq!(backlog_peak(plain(), None), 10);
    assert_eq!(backlog_peak(plain(), Some("ChangeMessageVisibility")), 1);
    assert_eq!(backlog_peak(plain(), Some("ChangeMessageVisibilityBatch")), 1);
    let brief = json!({"QueueUrl": "jobs", "VisibilityTimeout": 3});
    assert_eq!(backlog_peak(brief, None), 2);
}

#[test]
fn jobs_and_dead_letters_are_measured_even_if_their_queues_are_deleted_at_the_end() {
    let mut requests = Requests::default();
    let jobs = json!({"QueueUrl": "jobs"});
    let create = "Action=CreateQueue&QueueName=jobs&Attribute.1.Name=VisibilityTimeout&Attribute.1.Value=2";
    note(&mut requests, [0, 0], create, 200, "");
    send_and_receive(&mut requests, 0, &jobs);
    send_and_receive(&mut requests, 100, &jobs);
    let delete = json!({"QueueUrl": "jobs", "ReceiptHandle": "100"});
    note_json(&mut requests, 600, "DeleteMessage", &delete, &json!({}));
    let failed = json!({"QueueUrl": "failed"});
    note_json(&mut requests, 9_000, "ReceiveMessage", &failed, &received("0"));

    let figures = figures(&requests);
    assert_eq!(figures["done_p50_millis"], 500.0);
    assert_eq!(figures["dead_letters"], 1);
    assert_eq!(figures["oldest_age_millis"], 2_000.0);
}

#[test]
fn a_job_that_a_move_task_returns_is_measured_from_its_first_send() {
    let mut requests = Requests::default();
    let jobs = json!({"QueueUrl": "jobs"});
    let brief = json!({"QueueUrl": "jobs", "VisibilityTimeout": 1});
    send_and_receive(&mut requests, 0, &brief);
    note_json(&mut requests, 5_000, "StartMessageMoveTask", &json!({}), &json!({}));
    note_json(&mut requests, 6_000, "ReceiveMessage", &jobs, &received("new"));
    let delete = json!({"QueueUrl": "jobs", "ReceiptHandle": "new"});
    note_json(&mut requests, 7_000, "DeleteMessage", &delete, &json!({}));

    let figures = figures(&requests);
    assert_eq!(figures["done_p50_millis"], 7_000.0);
    assert_eq!(figures["backlog_peak"], 1);
}
