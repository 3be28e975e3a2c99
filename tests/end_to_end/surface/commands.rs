//! Lists the commands, flags, variables and exit codes in the help texts.

use std::collections::BTreeSet;

use zonemq_tests::binary;

fn is_part_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "-_".contains(letter)
}

/// Adds the lines of a command, or of its subcommands if it has any.
pub(super) fn describe(command: &str, lines: &mut BTreeSet<String>) {
    let words: Vec<&str> = command.split_whitespace().chain(["--help"]).collect();
    let help = binary::run(&words);
    assert!(help.status.success(), "{command} is gone");
    let help = String::from_utf8_lossy(&help.stdout).into_owned();
    let subcommands = subcommands(&help);
    for subcommand in &subcommands {
        describe(format!("{command} {subcommand}").trim_start(), lines);
    }
    if subcommands.is_empty() {
        lines.insert(command.to_owned());
        let words = flags_and_variables(&help).filter(|word| *word != "--help");
        lines.extend(words.map(|word| format!("{command} {word}")));
        lines.extend(exit_codes(&help).map(|code| format!("{command} exit code {code}")));
    }
}

fn subcommands(help: &str) -> Vec<&str> {
    let list = help.lines().skip_while(|line| !line.starts_with("Commands"));
    let list = list.take_while(|line| !line.ends_with(':') || line.starts_with("Commands"));
    // Commands are indented by two spaces, and descriptions by more.
    let commands = list.filter(|line| line.starts_with("  ") && !line.starts_with("   "));
    let names = commands.filter_map(|line| line.split_whitespace().next());
    names.filter(|name| *name != "help").collect()
}

fn flags_and_variables(help: &str) -> impl Iterator<Item = &str> {
    let flags = help.lines().filter_map(|line| {
        // Descriptions are indented further.
        let is_option = line.trim_start().starts_with('-') && !line.starts_with("        ");
        let mut words = line.split(|letter| !is_part_of_name(letter));
        words.find(|word| word.starts_with("--") && is_option)
    });
    // The name may be on the next line.
    let variables = help.split("[env:").skip(1);
    flags.chain(variables.filter_map(|rest| rest.trim_start().split(|it| !is_part_of_name(it)).next()))
}

/// The numbers in `Exit codes: 0 if …, 1 if …`, or at the beginnings of the lines that follow.
fn exit_codes(help: &str) -> impl Iterator<Item = u8> {
    let actual = help.split_once("Exit codes:").map(|(_, actual)| actual);
    let codes = actual.into_iter().flat_map(|actual| actual.split([',', '\n']));
    codes.filter_map(|code| code.split_whitespace().next()?.parse().ok())
}
