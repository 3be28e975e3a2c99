//! `zonemq learn --lecture`: writes lessons with their recordings to one file for the browser.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use serde_json::{Value, json};
use zonemq_lessons::{Course, Story, recording};

use crate::failure::Failure;
use crate::files::report_file;
use crate::lab::play::Script;
use crate::terminal::output::print_line;

/// Writes the named lessons, or all bundled ones. The simulator records those that are files.
pub(super) async fn write(path: &Path, names: &[String]) -> Result<(), Failure> {
    report_file::check_output(path, names).map_err(|refusal| {
        let example = "as in `zonemq learn LESSON --lecture lecture.html`";
        Failure::Usage(format!("{refusal}, {example}"))
    })?;
    let page = if names.is_empty() { zonemq_console::lecture_page() } else { page_of(names).await? };
    report_file::write(path, &page)?;
    print_line!("Open {} in a browser. It needs no network.", path.display());
    Ok(())
}

async fn page_of(names: &[String]) -> Result<String, Failure> {
    let mut lessons = Vec::new();
    let mut recorded = BTreeMap::new();
    for name in names {
        let script = Script::read(name)?;
        let (steps, without) = match zonemq_lessons::named(name) {
            Some(_) => {
                let bundled = |name: &str| recording(name).map(str::to_owned);
                (bundled(name), bundled(&format!("{name}-without")))
            }
            None => record(name, &script).await?,
        };
        let lesson_name = &script.lesson.name;
        for (key, json) in [(lesson_name.clone(), steps), (format!("{lesson_name}-without"), without)] {
            if recorded.insert(key, json).is_some() {
                return Err(Failure::Usage(format!("the name of {name} clashes with another lesson: rename its file")));
            }
        }
        lessons.push(script.lesson);
    }
    Ok(zonemq_console::lecture_of(&Course::of(lessons), |name| recorded.get(name).cloned().flatten()))
}

/// The steps of a lesson and the story of its contrast, as JSON. Fails if it does not show what it says.
async fn record(file: &str, script: &Script) -> Result<(Option<String>, Option<String>), Failure> {
    let invalid = |problem: String| Failure::Usage(format!("{file}: {problem}"));
    let read = |json: &str| serde_json::from_str::<Story<Value>>(json).context("the simulator is of another release");
    if script.lesson.steps.is_empty() {
        return Err(invalid("a lesson needs at least one [[step]]".to_owned()));
    }
    let story = read(&script.record(None).await?)?;
    if let Some((number, seen)) = story.first_miss() {
        return Err(invalid(format!("step {number} does not have the result of its `expect`: {seen}")));
    }
    let mut without = None;
    if let Some(contrast) = &script.lesson.contrast {
        let json = script.record(Some(contrast.without)).await?;
        if read(&json)?.broken.is_empty() || !story.broken.is_empty() {
            let rule = contrast.without.name();
            return Err(invalid(format!(
                "its [contrast] needs steps that break a guarantee only without {rule}: try them with `zonemq sandbox {file}`"
            )));
        }
        without = Some(json);
    }
    Ok((Some(json!(story.steps).to_string()), without))
}
