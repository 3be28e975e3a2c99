//! Reads one `[[step]]` of a file. Errors are sentences for its author.

use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use zonemq_scenario::{Cut, Kind, Links, Target};

use crate::{Action, Check, Control, EntryNode, FaultStep, Message, Question, Queue, Receive, Step, Timing, Verb};

/// The longest wait of a step. Long polls of SQS allow 20 seconds.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// Longer bodies do not fit into the picture.
const MAX_BODY_CHARACTERS: usize = 40;
const MAX_BODIES: usize = 10;
/// How long a consumer waits for a redelivery: long enough for the visibility timeout to expire, also on a busy
/// machine.
const REDELIVERY_WAIT_SECONDS: u64 = 6;
const LEADER: Links = Links::Of(Target::Leader);

/// The values of `expect`.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Expectation {
    Acknowledged,
    NotAcknowledged,
    Received,
    ReceivedAtLeast,
    ReceivedNothing,
    ReceivedByOne,
    Redelivered,
    ReceiveFailed,
    NewLeader,
    NoLeader,
    UpToDateLeader,
    Converged,
    Joined,
    Replaced,
}

/// The values of `only`.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Only {
    Entries,
}

/// A step, with the facts that must be checked against the rest of the file.
pub(crate) struct ParsedStep {
    pub(crate) step: Step,
    pub(crate) question: Option<Question>,
    /// The ids of the nodes that it names.
    pub(crate) nodes: Vec<u64>,
}

impl ParsedStep {
    pub(crate) fn parse(table: toml::Table) -> Result<ParsedStep, String> {
        let mut keys = Keys { table, nodes: Vec::new(), via: None };
        let verb = keys.required("do")?;
        let act = keys.action(verb)?;
        let step = Step {
            check: keys.check(&act)?,
            title: keys.optional("title")?.unwrap_or_default(),
            says: keys.optional("says")?.unwrap_or_default(),
            why: keys.optional("why")?.unwrap_or_default(),
            via: keys.via,
            verb,
            act,
        };
        let question = keys.question()?;
        match keys.table.keys().next() {
            Some(key) => Err(format!("the key `{key}` has no meaning in this step")),
            None => Ok(ParsedStep { step, question, nodes: keys.nodes }),
        }
    }
}

/// The keys that have not been read yet.
struct Keys {
    table: toml::Table,
    nodes: Vec<u64>,
    via: Option<u64>,
}

impl Keys {
    fn optional<T: DeserializeOwned>(&mut self, key: &str) -> Result<Option<T>, String> {
        let value = self.table.remove(key).map(toml::Value::try_into).transpose();
        value.map_err(|error| format!("{} in `{key}`", error.message().trim_end()))
    }

    fn required<T: DeserializeOwned>(&mut self, key: &str) -> Result<T, String> {
        self.optional(key)?.ok_or_else(|| format!("`{key}` is missing"))
    }

