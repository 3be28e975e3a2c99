//! Additions to the help that clap generates: groups of commands, examples, pages of the manual, and
//! which options are too rare for `-h`.

use std::fmt::Write;

use clap::error::{ContextKind, ContextValue};
use clap::{Command, CommandFactory};
use zonemq_faults::chaos::Behaviour;

use crate::cli::Cli;

/// The commands by task, for `--help` and `docs/commands.md`.
pub(crate) const GROUPS: [(&str, &str); 7] = [
    ("for development and tests", "up down send publish trigger with wait test"),
    ("for inspecting a cluster", "status top health console logs peek trace events"),
    ("for running a cluster", "node router member scale spread"),
    ("for security", "cluster-key keys policy ca"),
    ("for backup and recovery", "backup restore webhooks check-store recover"),
    ("for experiments and learning", "learn sandbox play fault bench run sweep compare check"),
    ("for your shell", "completions"),
];

/// For each command, its page in `docs/` and its examples. A subcommand gets the first one that begins with its name.
#[rustfmt::skip]
const EXAMPLES: &[(&str, &[&str])] = &[
    ("regional", &["up --detach"]),
    ("regional", &["down"]),
    ("console", &["send orders shoes --create"]),
    ("console", &["publish events paid --create"]),
    ("functions", &["trigger orders --url http://localhost:3002/2015-03-31/functions/shop-dev-charge/invocations"]),
    ("testing", &["with -- pytest"]),
    ("chaos", &["wait orders"]),
    ("procfile", &["logs --follow worker"]),
    ("testing", &["test --port 4566"]),
    ("monitor", &["status"]),
    ("console", &["top"]),
    ("monitor", &["health --endpoint http://10.0.0.1:9324"]),
    ("console", &["console"]),
    ("console", &["peek orders"]),
    ("console", &["trace --correlation order-17"]),
    ("events", &["events"]),
    ("operate", &["node --join 10.0.0.1:9324 --zone d --data n4 --cluster-key cluster.key"]),
    ("regional", &["router --node 10.0.0.1:9324 --cluster-key cluster.key"]),
    ("operate", &["member replace n2", "member status", "member add --zone d", "member remove n5", "member drain n2", "member undrain n2"]),
    ("scale", &["scale --queue-groups 12"]),
    ("scale", &["spread orders"]),
    ("security", &["cluster-key > cluster.key"]),
    ("security", &["keys create shop --may send --queue orders", "keys root", "keys import shop", "keys list", "keys disable ID", "keys enable ID", "keys delete ID"]),
    ("policies", &["policy explain orders SendMessage --user shop"]),
    ("security", &["ca > ca.pem"]),
    ("recover", &["backup monday.zmq"]),
    ("recover", &["restore monday.zmq /var/lib/zonemq --cluster-key cluster.key"]),
    ("recover", &["webhooks resume"]),
    ("storage", &["check-store monday.zmq"]),
    ("recover", &["recover --endpoint http://10.0.0.1:9324 --cluster-key cluster.key"]),
    ("teaching", &["learn minority"]),
    ("teaching", &["sandbox power"]),
    ("scripts", &["play minority --without wait-for-commit"]),
    ("faults", &["fault kill leader --for 10s", "fault partition 'a|b,c'", "fault isolate zone:b", "fault cut 'n1->n3'", "fault slow n1-n2 --latency 20ms", "fault half-open n1-n2", "fault refuse 'all->leader'", "fault slow-disk n2 --fsync 500ms", "fault throttled-disk all --bytes-per-second 2000000", "fault disk-full leader", "fault cut-clients zone:a", "fault lose-responses leader", "fault chaos redelivery orders", "fault fail-service dynamodb --for 30s", "fault pause n2", "fault stop-workers zone:a", "fault resume n2", "fault restart n2", "fault undo 1", "fault heal", "fault status"]),
    ("performance", &["bench mixed --clients 64 --duration 10s"]),
    ("scenarios", &["run leader-kill --report out.html"]),
    ("experiments", &["sweep retry-storm --set arrivals.attempts=1,2 --report out.html"]),
    ("experiments", &["compare calm.html slow.html --report both.html"]),
    ("history", &["check history.jsonl"]),
    ("install", &["completions bash"]),
];

