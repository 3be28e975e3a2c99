//! Replays logs of earlier rules versions, and checks that they still give the same states.
//!
//! A replica that replays an entry differently disagrees with its peers, and stops. So `tests/replay/hashes.txt` must never
//! change. It has a line for each log, with a hash for each rules version. That covers the state after every entry.
//!
//! `tests/replay/logs.bin` has the entries of the scripts, as they were when they were recorded.
//! `REWRITE=1 cargo t --test queue-integration replay` adds new scripts, new cases and new rules, and changes nothing else.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::hash::Hasher;

use bincode::config::standard;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::Command;
use zonemq_queue::state::hash::StableHasher;
use zonemq_queue::testing::LoggedState;

use crate::groups::Entry;
use crate::{replay_cases, scripts};

const LOGS: &str = "tests/replay/logs.bin";
const HASHES: &str = "tests/replay/hashes.txt";

/// Applies a log to groups that begin with these rules. `None` if the log switches to rules that can still change.
fn hash_of_replay(log: &[Entry], rules: RulesVersion) -> Option<String> {
    let mut groups = BTreeMap::new();
    let mut hasher = StableHasher::default();
    for entry in log {
        match entry {
            Entry::Found(group) => drop(groups.insert(*group, LoggedState::new(rules))),
            Entry::Apply(group, batch) => {
                let is_unreleased =
                    |it: &Command| matches!(it, Command::RaiseRules { to } if *to > RulesVersion::OLDEST_SERVED);
                if batch.requests.iter().any(|it| is_unreleased(&it.command)) {
                    return None;
                }
                let logged = groups.get_mut(group).expect("it was founded");
                logged.apply(batch);
                // Replicas compare these bytes.
                for part in logged.state.clone().into_state_parts() {
                    hasher.write(&bincode::serde::encode_to_vec(part, standard()).unwrap());
                }
            }
        }
    }
    Some(format!("{:08x}", hasher.finish() >> 32))
}

fn recorded_logs(records: bool) -> BTreeMap<String, Vec<Entry>> {
    let bytes = fs::read(LOGS).unwrap();
    let (mut logs, _): (BTreeMap<_, _>, _) = bincode::serde::decode_from_slice(&bytes, standard()).unwrap();
    if records {
        for (name, log) in scripts::logs() {
            logs.entry(name).or_insert(log);
        }
        let bytes = bincode::serde::encode_to_vec(&logs, standard()).unwrap();
        fs::write(LOGS, bytes).unwrap();
    }
    logs
}

#[test]
fn logs_of_all_released_rules_give_their_recorded_states() {
    let records = std::env::var_os("REWRITE").is_some();
    let released = || (1..=RulesVersion::OLDEST_SERVED.0).map(RulesVersion);
    let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (name, log) in recorded_logs(records) {
        let hashes = released().map_while(|rules| hash_of_replay(&log, rules));
        found.insert(name, hashes.collect());
    }
    for (name, case) in replay_cases::ALL {
        let hashes = released().map_while(|rules| hash_of_replay(&case(rules).log, rules));
        found.insert((*name).to_owned(), hashes.collect());
    }
    let recorded = fs::read_to_string(HASHES).unwrap();
    let mut all = String::new();
    for line in recorded.lines() {
        let (name, hashes) = line.split_once(' ').expect("a name and hashes");
        for ((rules, hash), now) in released().zip(hashes.split(' ')).zip(&found[name]) {
            assert_eq!(now, hash, "{name} under rules {}", rules.0);
        }
    }
    for (name, hashes) in &found {
        writeln!(all, "{name} {}", hashes.join(" ")).unwrap();
    }
    if records {
        fs::write(HASHES, all).unwrap();
    } else {
        assert!(all == recorded, "some hashes are not recorded yet");
    }
}
