//! Plans a fault: which nodes a command means, and what happens to them.

use zonemq_node::Effect;
use zonemq_node::prediction::{ClusterView, ProcessState, names};
use zonemq_scenario::{Member, Members, Target};
use zonemq_world::faulty::{ClientRule, DiskRule, LinkRule, Passage};

use super::args::{self, FaultCommand, FaultOptions, Slowdown};
use crate::client::chaos;
use crate::failure::Failure;
use crate::options::DurationArg;

#[derive(Clone, Debug)]
pub(super) struct Plan {
    /// Description, with the affected nodes.
    pub(super) words: String,
    pub(super) action: Action,
    pub(super) lasts: Option<DurationArg>,
}

/// What happens to which nodes.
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
            Action::Resume(nodes) | Action::Restart(nodes) => {
                before.with_state(nodes, ProcessState::Running)
            }
        }
    }

    /// The affected nodes, ordered by id.
    pub(super) fn nodes(&self) -> Vec<u64> {
        let mut nodes = match self {
            Action::Inject(effects) => effects.iter().flat_map(nodes_of_effect).collect(),
            Action::Pause(nodes)
            | Action::Kill(nodes)
            | Action::Resume(nodes)
            | Action::Restart(nodes) => nodes.clone(),
        };
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// Lets the links that it cuts lose their packets.
    pub(super) fn drop_held_packets(&mut self) {
        let Action::Inject(effects) = self else {
            return;
        };
        let passages = effects.iter_mut().flat_map(|effect| match effect {
            Effect::Link { rule, .. } => vec![&mut rule.passage],
            Effect::Clients { rule, .. } => vec![&mut rule.requests, &mut rule.answers],
            Effect::Disk { .. } | Effect::Chaos { .. } => Vec::new(),
        });
        for passage in passages.filter(|it| **it == Passage::Held) {
            *passage = Passage::Swallowed;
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
        Effect::Chaos { .. } => Vec::new(),
    }
}

/// Plans a command that changes the cluster, according to its current state.
pub(super) fn plan(command: &FaultCommand, topology: &ClusterView) -> Result<Plan, Failure> {
    let members = &members(topology);
    let (words, action, lasts) = match command {
        FaultCommand::Pause { target, options } => {
            let nodes = target.resolve(members)?;
            let words = with_nodes("pause", target, &nodes);
            (words, Action::Pause(nodes), options.lasts)
        }
        FaultCommand::Kill { target, options } => {
            let nodes = target.resolve(members)?;
            (
                with_nodes("kill", target, &nodes),
                Action::Kill(nodes),
                options.lasts,
            )
        }
        FaultCommand::Resume { target, .. } => {
            let nodes = target.resolve(members)?;
            (
                with_nodes("resume", target, &nodes),
                Action::Resume(nodes),
                None,
            )
        }
        FaultCommand::Restart { target, .. } => {
            let nodes = target.resolve(members)?;
            (
                with_nodes("restart", target, &nodes),
                Action::Restart(nodes),
                None,
            )
        }
        FaultCommand::Chaos {
            behaviour,
            name,
            options,
        } => {
            let (words, effects) = chaos::fault(
                *behaviour,
                name.as_deref().or(options.about.queue.as_deref()),
            );
            (words, Action::Inject(effects), options.lasts)
        }
        _ => {
            let (words, effects, options) = match on_links(command, members)? {
                Some(broken) => broken,
                None => on_nodes(command, members)?,
            };
            (words, Action::Inject(effects), options.lasts)
        }
    };
    Ok(Plan {
        words,
        action,
        lasts,
    })
}

/// The cluster in the form that targets are resolved in.
pub(super) fn members(topology: &ClusterView) -> Members {
    let nodes = topology.nodes.iter().map(|node| Member {
        id: node.id,
        zone: node.zone.clone(),
        runs: topology.runs(node.id),
    });
    let without_vote = topology.nodes.iter().filter(|node| !node.votes);
    Members {
        nodes: nodes.collect(),
        leader: topology.leader,
        without_vote: without_vote.map(|node| node.id).collect(),
    }
}

type Broken<'w> = (String, Vec<Effect>, &'w FaultOptions);

/// The effects on links, if the command has any.
fn on_links<'w>(
    command: &'w FaultCommand,
    members: &Members,
) -> Result<Option<Broken<'w>>, Failure> {
    let (verb, links, rule, options) = match command {
        FaultCommand::Partition { sides, options } => {
            let words = format!("partition {}", sides.join("|"));
            let sides = args::sides(sides).map_err(Failure::Usage)?;
            let effects = between_sides(&sides.resolve(members)?);
            return Ok(Some((words, effects, options)));
        }
        FaultCommand::Isolate { target, options } => {
            let inside = target.resolve(members)?;
            let outside = members.ids().filter(|id| !inside.contains(id)).collect();
            let words = with_nodes("isolate", target, &inside);
            let effects = between_sides(&[inside, outside]);
            if effects.is_empty() {
                return Err(Failure::Usage(format!(
                    "{target} is the whole cluster: there is no other node to disconnect it from"
                )));
            }
            return Ok(Some((words, effects, options)));
        }
        FaultCommand::Cut { links, options } => {
            ("cut", links, LinkRule::passing(Passage::Held), options)
        }
        FaultCommand::HalfOpen { links, options } => {
            let rule = LinkRule::passing(Passage::Swallowed);
            ("half-open", links, rule, options)
        }
        FaultCommand::Refuse { links, options } => {
            let rule = LinkRule::passing(Passage::Refused);
            ("refuse", links, rule, options)
        }
        FaultCommand::Slow {
            links,
            slowdown,
            options,
        } => {
            let words = format!("slow {links}{}", described(*slowdown));
            let effects = on(&links.resolve(members)?, slow(*slowdown));
            return Ok(Some((words, effects, options)));
        }
        _ => return Ok(None),
    };
    let effects = on(&links.resolve(members)?, rule);
    Ok(Some((format!("{verb} {links}"), effects, options)))
}

