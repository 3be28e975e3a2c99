//! Wraps text for the terminal, with a label in the margin.

use console::Term;

/// Two windows of this width fit next to each other.
const COLUMNS: usize = 100;
const MARGIN: usize = 10;

/// The width of the terminal, or 80 if the output goes elsewhere.
pub(crate) fn width() -> u16 {
    Term::stdout().size_checked().map_or(80, |(_, columns)| columns)
}

/// Wraps the text at the width of the terminal, but not within a command in backticks, which somebody may copy. Other
/// output keeps one line, for programs that search it.
pub(crate) fn for_terminal(text: &str) -> String {
    if !Term::stdout().is_term() {
        return text.to_owned();
    }
    let mut is_command = false;
    let words = text.split(|character| {
        is_command ^= character == '`';
        character == ' ' && !is_command
    });
    wrapped(words, width().into()).join("\n")
}

fn wrapped<'t>(words: impl Iterator<Item = &'t str>, columns: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for next in words {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + next.chars().count() <= columns => {
                line.push(' ');
                line.push_str(next);
            }
            _ => lines.push(next.to_owned()),
        }
    }
    lines
}

/// Wraps the text at [`COLUMNS`], with `word` in the margin of the first line.
pub(crate) fn labelled(word: &str, text: &str) -> String {
    let lines = wrapped(text.split_whitespace(), COLUMNS - MARGIN);
    let margins = std::iter::once(word).chain(std::iter::repeat(""));
    let lines = margins.zip(&lines);
    let lines: Vec<String> = lines.map(|(word, line)| format!("{word:<MARGIN$}{line}")).collect();
    lines.join("\n")
}

/// Wraps the text at [`COLUMNS`].
pub(crate) fn wrap(text: &str) -> String {
    wrapped(text.split_whitespace(), COLUMNS).join("\n")
}

/// The text as one word of a command that can be pasted into a shell.
pub(crate) fn shell_word(text: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_./=:,+@".contains(it);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapped_lines_are_indented_below_the_label() {
        let says = "word ".repeat(30);
        let shown = labelled("Expected:", &says);
        let lines: Vec<&str> = shown.lines().collect();
        assert_eq!(lines.len(), 2);
        assert!(lines[0].starts_with("Expected: word word") && lines[0].len() <= COLUMNS);
        assert_eq!(lines[1].find('w'), Some(MARGIN));
        assert_eq!(labelled("Seen:", "n1 leads."), "Seen:     n1 leads.");
    }
}
