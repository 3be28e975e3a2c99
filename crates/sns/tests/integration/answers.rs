//! Error messages equal those of SNS, which are recorded in `answers.txt`.

use crate::server::Server;

const ANSWERS: &str = include_str!("answers.txt");
const ACCOUNT: &str = "us-east-1:000000000000:";

#[test]
fn error_responses_equal_the_recorded_ones() {
    let mut server = Server::new();
    server.ok("CreateTopic", &[("Name", "t")]);
    let fifo = [("Name", "f.fifo"), ("Attributes.entry.1.key", "FifoTopic"), ("Attributes.entry.1.value", "true")];
    server.ok("CreateTopic", &fifo);
    let topics = format!("arn:aws:sns:{ACCOUNT}");
    let queues = format!("arn:aws:sqs:{ACCOUNT}");
    let subscription = server.subscribe(&format!("{topics}t"), "sqs", &format!("{queues}q"), &[]);
    let mut lines = ANSWERS.lines().filter(|it| !it.is_empty() && !it.starts_with('#'));
    let mut checked = 0;
    while let (Some(call), Some(expected)) = (lines.next(), lines.next()) {
        let call = call.replace("TOPIC:", &topics).replace("QUEUE:", &queues);
        let call = call.replace("{subscription}", &subscription);
        let (operation, parameters) = call.split_once(' ').unwrap_or((&call, ""));
        let parameters: Vec<(&str, &str)> = parameters.split(" & ").filter_map(|pair| pair.split_once('=')).collect();
        let (_, _, message) = server.call(operation, &parameters).expect_err(&call);
        assert_eq!(message, expected.trim_start(), "{call}");
        checked += 1;
    }
    assert!(checked > 40, "{checked}");
}
