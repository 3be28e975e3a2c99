//! Warns of variables and options that are accepted, but do not have the effect that they seem to have.

use std::collections::BTreeSet;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use tracing_subscriber::filter::{LevelFilter, Targets};
use zonemq_policy::likely_meant;

use crate::options::Auth;
use crate::setup::image;
use crate::terminal::output::print_error;

const PREFIX: &str = "ZONEMQ_";
/// Variables that belong to no option.
const WITHOUT_OPTION: [&str; 4] = ["LOG", "BIN", "AWS_CLI", "RUN_DIR"];
/// Names that users' scripts often have, and that are close to the names of options. They get no warning.
const COMMON_IN_SCRIPTS: [&str; 4] = ["PID", "HOST", "QUEUE", "URL"];
/// Settings of a node that a user might expect the router to read too.
const IGNORED_BY_ROUTERS: [&str; 3] = ["ZONEMQ_REQUIRE_TLS", "ZONEMQ_TLS_CERT", "ZONEMQ_TLS_KEY"];

/// The variables that only `zonemq node` reads. `ZONEMQ_CLUSTER_KEY` and `ZONEMQ_CA` are left out, because commands for
/// other clusters need them.
const NODE_ONLY: &[&str] = &[
    "ZONEMQ_ADMIN_FROM",
    "ZONEMQ_ADVERTISE",
    "ZONEMQ_BOOTSTRAP",
    "ZONEMQ_BOOTSTRAP_ON",
    "ZONEMQ_CLUSTER",
    "ZONEMQ_CLUSTER_KEY_LOST",
    "ZONEMQ_ENABLE_FAULTS",
    "ZONEMQ_ID",
    "ZONEMQ_JOIN",
    "ZONEMQ_KMS_KEYS",
    "ZONEMQ_LISTEN",
    "ZONEMQ_LISTEN_PEERS",
    "ZONEMQ_LOG_FORMAT",
    "ZONEMQ_MEMBERS",
    "ZONEMQ_METRICS_ALL_QUEUES",
    "ZONEMQ_METRICS_FROM",
    "ZONEMQ_RAISE_RULES",
    "ZONEMQ_REQUIRE_TLS",
    "ZONEMQ_SHUTDOWN_DELAY",
    "ZONEMQ_THREADS",
    "ZONEMQ_TLS_CERT",
    "ZONEMQ_TLS_KEY",
    "ZONEMQ_ZONE",
];

/// The value of a variable. The settings of the image are not the user's.
fn value_of(name: &str) -> Option<String> {
    let value = std::env::var(name).ok();
    value.filter(|it| !it.is_empty() && !image::SETTINGS.contains(&(name, it.as_str())))
}

/// Names the variables that `zonemq node` reads, but a local cluster does not.
pub(crate) fn warn_for_local_cluster() {
    for name in NODE_ONLY.iter().filter(|it| value_of(it).is_some()) {
        let hint = if *name == "ZONEMQ_KMS_KEYS" { ": use --kms-keys" } else { "" };
        print_error!("{name} is ignored, because it is not for local clusters{hint}");
    }
}

/// Warns about the command that was parsed. `all` has every command with all its variables.
pub(crate) fn warn_for_command(all: &Command, matches: &ArgMatches) {
    let mut parsed = Parsed { command: all, matches };
    while let Some((name, matches)) = parsed.matches.subcommand()
        && let Some(command) = parsed.command.find_subcommand(name)
    {
        parsed = Parsed { command, matches };
    }
    // The command that has started this one has warned already.
    if parsed.is_typed("temporary") {
        return;
    }
    let mut known = BTreeSet::from(WITHOUT_OPTION);
    add_variables(all, &mut known);
    let names: BTreeSet<String> = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok()).collect();
    let variable_warnings = names.iter().filter_map(|name| parsed.variable_warning(name, &known));
    for warning in variable_warnings.chain(parsed.option_warnings()).chain(parsed.rust_log_warning()) {
        if parsed.text("log_format") == "json" {
            print_error!("{}", serde_json::json!({ "level": "WARN", "fields": { "message": warning } }));
        } else {
            print_error!("warning: {warning}");
        }
    }
}

/// Adds the variables of a command and its subcommands to `known`, without the prefix.
fn add_variables<'c>(command: &'c Command, known: &mut BTreeSet<&'c str>) {
    known.extend(command.get_arguments().filter_map(|it| it.get_env()?.to_str()?.strip_prefix(PREFIX)));
    for command in command.get_subcommands() {
        add_variables(command, known);
    }
}

/// A subcommand with its arguments.
struct Parsed<'c> {
    command: &'c Command,
    matches: &'c ArgMatches,
}

