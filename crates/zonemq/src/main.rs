//! The `zonemq` command. `zonemq node` is the server; every other command talks to nodes over HTTP, or to the
//! processes of the local cluster that a data folder describes.
//!
//! Read `cli` first: it names all subcommands. Each of these folders imports only from the ones listed after it:
//!
//! - `with`: runs a command with a temporary cluster, also under chaos or the faults of a scenario
//! - `lab`: for experiments: faults, scenarios, lessons, load, and the verdict on a history
//! - `testing`: servers for the tests of applications: `test`, and the container image
//! - `operate`: for people who run a cluster
//! - `setup`: the initial contents of a server: queue files, init scripts, and the settings of the image
//! - `application`: the processes of a Procfile, and what their requests show
//! - `server`: the node itself, and the router
//! - `client`: requests to nodes
//! - `local`: the local cluster, its folder and its processes
//! - `options`, `terminal`, `files`: shared helpers

// `println!` and `eprintln!` panic if the output is closed; `print_line` does not.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod application;
mod cli;
mod client;
mod failure;
mod files;
mod help;
mod http;
mod lab;
mod local;
mod manual;
mod operate;
mod options;
mod server;
mod setup;
mod terminal;
mod testing;
mod with;

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::Context;
use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches};

use cli::{Cli, Command};
use failure::Failure;
use options::environment;
use terminal::output::{print_error, print_line};

/// A node allocates and frees millions of small objects per second on different threads, and keeps millions of others
/// for a long time. The system's allocator would spend a fifth of the time searching its free lists.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    server::allocator::fit_into_data_limit();
    let code = run();
    terminal::output::release_errors();
    terminal::server_output::flush();
    code
}

fn run() -> ExitCode {
    let command = match parse() {
        Ok(command) => command,
        Err(code) => return code,
    };
    let runtime = match &command {
        Command::Node(args) => server::threads::runtime(args.threads),
        Command::Router(args) => server::threads::runtime(args.threads),
        Command::Application(args) => server::threads::runtime(args.threads),
        Command::Container(args) => server::threads::runtime(args.threads),
        _ => server::threads::runtime_of_command(),
    };
    let started = if is_server(&command) { terminal::server_output::start() } else { Ok(()) };
    match started.and(runtime).context("cannot start threads") {
        Ok(runtime) => runtime.block_on(run_command(command)).unwrap_or_else(|failure| fail(&failure)),
        Err(error) => fail(&error.into()),
    }
}

/// Whether the command serves until it is stopped, so that it must not wait for the reader of its output.
fn is_server(command: &Command) -> bool {
    use Command::{Application, Container, Functions, Node, Router, Test, Trigger, Up};
    match command {
        Node(_) | Router(_) | Container(_) | Test(_) | Trigger(_) | Functions(_) | Application(_) => true,
        Up(args) => !args.detach,
        _ => false,
    }
}

/// The command in the arguments and the environment, or the exit code after help or an error was printed.
fn parse() -> Result<Command, ExitCode> {
    let words = testing::container::with_default_command(std::env::args_os().collect());
    let mut root_command = environment::without_overruled_variables(environment::lenient(help::command_line()), &words);
    root_command = testing::own_server::as_default_endpoint(root_command, &words);
    let matches = root_command.try_get_matches_from_mut(words);
    let matches = matches.map_err(|error| reject(&help::with_safe_advice(error)))?;
    operate::up::hold_warnings_for_json(&matches);
    environment::check_comments(&root_command, &matches).map_err(|failure| fail(&failure))?;
    operate::ignored_input::warn_for_command(&Cli::command(), &matches);
    let cli = Cli::from_arg_matches(&matches).map_err(|error| reject(&error))?;
    Ok(cli.command)
}

