//! Prints a diagnosis, for `zonemq status`, `member status`, `peek` and `recover`.

use zonemq_node::diagnosis::Diagnosis;

use super::output::print_line;
use super::paragraph::for_terminal;

/// Prints the groups that do not serve, with their queues, and what to do. Prints nothing if the cluster is whole.
pub(crate) fn print(diagnosis: &Diagnosis) {
    let description = diagnosis.describe();
    let problems = description.outages.iter().chain(&description.spread_queues);
    for sentence in problems.chain(&description.next_steps) {
        print_line!("{}", for_terminal(sentence));
    }
}
