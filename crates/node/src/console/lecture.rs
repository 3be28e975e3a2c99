//! All lessons with their recordings as one HTML file, which works without a node and without a network.

use serde_json::json;
use zonemq_lessons::{COURSE, recording};

const FRAME: &str = include_str!("../../page/lecture.html");

const STYLES: [&str; 4] = [
    include_str!("../../../report/page/colours.css"),
    include_str!("../../../report/page/controls.css"),
    include_str!("../../page/console.css"),
    include_str!("../../page/stage.css"),
];

/// Modules of the console, each after those that it imports.
const MODULES: [&str; 10] = [
    include_str!("../../page/elements.js"),
    include_str!("../../page/recording.js"),
    include_str!("../../page/moments.js"),
    include_str!("../../page/stage.js"),
    include_str!("../../page/player.js"),
    include_str!("../../page/question.js"),
    include_str!("../../page/lesson_calls.js"),
    include_str!("../../page/lesson.js"),
    include_str!("../../page/recorded_lesson.js"),
    include_str!("../../page/lecture.js"),
];

/// A module as a part of one script, in which all names are known.
fn joined(module: &str) -> String {
    let mut text = String::new();
    let mut is_import = false;
    for line in module.lines() {
        is_import |= line.starts_with("import ");
        if !is_import {
            text.push_str(line.strip_prefix("export ").unwrap_or(line));
            text.push('\n');
        }
        is_import &= !line.ends_with(';');
    }
    text
}

/// Returns the file.
pub fn lecture_page() -> String {
    let recorded = COURSE.lessons.iter().map(|lesson| {
        let steps = recording(lesson.name).unwrap_or("[]").trim_end();
        format!("{}:{steps}", json!(lesson.name))
    });
    let recorded: Vec<String> = recorded.collect();
    let data = format!(
        "{{\"course\":{},\"recorded\":{{{}}}}}",
        json!(COURSE),
        recorded.join(",")
    );
    let script: String = MODULES.iter().map(|module| joined(module)).collect();
    FRAME
        .replacen("{{style}}", &STYLES.join("\n"), 1)
        // The data cannot end its element.
        .replacen("{{data}}", &data.replace('<', "\\u003c"), 1)
        .replacen("{{script}}", &script, 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn javascript_modules_are_bundled_into_one_script() {
        let module = "import {\n  one,\n} from \"./one.js\";\nimport \"./two.js\";\n\nexport const two = one;\n";
        assert_eq!(joined(module), "\nconst two = one;\n");
    }

    #[test]
    fn no_two_bundled_modules_define_the_same_name() {
        let mut names = Vec::new();
        for line in MODULES.iter().flat_map(|module| module.lines()) {
            let line = line.strip_prefix("export ").unwrap_or(line);
            let line = line.strip_prefix("async ").unwrap_or(line);
            for kind in ["const ", "let ", "function ", "class "] {
                let rest = line.strip_prefix(kind).unwrap_or_default();
                let end = rest.find(|sign: char| !sign.is_alphanumeric() && sign != '_');
                names.extend(end.filter(|end| *end > 0).map(|end| &rest[..end]));
            }
        }
        let count = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), count, "{names:?}");
    }

    #[test]
    fn offline_lecture_page_has_all_lessons_and_is_self_contained() {
        let page = lecture_page();
        for lesson in COURSE.lessons {
            assert!(page.contains(lesson.title), "{}", lesson.name);
        }
        for word in ["{{", "import ", "src=", "href=\"/"] {
            assert!(!page.contains(word), "{word}");
        }
    }
}
