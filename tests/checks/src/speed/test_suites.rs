//! Measures what the tests of an application wait for: starts, resets, reads, looks into a queue, and the end of `zonemq with`.
//! Also the CPU time of an idle cluster. `ZONEMQ_BIN` must name the program.

use std::fmt::Write;
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, ensure};
use clap::Args;
use futures_util::{StreamExt, stream};
use reqwest::Method;
use serde_json::{Value, json};
use zonemq_bench::cpu_seconds;
use zonemq_test::Server;
use zonemq_tests::binary;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::Api;

use super::pids;
use super::rounds::median;
use crate::report::Report;

const ROUNDS: usize = 5;
const READS: usize = 1_000;
const IDLE_FOR: Duration = Duration::from_secs(10);

#[derive(Args, Clone, Debug)]
pub struct TestSuitesArgs {
    /// Queues in the queue file; each value is a separate row
    #[arg(long, value_delimiter = ',', default_values_t = [20, 200, 1_000])]
    pub queues: Vec<usize>,
    /// Notifications in the queue that is looked into
    #[arg(long, default_value_t = 5_000)]
    pub notifications: usize,
}

/// Times each row several times, and reports the medians.
pub async fn run(args: &TestSuitesArgs, report: &mut Report) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("queues.toml");
    for count in [0].iter().chain(&args.queues) {
        std::fs::write(&file, queue_file(*count)?)?;
        let start = millis(async || start(Some(&file))).await?;
        report.note(&format!("start with {count} queues"), format!("{start:.0} ms"));
        let (_server, api) = self::start(Some(&file))?;
        let reset = millis(async || succeeds(&api, Method::POST, "/admin/reset?recreate").await).await?;
        report.note("  reset?recreate", format!("{reset:.1} ms"));
    }
    let (_server, api) = start(None)?;
    lone_calls(&api, report).await?;
    let listing = listing(&api, args.notifications).await?;
    let check = format!("a look at {} notifications", args.notifications);
    report.at_most(&check, 200.0, listing, "ms");
    report.at_most("the end of `with`, with a function", 150.0, end_of_with(&file)?, "ms");
    report.note("an idle cluster", format!("{:.1} % of a core", idle().await?));
    Ok(())
}

/// Queues with a common dead-letter queue, and a topic with five subscribers for every ten of them.
fn queue_file(count: usize) -> anyhow::Result<String> {
    let mut text = "[queues.dead]\n".to_owned();
    for queue in 0..count {
        writeln!(text, "[queues.q{queue}]\ndead_letters = {{ queue = 'dead', after = 3 }}")?;
    }
    for queue in (0..count).step_by(2) {
        writeln!(text, "[topics.t{}.subscribers.q{queue}]", queue / 10)?;
    }
    Ok(text)
}

fn start(file: Option<&Path>) -> anyhow::Result<(Server, Api)> {
    let option = file.map(|it| format!("--queues={}", it.display()));
    let server = Server::start_with(option.as_deref().as_slice())?;
    let api = Api::at(server.endpoint().trim_start_matches("http://").parse()?);
    Ok((server, api))
}

/// The median time of `work` in milliseconds, without the time to drop its result.
async fn millis<T>(mut work: impl AsyncFnMut() -> anyhow::Result<T>) -> anyhow::Result<f64> {
    let mut times = Vec::new();
    for _ in 0..ROUNDS {
        let began = Instant::now();
        let _result = work().await?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    median(&times).context("there are no rounds")
}

async fn succeeds(api: &Api, method: Method, path: &str) -> anyhow::Result<String> {
    let (status, body) = api.page(method, path).await;
    ensure!(status == 200, "{path}: {body}");
    Ok(body)
}

/// Times calls that follow each other, and counts the log entries of the reads among them.
async fn lone_calls(api: &Api, report: &mut Report) -> anyhow::Result<()> {
    let input = json!({"QueueName": "q", "QueueUrl": "q", "MessageBody": "m", "AttributeNames": ["All"]});
    api.call("CreateQueue", &input).await.ok();
    let entries = async || -> anyhow::Result<u64> {
        let status: Value = serde_json::from_str(&succeeds(api, Method::GET, "/admin/status").await?)?;
        status["applied_index"].as_u64().context("no index")
    };
    for operation in ["SendMessage", "GetQueueUrl", "GetQueueAttributes"] {
        let before = entries().await?;
        let calls = millis(async || {
            for _ in 0..READS {
                api.call(operation, &input).await.ok();
            }
            Ok(())
        });
        report.note(&format!("{READS} times {operation}"), format!("{:.0} ms", calls.await?));
        report.note("  log entries in all rounds", entries().await? - before);
    }
    Ok(())
}

async fn listing(api: &Api, notifications: usize) -> anyhow::Result<f64> {
    api.call("CreateQueue", &json!({"QueueName": "events"})).await.ok();
    let topic = api.create_topic("events", &[]).await;
    api.subscribe(&topic, "arn:aws:sqs:us-east-1:000000000000:events", &[]).await;
    let publishes = stream::iter(0..notifications).map(|_| api.publish(&topic, "m"));
    publishes.buffer_unordered(16).count().await;
    let path = "/_aws/sqs/messages/us-east-1/000000000000/events";
    millis(async || succeeds(api, Method::GET, path).await).await
}

/// The milliseconds from the end of a command until `zonemq with` has ended, while a trigger waits for messages.
fn end_of_with(file: &Path) -> anyhow::Result<f64> {
    let function = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("http://{}/2015-03-31/functions/f/invocations", function.local_addr()?);
    // A trigger receives only after its function's server has read a probe to the end, and has closed it.
    std::thread::spawn(move || {
        for mut probe in function.incoming().flatten() {
            let _ = std::io::copy(&mut probe, &mut std::io::sink());
        }
    });
    std::fs::write(file, format!("[functions.f]\nurl = '{url}'\nqueue = 'q'\n"))?;
    let queues = format!("--queues={}", file.display());
    let mut times = Vec::new();
    for _ in 0..ROUNDS {
        let output = binary::run(&["with", &queues, "--", "sh", "-c", "sleep 0.2; date +%s.%N"]);
        let ended: f64 = str::from_utf8(&output.stdout)?.trim().parse()?;
        times.push((SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs_f64() - ended) * 1e3);
    }
    median(&times).context("there are no rounds")
}

/// The CPU time of three idle nodes and their router, in percent of a core.
async fn idle() -> anyhow::Result<f64> {
    let cluster = TestCluster::start();
    let mut pids = pids(&cluster.caught_up().await);
    pids.push(cluster.router_pid());
    let used = || cpu_seconds(&pids).context("a server is gone");
    let before = used()?;
    tokio::time::sleep(IDLE_FOR).await;
    Ok((used()? - before) / IDLE_FOR.as_secs_f64() * 100.0)
}
