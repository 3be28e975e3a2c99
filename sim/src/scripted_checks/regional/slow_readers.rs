//! Checks that clients which read large responses slowly do not make the messages of another client stale.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::{Context, ensure};
use rand::RngExt;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use zonemq_scenario::{Size, Store};
use zonemq_workload::{CallError, Client};

use super::{QUEUE, Region, SECOND};
use crate::script::Scripted;
use crate::scripted_checks::operator::{Operator, Request, sqs};
use crate::world::{SimNetwork, SimRandom};

/// The queue of the slow readers. Three of their responses fit into the memory of the router.
const LARGE_QUEUE: &str = "large";
const LARGE_MESSAGES: usize = 4;
const LARGE_BYTES: usize = 500_000;
/// The size of the messages of the client that reads at once. Its responses use the same memory pool as the large ones.
const QUIET_BYTES: usize = 200_000;
const RUN_TIME: Duration = Duration::from_secs(20);
/// The request timeout, plus time for the network.
const RESPONSE_LIMIT: Duration = Duration::from_millis(10_200);
/// How long ago a message may have been taken when it arrives.
const AGE_LIMIT: Duration = SECOND;

/// Each response is in time, and has a fresh message. Returns the violations.
pub(in crate::scripted_checks) fn check_slow_readers(seed: u64) -> anyhow::Result<Vec<String>> {
    let random = SimRandom::new(seed, "slow readers");
    let mut store = Store::default();
    // With this budget, the memory of the nodes is used up too.
    if random.draw(|rng| rng.random_bool(0.5)) {
        store.memory_bytes = 512 << 20;
    }
    let operator = Operator::start(seed, Size::default(), store.into())?;
    let mut region = Region::start(operator, None)?;
    let readers = random.draw(|rng| rng.random_range(9..=20));
    let rate = random.draw(|rng| rng.random_range(150_000..=600_000));
    let result = region.receive_beside_slow_readers(readers, rate);
    Ok(region.operator.violations(result))
}

impl Region {
    fn receive_beside_slow_readers(&mut self, readers: usize, rate: usize) -> anyhow::Result<()> {
        self.operator.create_queue(LARGE_QUEUE, &json!({}))?;
        for _ in 0..LARGE_MESSAGES {
            let input = json!({"MessageBody": "l".repeat(LARGE_BYTES)});
            self.operator.sqs("SendMessage", LARGE_QUEUE, input)?;
        }
        let complete_responses = self.start_slow_readers(readers, rate);
        let end = self.operator.now() + RUN_TIME;
        let mut received = 0;
        while self.operator.now() < end {
            let input = json!({"MessageBody": "q".repeat(QUIET_BYTES)});
            self.operator.sqs("SendMessage", QUEUE, input)?;
            let sent = self.operator.now();
            received += usize::from(self.receive_fresh(sent)?);
            self.operator.sqs("PurgeQueue", QUEUE, json!({}))?;
            self.operator.pass(SECOND)?;
        }
        ensure!(received > 0, "no receive of the quiet client was served");
        let complete = complete_responses.load(Relaxed);
        ensure!(complete > 3, "the slow readers got only {complete} responses");
        Ok(())
    }

    /// Starts clients that receive the same messages again and again. Returns the count of their complete responses.
    fn start_slow_readers(&mut self, readers: usize, rate: usize) -> Arc<AtomicUsize> {
        let cluster = &mut self.operator.cluster;
        let router = self.router;
        let host = cluster.sim.lookup("slow-readers");
        cluster.fabric.add_slow_reader(host, rate);
        let network = SimNetwork::new(&cluster.fabric, host);
        let input = json!({"MaxNumberOfMessages": 10, "VisibilityTimeout": 0});
        let Request::Sqs(action, input) = sqs("ReceiveMessage", LARGE_QUEUE, input) else {
            unreachable!("`sqs` makes a call of SQS");
        };
        let complete = Arc::<AtomicUsize>::default();
        let credentials = cluster.credentials.clone();
        let counted = complete.clone();
        cluster.sim.client("slow-readers", async move {
            let reading = (0..readers).map(|_| {
                let mut client = Client::new(network.clone(), vec![router], 0, credentials.clone());
                let input = input.clone();
                let counted = counted.clone();
                async move {
                    loop {
                        let response = client.call(action, &input, 3 * RUN_TIME).await;
                        let is_complete = response.is_ok_and(|it| {
                            let last = it["Messages"][0]["Body"].as_str();
                            last.is_some_and(|it| it.len() == LARGE_BYTES)
                        });
                        counted.fetch_add(is_complete.into(), Relaxed);
                    }
                }
            });
            reading.collect::<JoinSet<()>>().join_all().await;
            Ok(())
        });
        complete
    }

    /// Receives the message whose send was acknowledged at `sent`. Returns `false` after a status 503 in time.
    fn receive_fresh(&mut self, sent: Duration) -> anyhow::Result<bool> {
        let input = json!({"AttributeNames": ["All"]});
        let receive = sqs("ReceiveMessage", QUEUE, input);
        let response = self.operator.finish(self.operator.begin_at(self.router, receive))?;
        let took = self.operator.now().saturating_sub(sent);
        let output = match response {
            Ok(output) => Some(output),
            Err(error) if matches!(error.downcast_ref(), Some(CallError::Unknown(_))) => None,
            Err(error) => return Err(error),
        };
        ensure!(took <= RESPONSE_LIMIT, "a response took {took:?}");
        let Some(output) = output else {
            return Ok(false);
        };
        let waited = time_until_taken(&output).context("the receive got no message")?;
        let age = took.saturating_sub(waited);
        ensure!(age <= AGE_LIMIT, "a message was taken {age:?} before it arrived");
        Ok(true)
    }
}

/// The time from the send of a received message until the node took it.
fn time_until_taken(output: &Value) -> Option<Duration> {
    let attributes = &output["Messages"][0]["Attributes"];
    let millis = |name: &str| attributes[name].as_str()?.parse::<u64>().ok();
    let waited = millis("ApproximateFirstReceiveTimestamp")? - millis("SentTimestamp")?;
    Some(Duration::from_millis(waited))
}
