//! Applies faults of the network to the requests and responses of copies.
//!
//! The nodes list these faults, as they list all others, so the faults end in the same ways: by their time, by `zonemq fault
//! undo` or `heal`, or in the console.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use zonemq_admin::responses::FaultList;
use zonemq_faults::{Effect, LinkRule, Passage};
use zonemq_regional::Gate;
use zonemq_world::real::RealWorld;
use zonemq_world::{Random, World};

use crate::client::operator::local_client;
use crate::http;
use crate::local::cluster::{Cluster, DataFolder};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

type Rules = BTreeMap<String, LinkRule>;

/// The rules for the copies of each zone.
pub(super) struct Links {
    rules: watch::Receiver<Rules>,
    _polling: JoinSet<()>,
}

impl Links {
    /// Follows the faults of a cluster, if there are copies that they could hit.
    pub(super) fn follow(folder: &DataFolder, cluster: &Cluster, has_copies: bool) -> Links {
        let (publish, rules) = watch::channel(Rules::new());
        let mut polling = JoinSet::new();
        let client = local_client(folder);
        let urls: Vec<String> = cluster.nodes.iter().map(|node| http::url(node.api, "/admin/faults")).collect();
        if has_copies {
            polling.spawn(async move {
                for url in urls.iter().cycle() {
                    // One node is asked for as long as it responds.
                    while let Ok(list) = client.get(url).await.and_then(|it| it.json()) {
                        let new = rules_of(&list);
                        publish.send_if_modified(|old| std::mem::replace(old, new) != *old);
                        sleep(POLL_INTERVAL).await;
                    }
                    sleep(POLL_INTERVAL).await;
                }
            });
        }
        Links { rules, _polling: polling }
    }

    pub(super) fn is_cut(&self, zone: &str) -> bool {
        self.rules.borrow().get(zone).is_some_and(|it| !it.passage.is_open())
    }

    /// Opens the gate of a request or a response as soon as the rule of its zone allows. As with TCP, data that is sent over
    /// a cut link arrives when the link works again.
    pub(super) fn pass(&self, zone: &str, mut gate: Gate) {
        let Some(rule) = self.rules.borrow().get(zone).copied() else {
            return;
        };
        if rule.passage == Passage::Refused {
            return gate.reject();
        }
        let jitter = RealWorld::new().random().next_u64() % (rule.jitter_millis + 1);
        let (mut rules, zone) = (self.rules.clone(), zone.to_owned());
        tokio::spawn(async move {
            let passing = async {
                sleep(Duration::from_millis(rule.latency_millis + jitter)).await;
                // An error means that the supervisor has ended.
                let _ = rules.wait_for(|rules| rules.get(&zone).is_none_or(|it| it.passage.is_open())).await;
            };
            tokio::select! {
                () = passing => {}
                () = gate.abandoned() => {}
            }
        });
    }
}

fn rules_of(list: &FaultList) -> Rules {
    let mut rules = Rules::new();
    for effect in list.faults.iter().flat_map(|fault| &fault.effects) {
        if let Effect::Copies { zone, rule } = effect {
            rules.entry(zone.clone()).and_modify(|other| *other = other.and(*rule)).or_insert(*rule);
        }
    }
    rules
}
