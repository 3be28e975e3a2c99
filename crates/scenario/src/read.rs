//! Reads a scenario by its name or from a file, and describes errors in one sentence.

use std::io;
use std::ops::Range;

use serde::Deserialize;
use toml::Spanned;

use crate::bundled::BUNDLED;
use crate::encoding::check_toml_size;
use crate::kind::Kind;
use crate::links::Links;
use crate::scenario::Scenario;
use crate::single::{PREFIX, of_kind};
use crate::unknown_kind::UnknownKind;

const FILE_EXTENSION: &str = ".toml";

/// The reason for which a scenario cannot be read.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum ScenarioError {
    /// There is no scenario with this name.
    #[error("there is no scenario {0}: use a file that ends in .toml, or one of {known}", known = known())]
    Unknown(String),
    /// There is no such kind of fault.
    #[error("{}", UnknownKind(.0))]
    NoKind(String),
    /// The file cannot be read.
    #[error("{file} cannot be read: {source}")]
    Unreadable { file: String, source: io::Error },
    /// The file is not a valid scenario.
    #[error("{file}, line {line}: {problem}")]
    Wrong {
        file: String,
        line: usize,
        /// The error in this line.
        problem: String,
    },
}

fn known() -> String {
    let names: Vec<&str> = BUNDLED.iter().map(|(name, _)| *name).collect();
    names.join(", ")
}

/// Loads a bundled scenario, one with a single kind of fault such as `kind:kill`, or a file, which `read` reads.
pub fn load(name: &str, read: impl FnOnce(&str) -> io::Result<String>) -> Result<Scenario, ScenarioError> {
    parse(name, &source(name, read)?)
}

/// The text of the scenario that [`load`] would parse.
pub fn source(name: &str, read: impl FnOnce(&str) -> io::Result<String>) -> Result<String, ScenarioError> {
    if let Some((_, text)) = BUNDLED.iter().find(|(known, _)| *known == name) {
        return Ok((*text).to_owned());
    }
    if let Some(wanted) = name.strip_prefix(PREFIX) {
        let kind = Kind::named(wanted).ok_or_else(|| ScenarioError::NoKind(wanted.to_owned()))?;
        return Ok(of_kind(kind));
    }
    if !name.to_ascii_lowercase().ends_with(FILE_EXTENSION) {
        return Err(ScenarioError::Unknown(name.to_owned()));
    }
    let text = read(name).and_then(|text| check_toml_size(&text).map(|()| text));
    text.map_err(|source| ScenarioError::Unreadable { file: name.to_owned(), source })
}

/// Parses a scenario. `file` is its name in errors.
pub fn parse(file: &str, text: &str) -> Result<Scenario, ScenarioError> {
    parse_with_processes(file, text, &[])
}

/// Parses a scenario whose faults may also target the processes and copies with these names.
pub fn parse_with_processes(file: &str, text: &str, processes: &[&str]) -> Result<Scenario, ScenarioError> {
    let wrong = |start: usize, problem: String| {
        let before = text.as_bytes().iter().take(start);
        ScenarioError::Wrong { file: file.to_owned(), line: before.filter(|byte| **byte == b'\n').count() + 1, problem }
    };
    if let Some((start, problem)) = first_wrong_target(text, processes) {
        return Err(wrong(start, problem));
    }
    toml::from_str(text).map_err(|error| {
        let advice = error.span().and_then(|it| advice_for_fault_kind(text, it));
        let problem = advice.or_else(|| advice_for_repeated_table(text)).unwrap_or_else(|| error.message().to_owned());
        wrong(error.span().map_or(0, |span| span.start), problem)
    })
}

/// The position of the first target that names neither nodes nor one of these processes, and the reason. Without this check,
/// any misspelled target would be taken for a process.
fn first_wrong_target(text: &str, processes: &[&str]) -> Option<(usize, String)> {
    #[derive(Deserialize)]
    struct Faults {
        fault: Vec<Fault>,
    }
    #[derive(Deserialize)]
    struct Fault {
        target: Spanned<String>,
    }
    let Faults { fault } = toml::from_str(text).ok()?;
    fault.iter().find_map(|Fault { target }| {
        let others: Vec<&str> = target.get_ref().split(',').filter(|it| !processes.contains(it)).collect();
        let why = others.join(",").parse::<Links>().err().filter(|_| !others.is_empty())?;
        Some((target.span().start, why.to_string()))
    })
}

