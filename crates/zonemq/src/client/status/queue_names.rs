//! Adds the names of unavailable queues to a diagnosis, which the public status of nodes leaves out.

use zonemq_admin::diagnosis::{Diagnosis, GroupDiagnosis};

use super::{SURVEY_TIMEOUT, best_node};
use crate::client::view::View;

/// Only the operator may read the names of queues, so without the root access key the diagnosis has only their number.
pub(crate) async fn add_queue_names(view: &View, diagnosis: &mut Diagnosis) {
    let has_queues = |it: &GroupDiagnosis| it.affected.as_ref().is_some_and(|it| it.queues > 0);
    if !diagnosis.outages().any(has_queues) {
        return;
    }
    let request = async {
        let url = best_node(view).await.ok()?.url("/admin/diagnosis");
        let response = view.client.with_timeout(SURVEY_TIMEOUT).get(&url).await.ok()?;
        response.json::<Diagnosis>().ok()
    };
    let named = request.await.map_or_default(|it| it.groups);
    for (group, named) in diagnosis.groups.iter_mut().zip(named).filter(|(group, _)| has_queues(group)) {
        group.affected = named.affected.or(group.affected.take());
    }
}
