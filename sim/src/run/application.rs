//! Runs an application that the seed draws: its clients, and the operator's part in it.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::watch;
use zonemq_admin::requests::KeyChange;
use zonemq_keys::{AccessKey, Sealer, Secret};
use zonemq_operator::AdminRequest;
use zonemq_scenario::{Application, Feature};
use zonemq_workload::{ClientPool, Credentials, GUEST_ACCOUNT, Job};

use crate::case::Calls;
use crate::cluster::Cluster;
use crate::cluster::signatures;
use crate::run::spread;
use crate::run::workload::{self, Task};
use crate::world::SimRandom;

/// A queue is empty if nothing arrives for this long: all visibility timeouts and delays are over by then.
pub(crate) const QUIET: Duration = Duration::from_secs(3);

/// The application of a seed. Policies need signatures.
pub(crate) fn draw(seed: u64, has_queue_groups: bool, is_signed: bool) -> Application {
    let cluster_features = [(Feature::Groups, has_queue_groups), (Feature::Policies, is_signed)];
    let cluster_features = cluster_features.into_iter().filter_map(|(it, is_enabled)| is_enabled.then_some(it));
    let cluster_features: BTreeSet<Feature> = cluster_features.collect();
    Application::draw(&cluster_features, &mut SimRandom::new(seed, "application"))
}

/// The clients of an application, and its operators, who stop after the clients' working time `busy`.
pub(crate) fn tasks(
    cluster: &Cluster,
    pool: &ClientPool,
    application: &Application,
    (seed, calls): (u64, Option<&Calls>),
    busy: Duration,
) -> (Vec<Task>, Vec<Task>) {
    let guest = cluster.credentials.clone().map(|root| Credentials {
        key: AccessKey { id: "AKIAGUEST00000000000".to_owned(), secret: Secret::new("the guest's secret".to_owned()) },
        ..root
    });
    let (key_created, has_key) = watch::channel(false);
    let jobs = Job::all_of(application).into_iter().enumerate();
    let clients = jobs.map(|(number, job)| -> Task {
        let mut config = workload::config(cluster, number, seed, calls);
        if let Job::ReceiveAsGuest(_) = job {
            config.credentials.clone_from(&guest);
            let pool = pool.clone();
            let application = application.clone();
            let mut has_key = has_key.clone();
            return Box::pin(async move {
                // Until its creation is acknowledged, the key may be refused like one without permission.
                if has_key.wait_for(|it| *it).await.is_ok() {
                    pool.application_client(&application, config).run(job).await;
                }
            });
        }
        Box::pin(pool.application_client(application, config).run(job))
    });
    let clients = clients.collect();
    let mut operators = Vec::new();
    let queues = application.queues.iter();
    for queue in queues.filter(|it| it.has(Feature::Spread)) {
        let random = SimRandom::new(seed, &format!("spread {}", queue.name));
        // A queue that is spread before its first message has no hand-over.
        let latest = if random.draw(|rng| rand::RngExt::random_bool(rng, 0.4)) { busy / 2 } else { Duration::ZERO };
        let spreading = spread::at_a_random_moment(cluster, &pool.recorder, &queue.name, &random, latest);
        operators.push(workload::at_most(busy, spreading));
    }
    if let Some(Credentials { key, .. }) = guest {
        let sealer = Sealer::of_cluster(&signatures::cluster_key());
        let secret = sealer.seal(&key.id, key.secret.expose().as_bytes(), [0; 12]);
        let create = AdminRequest::change_key(&KeyChange::Create {
            id: key.id,
            user: "guest".to_owned(),
            account: GUEST_ACCOUNT.to_owned(),
            sealed_secret: secret,
            policy: None,
        });
        let creating = workload::operate(cluster, create, SimRandom::new(seed, "guest"));
        operators.push(workload::at_most(busy, async move {
            creating.await;
            key_created.send_replace(true);
        }));
    }
    (clients, operators)
}
