//! Tests of lessons, exercises and scripts of the sandbox.

use std::fmt::Write;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::Value;
use zonemq_lessons::{BUNDLED, EXERCISES, Rule};

use crate::files::simulate_file;
use crate::simulate;

/// The file of steps like `send n1, isolate n2 cut=drop`. A send has the body `apple`.
pub(crate) fn script(steps: &str) -> String {
    let mut text = String::new();
    for step in steps.split(", ") {
        let mut words = step.split(' ');
        let verb = words.next().unwrap();
        writeln!(text, "[[step]]\ndo = '{verb}'").unwrap();
        if verb == "send" {
            text.push_str("body = 'apple'\n");
        }
        let usual = if matches!(verb, "send" | "receive") { "via" } else { "target" };
        for word in words {
            let (key, value) = word.split_once('=').unwrap_or((usual, word));
            writeln!(text, "{key} = '{value}'").unwrap();
        }
    }
    text
}

/// The recorded steps of a script that ends with this exit code.
fn steps_of(code: i32, text: &str) -> Vec<Value> {
    let story: Value = serde_json::from_str(&simulate_file(code, "play", text, &["--json"])).unwrap();
    story["steps"].as_array().unwrap().clone()
}

fn seen(text: &str) -> Vec<String> {
    steps_of(0, text).iter().map(|step| step["seen"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn every_lesson_passes_its_checks_in_the_simulator() {
    let text = simulate(0, &["lecture"]);
    assert_eq!(text.matches(": shows what it says").count(), BUNDLED.len(), "{text}");
}

#[test]
fn solution_of_each_exercise_is_right_and_breaks_nothing_with_all_rules() {
    for (name, _) in EXERCISES {
        let file = format!("{}/tests/solutions/{name}.toml", env!("CARGO_MANIFEST_DIR"));
        let text = simulate(0, &["play", &file, "--exercise", name]);
        assert!(text.contains("\nright: "), "{text}");
        simulate(0, &["play", &file]);
    }
}

#[test]
fn script_without_a_fault_breaks_nothing_without_any_rule() {
    for rule in Rule::ALL {
        simulate_file(0, "play", &script("send, receive, send"), &["--without", rule.name()]);
    }
}

#[test]
fn endless_election_is_found_although_the_old_leader_still_runs() {
    simulate_file(0, "play", &script("isolate n1 cut=drop"), &["--exercise", "endless-election"]);
}

#[test]
fn held_message_is_not_delivered_over_a_cut_link() {
    let seen = seen(&script("hold all, send, isolate n2 cut=drop, deliver n1->n2"));
    assert!(seen[3].ends_with("the link from n1 to n2 is cut."), "{seen:?}");
}

#[test]
fn script_truncates_only_the_logs_of_a_minority() {
    let seen = seen(&script("send, truncate-log n2, truncate-log n3"));
    assert!(seen[2].ends_with("only those of a minority."), "{seen:?}");
}

#[test]
fn destroyed_disk_loses_a_message_only_if_no_other_node_has_it() {
    let steps = script("send, destroy-disk n1");
    let text = simulate_file(1, "play", &format!("voters = 1\n{steps}"), &[]);
    let verdict = "with all rules\n  no loss: “apple” was acknowledged, but is lost.\n";
    assert!(text.ends_with(verdict), "{text}");
    let seen = seen(&(steps + &script("destroy-disk n2, heal, receive")));
    assert!(seen[2].ends_with("only those of a minority."), "{seen:?}");
    assert_eq!(seen[4], "the client received “apple”.");
}

#[test]
fn candidates_of_the_paper_begin_a_term_and_vote_for_themselves() {
    let steps = script("stop-timers, kill n1, time-out n2,n3");
    let steps = steps_of(0, &format!("elections = 'paper'\n{steps}"));
    let elections = steps[2]["recording"]["elections"].as_array().unwrap();
    let votes: Vec<String> = elections
        .iter()
        .filter(|it| it["term"] == 2 && it["step"] == "votes")
        .map(|it| format!("{} for {}", it["node"].as_u64().unwrap() + 1, it["candidate"]))
        .collect();
    assert_eq!(votes, ["2 for 2", "3 for 3"]);
}

/// The roles and terms that the recordings of these steps show for a node, in order.
fn roles(steps: &[Value], node: usize) -> Vec<String> {
    let changes = steps.iter().flat_map(|step| step["recording"]["roles"].as_array().unwrap());
    let mut roles: Vec<String> = changes
        .filter(|it| it["node"] == node)
        .map(|it| format!("{} {}", it["role"].as_str().unwrap(), it["term"]))
        .collect();
    roles.dedup();
    roles
}

#[test]
fn minority_of_the_paper_keeps_its_leader_until_the_healing_deposes_only_that_one() {
    let steps = script("isolate n1,n2-n3,n4,n5 cut=drop, send n1, wait, wait, wait, heal");
    let steps = steps_of(0, &format!("voters = 5\nelections = 'paper'\n{steps}"));
    let (apart, healing) = steps.split_at(5);
    assert_eq!(roles(apart, 0), ["leader 1"]);
    assert_eq!(roles(apart, 1), ["follower 1"]);
    assert_eq!(roles(healing, 0), ["leader 1", "follower 2"]);
    assert_eq!(roles(healing, 2), ["leader 2"]);
}

#[test]
fn leader_of_the_paper_keeps_its_term_although_its_entries_stall() {
    let steps = script("hold n1->n2,n3 only=entries, send") + "[[step]]\ndo = 'wait'\nseconds = 10";
    let steps = steps_of(0, &format!("elections = 'paper'\n{steps}"));
    assert_eq!(roles(&steps, 0), ["leader 1"]);
}

#[test]
fn followers_of_the_paper_notice_a_crash_no_sooner_than_a_cut() {
    let elected_at = |fault: &str| {
        let steps = steps_of(0, &format!("elections = 'paper'\n{}", script(fault)));
        let roles = steps[0]["recording"]["roles"].as_array().unwrap();
        roles.iter().find(|it| it["term"] == 2).unwrap()["at"].clone()
    };
    assert_eq!(elected_at("kill n1"), elected_at("isolate n1 cut=drop"));
}

#[test]
fn restarted_node_shows_no_commit_index_no_queue_and_no_entry_that_it_has_deleted() {
    let steps = steps_of(
        0,
        &script(
            "send, isolate n1 cut=drop, send n1, kill n1, restart n1, hold n2,n3->n1 only=entries, reconnect n1, \
             heal",
        ),
    );
    let of_n1 = |list: &Value| {
        let all = list.as_array().unwrap().iter();
        all.filter(|it| it["node"] == 0).cloned().collect::<Vec<_>>()
    };
    let queued = |step: &Value| {
        let marks = of_n1(&step["queues"]);
        marks.last().unwrap()["messages"].as_array().unwrap().len()
    };
    let restarted = of_n1(&steps[4]["recording"]["progress"]).pop().unwrap();
    assert_eq!(restarted["committed"], 0);
    assert_eq!([0, 4, 7].map(|step| queued(&steps[step])), [1, 0, 1]);
    let mut positions = steps[6..].iter().flat_map(|step| of_n1(&step["recording"]["progress"]));
    assert!(positions.any(|it| it["last"].as_u64() < restarted["last"].as_u64()));
}

#[test]
fn leader_whose_log_is_long_enough_but_of_an_older_term_breaks_leader_completeness() {
    let steps = script(
        "stop-timers, hold n1->n2,n3 only=entries, send, kill n1, release n1->n2,n3, time-out n2, kill n2, \
         restart n1, time-out n1",
    );
    let file = format!("elections = 'paper'\nwithout = 'compare-logs'\n{steps}");
    let text = simulate_file(1, "play", &file, &[]);
    assert!(text.contains("with one of term 1 in its place"), "{text}");
}

#[test]
fn followers_replace_a_committed_entry_that_their_leader_lacks() {
    let options = ["play", "election", "--without", "compare-logs", "--json"];
    let story: Value = serde_json::from_str(&simulate(1, &options)).unwrap();
    let seen = story["steps"][1]["seen"].as_str().unwrap();
    assert!(seen.contains("The simulator restarted n"), "{seen}");
    let entries = story["steps"][3]["recording"]["entries"].as_array().unwrap();
    let is_send = |it: &&Value| it["command"].as_str().unwrap().starts_with("SendMessages");
    assert_eq!(entries.iter().find(is_send), None);
}

#[test]
fn deposed_leader_is_no_violation_in_the_elections_of_the_paper() {
    let steps = script("time-out n2");
    simulate_file(1, "play", &steps, &["--without", "pre-vote"]);
    for without in ["nothing", "pre-vote"] {
        let script = format!("elections = 'paper'\n{steps}");
        let text = simulate_file(0, "play", &script, &["--without", without]);
        assert!(text.contains("n2 leads in term 2."), "{text}");
    }
}

#[test]
fn step_that_removes_a_node_lasts_until_it_is_gone() {
    let seen = seen(&script("add-node, remove-node n1"));
    assert_eq!(seen[1], "n1 is removed; n2, n3, n4 vote.");
}

#[test]
fn answer_that_breaks_another_guarantee_or_uses_other_steps_is_wrong() {
    let forgotten_vote = "cut-power-after-vote n3, crash n1";
    for (exercise, steps, reason) in [
        ("lost-in-memory", "crash n1, cut-power all", "asks for “no loss”"),
        ("lost-in-memory", forgotten_vote, "Step 1 is `power-loss-after-vote`"),
        ("lost-in-memory", "send, crash all", "All guarantees are kept"),
        ("two-leaders", forgotten_vote, "asks for “election safety”"),
        ("early-answer", "isolate n1, send n1, cut-power n1", "Step 3 is `power-loss`"),
    ] {
        let text = simulate_file(1, "play", &script(steps), &["--exercise", exercise]);
        assert!(text.lines().last().unwrap().contains(reason), "{text}");
    }
    for (lesson, exercise) in [("power", "lost-in-memory"), ("vote", "two-leaders")] {
        let text = simulate(1, &["play", lesson, "--exercise", exercise]);
        assert!(text.contains("wrong: This is a lesson"), "{text}");
    }
}

#[test]
fn scripts_with_cuts_that_hold_packets_keep_their_verdicts() {
    for (rule, steps, broken) in [
        ("wait-for-commit", "isolate n1, send n1", "no loss"),
        ("compare-logs", "crash n3, send n1, cut-power all, restart n3, restart n2", "no loss"),
        ("store-the-vote", "cut-power-after-vote n3, crash n1, isolate n2, restart n3, restart n1", "election safety"),
    ] {
        let text = simulate_file(1, "play", &script(steps), &["--without", rule]);
        assert!(text.contains(&format!("\n  {broken}: ")), "{text}");
    }
}

#[test]
fn node_that_missed_an_entry_wins_only_if_the_cut_has_held_it_back() {
    for (cut, winner) in [("hold", "n2"), ("drop", "n3")] {
        let seen = seen(&script(&format!("isolate n2 cut={cut}, send n1, crash n1, reconnect n2")));
        assert!(seen[3].starts_with(&format!("{winner} leads")), "{seen:?}");
    }
}

#[test]
fn cut_in_one_direction_lets_entries_arrive_but_not_their_replies() {
    let steps = steps_of(0, &script("crash n3, isolate n2->n1 cut=drop, send n1"));
    assert!(steps[2]["seen"].as_str().unwrap().contains("did not acknowledge"));
    let entries = steps[2]["recording"]["entries"].as_array().unwrap();
    assert!(entries.iter().any(|entry| entry["node"] == 1 && entry["command"] == "SendMessages letters"));
}

#[test]
fn held_send_is_acknowledged_in_the_step_that_delivers_the_reply() {
    let seen = seen(&script("hold all, send n1, drop n1->n3, deliver n3->n1, deliver n1->n2, deliver n2->n1"));
    assert_eq!(seen[1], "the client of “apple” waits for an answer.");
    assert_eq!(seen[2], "the append of entry 1 from n1 to n3 is lost.");
    assert_eq!(seen[3], "no message waits there.");
    assert!(!seen[4].contains("acknowledged") && seen[5].contains("n1 acknowledged “apple”"), "{seen:?}");
}

#[test]
fn power_loss_erases_the_entries_that_were_only_in_memory_at_once() {
    for (without, kept) in [("", true), ("without = 'sync-before-answering'\n", false)] {
        let steps = steps_of((!kept).into(), &format!("{without}{}", script("send, power-loss all")));
        let last = |step: &Value| {
            let position = step["recording"]["progress"].as_array().unwrap().iter().rfind(|it| it["node"] == 0);
            ["last", "durable"].map(|key| position.unwrap()[key].as_u64().unwrap())
        };
        let [sent, on_disk] = last(&steps[0]);
        let [left, _] = last(&steps[1]);
        assert_eq!((on_disk == sent, left), (kept, on_disk));
    }
}

#[test]
fn change_of_members_goes_to_the_leader_of_the_moment() {
    let seen = seen(&script("add-node expect=joined, crash n1, replace-node"));
    assert_eq!(seen.len(), 3);
}

#[test]
fn random_scripts_break_no_guarantee_with_all_rules() {
    let of_nodes = [
        "send",
        "receive",
        "kill",
        "restart",
        "power-loss",
        "isolate",
        "reconnect",
        "time-out",
        "snapshot",
        "remove-node",
    ];
    let of_links = ["isolate", "reconnect", "hold", "deliver", "deliver", "drop", "release"];
    let of_all = ["stop-timers", "start-timers", "hold all", "deliver all", "time-out all", "heal", "wait"];
    for seed in 0..12 {
        let mut random = StdRng::seed_from_u64(seed);
        let voters = if seed % 2 == 0 { 3 } else { 5 };
        let mut step = |_| {
            let one = random.random_range(0..voters);
            let [one, other] = [one, (one + random.random_range(1..voters)) % voters].map(|it| it + 1);
            let step = match random.random_range(0..4) {
                0 => (*of_all.choose(&mut random).unwrap()).to_owned(),
                1 => format!("{} n{one}->n{other}", of_links.choose(&mut random).unwrap()),
                _ => format!("{} n{one}", of_nodes.choose(&mut random).unwrap()),
            };
            if step.starts_with("isolate") { step + " cut=drop" } else { step }
        };
        let steps = (0..16).map(&mut step).collect::<Vec<_>>().join(", ");
        println!("{voters} voters: {steps}");
        simulate_file(0, "play", &format!("voters = {voters}\n{}", script(&steps)), &[]);
    }
}

#[test]
fn responses_get_lost_only_from_the_next_request_on() {
    let script = "step = [{ do = 'add-node', expect = 'joined' }, { do = 'lose-responses' }, \
                  { do = 'replace-node', expect = 'replaced' }]";
    simulate_file(0, "play", script, &[]);
}

#[test]
fn new_step_of_a_script_does_not_change_the_earlier_ones() {
    let first = "[[step]]\ndo = 'crash'\ntarget = 'leader'\n";
    let step_1 = |script: &str| {
        let story: serde_json::Value = serde_json::from_str(&simulate_file(0, "play", script, &["--json"])).unwrap();
        story["steps"][0].clone()
    };
    let alone = step_1(first);
    assert_eq!(alone["seen"], "n2 leads in term 2.");
    assert_eq!(alone, step_1(&format!("{first}[[step]]\ndo = 'send'\nbody = 'a'\nvia = 'n3'\n")));
}

#[test]
fn script_that_misses_its_expectation_or_never_ends_is_told_so() {
    let text = simulate_file(2, "play", "[[step]]\ndo = 'receive'\nexpect = 'received'\nbody = 'a'\n", &[]);
    assert!(text.contains("received nothing. This is not what the step expects."), "{text}");
    let text = simulate_file(3, "play", &"[[step]]\ndo = 'wait'\nseconds = 10\n".repeat(40), &[]);
    assert!(text.starts_with("step 31: a script takes at most 5 simulated minutes"), "{text}");
}
