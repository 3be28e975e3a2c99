//! Plans a fault: which nodes and copies of the application a command means, and what happens to them.

use std::collections::BTreeSet;

use zonemq_admin::prediction::{ClusterView, ProcessState, names};
use zonemq_faults::chaos::Rule;
use zonemq_faults::{ClientRule, DiskRule, Effect, LinkRule, Passage};
use zonemq_scenario::{Links, Member, Members, Target};

use super::args::{Injection, Slowdown};
use super::copies;
use super::sides::Sides;
use crate::client::chaos;
use crate::failure::Failure;
use crate::local::stopped_nodes::PlacedCopy;
use crate::options::DurationArg;

/// The description of a fault has a limited length.
const MAX_NAMED_COPIES: usize = 8;

#[derive(Clone, Debug)]
pub(super) struct Plan {
    /// Description, with the affected nodes.
    pub(super) description: String,
    pub(super) action: Action,
    /// The copies of the application that the action hits too.
    pub(super) copies: Vec<String>,
}

impl Plan {
    fn new(description: String, action: Action) -> Plan {
        Plan { description, action, copies: Vec::new() }
    }

    /// Applies a rule of links to the copies in these zones too.
    fn with_copies_in(mut self, zones: &BTreeSet<String>, rule: LinkRule, all: &[PlacedCopy]) -> Plan {
        if let Action::Inject(effects) = &mut self.action {
            let (more, names) = copies::on_their_way(zones, rule, all);
            effects.extend(more);
            self.copies = names;
        }
        self
    }

    /// The description, with the copies.
    pub(super) fn words(&self) -> String {
        let copies = match self.copies.len() {
            0 => return self.description.clone(),
            1..=MAX_NAMED_COPIES => self.copies.join(", "),
            count => format!("{count} processes"),
        };
        match self.action.nodes()[..] {
            [] if self.description.ends_with(&format!(" {copies}")) => self.description.clone(),
            [] => format!("{} ({copies})", self.description),
            _ => format!("{} with {copies}", self.description),
        }
    }

    /// What the copies are expected to meet, if the action hits any.
    pub(super) fn expected_of_copies(&self) -> Option<String> {
        let copies = self.copies.join(", ");
        let sentence = match &self.action {
            Action::Kill(_) => format!(
                "Killed until the fault ends: {copies}. Messages that were received and not deleted return after their \
                 visibility timeout."
            ),
            Action::Pause(_) => format!(
                "Paused until the fault ends: {copies}. After the visibility timeout, other receivers get their messages too."
            ),
            Action::Resume(_) => format!("Resumed: {copies}."),
            Action::Restart(_) => format!("Restarted: {copies}."),
            Action::Inject(_) => format!(
                "The requests of {copies} meet the fault on their way to the queues. Their other connections, such as to \
                 their database, do not."
            ),
        };
        (!self.copies.is_empty()).then_some(sentence)
    }

    fn with_detail(mut self, detail: &str) -> Plan {
        self.description += detail;
        self
    }
}

/// The action of a fault, with the nodes that it affects.
#[derive(Clone, Debug)]
pub(super) enum Action {
    /// Effects that the nodes apply themselves.
    Inject(Vec<Effect>),
    /// Signals to processes.
    Pause(Vec<u64>),
    Kill(Vec<u64>),
    Resume(Vec<u64>),
    Restart(Vec<u64>),
}

impl Action {
    /// The state of the cluster afterwards.
    pub(super) fn after(&self, before: &ClusterView) -> ClusterView {
        match self {
            Action::Inject(effects) => before.with_effects(effects),
            Action::Pause(nodes) => before.with_state(nodes, ProcessState::Paused),
            Action::Kill(nodes) => before.with_state(nodes, ProcessState::Down),
            Action::Resume(nodes) | Action::Restart(nodes) => before.with_state(nodes, ProcessState::Running),
        }
    }