/// The error message for a file that writes `[[name]]`, as for faults, where only `[name]` is valid.
fn advice_for_repeated_table(text: &str) -> Option<String> {
    let mut names = text.lines().filter_map(|it| it.trim().strip_prefix("[[")?.split("]]").next());
    names.find_map(|name| {
        let instead = match name {
            "arrivals" => "[arrivals] once, and [tenants.NAME] for several streams of jobs",
            "workers" | "queue" => "[workers] and [queue] once, and [subscribers.NAME] for several queues",
            "subscribers" => "[subscribers.NAME] for each subscriber",
            "tenants" => "[tenants.NAME] for each tenant",
            _ => return None,
        };
        Some(format!("[[{name}]] makes a list: write {instead}"))
    })
}

/// The error message if this part of a file is a fault `kind` that only `zonemq fault` or lessons have.
fn advice_for_fault_kind(text: &str, part: Range<usize>) -> Option<String> {
    let key = text.get(..part.start)?.trim_end_matches([' ', '\t', '=']);
    let quoted = text.get(part).filter(|_| key.ends_with("kind"))?;
    let name = quoted.strip_prefix(['"', '\''])?.strip_suffix(['"', '\''])?;
    let equivalent = match name {
        "partition" => "`isolate` with one side as its target, or `halves`",
        "slow" => "`delay`, `jitter`, `loss` or `slow-link`",
        "refuse" => "`isolate`, which holds packets instead",
        "restart" => "`kill`, which restarts the node when it ends",
        "add-node" => "`node-added`",
        _ => return None,
    };
    Some(format!("scenarios have no fault `{name}`: use {equivalent}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(text: &str) -> String {
        parse("mine.toml", text).unwrap_err().to_string()
    }

    #[test]
    fn fault_of_the_command_line_is_refused_with_its_equivalent() {
        let message = refused("fault = [{ kind = 'restart', target = 'n1', at = 1 }]");
        assert!(message.contains("no fault `restart`: use `kill`"), "{message}");
    }

    #[test]
    fn other_key_with_the_name_of_such_a_fault_gets_its_own_error() {
        assert!(refused("network.cut = 'refuse'").contains("`hold` or `drop`"));
    }

    #[test]
    fn scenario_errors_name_the_file_and_the_line() {
        let message = refused("teaches = \"\"\n\n[workload]\nsenders = 2\nlane = []\n");
        assert!(message.starts_with("mine.toml, line 5: unknown field `lane`"), "{message}");
        let message = refused("teaches = \"\"\n[[fault]]\nkind = \"kil\"\ntarget = \"n1\"\nat = 1.0\n");
        assert!(
            message.starts_with("mine.toml, line 3: `kil` is not a kind of fault: did you mean `kill`?"),
            "{message}"
        );
        let message = refused("[random]\npause_millis = [1, 2]\nweights.paus = 1");
        assert!(message.starts_with("mine.toml, line 3: `paus` is not a kind of fault"), "{message}");
        let message = refused("teaches = \"\"\n[[fault]]\nkind = \"kill\"\ntarget = \"nobody\"\nat = 1.0\n");
        assert!(message.starts_with("mine.toml, line 4: \"nobody\" is not a target"), "{message}");
        let message = refused("teaches = \"\"\n[run\n");
        assert!(message.starts_with("mine.toml, line 2: "), "{message}");
    }

    #[test]
    fn subscribers_and_tenants_with_a_mistake_are_told_what_to_write() {
        for (text, advice) in [
            ("[[arrivals]]\nper_second = 1", "write [arrivals] once"),
            ("[[tenants]]\nname = 'a'", "write [tenants.NAME]"),
            ("subscribers.workers = 2", "as in [subscribers.billing]"),
            ("[subscribers.'a b']", "a name has 1 to 40"),
            ("[subscribers.dead-a]", "rename that subscriber"),
            ("subscribers.a.workers = 0", "expected 1 to 1000"),
            ("workers.count = 501\nsubscribers = { a = {}, b = {} }", "1000 workers in all"),
        ] {
            let message = refused(text);
            assert!(message.contains(advice), "{message}");
        }
    }

    #[test]
    fn empty_and_oversized_clusters_are_rejected() {
        for (zones, each) in [(0, 1), (1, 0), (27, 1), (4, 4), (255, 255)] {
            let message = refused(&format!("teaches = \"\"\n[cluster]\nzones = {zones}\nnodes_per_zone = {each}\n"));
            assert!(message.ends_with("a cluster has 1 to 26 zones and 1 to 15 nodes"), "{message}");
        }
    }

    #[test]
    fn node_fault_on_a_link_is_rejected_with_an_explanation() {
        let scenario = |kind| format!("teaches = \"\"\n[[fault]]\nkind = \"{kind}\"\ntarget = \"n1->n2\"\nat = 1.0");
        assert!(parse("mine.toml", &scenario("delay")).is_ok());
        let message = refused(&scenario("kill"));
        let problem = "mine.toml, line 2: kill cannot happen to the link n1->n2";
        assert!(message.starts_with(problem), "{message}");
    }

    #[test]
    fn out_of_range_numbers_are_rejected_with_the_valid_range() {
        let fault = |rest: &str| format!("[[fault]]\nkind = \"delay\"\ntarget = \"n1\"\n{rest}");
        for (text, problem) in [
            (fault("at = 1\namount = -5"), "the amount of delay is 0 to 600000, milliseconds, and not -5"),
            (fault("at = -1"), "expected a number of seconds, as 5 or 0.5"),
            (fault("at = \"5s\""), "expected a number of seconds, as 5 or 0.5"),
            ("[workload]\nsenders = 0".to_owned(), "without senders there is nothing to judge"),
            ("[workload]\nreceivers = 2000000".to_owned(), "at most 1000 senders"),
            (format!("workload.lanes = [{}]", "'fifo',".repeat(201)), "at most 200 lanes"),
            ("store.segment_bytes = 4096".to_owned(), "expected 4288 to 4294967295, and not 4096"),
        ] {
            let message = refused(&text);
            assert!(message.contains(problem), "{message}");
        }
    }

    #[test]
    fn manual_lists_the_amount_and_the_supported_runners_of_each_fault_kind() {
        let manual = include_str!("../../../docs/scenario-file.md");
        for kind in Kind::ALL {
            let unit = kind.amount().map_or("|", |amount| amount.unit);
            let real = if kind.runs_on_processes() { "yes" } else { "no" };
            let row = format!("| `{kind}` | {real} | {unit}");
            assert!(manual.contains(&row), "{row}");
            for alias in kind.aliases() {
                let row = format!("| `{alias}` | `{kind}` |");
                assert!(manual.contains(&row), "{row}");
            }
        }
    }

    #[test]
    fn scenarios_accept_every_name_of_every_fault_kind() {
        for kind in Kind::ALL {
            for name in kind.names() {
                let timed = format!("fault = [{{ kind = '{name}', target = 'n1', at = 1 }}]");
                let random = format!("[random]\npause_millis = [1, 2]\nlasts_millis = [1, 2]\nweights.{name} = 1");
                for text in [timed, random] {
                    assert_eq!(parse("mine.toml", &text).expect(&text).kinds(), [kind]);
                }
                let single = source(&format!("kind:{name}"), |_| panic!("nothing is read"));
                assert_eq!(single.expect(&name), of_kind(kind));
            }
        }
    }

    #[test]
    fn random_faults_without_weights_are_drawn_from_a_fixed_list() {
        let text = "random = { pause_millis = [1, 2], lasts_millis = [1, 2] }";
        let kinds = parse("mine.toml", text).expect(text).kinds();
        assert_eq!(kinds.len(), 38);
        assert!(!kinds.into_iter().any(Kind::damages_a_file));
    }

    #[test]
    fn every_bundled_scenario_parses_and_has_a_description() {
        for name in crate::FOR_USERS {
            assert!(BUNDLED.iter().any(|(it, _)| *it == name), "{name}");
        }
        for (name, text) in BUNDLED {
            let scenario = parse(name, text).unwrap_or_else(|error| panic!("{error}"));
            assert!(scenario.teaches.len() > 100, "{name} teaches nothing");
            assert!(scenario.question.ends_with('?'), "{name} asks nothing");
        }
    }

    #[test]
    fn a_file_with_too_many_keys_is_refused_before_it_is_parsed() {
        let many = |_: &str| Ok("a.b.c.d.e = 1\n".repeat(100_001));
        let message = load("mine.toml", many).unwrap_err().to_string();
        assert!(message.contains("more than 500000 keys"), "{message}");
    }

    #[test]
    fn scenario_name_resolves_to_a_bundled_scenario_a_fault_kind_or_a_file() {
        let no_files = |_: &str| -> io::Result<String> { panic!("nothing is read") };
        assert!(load("smoke", no_files).is_ok());
        for kind in Kind::ALL {
            let scenario = load(&format!("kind:{kind}"), no_files).expect("it is known");
            assert!(scenario.kinds().contains(&kind), "{kind}");
        }
        let message = load("kind:nothing", no_files).unwrap_err().to_string();
        assert!(message.contains("not a kind of fault"), "{message}");
        let message = load("nonsense", no_files).unwrap_err().to_string();
        assert!(message.starts_with("there is no scenario nonsense"), "{message}");
        let absent = |_: &str| Err(io::Error::from(io::ErrorKind::NotFound));
        let message = load("absent.toml", absent).unwrap_err().to_string();
        assert!(message.starts_with("absent.toml cannot be read"), "{message}");
        let there = |_: &str| Ok("teaches = \"\"".to_owned());
        assert!(load("there.toml", there).is_ok());
    }
}
