//! `/console`: the page of the console. All of its files are compiled into the program, and it loads nothing else.

use axum::extract::Path;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};

use crate::lecture::lecture_page;

/// The name of the file with the recorded lessons, which works without a node.
const LECTURE: &str = "lecture.html";
/// The content security policy. The browser runs only scripts of this node, never the content of a message.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
                      connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; \
                      frame-ancestors 'none'";

const HTML: &str = include_str!("../page/console.html");

/// Pairs each name with the file of that name in `page/`. The styles of colours and controls are shared with reports.
macro_rules! parts {
    ($($name:literal)+) => {
        &[
            ("colours.css", include_str!("../../report/page/colours.css")),
            ("controls.css", include_str!("../../report/page/controls.css")),
            $(($name, include_str!(concat!("../page/", $name))),)+
        ]
    };
}

/// Names and contents of the files that the page refers to.
const PARTS: &[(&str, &str)] = parts! {
    "actions.js" "acts.js" "breaking.js" "chart.js" "checks.js" "classroom.js" "cluster.css" "cluster.js" "cluster_view.js"
    "console.css" "contrast.js" "controls.js" "details_panel.js" "diagnosis.js" "elements.js" "explanations.js"
    "fault_history.js" "functions.js" "group_view.js" "groups.js" "icon.svg" "lab.js"
    "lab_faults.js" "learn.js" "lesson.css" "lesson.js" "lesson_calls.js" "live_lesson.js" "load.js" "load_chart.js" "log.js" "log_grid.js"
    "main.js" "map.js" "message.js" "message_actions.js" "message_fields.js" "messages.js" "moments.js" "outlook.js" "overview.js"
    "player.js" "present.js" "publish.js" "question.js" "queue.js" "queue_address.js" "queue_stage.js" "queue_story.js" "queues.css" "queues.js"
    "recorded_lesson.js" "recording.js" "redrive.js" "replay.js" "requests.js" "scratch_queues.js" "session.js" "settings.js"
    "sqs.js" "stage.css" "stage.js" "stage_layout.js" "terms.js" "times.js" "topics.js" "verdict.js"
};

/// `GET /console`
pub(crate) async fn page() -> Response {
    file_response("text/html; charset=utf-8", HTML)
}

/// `GET /console/{part}`
pub(crate) async fn part(Path(name): Path<String>) -> Response {
    // The recorded steps of a lesson.
    let recorded = name.strip_suffix(".json").and_then(zonemq_lessons::recording);
    if let Some(steps) = recorded {
        return file_response("application/json", steps);
    }
    if name == LECTURE {
        let mut file = file_response("text/html; charset=utf-8", lecture_page());
        let disposition = HeaderValue::from_static("attachment; filename=\"lecture.html\"");
        file.headers_mut().insert(header::CONTENT_DISPOSITION, disposition);
        return file;
    }
    let Some((name, text)) = PARTS.iter().find(|(known, _)| *known == name) else {
        return (StatusCode::NOT_FOUND, "the console has no such file\n").into_response();
    };
    let content_type = match name.rsplit_once('.') {
        Some((_, "svg")) => "image/svg+xml",
        Some((_, "css")) => "text/css; charset=utf-8",
        _ => "text/javascript; charset=utf-8",
    };
    file_response(content_type, *text)
}

fn file_response(content_type: &'static str, text: impl IntoResponse) -> Response {
    let headers = [
        (header::CONTENT_TYPE, content_type),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-cache"),
    ];
    (headers, text).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_files_that_the_console_page_refers_to_exist() {
        let texts = PARTS.iter().map(|(_, text)| *text).chain([HTML]);
        for text in texts {
            for quoted in text.split('"').skip(1).step_by(2) {
                let path = quoted.strip_prefix("/console/").or(quoted.strip_prefix("./"));
                if let Some(name) = path
                    && name.contains('.')
                    && name != LECTURE
                {
                    assert!(PARTS.iter().any(|(known, _)| *known == name), "{name}");
                }
            }
        }
    }

    #[test]
    fn console_scripts_never_insert_data_as_html() {
        for (name, text) in PARTS {
            for word in ["innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval("] {
                assert!(!text.contains(word), "{name}: {word}");
            }
        }
    }
}
