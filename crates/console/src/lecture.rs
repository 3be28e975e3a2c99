//! Pages that are one HTML file and work without a node: lessons with their recordings, and the sandbox.

use serde_json::{Value, json};
use zonemq_lessons::{BUNDLED, Course, EXERCISES, Exercise, Rule, recording};

macro_rules! files {
    ($($name:literal)+) => { [$(include_str!(concat!("../page/", $name))),+] };
}

const STYLES: [&str; 5] =
    files!("../../report/page/colours.css" "../../report/page/controls.css" "console.css" "stage.css" "lesson.css");
/// The modules that play lessons, each after those that it imports.
const PLAYER: [&str; 18] = files! {
    "elements.js" "recording.js" "explanations.js" "moments.js" "log_grid.js" "stage_layout.js" "stage.js"
    "queue_story.js" "queue_stage.js" "details_panel.js" "player.js" "lesson_calls.js" "recorded_lesson.js" "verdict.js"
    "question.js" "contrast.js" "lesson.js" "course.js"
};
const LECTURE: [&str; 1] = files!("lecture.js");
const SANDBOX: [&str; 7] = files! {
    "sandbox/script.js" "sandbox/simulator.js" "sandbox/actions.js" "sandbox/targets.js" "sandbox/written_rule.js"
    "sandbox/sandbox.js" "sandbox/views.js"
};

/// Removes the imports and exports of a module, so that it can be joined with others into one script.
fn strip_imports_and_exports(module: &str) -> String {
    let mut text = String::new();
    let mut is_import = false;
    for line in module.lines() {
        is_import |= line.starts_with("import ");
        if !is_import {
            text.push_str(line.trim_prefix("export "));
            text.push('\n');
        }
        is_import &= !line.ends_with(';');
    }
    text
}

/// Fills in an HTML template. `recorded` is the JSON of the recordings, and `data` holds the page's other data.
fn page(template: &str, modules: &[&str], recorded: &str, data: &Value) -> String {
    let data = format!("[{data},{recorded}]");
    let script: String = PLAYER.iter().chain(modules).map(|module| strip_imports_and_exports(module)).collect();
    // The data is inserted last, because it may contain the other placeholders. `<` is escaped, so that the data cannot
    // close its `script` element.
    template.replacen("{{style}}", &STYLES.join("\n"), 1).replacen("{{script}}", &script, 1).replacen(
        "{{data}}",
        &data.replace('<', "\\u003c"),
        1,
    )
}

/// The lecture file of the bundled lessons.
pub fn lecture_page() -> String {
    lecture_of(&Course::bundled(), bundled_recording)
}

fn bundled_recording(name: &str) -> Option<String> {
    recording(name).map(str::to_owned)
}

/// The recordings of a course as a JSON object.
fn recordings(course: &Course, recording: impl Fn(&str) -> Option<String>) -> String {
    let names = course.lessons.iter().flat_map(|lesson| [lesson.name.clone(), format!("{}-without", lesson.name)]);
    let recorded = names.filter_map(|name| Some(format!("{}:{}", json!(name), recording(&name)?)));
    format!("{{{}}}", recorded.collect::<Vec<_>>().join(","))
}

/// The lecture file of a course. `recording` returns JSON, like [`zonemq_lessons::recording`].
pub fn lecture_of(course: &Course, recording: impl Fn(&str) -> Option<String>) -> String {
    let template = include_str!("../page/lecture.html");
    page(template, &LECTURE, &recordings(course, recording), &json!({ "course": course }))
}

/// The page of `zonemq sandbox`, which begins with this script. It also has the bundled lessons and exercises.
pub fn sandbox_page(script: &str) -> String {
    let course = Course::bundled();
    let exercises: Vec<Exercise> = EXERCISES.iter().filter_map(|(name, _)| Exercise::named(name)).collect();
    let data =
        json!({ "course": course, "files": BUNDLED, "exercises": exercises, "rules": Rule::ALL, "script": script });
    let template = include_str!("../page/sandbox/sandbox.html");
    page(template, &SANDBOX, &recordings(&course, bundled_recording), &data)
}