    fn action(&mut self, verb: Verb) -> Result<Action, String> {
        Ok(match verb {
            Verb::Send if self.table.contains_key("bodies") => {
                self.via_node()?;
                Action::SendAll { queue: self.queue()?, bodies: self.bodies()? }
            }
            Verb::Send => Action::Send(self.message()?),
            Verb::Receive => self.receive(|queue| Receive::All { queue })?,
            Verb::ReceiveOne => {
                let wait_seconds = self.seconds()?.unwrap_or_default().as_secs();
                self.receive(|queue| Receive::One { queue, wait_seconds })?
            }
            Verb::ReceiveCompeting => self.receive(|queue| Receive::Competing { queue })?,
            Verb::ReceiveTooSlowly => {
                self.receive(|queue| Receive::AfterTimeout { queue, wait_seconds: REDELIVERY_WAIT_SECONDS })?
            }
            Verb::ReceiveAndExtend => self.receive(|queue| Receive::Extended { queue })?,
            Verb::Delete => {
                self.via_node()?;
                Action::Delete { queue: self.queue()?, body: self.body()? }
            }
            Verb::Wait => {
                let time = self.seconds()?.unwrap_or(Duration::from_secs(1));
                Action::Wait { millis: time.as_secs() * 1000 + u64::from(time.subsec_millis()) }
            }
            Verb::Isolate => {
                let target = self.nodes_or_link()?;
                self.fault(Kind::Isolate, target, Timing::Now)?
            }
            Verb::SwapSides => self.fault(Kind::Isolate, LEADER, Timing::SwapSides)?,
            Verb::LoseResponses => self.fault(Kind::LoseResponses, LEADER, Timing::Now)?,
            Verb::Kill => self.node_fault(Kind::Kill, Timing::Now)?,
            Verb::PowerLoss => match self.optional("machines")? {
                None => self.node_fault(Kind::PowerLoss, Timing::Now)?,
                Some(0) => return Err("`machines` must be at least 1".to_owned()),
                Some(machines) => self.fault(Kind::PowerLoss, Links::Of(Target::All), Timing::Brief { machines })?,
            },
            Verb::PowerLossAfterVote => self.node_fault(Kind::PowerLoss, Timing::AfterVote)?,
            Verb::Reconnect => match self.nodes_or_link()? {
                Links::Of(who) => Action::Reconnect { who },
                link => Action::Control(Control::Repair(link)),
            },
            Verb::Restart => Action::Restart { who: self.target()? },
            Verb::DestroyDisk => Action::DestroyDisk { who: self.target()? },
            Verb::Heal => Action::Heal,
            Verb::AddNode => Action::AddNode,
            Verb::ReplaceNode => Action::ReplaceNode,
            Verb::RemoveNode => match self.target()? {
                Target::All | Target::List(_) => return Err("a step removes one node".to_owned()),
                who => Action::Control(Control::RemoveNode { who }),
            },
            Verb::TimeOut => Action::Control(Control::TimeOut { who: self.target()? }),
            Verb::StopTimers => Action::Control(Control::StopTimers),
            Verb::StartTimers => Action::Control(Control::StartTimers),
            Verb::Hold => Action::Control(Control::Hold {
                links: self.nodes_or_link()?,
                only_entries: self.optional::<Only>("only")?.is_some(),
            }),
            Verb::Deliver => Action::Control(Control::Deliver(self.nodes_or_link()?)),
            Verb::Drop => Action::Control(Control::Drop(self.nodes_or_link()?)),
            Verb::Release => Action::Control(Control::Release(self.nodes_or_link()?)),
            Verb::TruncateLog => Action::Control(Control::TruncateLog { who: self.target()? }),
            Verb::Snapshot => Action::Control(Control::Snapshot { who: self.target()? }),
        })
    }

    fn check(&mut self, act: &Action) -> Result<Check, String> {
        let Some(expectation) = self.optional("expect")? else {
            return Ok(Check::Done);
        };
        let receives = matches!(act, Action::Receive(_));
        let sends = !act.messages().is_empty();
        Ok(match expectation {
            Expectation::NewLeader => Check::NewLeader,
            Expectation::NoLeader => Check::NoLeader,
            Expectation::UpToDateLeader => Check::UpToDateLeader,
            Expectation::Converged => Check::Converged,
            Expectation::Joined => Check::Joined,
            Expectation::Replaced => Check::Replaced,
            Expectation::Acknowledged if sends => Check::Acknowledged,
            Expectation::NotAcknowledged if sends => Check::NotAcknowledged,
            Expectation::Acknowledged | Expectation::NotAcknowledged => {
                return Err("this `expect` needs a step that sends a message".to_owned());
            }
            _ if !receives => {
                return Err("this `expect` needs a step that receives messages".to_owned());
            }
            Expectation::Received => Check::ReceivedExactly { bodies: self.bodies()? },
            Expectation::ReceivedAtLeast => Check::ReceivedAtLeast { bodies: self.bodies()? },
            Expectation::ReceiveFailed => Check::ReceiveFailed,
            Expectation::ReceivedNothing => Check::ReceivedNothing,
            Expectation::ReceivedByOne => Check::ReceivedByOne { body: self.body()? },
            Expectation::Redelivered => Check::Redelivered { body: self.body()?, times: self.required("times")? },
        })
    }

    fn question(&mut self) -> Result<Option<Question>, String> {
        let Some(asks) = self.optional("question")? else {
            return Ok(None);
        };
        let answers: Vec<String> = self.required("answers")?;
        let right: String = self.required("right")?;
        let right = answers.iter().position(|answer| *answer == right);
        let right = right.ok_or("`right` must be one of `answers`")?;
        Ok(Some(Question { step: 0, asks, answers, right }))
    }