/// Commands with too many options for a screen, each with the options that its `-h` shows.
#[rustfmt::skip]
const COMMON_OPTIONS: [(&str, &str); 5] = [
    ("up", "data zones nodes-per-zone port fresh detach queues procfile json"),
    ("with", "zones regional scenario queues procfile port chaos"),
    ("test", "port queues init-scripts chaos json"),
    ("node", "data cluster id member join zone bootstrap cluster-key"),
    ("bench", "data endpoint clients duration rate body batch json"),
];

/// Commands and options that cannot be undone, and that are therefore never suggested for a mistyped word.
const IRREVERSIBLE: &str = "recover restore scale spread remove replace delete \
    --fresh --destroyed --abandon-group --copy --queue-groups --spread-queues";

/// The command line with all of its help.
pub(crate) fn command_line() -> Command {
    let mut root = Cli::command();
    for (page, examples) in EXAMPLES {
        let name = examples[0].split(' ').next().unwrap_or_default();
        root = root.mut_subcommand(name, |it| with_example(it, name, page, examples));
    }
    for (name, common) in COMMON_OPTIONS {
        let is_rare = |long: &str| !common.split(' ').any(|it| it == long);
        root = root.mut_subcommand(name, |command| {
            command.mut_args(|arg| {
                let is_hidden = arg.get_long().is_some_and(is_rare);
                arg.hide_short_help(is_hidden)
            })
        });
    }
    with_groups(root)
}

/// Ends the help of a command and its subcommands with an example and a page. `-h` has nothing else after the options.
fn with_example(command: Command, path: &str, page: &str, examples: &[&str]) -> Command {
    let is_for_command = |it: &&&str| format!("{it} ").starts_with(&format!("{path} "));
    let example = examples.iter().find(is_for_command).copied().unwrap_or_default();
    let short = format!("Example: zonemq {example}\nManual:  docs/{page}.md");
    let long = match command.get_after_help() {
        Some(notes) => format!("{notes}\n\n{short}"),
        None => short.clone(),
    };
    let command = command.after_help(short).after_long_help(long);
    command.mut_subcommands(|it| {
        let path = format!("{path} {}", it.get_name());
        with_example(it, &path, page, examples)
    })
}

/// Lists the commands in their groups, for `-h` without their descriptions. clap itself prints only one list.
fn with_groups(root: Command) -> Command {
    let header = root.get_styles().get_header();
    let literal = root.get_styles().get_literal();
    let mut long = "To begin, run `zonemq up`. The manual begins at docs/README.md.".to_owned();
    let mut short = long.clone();
    for (task, names) in GROUPS {
        let heading = format!("\n\n{header}Commands {task}:{header:#}");
        let list = names.replace(' ', ", ");
        let _ = write!(short, "{heading}\n  {literal}{list}{literal:#}");
        long.push_str(&heading);
        for command in names.split(' ').filter_map(|name| root.find_subcommand(name)) {
            let name = command.get_name();
            let about = command.get_about().cloned().unwrap_or_default();
            let _ = write!(long, "\n  {literal}{name:12}{literal:#} {about}");
        }
    }
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{{before-help}}\
         {header}Options:{header:#}\n{{options}}\n\nFor the options of a command, run `zonemq help COMMAND`."
    );
    root.before_help(short).before_long_help(long).help_template(template)
}

