//! Generates shell completions and man pages from the definition of the command line.

use std::path::Path;

use anyhow::Context;
use clap::CommandFactory;
use clap_complete::Shell;

use crate::cli::Cli;
use crate::failure::Failure;
use crate::terminal::output;

/// Prints a completion script.
pub(crate) fn complete(shell: Shell) {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "zonemq", &mut script);
    output::text(&String::from_utf8_lossy(&script));
}

/// Writes a man page for each command.
pub(crate) fn write_pages(folder: &Path) -> Result<(), Failure> {
    let written = clap_mangen::generate_to(Cli::command(), folder);
    written.with_context(|| format!("cannot write man pages to {}", folder.display()))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;

    use clap::{Arg, Command};

    use super::*;
    use crate::cli::GROUPS;

    const INTRODUCTION: &str = "# Command reference

All commands and options of `zonemq`. An option on the command line takes precedence over its environment variable.

This page is generated from the help texts. To update it, run the unit tests of the program with `REWRITE=1`.
";

    fn row(arg: &Arg) -> String {
        let code = |text: &str| format!("`{text}`");
        let help = arg.get_long_help().or(arg.get_help());
        let help = help
            .map(ToString::to_string)
            .unwrap_or_default()
            .replace('\n', " ");
        let (mut help, mut default) = match help.split_once(" [default: ") {
            Some((help, default)) => (help.to_owned(), default.replacen(']', "", 1)),
            None => (help, String::new()),
        };
        if arg.get_action().takes_values() {
            let values = arg.get_possible_values();
            let values: Vec<_> = values
                .iter()
                .filter(|it| !it.is_hide_set())
                .map(|it| code(it.get_name()))
                .collect();
            if !values.is_empty() {
                help = format!(
                    "{}. Values: {}",
                    help.trim_end_matches('.'),
                    values.join(", ")
                );
            }
            let defaults: Vec<_> = arg
                .get_default_values()
                .iter()
                .map(|it| it.to_string_lossy())
                .collect();
            if !defaults.concat().is_empty() {
                default = code(&defaults.join(","));
            }
        }
        let variable = arg.get_env().map(|name| code(&name.to_string_lossy()));
        let cells = [
            code(&arg.to_string()),
            help,
            default,
            variable.unwrap_or_default(),
        ];
        format!(
            "| {} |\n",
            cells.map(|cell| cell.replace('|', "\\|")).join(" | ")
        )
    }

    fn describe(command: &Command, page: &mut String) -> std::fmt::Result {
        let name = command.get_bin_name().expect("the command is built");
        let about = command
            .get_long_about()
            .or(command.get_about())
            .expect("a description")
            .to_string();
        let usage = command.clone().render_usage();
        writeln!(
            page,
            "\n### {name}\n\n{}.\n\n```text\n{usage}",
            about.trim_end_matches('.')
        )?;
        if let Some(notes) = command.get_after_long_help().or(command.get_after_help()) {
            writeln!(page, "\n{notes}")?;
        }
        page.push_str("```\n");
        let args = command
            .get_arguments()
            .filter(|it| !it.is_hide_set() && it.get_id() != "help");
        let rows: String = args.map(row).collect();
        if !rows.is_empty() {
            write!(
                page,
                "\n| option | description | default | variable |\n|---|---|---|---|\n{rows}"
            )?;
        }
        command
            .get_subcommands()
            .filter(|it| !it.is_hide_set() && it.get_name() != "help")
            .try_for_each(|it| describe(it, page))
    }

    #[test]
    fn command_reference_matches_the_help_texts() {
        let mut all = Cli::command();
        all.build();
        let mut page = INTRODUCTION.to_owned();
        for (task, names) in GROUPS {
            write!(page, "\n## Commands {task}\n").unwrap();
            for name in names.split(' ') {
                describe(all.find_subcommand(name).expect(name), &mut page).unwrap();
            }
        }
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/commands.md");
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(&file, &page).expect("the page is writable");
        }
        let is_current = std::fs::read_to_string(file).is_ok_and(|text| text == page);
        assert!(
            is_current,
            "docs/commands.md is outdated: run this test with REWRITE=1"
        );
    }
}