impl Parsed<'_> {
    fn source(&self, id: &str) -> Option<ValueSource> {
        self.matches.ids().find(|it| *it == id).and_then(|_| self.matches.value_source(id))
    }

    fn is_typed(&self, id: &str) -> bool {
        self.source(id) == Some(ValueSource::CommandLine)
    }

    fn text(&self, id: &str) -> &str {
        let first = self.matches.try_get_raw(id).ok().flatten().and_then(|mut all| all.next()?.to_str());
        first.unwrap_or_default()
    }

    fn variable_warning(&self, name: &str, known: &BTreeSet<&str>) -> Option<String> {
        let upper = name.to_ascii_uppercase();
        let short = upper.strip_prefix(PREFIX)?;
        let value = value_of(name)?;
        let command = self.command.get_name();
        let long = short.to_ascii_lowercase().replace('_', "-");
        let mut options = self.command.get_arguments();
        if let Some(option) = options.find(|it| it.get_env().is_some_and(|it| it == name)) {
            let is_overruled = self.source(option.get_id().as_str()) < Some(ValueSource::EnvVariable);
            return is_overruled.then(|| format!("{name} is ignored, because a typed option excludes it"));
        }
        let same_named_option =
            self.command.get_arguments().find(|it| it.get_long() == Some(&long) && !it.is_hide_set());
        // Kubernetes sets these for each service whose name begins with zonemq.
        let is_from_kubernetes = value.starts_with("tcp://") || short.contains("SERVICE_") || short.contains("PORT_");
        // The servers that `with` starts inherit its variables. Those of `run` do not.
        let has_other_default =
            |it: &Arg| it.get_default_values().first().map_or(command == "run" && short != "DATA", |it| *it != *value);
        let is_known = name == upper && known.contains(short);
        let advice = match same_named_option {
            _ if is_from_kubernetes || COMMON_IN_SCRIPTS.contains(&short) => return None,
            _ if name == "ZONEMQ_LOG" => return log_level_warning(name, &value),
            _ if command == "router" && IGNORED_BY_ROUTERS.contains(&name) => "only nodes read it".to_owned(),
            Some(option) if self.is_typed(option.get_id().as_str()) => return None,
            Some(_) if short == "ENDPOINT" && !self.is_typed("data") => format!("use --{long}"),
            Some(option) if is_known && has_other_default(option) => format!("use --{long}"),
            _ if command == "node" && short == "PORT" => "use --listen".to_owned(),
            _ if command == "node" && short == "NODES" => "did you mean ZONEMQ_MEMBERS?".to_owned(),
            _ if is_known => return None,
            Some(option) if option.get_env().is_none() && !known.contains(short) => {
                format!("use --{long}")
            }
            // Any other name may be one of the user's own.
            _ => format!("did you mean {PREFIX}{}?", likely_variable(short, known)?),
        };
        Some(format!("{name} is ignored: {advice}"))
    }

    fn rust_log_warning(&self) -> Option<String> {
        let is_read = ["node", "router", "up"].contains(&self.command.get_name()) && value_of("ZONEMQ_LOG").is_none();
        log_level_warning("RUST_LOG", &value_of("RUST_LOG").filter(|_| is_read)?)
    }

    fn option_warnings(&self) -> Vec<String> {
        let command = self.command.get_name();
        let workload = self.text("workload");
        let is_plain = !self.text("endpoint").is_empty() && !self.text("endpoint").starts_with("https://");
        let runs_nothing = command == "run" && (self.is_typed("print") || !self.is_typed("scenario"));
        let unused: [(bool, &[&str], &str); _] = [
            (self.is_typed("endpoint") && command != "bench", &["data"], "--endpoint names the cluster"),
            (!self.text("join").is_empty(), &["bootstrap"], "--join or ZONEMQ_JOIN names a running cluster"),
            (command == "peek" && !self.is_typed("queue"), &["region", "account", "limit"], "no queue is named"),
            (command == "bench" && ["send", "publish"].contains(&workload), &["receive_up_to"], "nothing is received"),
            (is_plain, &["ca"], "the endpoint does not begin with https://"),
            (command == "bench" && workload != "receive", &["fill"], "it is for the workload `receive`"),
            (command == "bench" && workload != "mixed", &["standing"], "it is for the workload `mixed`"),
            (
                runs_nothing,
                &["report", "history", "seed", "duration", "seconds", "plant", "json", "queue_groups"],
                "no scenario is run",
            ),
        ];
        let mut warnings = Vec::new();
        for (_, options, why) in unused.into_iter().filter(|(applies, ..)| *applies) {
            warnings.extend(
                options
                    .iter()
                    .filter(|it| self.is_typed(it))
                    .map(|it| format!("--{} is ignored, because {why}", it.replace('_', "-"))),
            );
        }
        if command == "up"
            && self.is_typed("listen")
            && self.source("auth") == Some(ValueSource::EnvVariable)
            && self.matches.get_one("auth") != Some(&Auth::On)
        {
            warnings.push("ZONEMQ_AUTH beats --listen, so other machines need no signature: add --auth on".to_owned());
        }
        warnings
    }
}

/// The known variable that is probably meant. Both names are without the prefix. The shortest variables are too short
/// to be found by their spelling.
fn likely_variable<'k>(name: &str, known: &BTreeSet<&'k str>) -> Option<&'k str> {
    match name {
        "NODE_ID" => Some("ID"),
        "LOG_LEVEL" | "LOGLEVEL" => Some("LOG"),
        "TLS_ENABLED" | "ENABLE_TLS" => Some("TLS"),
        "CA_FILE" | "CA_CERT" => Some("CA"),
        _ => likely_meant(name, known.iter().copied()),
    }
}

/// A warning about a misspelled log level, which is valid as the name of a module, and silences all others.
fn log_level_warning(name: &str, value: &str) -> Option<String> {
    let enables_our_log = |(module, level): (&str, LevelFilter)| {
        level != LevelFilter::OFF && (module.starts_with("zonemq") || module.starts_with("openraft"))
    };
    let effect = match value.parse::<Targets>() {
        Ok(levels) if levels.default_level().is_some() || levels.iter().any(enables_our_log) => {
            return None;
        }
        Ok(_) => "switches the log off",
        Err(_) => "is ignored",
    };
    Some(format!("{name}={value} {effect}: the levels are error, warn, info, debug and trace"))
}