/// The effects on disks and clients of nodes.
fn on_nodes<'w>(command: &'w FaultCommand, members: &Members) -> Result<Broken<'w>, Failure> {
    let on_disk = |verb: &str, target: &Target, rule: DiskRule| {
        let nodes = target.resolve(members)?;
        let effects = nodes.iter().map(|node| Effect::Disk { node: *node, rule });
        Ok::<_, Failure>((with_nodes(verb, target, &nodes), effects.collect()))
    };
    let on_clients = |verb: &str, target: &Target, rule: ClientRule| {
        let nodes = target.resolve(members)?;
        let effects = nodes
            .iter()
            .map(|node| Effect::Clients { node: *node, rule });
        Ok::<_, Failure>((with_nodes(verb, target, &nodes), effects.collect()))
    };
    let ((words, effects), options) = match command {
        FaultCommand::SlowDisk {
            target,
            fsync,
            options,
        } => {
            let rule = DiskRule {
                fsync_millis: millis(*fsync),
                ..DiskRule::default()
            };
            let (words, effects) = on_disk("slow-disk", target, rule)?;
            ((format!("{words} by {fsync}"), effects), options)
        }
        FaultCommand::ThrottleDisk {
            target,
            bytes_per_second,
            options,
        } => {
            let rule = DiskRule {
                bytes_per_second: Some(*bytes_per_second),
                ..DiskRule::default()
            };
            let (words, effects) = on_disk("throttle-disk", target, rule)?;
            (
                (format!("{words} to {bytes_per_second} bytes/s"), effects),
                options,
            )
        }
        FaultCommand::FullDisk { target, options } => {
            let rule = DiskRule {
                is_full: true,
                ..DiskRule::default()
            };
            (on_disk("full-disk", target, rule)?, options)
        }
        FaultCommand::ClientsOnly { target, options } => {
            let rule = ClientRule {
                requests: Passage::Held,
                answers: Passage::Held,
            };
            (on_clients("clients-only", target, rule)?, options)
        }
        FaultCommand::LoseResponses { target, options } => {
            let rule = ClientRule {
                requests: Passage::Open,
                answers: Passage::Swallowed,
            };
            (on_clients("lose-responses", target, rule)?, options)
        }
        _ => return Err(Failure::Usage("this command injects no fault".to_owned())),
    };
    Ok((words, effects, options))
}

/// Adds the names of the nodes, as in `kill leader (n2)`, unless the target consists of them.
fn with_nodes(verb: &str, target: &Target, nodes: &[u64]) -> String {
    let (target, nodes) = (target.to_string(), names(nodes));
    if target.replace(',', ", ") == nodes {
        format!("{verb} {target}")
    } else {
        format!("{verb} {target} ({nodes})")
    }
}

fn on<'a>(links: impl IntoIterator<Item = &'a (u64, u64)>, rule: LinkRule) -> Vec<Effect> {
    let effect = |(from, to): &(u64, u64)| Effect::Link {
        from: *from,
        to: *to,
        rule,
    };
    links.into_iter().map(effect).collect()
}

fn between_sides(sides: &[Vec<u64>]) -> Vec<Effect> {
    let mut links = Vec::new();
    for (number, side) in sides.iter().enumerate() {
        let others = sides.iter().enumerate();
        for (_, other) in others.filter(|(other, _)| *other != number) {
            links.extend(
                side.iter()
                    .flat_map(|from| other.iter().map(|to| (*from, *to))),
            );
        }
    }
    on(&links, LinkRule::passing(Passage::Held))
}

pub(super) fn millis(time: DurationArg) -> u64 {
    u64::try_from(time.0.as_millis()).unwrap_or(u64::MAX)
}

fn slow(slowdown: Slowdown) -> LinkRule {
    LinkRule {
        passage: Passage::Open,
        latency_millis: slowdown.latency.map_or(0, millis),
        jitter_millis: slowdown.jitter.map_or(0, millis),
        loss: slowdown.loss.unwrap_or(0.0),
        bytes_per_second: slowdown.bytes_per_second,
    }
}

fn described(slowdown: Slowdown) -> String {
    let parts = [
        slowdown.latency.map(|time| format!(" by {time}")),
        slowdown.jitter.map(|time| format!(" jitter {time}")),
        slowdown
            .loss
            .map(|share| format!(" loss {}%", share * 100.0)),
        slowdown
            .bytes_per_second
            .map(|rate| format!(" at {rate} bytes/s")),
    ];
    parts.into_iter().flatten().collect()
}
