//! Colors for output in a terminal. Other output, and output with `NO_COLOR`, has none.

use std::fmt::Write;

use console::{Color, Style, colors_enabled};

/// Role of a leader that has no connection to a majority.
pub(crate) const WITHOUT_MAJORITY: &str = "leader without majority";

/// Words that are coloured in tables if they fill a cell.
const WORDS: [(&str, Color); 9] = [
    (WITHOUT_MAJORITY, Color::Red),
    ("leader", Color::Green),
    ("follower", Color::Cyan),
    ("learner", Color::Cyan),
    ("candidate", Color::Yellow),
    ("no answer", Color::Red),
    ("down", Color::Red),
    ("✓", Color::Green),
    ("✗", Color::Red),
];

/// Escapes a text, and colours its words if the output supports it.
pub(crate) fn styled(text: &str) -> String {
    let text = escaped(text);
    if colors_enabled() { colored(&text) } else { text }
}

/// Writes characters that control the terminal as JSON does, so that a text in JSON keeps its meaning.
pub(crate) fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for (at, character) in text.char_indices() {
        let is_control_character = match character {
            '\n' | '\t' => false,
            '\r' => !text[at..].starts_with("\r\n"),
            // These change the direction of text.
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => true,
            other => other.is_control(),
        };
        if is_control_character {
            // Writing to a string cannot fail.
            let _ = write!(escaped, "\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Tables are laid out before they are coloured, so that escape codes do not affect the layout.
fn colored(text: &str) -> String {
    let mut styled = text.to_owned();
    for (word, colour) in WORDS {
        let padded_word = format!(" {word} ");
        if styled.contains(&padded_word) {
            let style = Style::new().fg(colour).force_styling(true);
            styled = styled.replace(&padded_word, &format!(" {} ", style.apply_to(word)));
        }
    }
    styled
}

/// Untrusted text as a single line of limited length, without characters that control the terminal.
pub(crate) fn one_line(text: &str, max_chars: usize) -> String {
    let printable = |character: char| match character {
        '\n' => '⏎',
        '\t' => ' ',
        // These change the direction of text, or are invisible.
        '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' => '·',
        other if other.is_control() => '·',
        other => other,
    };
    let mut line: String = text.chars().take(max_chars).map(printable).collect();
    if text.chars().nth(max_chars).is_some() {
        line.push('…');
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_are_colored() {
        assert_eq!(colored("│ leader │ leaders │"), "│ \u{1b}[32mleader\u{1b}[0m │ leaders │");
        assert_eq!(colored(&format!("│ {WITHOUT_MAJORITY} │")), "│ \u{1b}[31mleader without majority\u{1b}[0m │");
        assert_eq!(colored("nothing"), "nothing");
    }

    #[test]
    fn escaped_text_has_no_control_characters_and_json_keeps_its_meaning() {
        assert_eq!(escaped("\u{1b}[2J\r\tä\r\n"), "\\u001b[2J\\u000d\tä\r\n");
        let body = serde_json::Value::from("\\\u{9b}\u{7f}\u{202e}");
        let json = escaped(&body.to_string());
        assert!(json.is_ascii(), "{json}");
        assert_eq!(json.parse::<serde_json::Value>().expect("JSON"), body);
    }

    #[test]
    fn message_body_cannot_inject_terminal_escape_sequences() {
        assert_eq!(one_line("a\u{1b}[2Jb\nc\u{202e}d", 20), "a·[2Jb⏎c·d");
        assert_eq!(one_line("abcdef", 3), "abc…");
        assert_eq!(one_line("abc", 3), "abc");
    }
}