async fn run_command(command: Command) -> Result<ExitCode, Failure> {
    let done = match command {
        Command::CheckStore(args) => return operate::check_store::run(args).await,
        Command::Backup(args) => return operate::backup::backup(args).await,
        Command::Restore(args) => return operate::backup::restore(args).await,
        Command::Webhooks(args) => operate::backup::webhooks(args).await,
        Command::Up(args) => operate::up::run(args).await,
        Command::Test(args) => testing::test_server::run(args).await,
        Command::Send(args) => operate::send::send(args).await,
        Command::Publish(args) => operate::send::publish(args).await,
        Command::Trigger(args) => operate::trigger::run(args).await,
        Command::Functions(args) => operate::trigger::detached::run(args).await,
        Command::Application(args) => application::host::run(args).await,
        Command::Wait(args) => operate::wait::run(args).await,
        Command::Logs(args) => operate::logs::run(args).await,
        Command::Status(args) => operate::status::run(args).await,
        Command::Top(args) => operate::top::run(args).await,
        Command::Peek(args) => operate::peek::run(args).await,
        Command::Trace(args) => operate::trace::run(args).await,
        Command::Events(args) => operate::events::run(args).await,
        Command::Down(args) => operate::down::run(args).await,
        Command::Recover(args) => operate::recover::run(args).await,
        Command::Node(args) => Box::pin(server::run(*args)).await,
        Command::Router(args) => server::router::run(args).await,
        Command::Member(args) => operate::member::run(args).await,
        Command::Scale(args) => operate::scale::scale(args).await,
        Command::Spread(args) => operate::scale::spread(args).await,
        Command::Keys(args) => operate::keys::run(args).await,
        Command::Policy(args) => operate::policy::run(args).await,
        Command::Console(args) => operate::keys::link_to_console(&args),
        Command::ClusterKey => {
            terminal::output::make_private()?;
            print_line!("{}", files::key_file::new_key().to_text().trim_end());
            Ok(())
        }
        Command::Fault(args) => Box::pin(lab::fault::run(args)).await,
        Command::Ca(args) => operate::ca::run(args).await,
        Command::Bench(args) => lab::bench::run(args).await,
        Command::Learn(args) => lab::learn::run(args).await,
        Command::Sandbox(args) => lab::sandbox::run(args).await,
        Command::Play(args) => return Ok(verdict_exit_code(lab::play::run(&args).await)),
        Command::Check(args) => return Ok(lab::check::run(&args)),
        Command::Health(args) => operate::health::run(args).await,
        Command::Completions { shell } => {
            manual::complete(shell);
            Ok(())
        }
        Command::Container(args) => testing::container::run(args).await,
        Command::ManualPages { folder } => manual::write_pages(&folder),
        Command::Compare(args) => lab::compare::run(&args),
        Command::Sweep(args) => return Ok(verdict_exit_code(lab::sweep::run(&args).await)),
        Command::Run(args) => return Ok(verdict_exit_code(lab::run::run(&args).await)),
        Command::With(args) => return Box::pin(with::run(args)).await,
    };
    done.map(|()| ExitCode::SUCCESS)
}

/// The exit code of a command that judges a run. A failure gets a code of its own, because the usual ones would look
/// like verdicts.
fn verdict_exit_code(judged: Result<ExitCode, Failure>) -> ExitCode {
    judged.unwrap_or_else(|failure| {
        print_error!("{failure}");
        lab::simulator::NO_VERDICT.into()
    })
}

fn fail(failure: &Failure) -> ExitCode {
    print_error!("{failure}");
    if let Some(advice) = setup::image::advice_on_user(failure) {
        print_error!("{advice}");
    }
    failure.exit_code()
}

/// Handles arguments that clap rejects: prints help in full, and an error as one sentence.
fn reject(error: &clap::Error) -> ExitCode {
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            // If the help cannot be printed, neither can that error.
            let _ = error.print();
            if error.use_stderr() { Failure::USAGE.into() } else { ExitCode::SUCCESS }
        }
        _ => {
            let message = error.to_string();
            let cause = environment::cause_of(&message);
            let sentence = cause.unwrap_or_else(|| one_sentence(&message, std::env::args_os()));
            print_error!("{sentence}");
            Failure::USAGE.into()
        }
    }
}

/// Shortens an error message of clap to what is wrong and which alternative may be meant. The help describes the
/// usage better.
fn one_sentence(message: &str, words: impl IntoIterator<Item = OsString>) -> String {
    let single_spaced = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut paragraphs = message.split("\n\n").map(single_spaced);
    let problem = paragraphs.next().unwrap_or_default();
    let mut sentence = problem.trim_start_matches("error: ").to_owned();
    for paragraph in paragraphs {
        if let Some(tip) = paragraph.strip_prefix("tip: ") {
            sentence.push_str("; ");
            sentence.push_str(tip);
        }
    }
    format!("{sentence}; see `{} --help`", command_of(words))
}

