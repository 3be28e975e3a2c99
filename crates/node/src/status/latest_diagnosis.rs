//! Caches the latest diagnosis of the cluster (which groups are available), for `/health` and the metrics. A background
//! task renews it, but only while somebody keeps asking for it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use zonemq_admin::diagnosis::Diagnosis;

/// Renewals go on for this long after a request, so that the next scrape or health check need not wait for a
/// silent node.
const RENEWAL_PERIOD: Duration = Duration::from_mins(1);
/// How long a diagnosis is valid: the pause between two renewals, plus the timeout for a silent node, with some margin.
const MAX_AGE: Duration = Duration::from_millis(2_500);

#[derive(Debug, Default)]
pub(crate) struct LatestDiagnosis {
    requested: watch::Sender<Option<Instant>>,
    latest: watch::Sender<Option<(Instant, Arc<Diagnosis>)>>,
}

impl LatestDiagnosis {
    /// Returns a recent diagnosis, and waits up to `wait` for one.
    pub(crate) async fn get(&self, wait: Duration) -> Option<Arc<Diagnosis>> {
        self.requested.send_replace(Some(Instant::now()));
        let mut latest = self.latest.subscribe();
        let recent = latest.wait_for(|it| it.as_ref().is_some_and(|(at, _)| at.elapsed() < MAX_AGE));
        let recent = timeout(wait, recent).await.ok()?.ok()?;
        recent.as_ref().map(|(_, diagnosis)| diagnosis.clone())
    }

    pub(crate) async fn until_wanted(&self) {
        let is_wanted = |at: &Option<Instant>| at.is_some_and(|at| at.elapsed() < RENEWAL_PERIOD);
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.requested.subscribe().wait_for(is_wanted).await;
    }

    /// Ends the renewals until the next request.
    pub(crate) fn end_renewals(&self) {
        self.requested.send_replace(None);
    }

    pub(crate) fn set(&self, diagnosis: Diagnosis) {
        self.latest.send_replace(Some((Instant::now(), Arc::new(diagnosis))));
    }
}
