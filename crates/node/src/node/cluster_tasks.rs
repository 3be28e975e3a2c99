//! Starts the background tasks that watch the cluster.

use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::config::NodeConfig;
use crate::contexts::Contexts;
use crate::membership::rules_upgrade::RulesUpgrade;
use crate::membership::{address_reset, reconciler};
use crate::placement::planner;
use crate::secrets::cluster_secrets;
use crate::setup::hints;
use crate::spread::{readings, repair};
use crate::status::survey;
use crate::webhooks::workers;

pub(super) fn start(node: &Contexts, settled: watch::Sender<bool>, background: &mut JoinSet<()>) {
    let membership = &node.membership;
    let dispatcher = &node.membership.dispatcher;
    background.spawn(rules_upgrade(&membership.config, settled).run(membership.clone()));
    background.spawn(reconciler::run(membership.clone()));
    background.spawn(address_reset::run(membership.clone()));
    background.spawn(planner::run(node.placement.clone()));
    background.spawn(survey::run(node.status.clone()));
    background.spawn(readings::run(dispatcher.clone()));
    background.spawn(repair::run(dispatcher.clone()));
    background.spawn(hints::run(dispatcher.clone()));

    background.spawn(workers::run(node.webhooks.clone()));
    background.spawn(cluster_secrets::wrap_for_all_keys(node.secrets.clone()));
}

fn rules_upgrade(config: &NodeConfig, settled: watch::Sender<bool>) -> RulesUpgrade {
    RulesUpgrade { me: config.id, build: config.build.clone(), raise_after: config.raise_rules_after, settled }
}