/// Removes clap's suggestions of commands and options that cannot be undone, and adds advice for words that people
/// expect to work.
pub(crate) fn with_safe_advice(mut error: clap::Error) -> clap::Error {
    // `webhooks resume` cannot be undone, unlike `fault resume`.
    let usage = error.get(ContextKind::Usage);
    let is_webhooks_command = usage.is_some_and(|it| it.to_string().contains(" webhooks "));
    let is_safe = |text: &str| {
        let mut words = text.split([' ', '\'']);
        !words.any(|word| IRREVERSIBLE.split(' ').any(|it| it == word) || is_webhooks_command && word == "resume")
    };
    for kind in [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg, ContextKind::Suggested] {
        let safe = match error.remove(kind) {
            // The best match is the last. Without it, the others would mislead.
            Some(ContextValue::Strings(mut names)) if names.last().is_some_and(|it| is_safe(it)) => {
                names.retain(|it| is_safe(it));
                ContextValue::Strings(names)
            }
            Some(ContextValue::Strings(_)) | None => continue,
            Some(other) if is_safe(&other.to_string()) => other,
            Some(_) => continue,
        };
        error.insert(kind, safe);
    }
    let unknown_word = error.get(ContextKind::InvalidSubcommand);
    let unknown_word = unknown_word.or(error.get(ContextKind::InvalidArg));
    let advice = match unknown_word.map(ToString::to_string).as_deref() {
        Some("receive") => "`zonemq peek` shows messages, and SDKs receive them".to_owned(),
        Some("purge") => "the console and SDKs can purge a queue".to_owned(),
        Some(name) if Behaviour::ALL.iter().any(|it| it.to_string() == name) => {
            format!("for chaos, write `with --chaos={name}` or `fault chaos {name}`")
        }
        _ => return error,
    };
    error.remove(ContextKind::SuggestedSubcommand);
    let advice = ContextValue::StyledStrs(vec![advice.into()]);
    error.insert(ContextKind::Suggested, advice);
    error
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// The lines of a terminal window that fills the screen of a laptop.
    const SCREEN_LINES: usize = 40;

    fn visible_below(command: &Command) -> Vec<Command> {
        let is_visible = |it: &&Command| !it.is_hide_set() && it.get_name() != "help";
        let own = command.get_subcommands().filter(is_visible);
        own.flat_map(|it| [vec![it.clone()], visible_below(it)].concat()).collect()
    }

    fn commands() -> Vec<Command> {
        let mut root = command_line().term_width(100);
        root.build();
        visible_below(&root)
    }

    #[test]
    fn each_visible_command_is_in_one_help_group() {
        let root = Cli::command();
        let visible = root.get_subcommands().filter(|it| !it.is_hide_set());
        let mut visible: Vec<_> = visible.map(Command::get_name).collect();
        let mut grouped: Vec<_> = GROUPS.iter().flat_map(|(_, names)| names.split(' ')).collect();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }

    #[test]
    fn each_command_has_a_valid_example_and_names_a_page_that_exists() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for command in commands() {
            let name = command.get_bin_name().unwrap();
            let end = command.get_after_help().expect(name).to_string();
            let (example, page) = end.split_once("\nManual:  ").expect(name);
            let example = example.strip_prefix("Example: ").expect(name);
            assert!(example.starts_with(name), "{name}: {example}");
            let words = example.split(' ').take_while(|it| *it != ">");
            let words = words.map(|it| it.trim_matches('\''));
            if let Err(error) = Cli::command().try_get_matches_from(words) {
                panic!("{example}: {error}");
            }
            assert!(root.join(page).exists(), "{name}: {page}");
        }
    }

    #[test]
    fn short_help_fits_a_screen_and_each_argument_is_described() {
        for mut command in [commands(), vec![command_line()]].concat() {
            let help = command.render_help().to_string();
            assert!(help.lines().count() <= SCREEN_LINES, "{help}");
            for arg in command.get_arguments().filter(|it| !it.is_hide_set()) {
                assert!(arg.get_help().is_some(), "{arg} of {help}");
            }
        }
    }
}
