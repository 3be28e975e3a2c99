//! Generates shell completions and man pages from the definition of the command line.

use std::path::Path;

use anyhow::Context;
use clap::CommandFactory;
use clap_complete::Shell;

use crate::cli::Cli;
use crate::failure::Failure;
use crate::help;
use crate::terminal::output;

/// Prints a completion script.
pub(crate) fn complete(shell: Shell) {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "zonemq", &mut script);
    output::text(&String::from_utf8_lossy(&script));
}

/// Writes a man page for each command.
pub(crate) fn write_pages(folder: &Path) -> Result<(), Failure> {
    let written = clap_mangen::generate_to(help::command_line(), folder);
    written.with_context(|| format!("cannot write man pages to {}", folder.display()))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fmt::Write;

    use clap::{Arg, Command};

    use super::*;
    use crate::help::GROUPS;

    const INTRODUCTION: &str = "# Command reference

All commands and options of `zonemq`. An option on the command line takes precedence over its environment variable. An option
that several commands share is described only with the first of them.

This page is generated from the help texts. To update it, run the unit tests of the program with `REWRITE=1`.
";

    fn row(arg: &Arg) -> String {
        let code = |text: &str| format!("`{text}`");
        let help = arg.get_long_help().or(arg.get_help());
        let help = help.map_or_default(ToString::to_string).replace('\n', " ");
        let (mut help, mut default) = match help.split_once(" [default: ") {
            Some((help, default)) => (help.to_owned(), default.replacen(']', "", 1)),
            None => (help, String::new()),
        };
        if arg.get_action().takes_values() {
            let values = arg.get_possible_values();
            let values: Vec<_> = values.iter().filter(|it| !it.is_hide_set()).map(|it| code(it.get_name())).collect();
            if !values.is_empty() {
                help = format!("{}. Values: {}", help.trim_end_matches('.'), values.join(", "));
            }
            let defaults: Vec<_> = arg.get_default_values().iter().map(|it| it.to_string_lossy()).collect();
            if !defaults.concat().is_empty() {
                default = code(&defaults.join(","));
            }
        }
        if !default.is_empty() {
            help = format!("{}. Default: {default}", help.trim_end_matches('.'));
        }
        let names = std::iter::once(arg.to_string());
        let names = names.chain(arg.get_env().map(|it| it.to_string_lossy().into_owned()));
        let names: Vec<_> = names.map(|it| code(&it)).collect();
        let cells = [names.join(", "), help];
        format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | "))
    }

    /// `described` has the command for which each row, and each list of shared options, was first written.
    fn describe(command: &Command, described: &mut BTreeMap<String, String>, page: &mut String) -> std::fmt::Result {
        let name = command.get_bin_name().expect("the command is built");
        let about = command.get_long_about().or(command.get_about());
        let about = about.expect("a description").to_string();
        writeln!(page, "\n### {name}\n\n{}.", about.trim_end_matches('.'))?;
        let end = command.get_after_long_help().expect(name).to_string();
        let (notes, example) = end.split_once("Example: ").expect(name);
        let example = example.lines().next().expect(name);
        writeln!(page, "Example: `{example}`")?;
        if !notes.is_empty() {
            writeln!(page, "\n```text\n{}\n```", notes.trim_end())?;
        }
        let mut rows = String::new();
        let mut shared = BTreeMap::<_, Vec<_>>::new();
        for arg in command.get_arguments() {
            if arg.is_hide_set() || arg.get_id() == "help" {
                continue;
            }
            match described.entry(row(arg)).or_insert_with(|| name.to_owned()) {
                first if first == name => rows.push_str(&row(arg)),
                first => shared.entry(first.clone()).or_default().push(arg),
            }
        }
        if !rows.is_empty() {
            write!(page, "\n| argument | description |\n|---|---|\n{rows}")?;
        }
        let link = |to: &str| {
            let label = to.trim_start_matches("zonemq ");
            let anchor = to.replace(' ', "-");
            format!("[{label}](#{anchor})")
        };
        let typed = |arg: &&Arg| match arg.get_long() {
            Some(long) => format!("`--{long}`"),
            None => format!("`{arg}`"),
        };
        let lists = shared.iter().map(|(first, args)| {
            let names: Vec<_> = args.iter().map(typed).collect();
            format!("{} of {}", names.join(", "), link(first))
        });
        let lists = lists.collect::<Vec<_>>().join("; ");
        if !lists.is_empty() {
            match described.entry(lists.clone()).or_insert(name.to_owned()) {
                first if first == name => writeln!(page, "\nShared: {lists}.")?,
                first => writeln!(page, "\nShared: as in {}.", link(first))?,
            }
        }
        command
            .get_subcommands()
            .filter(|it| !it.is_hide_set() && it.get_name() != "help")
            .try_for_each(|it| describe(it, described, page))
    }

    #[test]
    fn command_reference_matches_the_help_texts() {
        let mut all = help::command_line();
        all.build();
        let mut described = BTreeMap::new();
        let mut page = INTRODUCTION.to_owned();
        for (task, names) in GROUPS {
            write!(page, "\n## Commands {task}\n").unwrap();
            for name in names.split(' ') {
                describe(all.find_subcommand(name).expect(name), &mut described, &mut page).unwrap();
            }
        }
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/commands.md");
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(&file, &page).expect("the page is writable");
        }
        let is_current = std::fs::read_to_string(file).is_ok_and(|text| text == page);
        assert!(is_current, "docs/commands.md is outdated: run this test with REWRITE=1");
    }
}
