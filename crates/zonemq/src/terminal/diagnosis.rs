//! Prints a diagnosis, for `zonemq status`, `member status`, `peek` and `recover`.

use zonemq_admin::diagnosis::Diagnosis;

use super::output::print_line;
use super::paragraph::for_terminal;

/// The commands in a next step that are for the same cluster.
const COMMANDS_WITH_ENDPOINT: [&str; 3] = ["zonemq recover", "zonemq status", "zonemq member replace"];

/// Prints the groups that do not serve, with their queues, and what to do. Prints nothing if the cluster is healthy.
/// `endpoint` is added to the commands, so that they work as printed.
pub(crate) fn print(diagnosis: &Diagnosis, endpoint: Option<&str>) {
    let description = diagnosis.describe();
    let problems = description.outages.into_iter().chain(description.spread_queues);
    let steps = description.next_steps.into_iter();
    for sentence in problems.chain(steps.map(|step| at_endpoint(&step, endpoint))) {
        print_line!("{}", for_terminal(&sentence));
    }
}

fn at_endpoint(step: &str, endpoint: Option<&str>) -> String {
    let completed = step.split('`').map(|part| match endpoint {
        Some(endpoint) if COMMANDS_WITH_ENDPOINT.iter().any(|it| part.starts_with(it)) => {
            format!("{part} --endpoint {endpoint}")
        }
        _ => part.to_owned(),
    });
    completed.collect::<Vec<_>>().join("`")
}
