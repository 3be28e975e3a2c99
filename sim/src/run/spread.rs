//! Spread queues in a run: an operator who spreads them at random moments, and their invariants.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::RngExt;
use serde_json::json;
use tokio::time::sleep;
use zonemq_history::event::{Operation, Outcome};
use zonemq_operator::AdminRequest;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_raft::GroupId;
use zonemq_scenario::Load;
use zonemq_workload::{Client, Names, Recorder};

use crate::cluster::Cluster;
use crate::cluster::software::REQUEST_TIMEOUT;
use crate::invariants::violation::{Broken, Violation};
use crate::run::workload::{self, Task};
use crate::world::{SimNetwork, SimRandom};

fn random_pause(longest: Duration, random: &SimRandom) -> Duration {
    random.draw(|rng| rng.random_range(Duration::ZERO..=longest))
}

/// Spreads a queue after a random pause of at most `latest`. The request is repeated until the queue exists.
pub(crate) fn at_a_random_moment(
    cluster: &Cluster,
    recorder: &Recorder,
    queue: &str,
    random: &SimRandom,
    latest: Duration,
) -> impl Future<Output = ()> + use<> {
    let request = AdminRequest::spread(queue, None, None);
    let request = workload::operate(cluster, request, random.clone());
    let recorder = recorder.clone();
    let coverage = cluster.coverage.clone();
    let pause = random_pause(latest, random);
    let queue = queue.to_owned();
    async move {
        sleep(pause).await;
        request.await;
        let call = recorder.invoke("operator", Operation::Spread { queue });
        recorder.ok(call, Outcome::Done);
        coverage.add("cluster: queues spread", 1);
    }
}

/// Spreads each queue of the load at some moment in the first half of the time for which clients are `busy`, and changes
/// its tags from then on.
pub(crate) fn all_queues(cluster: &Cluster, recorder: &Recorder, load: &Load, seed: u64, busy: Duration) -> Vec<Task> {
    let network = SimNetwork::new(&cluster.fabric, cluster.clients()[0].ip);
    let queues = load.workloads.iter().flat_map(|it| load.queues_of(*it));
    let queues: BTreeSet<String> = queues.map(|(name, _)| name).collect();
    let operators = queues.into_iter().map(|queue| {
        let nodes = cluster.nodes.clone();
        let credentials = cluster.credentials.clone();
        let mut client = Client::new(network.clone(), nodes, 0, credentials);
        let random = SimRandom::new(seed, &format!("spread {queue}"));
        let spreading = at_a_random_moment(cluster, recorder, &queue, &random, busy / 2);
        workload::at_most(busy, async move {
            spreading.await;
            for number in 0_u64..=u64::MAX {
                sleep(random_pause(busy / 2, &random)).await;
                let input = json!({"QueueUrl": Names::default().url(&queue), "Tags": {"change": number.to_string()}});
                // The invariants must hold whether or not this call succeeds.
                let _ = client.call("TagQueue", &input, REQUEST_TIMEOUT).await;
            }
        })
    });
    operators.collect()
}

/// The broken invariants, given the state of each group at one moment.
pub(crate) fn violations(states: &BTreeMap<GroupId, State>) -> Vec<Violation> {
    let queues = states.values().flat_map(State::spread_queues);
    let queues: BTreeSet<&QueueKey> = queues.map(|(queue, _)| queue).collect();
    let mut violations = Vec::new();
    for queue in queues {
        // A group that has served no request does not know the directory yet.
        let home = states.iter().find(|(_, it)| it.directory().is_in_force() && it.is_home_of(queue));
        if let Some((&home, _)) = home {
            violations.extend(different_settings(states, home, queue));
            violations.extend(divided_message_groups(states, home, queue));
        }
    }
    violations
}

/// Once the copies of a home have arrived, each queue group has its settings, or no partition if the queue is not spread.
fn different_settings(states: &BTreeMap<GroupId, State>, home: GroupId, queue: &QueueKey) -> Vec<Violation> {
    if states[&home].has_pending_copies(queue) {
        return Vec::new();
    }
    let wanted = states[&home].settings_of(queue);
    let name = &queue.name;
    states
        .iter()
        .filter(|(group, it)| **group != GroupId::CLUSTER && it.settings_of(queue) != wanted)
        .map(|(&partition, _)| Violation {
            kind: Broken::PartitionDiffers { home, partition },
            evidence: format!("group {} differs from the home of {name}, and no copy is on its way", partition.0),
        })
        .collect()
}

/// A message group of a FIFO queue has messages in at most one partition.
fn divided_message_groups(states: &BTreeMap<GroupId, State>, home: GroupId, queue: &QueueKey) -> Vec<Violation> {
    let mut partitions = BTreeMap::new();
    let mut violations = Vec::<Violation>::new();
    for (&partition, state) in states.iter().filter(|_| queue.is_fifo()) {
        let messages = state.peek(queue, None, usize::MAX).into_iter().flatten();
        for group in messages.filter_map(|message| message.message_group) {
            let first = *partitions.entry(group.clone()).or_insert(partition);
            let kind = Broken::DividedMessageGroup { home, partitions: [first, partition] };
            if first != partition && violations.iter().all(|it| it.kind != kind) {
                let evidence =
                    format!("message group {group} of {} is in groups {} and {}", queue.name, first.0, partition.0);
                violations.push(Violation { kind, evidence });
            }
        }
    }
    violations
}
