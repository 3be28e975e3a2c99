//! Removes the markup from a cell. Moodle and other learning platforms export answers as HTML.

use zonemq_lessons::script_in_link;

/// `&amp;` is last, so that no text is decoded twice.
const ENTITIES: [(&str, &str); 7] =
    [("&nbsp;", " "), ("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&#039;", "'"), ("&amp;", "&")];

/// The text of a cell, in which an anchor that leads to the sandbox is replaced by its link, and the labels of these anchors.
pub(super) fn text_and_labels(cell: &str) -> (String, String) {
    let [mut text, mut labels] = [String::new(), String::new()];
    let mut is_label = false;
    let mut rest = cell;
    while let Some((before, name, tag, after)) = split_at_tag(rest) {
        let target = if is_label { &mut labels } else { &mut text };
        target.push_str(before);
        // Other tags, such as `<b>`, may stand within a word or a link.
        if ["a", "p", "br", "div", "li", "td"].iter().any(|it| name.eq_ignore_ascii_case(it)) {
            target.push('\n');
        }
        if name.eq_ignore_ascii_case("a") {
            let mut values = tag.split(['"', '\'', ' ']).map(|it| it.trim_prefix("href="));
            let link = values.find(|it| script_in_link(&decoded(it)).is_some());
            text.extend(link.into_iter().flat_map(|it| [it, "\n"]));
            is_label = link.is_some();
        }
        rest = after;
    }
    text.push_str(rest);
    (decoded(&text), decoded(&labels))
}

fn decoded(text: &str) -> String {
    ENTITIES.iter().fold(text.to_owned(), |text, (entity, character)| text.replace(entity, character))
}

/// The text before the first tag, the tag's name, all of the tag, and the text after it. A link or an e-mail address in
/// angle brackets is no tag.
fn split_at_tag(text: &str) -> Option<(&str, &str, &str, &str)> {
    text.match_indices('<').find_map(|(at, _)| {
        let inside = text[at + 1..].trim_prefix('/');
        let (tag, after) = inside.split_at(inside.find(['<', '>'])?);
        let name = tag.split(|it: char| it.is_whitespace() || it == '/').next()?;
        let is_name = name.starts_with(|it: char| it.is_ascii_alphabetic()) && name.chars().all(char::is_alphanumeric);
        is_name.then_some((&text[..at], name, tag, after.strip_prefix('>')?))
    })
}
