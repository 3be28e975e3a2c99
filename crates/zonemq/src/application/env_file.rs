//! Parses the file `.env` beside a Procfile. As in foreman and honcho, `$` has no special meaning, so passwords stay as they are.

/// The variables in their order, or the number of a wrong line with the reason. The reason never quotes the line, which may
/// hold a secret.
pub(super) fn parse(text: &str) -> Result<Vec<(String, String)>, (usize, &'static str)> {
    let mut variables = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let wrong = |why| (text[..text.len() - rest.len()].matches('\n').count() + 1, why);
        let (line, next_lines) = rest.split_once('\n').unwrap_or((rest, ""));
        if line.starts_with('#') {
            rest = next_lines.trim_start();
            continue;
        }
        let (before, written) = line.split_once('=').ok_or_else(|| wrong("expected NAME=VALUE"))?;
        let name = before.trim_prefix("export ").trim();
        if name.is_empty() || name.contains(|it: char| it.is_whitespace() || it.is_control()) {
            return Err(wrong("expected NAME=VALUE"));
        }
        // A value in quotes can have several lines.
        let (value, after) = match quoted(&rest[line.len() - written.trim_start().len()..]) {
            Some(closed) => closed.ok_or_else(|| wrong("the quotes do not enclose the whole value"))?,
            None => (without_comment(written).trim().to_owned(), next_lines),
        };
        if value.contains('\0') {
            return Err(wrong("a value cannot contain a null character"));
        }
        variables.push((name.to_owned(), value));
        rest = after.trim_start();
    }
    Ok(variables)
}

/// `None` unless the text begins with a quote. Otherwise the value and the lines after it, unless the quotes are wrong.
#[expect(clippy::option_option, reason = "no quotes, wrong quotes, or a value")]
fn quoted(text: &str) -> Option<Option<(String, &str)>> {
    let mut characters = text.chars();
    let quote = characters.next().filter(|it| ['"', '\''].contains(it))?;
    let mut value = String::new();
    while let Some(character) = characters.next() {
        match character {
            _ if character == quote => {
                let after = characters.as_str();
                let (line, next_lines) = after.split_once('\n').unwrap_or((after, ""));
                return Some(without_comment(line).trim().is_empty().then_some((value, next_lines)));
            }
            '\\' if quote == '"' => match characters.next() {
                Some('n') => value.push('\n'),
                Some(escaped @ ('"' | '\\' | '$')) => value.push(escaped),
                other => value.extend(['\\'].into_iter().chain(other)),
            },
            _ => value.push(character),
        }
    }
    Some(None)
}

/// A `#` begins a comment only after a space, so that it can be part of a password or a URL.
fn without_comment(text: &str) -> &str {
    let mut marks = text.match_indices('#').map(|(at, _)| &text[..at]);
    marks.find(|before| before.ends_with([' ', '\t'])).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_as_foreman_and_shells_write_them() {
        for (text, value) in [
            ("A=b c", "b c"),
            ("# note\n\n  export A = b  # note", "b"),
            ("A=pa$$#word", "pa$$#word"),
            ("A=", ""),
            ("A= # none", ""),
            ("A='b \\n # c' # note", "b \\n # c"),
            ("A=\"b\\n\\\"c\nd\"", "b\n\"c\nd"),
        ] {
            let expected = vec![("A".to_owned(), value.to_owned()), ("Z".to_owned(), "z".to_owned())];
            assert_eq!(parse(&format!("{text}\nZ=z")), Ok(expected), "{text}");
        }
    }

    #[test]
    fn wrong_line_is_named_by_its_number() {
        for wrong in ["secret", "=b", "A B=c", "A='b", "A=\"b\"c"] {
            assert_eq!(parse(&format!("Z=z\n\n{wrong}\n")).map_err(|(line, _)| line), Err(3), "{wrong}");
        }
    }
}
