//! Tests of the verdicts on rules that students write.

use serde_json::Value;

use crate::files::simulate_file;
use crate::scripts::script;

const VOTE: &str = "their_term > my_term || their_term == my_term && their_index >= my_index";
const COMMIT: &str = "copies > nodes / 2 && entry_term == current_term";

/// The story of the script that has led to the verdict, whose exit code is `code`.
fn judged(code: i32, key: &str, rule: &str, rest: &str) -> Value {
    let file = format!("{key}_rule = '{rule}'\n{rest}");
    serde_json::from_str(&simulate_file(code, "play", &file, &["--json"])).expect(rule)
}

#[test]
fn each_likely_mistake_is_broken_by_a_decision_within_the_steps_of_its_counterexample() {
    for (key, rule, guarantee) in [
        ("vote", "their_index >= my_index", "no loss"),
        ("vote", "their_term >= my_term", "no loss"),
        ("vote", "their_term >= my_term && their_index >= my_index", "liveness"),
        ("vote", "their_term >= my_term || their_index >= my_index", "no loss"),
        ("vote", &VOTE.replace(">=", ">"), "liveness"),
        ("commit", "copies > nodes / 2", "no loss"),
        ("commit", &COMMIT.replace('>', ">="), "no loss"),
        ("commit", &COMMIT.replace("/ 2", "/ 2 + 1"), "liveness"),
        ("commit", &COMMIT.replace("> nodes / 2", "== nodes"), "liveness"),
        ("commit", &COMMIT.replace("> nodes / 2", ">= 2"), "no loss"),
    ] {
        let story = judged(1, key, rule, "");
        let found = &story["rule"];
        let decision = &story["rule"]["decision"];
        assert_eq!(found["guarantee"], guarantee, "{rule}: {found}");
        let step = usize::try_from(decision["step"].as_u64().unwrap()).unwrap();
        let end = story["steps"][step - 1]["recording"]["end"].as_u64().unwrap();
        assert!((1..=end).contains(&decision["at"].as_u64().unwrap()), "{found}");
    }
}

#[test]
fn right_rule_agrees_with_the_paper_however_it_is_spelled() {
    for (key, rule) in [
        ("vote", "if their_term != my_term { their_term > my_term } else { my_index <= their_index }"),
        ("vote", "!(my_term > their_term || (my_term == their_term && my_index > their_index))"),
        ("commit", "2 * copies > nodes && entry_term >= current_term"),
        ("commit", "current_term == entry_term && copies >= nodes / 2 + 1"),
    ] {
        assert_eq!(judged(0, key, rule, "")["rule"]["verdict"], "agrees");
    }
}

#[test]
fn rule_that_differs_without_harm_is_neither_broken_nor_graded_right() {
    let weighted = "1000 * their_term + their_index >= 1000 * my_term + my_index";
    let heavier = weighted.replace("1000", "10000000");
    for (key, rule, input) in [
        ("vote", weighted, "_index = 1001"),
        ("vote", &heavier, "_index = 1099511627776"),
        ("commit", &format!("{COMMIT} || copies == nodes"), "copies = 1, nodes = 1"),
        ("commit", "100 * copies / nodes >= 55 && entry_term == current_term", "copies = 6, nodes = 11"),
        ("commit", &format!("{COMMIT} && nodes != 33"), "nodes = 33"),
    ] {
        let file = format!("{key}_rule = '{rule}'");
        let exercise = format!("{key}-rule");
        let text = simulate_file(1, "play", &file, &["--exercise", &exercise]);
        assert!(text.contains("\ndiffers: ") && text.contains(input), "{text}");
    }
}

/// A change of timing could let a script miss its input, and it would then pass every rule.
#[test]
fn scripts_reach_each_comparison_of_logs_and_each_boundary_of_a_quorum() {
    let signs = ["<", "==", ">"];
    let votes = signs.iter().flat_map(|term| {
        let case = move |index| format!("their_term {term} my_term && their_index {index} my_index");
        signs.iter().map(move |index| ("vote", VOTE, case(index)))
    });
    let commits = [(1, 3, "=="), (2, 5, "=="), (2, 3, "=="), (3, 5, "=="), (2, 3, "<"), (4, 5, "<")];
    let commits = commits.map(|(copies, nodes, sign)| {
        let case = format!("copies == {copies} && nodes == {nodes} && entry_term {sign} current_term");
        ("commit", COMMIT, case)
    });
    for (key, right, case) in votes.chain(commits) {
        judged(1, key, &format!("({right}) != ({case})"), "");
    }
}

#[test]
fn own_steps_can_break_a_rule_that_passes_the_prepared_scripts() {
    let rule = format!("{COMMIT} || entry_term == 5");
    assert_eq!(judged(2, "commit", &rule, "")["rule"]["verdict"], "differs");
    let steps =
        script("stop-timers, time-out n2, time-out n3, time-out n2, hold n3->n1,n2 only=entries, time-out n3, kill n3");
    let found = &judged(1, "commit", &rule, &steps)["rule"];
    assert_eq!(found["decision"]["step"], 6, "{found}");
}

#[test]
fn harm_that_the_rule_has_not_caused_does_not_count_against_it() {
    let steps = "voters = 1\nstep = [{ do = 'send', body = 'a' }, { do = 'destroy-disk', target = 'n1' }]";
    for (key, rule) in [("vote", VOTE), ("commit", COMMIT)] {
        judged(0, key, rule, steps);
    }
}

#[test]
fn rule_that_fails_for_one_input_gets_no_verdict_and_no_script_runs() {
    let file = format!("commit_rule = '{COMMIT} && 1 / (nodes - 7) <= 0'");
    let text = simulate_file(3, "play", &file, &[]);
    assert!(text.starts_with("the rule cannot be evaluated for copies = 4, nodes = 7"), "{text}");
    assert_eq!(text.lines().count(), 1, "{text}");
}
