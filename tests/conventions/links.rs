//! Links in Markdown files lead to files and headings that exist.

use std::collections::BTreeSet;
use std::fs;

/// The text without its fenced blocks of code.
fn prose(text: &str) -> String {
    let mut in_code = false;
    let mut prose = String::new();
    for line in text.lines() {
        if line.trim_start().starts_with("```") {
            in_code = !in_code;
        } else if !in_code {
            prose.push_str(line);
            prose.push('\n');
        }
    }
    prose
}

/// The relative links of a text.
fn links(text: &str) -> Vec<String> {
    // What stands between backticks is code.
    let without_code: String = prose(text).split('`').step_by(2).collect();
    without_code
        .split("](")
        .skip(1)
        .filter_map(|rest| rest.split([')', ' ']).next())
        .filter(|target| !target.contains("://") && !target.starts_with("mailto:"))
        .map(str::to_owned)
        .collect()
}

/// The names to which links with `#` may lead: GitHub makes one of each heading, and others are written as `<a id="…">`.
fn anchors(text: &str) -> BTreeSet<String> {
    let prose = prose(text);
    let written = prose.split("<a id=\"").skip(1);
    let mut anchors: BTreeSet<String> = written.filter_map(|rest| rest.split('"').next()).map(str::to_owned).collect();
    for line in prose.lines().filter(|line| line.starts_with('#')) {
        let heading = line.trim_start_matches('#').trim().to_lowercase();
        let name: String = heading
            .chars()
            .filter(|&letter| letter.is_alphanumeric() || " -_".contains(letter))
            .map(|letter| if letter == ' ' { '-' } else { letter })
            .collect();
        // Headings with the same words are numbered.
        let numbered = (1..).map(|number| format!("{name}-{number}"));
        let free = std::iter::once(name.clone()).chain(numbered).find(|name| !anchors.contains(name));
        anchors.extend(free);
    }
    anchors
}

#[test]
fn links_in_markdown_files_lead_to_files_and_headings_that_exist() {
    let root = crate::root();
    let mut broken = Vec::new();
    for file in crate::files(root, "md") {
        let text = fs::read_to_string(&file).expect("a readable page");
        for link in links(&text) {
            let (path, anchor) = link.split_once('#').unwrap_or((&link, ""));
            let target = match path {
                "" => file.clone(),
                path => file.with_file_name(path),
            };
            let leads_somewhere = if anchor.is_empty() {
                target.exists()
            } else {
                fs::read_to_string(&target).is_ok_and(|text| anchors(&text).contains(anchor))
            };
            if !leads_somewhere {
                let file = file.strip_prefix(root).unwrap_or(&file);
                broken.push(format!("{}: {link}", file.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken links:\n  {}", broken.join("\n  "));
}

#[test]
fn heading_anchors_follow_the_rules_of_github() {
    let text = "# Who, `when` & snake_case?\n<a id=\"old\"></a>\n## Same\n```\n# code\n```\n## Same\n";
    let expected = ["old", "same", "same-1", "who-when--snake_case"];
    assert_eq!(anchors(text), expected.map(str::to_owned).into());
}

#[test]
fn link_check_ignores_code_and_external_links() {
    let text = "[a](b.md#c) `[x](y)` [web](https://example.com) [`code`](#d \"title\")\n```\n[x](y)\n```\n";
    assert_eq!(links(text), ["b.md#c", "#d"]);
}
