//! Pages that are one HTML file and work without a node: lessons with their recordings, and the sandbox.

use serde_json::json;
use zonemq_lessons::{Course, recording};

macro_rules! files {
    ($($name:literal)+) => { [$(include_str!(concat!("../page/", $name))),+] };
}

const STYLES: [&str; 5] = files!("../../report/page/colours.css" "../../report/page/controls.css" "console.css" "stage.css" "lesson.css");
/// The modules of the player, each after those that it imports.
const PLAYER: [&str; 11] = files! {
    "elements.js" "recording.js" "moments.js" "log_grid.js" "stage.js" "queue_story.js" "queue_stage.js" "player.js"
    "lesson_calls.js" "recorded_lesson.js" "verdict.js"
};
const LECTURE: [&str; 4] = files!("question.js" "contrast.js" "lesson.js" "lecture.js");
const SANDBOX: [&str; 2] = files!("script.js" "sandbox.js");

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

fn page(frame: &str, modules: &[&str], data: &str) -> String {
    let script: String = PLAYER
        .iter()
        .chain(modules)
        .map(|module| joined(module))
        .collect();
    // The data comes last, because it may contain anything. It cannot end its element.
    frame
        .replacen("{{style}}", &STYLES.join("\n"), 1)
        .replacen("{{script}}", &script, 1)
        .replacen("{{data}}", &data.replace('<', "\\u003c"), 1)
}

/// The lecture file of the bundled lessons.
pub fn lecture_page() -> String {
    lecture_of(&Course::bundled(), |name| {
        recording(name).map(str::to_owned)
    })
}

/// The lecture file of a course. `recording` returns JSON, like [`zonemq_lessons::recording`].
pub fn lecture_of(course: &Course, recording: impl Fn(&str) -> Option<String>) -> String {
    let names = course
        .lessons
        .iter()
        .flat_map(|lesson| [lesson.name.clone(), format!("{}-without", lesson.name)]);
    let recorded = names.filter_map(|name| Some(format!("{}:{}", json!(name), recording(&name)?)));
    let recorded = recorded.collect::<Vec<_>>().join(",");
    let data = format!(
        "{{\"course\":{},\"recorded\":{{{recorded}}}}}",
        json!(course)
    );
    page(include_str!("../page/lecture.html"), &LECTURE, &data)
}

/// The page of `zonemq sandbox`, which begins with this script.
pub fn sandbox_page(script: &str) -> String {
    let data = json!({ "course": Course::of(Vec::new()), "script": script });
    page(
        include_str!("../page/sandbox.html"),
        &SANDBOX,
        &data.to_string(),
    )
}