    /// Reads a fault. Any fault can have a message that is sent at the same moment.
    fn fault(&mut self, kind: Kind, target: Links, timing: Timing) -> Result<Action, String> {
        let cut = match kind {
            Kind::Isolate => self.optional("cut")?,
            _ => None,
        };
        let fault = FaultStep { kind, target, timing, cut: cut.unwrap_or(Cut::Hold) };
        let send = self.table.contains_key("body").then(|| self.message()).transpose()?;
        Ok(Action::Fault { fault, send })
    }

    fn node_fault(&mut self, kind: Kind, timing: Timing) -> Result<Action, String> {
        let target = Links::Of(self.target()?);
        self.fault(kind, target, timing)
    }

    fn receive(&mut self, make_receive: impl FnOnce(Queue) -> Receive) -> Result<Action, String> {
        self.via_node()?;
        Ok(Action::Receive(make_receive(self.queue()?)))
    }

    fn message(&mut self) -> Result<Message, String> {
        let through = match self.table.get("via").and_then(toml::Value::as_str) {
            Some("other") => EntryNode::Other,
            _ => EntryNode::FormerLeader,
        };
        self.table.retain(|key, value| key != "via" || !matches!(value.as_str(), Some("leader" | "other")));
        self.via_node()?;
        Ok(Message { queue: self.queue()?, body: self.body()?, through })
    }

    fn via_node(&mut self) -> Result<(), String> {
        if let Some(name) = self.optional::<String>("via")? {
            let invalid_via =
                || format!("`via` is a node such as n2, or for a single message leader or other, and not {name:?}");
            self.via = Some(self.node(&name).ok_or_else(invalid_via)?);
        }
        Ok(())
    }

    fn node(&mut self, name: &str) -> Option<u64> {
        let id = name.strip_prefix('n')?.parse().ok()?;
        self.nodes.push(id);
        Some(id)
    }

    fn parse_target(&mut self, name: &str) -> Result<Target, String> {
        match name {
            "leader" => Ok(Target::Leader),
            "follower" => Ok(Target::Follower),
            "all" => Ok(Target::All),
            list if list.contains(',') => {
                let targets = list.split(',').map(|name| self.parse_target(name.trim()));
                targets.collect::<Result<_, _>>().map(Target::List)
            }
            name => {
                let node = self.node(name).map(Target::Node);
                node.ok_or_else(|| format!("`target` is leader, follower, all or a node such as n2, and not {name:?}"))
            }
        }
    }

    fn target(&mut self) -> Result<Target, String> {
        let name: String = self.required("target")?;
        self.parse_target(&name)
    }

    fn nodes_or_link(&mut self) -> Result<Links, String> {
        let name: String = self.required("target")?;
        let one_way = name.split_once("->");
        let Some((one, other)) = one_way.or_else(|| name.split_once('-')) else {
            return self.parse_target(&name).map(Links::Of);
        };
        if one == other {
            return Err("a link is two nodes, such as \"n1-n2\"".to_owned());
        }
        let (one, other) = (self.parse_target(one)?, self.parse_target(other)?);
        Ok(match one_way {
            Some(_) => Links::OneWay(one, other),
            None => Links::BothWays(one, other),
        })
    }

    fn queue(&mut self) -> Result<Queue, String> {
        Ok(self.optional("queue")?.unwrap_or(Queue::Standard))
    }

    fn seconds(&mut self) -> Result<Option<Duration>, String> {
        let Some(seconds) = self.optional("seconds")? else {
            return Ok(None);
        };
        match Duration::try_from_secs_f64(seconds) {
            Ok(time) if time <= MAX_WAIT => Ok(Some(time)),
            _ => Err(format!("`seconds` is at least 0 and at most {}", MAX_WAIT.as_secs())),
        }
    }

    fn body(&mut self) -> Result<String, String> {
        checked_body(self.required("body")?)
    }

    /// Reads the list `bodies`, or a single `body`.
    fn bodies(&mut self) -> Result<Vec<String>, String> {
        if self.table.contains_key("body") {
            return Ok(vec![self.body()?]);
        }
        let bodies: Vec<String> = self.required("bodies")?;
        if !(1..=MAX_BODIES).contains(&bodies.len()) {
            return Err(format!("`bodies` has 1 to {MAX_BODIES} texts"));
        }
        bodies.into_iter().map(checked_body).collect()
    }
}

fn checked_body(body: String) -> Result<String, String> {
    if !(1..=MAX_BODY_CHARACTERS).contains(&body.chars().count()) || body.contains(char::is_control) {
        return Err(format!("a body is one line of 1 to {MAX_BODY_CHARACTERS} characters"));
    }
    Ok(body)
}
