//! Chaos does only what SQS and SNS are allowed to do, and only where clients need not sign.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use aws_sdk_sqs::Client;
use aws_sdk_sqs::config::retry::RetryConfig;
use aws_sdk_sqs::types::QueueAttributeName;
use serde_json::Value;
use tokio::task::JoinSet;
use zonemq_faults::chaos::Behaviour;
use zonemq_history::event::EventKind;
use zonemq_history::{Invariant, Verdict, judge};
use zonemq_scenario::{Load, Workload};
use zonemq_tests::binary::{errors, words};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Queue, bodies};
use zonemq_tests::{binary, client, web};
use zonemq_workload::{ClientConfig, ClientPool, Names, Nodes, Recorder, Seeded, Stopwatch};
use zonemq_world::World;
use zonemq_world::real::RealWorld;

/// `zonemq test`, which stops when this is dropped.
struct Server {
    process: Child,
    api: SocketAddr,
    data: String,
}

impl Server {
    fn start(options: &[&str]) -> Server {
        let mut process = binary::command()
            .args(words("test --local --port 0 --json --stop-with-input"))
            .args(options)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut line = String::new();
        BufReader::new(process.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        let ready: Value = serde_json::from_str(&line).unwrap();
        let api = ready["endpoint"].as_str().unwrap().trim_start_matches("http://").parse().unwrap();
        Server { process, api, data: ready["data"].as_str().unwrap().to_owned() }
    }

    /// Runs `zonemq fault`, and returns whether it succeeded, and its standard error.
    fn fault(&self, words: &[&str]) -> (bool, String) {
        let output = binary::run(&[&["fault"], words, &["--data", &self.data]].concat());
        (output.status.success(), errors(&output))
    }

    async fn acted(&self, behaviour: Behaviour) -> u64 {
        let report = web::get(format!("http://{}/admin/chaos", self.api)).await.unwrap();
        let report: Value = serde_json::from_str(&report.text().await.unwrap()).unwrap();
        report["behaviours"][behaviour.name()]["acted"].as_u64().unwrap_or(0)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // `wait` closes the server's standard input, which stops the server.
        self.process.wait().unwrap();
    }
}

/// Lets clients work until the behaviour has acted often, and drains the queues.
async fn history_with(behaviour: Behaviour) -> Recorder {
    let start = move || Server::start(&["--chaos", behaviour.name()]);
    let server = tokio::task::spawn_blocking(start).await.unwrap();
    // Standard and FIFO queues, and redrive policies that allow one, two and three receives.
    let workloads = vec![Workload::Standard, Workload::Fifo, Workload::Retries, Workload::FifoTopics];
    let load = Load { workloads, senders: 1, receivers: 1, send_pause_millis: 150, ..Load::default() };
    let began = Instant::now();
    let pool = ClientPool::new(&load, Recorder::new(Stopwatch::new(move || began.elapsed())));
    let mut clients = JoinSet::new();
    for (number, (workload, role)) in load.roles().into_iter().enumerate() {
        let name = format!("client-{number}");
        let config = ClientConfig {
            network: RealWorld::new().network().clone(),
            nodes: Nodes::from(vec![server.api]),
            first: 0,
            credentials: None,
            random: Seeded::new(1, &name),
            name,
            names: Names::default(),
            kept: None,
        };
        clients.spawn(pool.worker(workload, config).run(role));
    }
    while server.acted(behaviour).await < 12 {
        // These clients repeat no failed entry, so chaos spares most of their batches, and needs almost a minute.
        assert!(began.elapsed() < Duration::from_mins(3), "{behaviour} does not act");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    pool.begin_drain(zonemq_workload::QUIET);
    clients.join_all().await;
    pool.note_drained();
    pool.recorder
}

fn broken(recorder: &Recorder) -> BTreeSet<Invariant> {
    match judge(&recorder.history().unwrap()) {
        Verdict::Pass(_) => BTreeSet::new(),
        Verdict::Violated(_, violations) => {
            println!("{violations:#?}");
            violations.iter().map(|violation| violation.invariant).collect()
        }
        Verdict::Unknown(why) => panic!("{why}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_breaks_no_guarantee_but_those_that_standard_queues_of_aws_do_not_give() {
    let runs = [
        (Behaviour::ServerError, None),
        (Behaviour::FailedEntry, None),
        (Behaviour::Reorder, None),
        (Behaviour::Duplicate, Some(Invariant::VisibilityExclusivity)),
        (Behaviour::Redelivery, Some(Invariant::NoResurrection)),
    ];
    for (behaviour, expected, run) in runs.map(|(it, expected)| (it, expected, tokio::spawn(history_with(it)))) {
        let recorder = run.await.unwrap();
        assert_eq!(broken(&recorder), BTreeSet::from_iter(expected), "{behaviour}");
        // This note allows duplicates only in standard queues.
        recorder.note(EventKind::DuplicatesAllowed);
        assert_eq!(broken(&recorder), BTreeSet::new(), "{behaviour}");
    }
}

#[tokio::test]
async fn only_short_polls_of_standard_queues_are_falsely_empty_and_no_message_is_lost() {
    let server = Server::start(&["--chaos=empty-poll"]);
    let client = client::connect(server.api);
    let waits = [(QueueAttributeName::ReceiveMessageWaitTimeSeconds, "1")];
    let short = Queue::create(&client, "short", &[]).await;
    let long = Queue::create(&client, "long", &waits).await;
    let fifo = Queue::create_fifo(&client, "orders.fifo", &[]).await;
    for body in ["a", "b", "c"] {
        short.send(body).await;
    }
    long.send("d").await;
    fifo.send_to("group", "e", "e").await;
    let mut seen = String::new();
    for (queue, wait) in [
        (&short, None),
        (&short, Some(0)),
        (&short, Some(1)),
        (&short, Some(0)),
        (&short, None),
        (&long, None),
        (&fifo, Some(0)),
    ] {
        let receive = queue.receiver().max_number_of_messages(1).set_wait_time_seconds(wait);
        seen += receive.send().await.unwrap().messages().first().map_or("-", |message| message.body().unwrap());
    }
    assert_eq!(seen, "-ab-cde");
}

#[tokio::test]
async fn failed_entry_of_a_publish_reaches_no_queue_and_its_repetition_keeps_the_fifo_order() {
    let server = Server::start(&["--chaos=failed-publish"]);
    let queue = Queue::create_fifo(&client::connect(server.api), "orders.fifo", &[]).await;
    let mut sns = zonemq_workload::Client::new(RealWorld::new().network().clone(), vec![server.api], 0, None);
    let mut call = async |form: String| sns.ask_topics(&form, Duration::from_secs(30)).await.unwrap();
    let topic = Names::default().topic_arn("news.fifo");
    let arn = Names::default().arn("orders.fifo");
    let attribute = |name: &str| format!("Attributes.entry.1.key={name}&Attributes.entry.1.value=true");
    call(format!("Action=CreateTopic&Name=news.fifo&{}", attribute("FifoTopic"))).await;
    call(format!("Action=Subscribe&TopicArn={topic}&Protocol=sqs&Endpoint={arn}&{}", attribute("RawMessageDelivery")))
        .await;
    let batch = |bodies: &[&str]| {
        let entries = bodies.iter().zip(1..).flat_map(|(body, number)| {
            [("Id", *body), ("Message", body), ("MessageDeduplicationId", body), ("MessageGroupId", "g")]
                .map(|(key, value)| format!("&PublishBatchRequestEntries.member.{number}.{key}={value}"))
        });
        format!("Action=PublishBatch&TopicArn={topic}{}", entries.collect::<String>())
    };
    let first = call(batch(&["a", "b"])).await;
    assert!(first.contains("<Failed><member><Id>b</Id><Code>ServiceUnavailable</Code>"), "{first}");
    assert!(first.contains("<SenderFault>false</SenderFault>"), "{first}");
    assert!(call(batch(&["b"])).await.contains("<Failed></Failed>"));
    assert!(call(batch(&["c"])).await.contains("<Successful></Successful>"));
    assert_eq!(bodies(&queue.receive().await), ["a", "b"]);
}

#[tokio::test]
async fn fault_is_for_one_queue_survives_a_restart_and_the_handle_of_a_copy_outlasts_it() {
    let server = Server::start(&[]);
    let client = client::connect_with_retries(server.api);
    let orders = Queue::create(&client, "orders", &[]).await;
    let other = Queue::create(&client, "other", &[]).await;
    assert!(server.fault(&["chaos", "duplicate", "orders"]).0);
    let (is_on, why) = server.fault(&["chaos", "reorder"]);
    assert!(!is_on && why.contains("duplicate is on already"), "{why}");
    assert!(server.fault(&["restart", "n1", "--no-watch"]).0);
    orders.send("a").await;
    other.send("b").await;
    let received = orders.receive().await;
    assert_eq!((received.len(), other.receive().await.len()), (2, 1));
    assert!(server.fault(&["heal"]).0);
    orders.delete(&received[1]).await;
    assert_eq!(orders.counts().await.in_flight, 0);
}

#[tokio::test]
async fn chaos_under_up_ends_with_a_restart_and_the_handle_of_a_copy_outlasts_that() {
    let mut cluster = TestCluster::start_with(&["--zones", "a"]);
    let orders = cluster.create_queue(1, "orders").await;
    cluster.fault("chaos", "duplicate");
    orders.send("a").await;
    let received = orders.receive().await;
    assert_eq!(bodies(&received), ["a", "a"]);
    cluster.down();
    cluster.up(&[]);
    let orders = orders.through(&cluster.client(1));
    orders.delete(&received[1]).await;
    orders.send("b").await;
    assert_eq!(bodies(&orders.receive().await), ["b"]);
    assert_eq!(orders.counts().await.in_flight, 1);
}

#[tokio::test]
async fn failed_call_fails_in_all_attempts_and_has_an_effect_only_if_its_response_is_lost() {
    for (behaviour, stored) in [("failed-send", 0), ("lost-response", 2)] {
        let server = Server::start(&["--chaos", behaviour]);
        let retries = RetryConfig::standard().with_max_attempts(2).with_initial_backoff(Duration::from_millis(1));
        let client = Client::from_conf(client::connect(server.api).config().to_builder().retry_config(retries).build());
        let queue = Queue::create(&client, "orders", &[]).await;
        let send = || client.send_message().queue_url(&queue.url).message_body("a").send();
        assert!(send().await.is_err(), "{behaviour}");
        assert_eq!(queue.counts().await.visible, stored, "{behaviour}");
        send().await.unwrap();
    }
}

#[tokio::test]
async fn messages_of_a_worker_whose_delete_has_failed_return_without_their_timeout() {
    let server = Server::start(&["--chaos=failed-delete"]);
    let client = client::connect(server.api);
    let queue = Queue::create(&client, "orders", &[(QueueAttributeName::VisibilityTimeout, "43200")]).await;
    queue.send("a").await;
    queue.send("b").await;
    let handle = queue.receive().await.remove(0).receipt_handle;
    assert!(client.delete_message().queue_url(&queue.url).set_receipt_handle(handle).send().await.is_err());
    assert_eq!(queue.receive().await.len(), 2);
}

#[tokio::test]
async fn two_receivers_get_the_first_message_once_and_either_can_delete_it() {
    let server = Server::start(&["--chaos=overlap"]);
    let queue = Queue::create(&client::connect(server.api), "orders", &[]).await;
    queue.send("a").await;
    let receive = async || queue.receiver().wait_time_seconds(20).send().await.unwrap().messages.unwrap();
    let (one, other) = tokio::join!(receive(), receive());
    assert_eq!([bodies(&one), bodies(&other)], [["a"], ["a"]]);
    assert_ne!(one[0].receipt_handle, other[0].receipt_handle);
    queue.delete(&other[0]).await;
    assert_eq!((queue.counts().await.in_flight, server.acted(Behaviour::Overlap).await), (0, 1));
}

#[tokio::test]
async fn cluster_that_requires_signatures_rejects_chaos() {
    let (is_on, why) = Server::start(&["--auth", "on"]).fault(&["chaos", "redelivery"]);
    assert!(!is_on && why.contains("without --auth on"), "{why}");
    let cluster = TestCluster::start_with(&["--zones", "a", "--auth", "on"]);
    let why = errors(&cluster.try_fault("chaos redelivery"));
    assert!(why.contains("without --auth on"), "{why}");
}
