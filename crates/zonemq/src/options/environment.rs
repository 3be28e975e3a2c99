//! Options from environment variables, as people write them into files such as `node.env`. An option on the command
//! line takes precedence.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::builder::BoolishValueParser;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command, Id};

use crate::failure::Failure;
use crate::files::identity::identity_file;
use crate::terminal::output::print_error;

const PREFIX: &str = "ZONEMQ_";

/// Lets the variables of all subcommands have any letter case, and switches any usual word for yes and no.
pub(crate) fn lenient(command: Command) -> Command {
    let lenient_arg = |arg: Arg| match (arg.get_env(), arg.get_action()) {
        (None, _) => arg,
        (Some(_), ArgAction::SetTrue) => arg.value_parser(BoolishValueParser::new()),
        (Some(_), _) => arg.ignore_case(true),
    };
    command.mut_args(lenient_arg).mut_subcommands(lenient)
}

/// Ignores the variables that contradict an option among these words.
pub(crate) fn without_overruled_variables(command: Command, words: &[OsString]) -> Command {
    let tolerant = command.clone().ignore_errors(true);
    match tolerant.try_get_matches_from(words) {
        Ok(matches) => without_overruled(command, &matches),
        // The user has asked for the help or the version, which the real parse prints.
        Err(_) => command,
    }
}

fn without_overruled(command: Command, matches: &ArgMatches) -> Command {
    if let Some((name, matches)) = matches.subcommand() {
        return command.mut_subcommand(name, |it| without_overruled(it, matches));
    }
    let is_typed = |arg: &&Arg| matches.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine);
    let typed: Vec<&Arg> = command.get_arguments().filter(is_typed).collect();
    let has_option = |id: &str| command.get_arguments().any(|arg| arg.get_id() == id);
    let was_typed = |id: &str| typed.iter().any(|arg| arg.get_id() == id);
    // A local cluster has its addresses and its key in its folder.
    let means_folder = was_typed("data") && has_option("endpoint") && !was_typed("endpoint");
    let excludes = |one: &Arg, other: &Arg| command.get_arg_conflicts_with(one).contains(&other);
    let is_overruled = |arg: &&Arg| {
        (means_folder && ["endpoint", "cluster_key"].contains(&arg.get_id().as_str()))
            || typed.iter().any(|it| excludes(it, arg) || excludes(arg, it))
    };
    let overruled = command.get_arguments().filter(is_overruled);
    let overruled: Vec<Id> = overruled.map(|arg| arg.get_id().clone()).collect();
    command.mut_args(|arg| if overruled.contains(arg.get_id()) { arg.env(None) } else { arg })
}

/// If a comment in a variable has caused this error of clap, a sentence that says so.
pub(crate) fn cause_of(error: &str) -> Option<String> {
    std::env::vars_os().find_map(|(name, value)| {
        let name = name.to_str()?;
        let value = value.to_str()?;
        // Each item of a list is parsed by itself.
        let mut parts = value.split(',').filter(|part| has_comment(part));
        let is_cause = name.starts_with(PREFIX) && parts.any(|part| error.contains(part));
        is_cause.then(|| sentence(name, value))
    })
}

/// Reports comments in the variables that were accepted, such as the name of the cluster. A new node is refused,
/// because it would keep that name for ever. All other commands go on, so that their data still opens.
pub(crate) fn check_comments(command: &Command, matches: &ArgMatches) -> Result<(), Failure> {
    if let Some((name, matches)) = matches.subcommand()
        && let Some(command) = command.find_subcommand(name)
    {
        return check_comments(command, matches);
    }
    let used = command.get_arguments().filter_map(|arg| {
        let name = arg.get_env()?.to_str()?;
        let source = matches.value_source(arg.get_id().as_str());
        let is_used = name.starts_with(PREFIX) && source == Some(ValueSource::EnvVariable);
        let value = std::env::var_os(name).map(OsString::into_string)?.ok()?;
        is_used.then_some((name, value))
    });
    for (name, value) in used {
        if !has_comment(&value) || Path::new(&value).exists() {
            continue;
        }
        let is_new = |data: &PathBuf| !identity_file(data).exists();
        if command.get_name() == "node" && matches.get_one("data").is_some_and(is_new) {
            return Err(Failure::Usage(sentence(name, &value)));
        }
        print_error!("warning: {}", sentence(name, &value));
    }
    Ok(())
}

/// Whether a value contains a comment. systemd drops the space between a value in quotes and its comment.
fn has_comment(value: &str) -> bool {
    [" #", "\t#", "# ", " ;", "\t;"].iter().any(|start| value.contains(start))
}

fn sentence(name: &str, value: &str) -> String {
    format!(
        "{name} is \"{value}\", because a comment after a value is part of the value: put the comment on a line of \
         its own"
    )
}