/// The subcommand that was meant, as far as it can be recognized.
fn command_of(words: impl IntoIterator<Item = OsString>) -> String {
    let root_command = Cli::command();
    let mut current = &root_command;
    let mut name = "zonemq".to_owned();
    for word in words.into_iter().skip(1) {
        let Some(command) = current.find_subcommand(&word) else {
            break;
        };
        name = format!("{name} {}", command.get_name());
        current = command;
    }
    name
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    fn refused(words: &str) -> String {
        let typed = || words.split(' ').map(OsString::from);
        let refused = Cli::try_parse_from(typed()).expect_err(words);
        one_sentence(&help::with_safe_advice(refused).to_string(), typed())
    }

    #[test]
    fn usage_error_is_one_line_with_a_suggestion_and_the_help_command() {
        for (words, message) in [
            ("zonemq upp", &["'upp'", "'up'", "`zonemq --help`"][..]),
            ("zonemq fault resum", &["'resume'"]),
            ("zonemq fault kil n1", &["'kil'", "'kill'", "`zonemq fault --help`"]),
            ("zonemq up --prot 1", &["'--prot'", "'--port'", "`zonemq up --help`"]),
            ("zonemq receive", &["`zonemq peek`"]),
            ("zonemq with --chaos reorder -- true", &["--chaos=reorder"]),
            ("zonemq fault isolate a", &["zone:NAME", "`zonemq fault isolate --help`"]),
        ] {
            let sentence = refused(words);
            assert!(message.iter().all(|part| sentence.contains(part)), "{sentence}");
            assert!(!sentence.contains('\n'), "{sentence}");
        }
    }

    #[test]
    fn mistyped_word_is_never_led_to_what_cannot_be_undone() {
        for (words, irreversible) in [
            ("zonemq receive", "recover"),
            ("zonemq purge", "spread"),
            ("zonemq resume", "restore"),
            ("zonemq member rename", "replace"),
            ("zonemq webhooks remove", "resume"),
            ("zonemq up --refresh", "--fresh"),
            ("zonemq --refresh up", "--fresh"),
            ("zonemq node --queues q.toml", "--queue-groups"),
        ] {
            let unfiltered = Cli::try_parse_from(words.split(' ')).expect_err(words);
            assert!(unfiltered.to_string().contains(irreversible), "{unfiltered}");
            assert!(!refused(words).contains(irreversible), "{words}");
        }
    }

    /// Whether a command of a page, which may be the beginning of one, means something. Words in capitals stand
    /// for others.
    fn is_known(command: &str) -> bool {
        use ErrorKind::{
            DisplayHelp, DisplayHelpOnMissingArgumentOrSubcommand, MissingRequiredArgument, ValueValidation,
        };
        let words = command.split_whitespace().take_while(|word| *word != ">").map(|word| word.trim_matches('\''));
        let stands_for_another = |word: &str| word.len() > 1 && word == word.to_uppercase();
        match Cli::try_parse_from(words.clone()) {
            Ok(_) => true,
            Err(error) => match error.kind() {
                DisplayHelp | DisplayHelpOnMissingArgumentOrSubcommand | MissingRequiredArgument => true,
                ValueValidation => words.into_iter().any(stands_for_another),
                _ => false,
            },
        }
    }

    #[test]
    fn commands_named_in_the_docs_exist() {
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let docs = std::fs::read_dir(root.join("docs")).expect("pages");
        let docs = docs.map(|page| page.expect("a page").path());
        let docs = docs.filter(|page| page.extension().is_some_and(|it| it == "md"));
        let mut named = 0;
        for page in docs.chain([root.join("README.md")]) {
            let text = std::fs::read_to_string(&page).expect("a text");
            // What stands between backticks in a line.
            let code = text.lines().flat_map(|line| line.split('`').skip(1).step_by(2));
            for command in code.filter(|code| code.starts_with("zonemq ")) {
                assert!(is_known(command), "{}: {command}", page.display());
                named += 1;
            }
        }
        assert!(named > 20, "{named}");
    }
}