    /// The affected nodes, ordered by id.
    pub(super) fn nodes(&self) -> Vec<u64> {
        let mut nodes = match self {
            Action::Inject(effects) => effects.iter().flat_map(nodes_of_effect).collect(),
            Action::Pause(nodes) | Action::Kill(nodes) | Action::Resume(nodes) | Action::Restart(nodes) => {
                nodes.clone()
            }
        };
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// Makes the links that this action cuts drop their packets instead of holding or rejecting them.
    pub(super) fn drop_held_packets(&mut self) {
        let Action::Inject(effects) = self else {
            return;
        };
        let passages = effects.iter_mut().flat_map(|effect| match effect {
            Effect::Link { rule, .. } => vec![&mut rule.passage],
            Effect::Clients { rule, .. } => vec![&mut rule.requests, &mut rule.answers],
            Effect::Disk { .. } | Effect::Chaos(_) | Effect::Service { .. } | Effect::Copies { .. } => Vec::new(),
        });
        for passage in passages {
            *passage = match *passage {
                Passage::Held => Passage::Swallowed,
                Passage::Refused => Passage::Dropped,
                other => other,
            };
        }
    }

    /// Nodes that hand over leadership before they stop.
    pub(super) fn restarted(&self) -> &[u64] {
        match self {
            Action::Restart(nodes) => nodes,
            _ => &[],
        }
    }
}

fn nodes_of_effect(effect: &Effect) -> Vec<u64> {
    match *effect {
        Effect::Link { from, to, .. } => vec![from, to],
        Effect::Disk { node, .. } | Effect::Clients { node, .. } => vec![node],
        Effect::Chaos(_) | Effect::Service { .. } | Effect::Copies { .. } => Vec::new(),
    }
}

/// Plans a fault for the current state of the cluster. Descriptions are part of the JSON output, so they begin with
/// the same word whichever name of the fault was used.
pub(super) fn plan(fault: &Injection, members: &Members, copies: &[PlacedCopy]) -> Result<Plan, Failure> {
    let on_links = |verb: &str, links: &Links, rule: LinkRule| -> Result<Plan, Failure> {
        let plan = Plan::new(format!("{verb} {links}"), link_action(&links.resolve(members)?, rule));
        let zones = match links {
            Links::Of(target) if !rule.passage.is_open() => cut_off_zones(target, members)?,
            Links::Of(target) if rule.latency_millis + rule.jitter_millis > 0 => copies::zones(target, members)?,
            _ => BTreeSet::new(),
        };
        Ok(plan.with_copies_in(&zones, rule, copies))
    };
    let cut = LinkRule::passing(Passage::Held);
    let on_each = |verb: &str, target: &Target, effect: &dyn Fn(u64) -> Effect| {
        let inject = |nodes: Vec<u64>| Action::Inject(nodes.into_iter().map(effect).collect());
        on_nodes(verb, target, members, inject)
    };
    let on_disks = |verb, target, rule| on_each(verb, target, &|node| Effect::Disk { node, rule });
    let on_clients = |verb, target, requests, answers| {
        let rule = ClientRule { requests, answers };
        on_each(verb, target, &|node| Effect::Clients { node, rule })
    };
    let mut disk = DiskRule::default();
    match fault {
        Injection::Pause { target } => on_processes("pause", target, members, copies, Action::Pause),
        Injection::Kill { target } => on_processes("kill", target, members, copies, Action::Kill),
        Injection::StopWorkers { target } => stop_workers(target, members, copies),
        Injection::Partition { sides } => {
            let text = sides.join("|");
            let sides: Sides = text.parse().map_err(Failure::Usage)?;
            let nodes = sides.resolve(members)?;
            let zones =
                if sides.are_zones() { copies::zones_without_majority(&nodes, members) } else { BTreeSet::new() };
            Ok(Plan::new(format!("partition {text}"), between_sides(&nodes)).with_copies_in(&zones, cut, copies))
        }
        Injection::Isolate { target: Links::Of(target) } => {
            Ok(isolate(target, members)?.with_copies_in(&cut_off_zones(target, members)?, cut, copies))
        }
        Injection::Isolate { target: links } | Injection::Cut { links } => on_links("cut", links, cut),
        Injection::HalfOpen { links } => on_links("half-open", links, LinkRule::passing(Passage::Swallowed)),
        Injection::Refuse { links } => on_links("refuse", links, LinkRule::passing(Passage::Refused)),
        Injection::Slow { links, slowdown } => {
            Ok(on_links("slow", links, slow_rule(*slowdown))?.with_detail(&describe_slowdown(*slowdown)))
        }
        Injection::SlowDisk { target, fsync } => {
            disk.fsync_millis = millis(*fsync);
            Ok(on_disks("slow-disk", target, disk)?.with_detail(&format!(" by {fsync}")))
        }
        Injection::ThrottledDisk { target, bytes_per_second } => {
            disk.bytes_per_second = Some(*bytes_per_second);
            let detail = format!(" to {bytes_per_second} bytes/s");
            Ok(on_disks("throttle-disk", target, disk)?.with_detail(&detail))
        }
        Injection::DiskFull { target } => {
            disk.is_full = true;
            on_disks("full-disk", target, disk)
        }
        Injection::CutClients { target } => on_clients("clients-only", target, Passage::Held, Passage::Held),
        Injection::LoseResponses { target } => on_clients("lose-responses", target, Passage::Open, Passage::Swallowed),
        Injection::FailService { service, share } => Ok(Plan::new(
            format!("fail-service {service}, {}% of the calls", (share * 1e4).round() / 100.0),
            Action::Inject(vec![Effect::Service { service: service.clone(), share: *share }]),
        )),
        Injection::Chaos { behaviour, name } => {
            let (description, effects) = chaos::fault(Rule { queue: name.clone(), ..Rule::everywhere(*behaviour) });
            Ok(Plan::new(description, Action::Inject(effects)))
        }
    }
}

/// Plans an action on the processes of a target: its nodes, the copies that it names, and those in its zones.
pub(super) fn on_processes(
    verb: &str,
    target: &Target,
    members: &Members,
    all: &[PlacedCopy],
    action: impl FnOnce(Vec<u64>) -> Action,
) -> Result<Plan, Failure> {
    let copies = copies::of_target(target, members, all)?;
    let nodes: Vec<Target> =
        target.parts().into_iter().filter(|it| !matches!(it, Target::Process(_))).cloned().collect();
    let plan = if nodes.is_empty() {
        Plan::new(format!("{verb} {target}"), action(Vec::new()))
    } else {
        on_nodes(verb, &Target::List(nodes), members, action)?
    };
    Ok(Plan { copies, ..plan })
}

fn stop_workers(target: &Target, members: &Members, all: &[PlacedCopy]) -> Result<Plan, Failure> {
    let copies = match target {
        Target::All => all.iter().map(|it| it.name.clone()).collect(),
        zones if zones.parts().into_iter().all(Target::is_zone) => copies::of_target(zones, members, all)?,
        _ => {
            return Err(Failure::Usage(format!(
                "stop-workers cannot happen to {target}: use all, or zones such as zone:a"
            )));
        }
    };
    if copies.is_empty() {
        return Err(Failure::Usage(format!("no process of --procfile runs in {target}")));
    }
    Ok(Plan { copies, ..Plan::new(format!("stop-workers {target}"), Action::Kill(Vec::new())) })
}

/// The zones whose copies lose the queues if a target of zones is disconnected from the rest.
fn cut_off_zones(target: &Target, members: &Members) -> Result<BTreeSet<String>, Failure> {
    if !target.parts().into_iter().all(Target::is_zone) {
        return Ok(BTreeSet::new());
    }
    let inside = target.resolve(members)?;
    let outside = members.ids().filter(|id| !inside.contains(id)).collect();
    Ok(copies::zones_without_majority(&[inside, outside], members))
}

/// Plans an action on the nodes of a target. The description names them, as in `kill leader (n2)`, unless the target
/// consists of their names.
fn on_nodes(
    verb: &str,
    target: &Target,
    members: &Members,
    action: impl FnOnce(Vec<u64>) -> Action,
) -> Result<Plan, Failure> {
    let nodes = target.resolve(members)?;
    let description = if target.to_string().replace(',', ", ") == names(&nodes) {
        format!("{verb} {target}")
    } else {
        format!("{verb} {target} ({})", names(&nodes))
    };
    Ok(Plan::new(description, action(nodes)))
}

fn isolate(target: &Target, members: &Members) -> Result<Plan, Failure> {
    let inside = target.resolve(members)?;
    let outside: Vec<u64> = members.ids().filter(|id| !inside.contains(id)).collect();
    if outside.is_empty() {
        return Err(Failure::Usage(format!(
            "{target} is the whole cluster: there is no other node to disconnect it from"
        )));
    }
    on_nodes("isolate", target, members, |inside| between_sides(&[inside, outside]))
}

/// The cluster in the form that targets are resolved in.
pub(super) fn members(topology: &ClusterView) -> Members {
    let nodes =
        topology.nodes.iter().map(|node| Member { id: node.id, zone: node.zone.clone(), runs: topology.runs(node.id) });
    let without_vote = topology.nodes.iter().filter(|node| !node.votes);
    Members {
        nodes: nodes.collect(),
        leader: topology.leader,
        without_vote: without_vote.map(|node| node.id).collect(),
    }
}

fn link_action<'a>(links: impl IntoIterator<Item = &'a (u64, u64)>, rule: LinkRule) -> Action {
    let effect = |(from, to): &(u64, u64)| Effect::Link { from: *from, to: *to, rule };
    Action::Inject(links.into_iter().map(effect).collect())
}

fn between_sides(sides: &[Vec<u64>]) -> Action {
    let mut links = Vec::new();
    for (number, side) in sides.iter().enumerate() {
        let others = sides.iter().enumerate();
        for (_, other) in others.filter(|(other, _)| *other != number) {
            links.extend(side.iter().flat_map(|from| other.iter().map(|to| (*from, *to))));
        }
    }
    link_action(&links, LinkRule::passing(Passage::Held))
}

pub(super) fn millis(time: DurationArg) -> u64 {
    u64::try_from(time.0.as_millis()).unwrap_or(u64::MAX)
}

fn slow_rule(slowdown: Slowdown) -> LinkRule {
    LinkRule {
        passage: Passage::Open,
        latency_millis: slowdown.latency.map_or(0, millis),
        jitter_millis: slowdown.jitter.map_or(0, millis),
        loss: slowdown.loss.unwrap_or(0.0),
        bytes_per_second: slowdown.bytes_per_second,
    }
}

fn describe_slowdown(slowdown: Slowdown) -> String {
    let parts = [
        slowdown.latency.map(|time| format!(" by {time}")),
        slowdown.jitter.map(|time| format!(" jitter {time}")),
        slowdown.loss.map(|share| format!(" loss {}%", share * 100.0)),
        slowdown.bytes_per_second.map(|rate| format!(" at {rate} bytes/s")),
    ];
    parts.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::super::args::{FaultArgs, FaultCommand};
    use super::*;

    #[test]
    fn isolating_a_link_cuts_only_that_link() {
        let three = members(&ClusterView::of_zones(["a", "b", "c"], Some(1)));
        let target = "n1->n3".parse().expect("a link");
        let plan = plan(&Injection::Isolate { target }, &three, &[]).expect("a plan");
        assert_eq!(plan.description, "cut n1->n3");
        assert_eq!(plan.action.nodes(), [1, 3]);
    }

    #[test]
    fn copies_share_the_faults_of_their_zone_and_not_those_of_a_node() {
        let three = members(&ClusterView::of_zones(["a", "b", "c"], Some(2)));
        let copies = [("web.1", "a"), ("worker.1", "a"), ("worker.2", "b"), ("worker.3", "c")];
        let copies = copies.map(|(name, zone)| PlacedCopy { name: name.to_owned(), zone: zone.to_owned() });
        for (words, description) in [
            ("kill zone:a", "kill zone:a (n1) with web.1, worker.1"),
            ("pause leader-zone", "pause leader-zone (n2) with worker.2"),
            ("kill leader", "kill leader (n2)"),
            ("isolate n1", "isolate n1"),
            ("kill worker.1", "kill worker.1"),
            ("pause worker", "pause worker (worker.1, worker.2, worker.3)"),
            ("kill n3,web", "kill n3 with web.1"),
            ("stop-workers zone:b", "stop-workers zone:b (worker.2)"),
            ("partition a,b c", "partition a,b|c with worker.3"),
            ("partition a b", "partition a|b"),
            ("isolate zone:a,zone:b", "isolate zone:a,zone:b (n1, n2) with worker.3"),
            ("slow zone:c --latency 5ms", "slow zone:c by 5ms with worker.3"),
        ] {
            let Ok(FaultCommand::Inject(args)) = FaultArgs::parse_words(words) else { panic!("{words}") };
            assert_eq!(plan(&args.fault, &three, &copies).unwrap().words(), description);
        }
    }
}
