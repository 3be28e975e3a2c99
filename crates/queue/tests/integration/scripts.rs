//! The behavior of queues as readable scripts: `tests/rules/*.txt`.
//!
//! Each step is a command with its arguments, then its input, then `----`, then the expected output. After an intended
//! change, `REWRITE=1 cargo t --test queue-integration scripts` updates the output, and the diff shows what has changed.
//!
//! Messages are identified by their body, and deliveries by body and receive count: `apple#2` is the receipt handle of
//! the second delivery of apple.
//!
//! After `in-groups`, each queue is in the group that its name decides, and a script names a group by any queue or
//! topic in it. Nothing passes through a channel before the script says `deliver` and `acknowledge`, or
//! `flush`. A command with `in=N` goes to the partition in that group.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt::{Display, Write};

use datadriven::{TestCase, walk};
use zonemq_queue::channels::{Acknowledgement, Delivery, GroupCommand};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Command, Outcome, Reply};
use zonemq_queue::ids::{GroupId, MoveTaskId, QueueKey};
use zonemq_queue::ids::{MessageId, MessageKey};
use zonemq_queue::messages::receipt_handle::ReceiptHandle;
use zonemq_queue::state::{Readiness, State};
use zonemq_queue::testing::queue_key;
use zonemq_queue::time::{Millis, Seconds};

use crate::groups::{Entry, Groups};
use crate::script_arguments::{changes, cooldown, flag, message, messages, number, queue, text, topic_command};
use crate::script_events::print_event;

#[test]
fn scripted_commands_produce_the_recorded_output() {
    walk("tests/rules", |file| {
        let mut script = Script::new(RulesVersion::NEWEST);
        file.run(|step| Ok::<_, Infallible>(script.step(step)));
    });
}

/// The entries of each script under the rules of the last release, by its name. The output can differ under these, so
/// this needs `REWRITE=1`, and works on copies.
pub(crate) fn logs() -> Vec<(String, Vec<Entry>)> {
    let copy = concat!(env!("CARGO_TARGET_TMPDIR"), "/script.txt");
    let files = std::fs::read_dir("tests/rules").unwrap();
    let logs = files.map(|file| {
        let path = file.unwrap().path();
        let mut script = Script::new(RulesVersion::OLDEST_SERVED);
        std::fs::copy(&path, copy).unwrap();
        walk(copy, |file| {
            file.run(|step| Ok::<_, Infallible>(script.step(step)));
        });
        let name = path.file_stem().unwrap().display().to_string();
        (name, script.groups.log)
    });
    logs.collect()
}

/// Executes the steps of one script.
struct Script {
    /// The rules, unless the script names others.
    rules: RulesVersion,
    groups: Groups,
    now: Millis,
    /// How far the clocks of groups are ahead.
    skews: BTreeMap<GroupId, Seconds>,
    deliveries: Vec<Delivery>,
    answers: Vec<Acknowledgement>,
    requests: u64,
    handles: BTreeMap<String, ReceiptHandle>,
    task: MoveTaskId,
}

impl Script {
    fn new(rules: RulesVersion) -> Self {
        Script {
            rules,
            groups: Groups::new(rules, 0),
            now: Millis(0),
            skews: BTreeMap::new(),
            deliveries: Vec::new(),
            answers: Vec::new(),
            requests: 0,
            handles: BTreeMap::new(),
            task: MoveTaskId(0),
        }
    }

    fn step(&mut self, step: &mut TestCase) -> String {
        let mut output = match step.directive.as_str() {
            "after" => self.after(step),
            // Only as the first step. The cluster stays at these rules.
            "by-rules" => {
                let rules = rules(step, "number").expect("a version");
                self.groups = Groups::new(rules, 0);
                format!("rules {}", rules.0)
            }
            // Only as the first step. The input has names, whose groups are shown.
            "in-groups" => {
                let rules = rules(step, "rules").unwrap_or(self.rules);
                self.groups = Groups::new(rules, number(step, "number").expect("a number"));
                let group = |name| format!("{name} is in group {}", self.group_of(&queue_key(name)).0);
                step.input.lines().map(group).collect::<Vec<_>>().join("\n")
            }
            "raise-rules" => {
                let to = rules(step, "to").expect("a version");
                let group = GroupId(number(step, "in").expect("a group"));
                self.apply_in(group, Command::RaiseRules { to })
            }
            "clock-ahead" => {
                let seconds = Seconds(number(step, "seconds").expect("seconds"));
                self.skews.insert(self.group_of(&queue(step)), seconds);
                "done".to_owned()
            }
            "deliver" => self.deliver(step),
            "acknowledge" => self.acknowledge(step),
            "found" => {
                let found = GroupCommand::QueueFound(queue_key(&text(step, "name").expect("a name")));
                self.apply_in(self.group_of(&queue(step)), Command::Group(Box::new(found)))
            }
            "spread" | "restore" => {
                let queue = queue(step);
                let from = number(step, "from").map(GroupId);
                let known = from.and_then(|it| self.groups.by_number[&it].state.settings_of(&queue));
                let command = match step.directive.as_str() {
                    "spread" => GroupCommand::Spread(queue.clone()),
                    _ => GroupCommand::RestoreSpread(queue.clone(), known),
                };
                let group = number(step, "in").map_or(self.group_of(&queue), GroupId);
                self.apply_in(group, Command::Group(Box::new(command)))
            }
            "flush" => format!("{} items", self.groups.flush(self.now)),
            "abandon" => {
                self.groups.found(self.rules, GroupId(number(step, "group").expect("a group")));
                "done".to_owned()
            }
            "advance-clock" => {
                let millis = Seconds(number(step, "seconds").expect("seconds")).as_millis();
                self.apply(Command::AdvanceClock { millis })
            }
            "skip-time" => {
                let millis = Seconds(number(step, "seconds").expect("seconds")).as_millis();
                self.now.0 += millis;
                self.apply(Command::SkipTime { millis })
            }
            "waiting-since" => {
                let queue = queue(step);
                format!("{:?}", self.state_of(&queue).waiting_since(&queue))
            }
            "ready" => self.ready(step),
            "repeat" => self.repeat(step),
            _ => {
                let command = self.command(step);
                match text(step, "checked-by") {
                    Some(name) => {
                        self.print_reply(self.state_of(&queue_key(&name)).check_references(&command, self.now))
                    }
                    None => match number(step, "in") {
                        Some(group) => self.apply_in(GroupId(group), command),
                        None => self.apply(command),
                    },
                }
            }
        };
        self.groups.restore_from_snapshots();
        step.expect_empty().expect("all arguments have a meaning");
        output.push('\n');
        output
    }

    fn group_of(&self, queue: &QueueKey) -> GroupId {
        self.groups.directory.group_of_queue(queue)
    }

    fn state_of(&self, queue: &QueueKey) -> &State {
        &self.groups.by_number[&self.group_of(queue)].state
    }

    /// The next delivery of a channel, or with `again=N` the Nth one of the script.
    fn deliver(&mut self, step: &mut TestCase) -> String {
        let delivery = if let Some(again) = number(step, "again") {
            self.deliveries[again as usize - 1].clone()
        } else {
            let [from, to] = ["from", "to"].map(|end| queue_key(&text(step, end).expect("a name")));
            let Some(next) = self.groups.next_delivery(self.group_of(&from), self.group_of(&to)) else {
                return "the channel is empty".to_owned();
            };
            let is_readable = flag(step, "unreadable").is_none();
            next.map_contents(|content| is_readable.then_some(content))
        };
        self.deliveries.push(delivery.clone());
        self.apply(Command::Deliver(Box::new(delivery)))
    }

    /// Passes on the answer to the latest delivery, or with `of=N` that to the Nth one.
    fn acknowledge(&mut self, step: &mut TestCase) -> String {
        let at = number(step, "of").map_or(self.answers.len(), |of| of as usize) - 1;
        let answer = GroupCommand::Acknowledge(self.answers[at].clone());
        self.apply_in(self.deliveries[at].from, Command::Group(Box::new(answer)))
    }

    fn after(&mut self, step: &mut TestCase) -> String {
        let seconds = Seconds(number(step, "seconds").unwrap_or(0));
        self.now = self.now + seconds;
        self.now.0 += u64::from(number(step, "millis").unwrap_or(0));
        format!("it is {} ms", self.now.0)
    }

    /// When a long poll on this queue would return.
    fn ready(&mut self, step: &mut TestCase) -> String {
        let queue = queue(step);
        match self.state_of(&queue).readiness(&queue, self.now) {
            Readiness::Now => "now".to_owned(),
            Readiness::At(stamp) => format!("at {} ms", stamp.0),
            Readiness::Empty => "nothing to wait for".to_owned(),
            Readiness::NoQueue => "no such queue".to_owned(),
        }
    }

    /// Repeats an earlier request with the same id.
    fn repeat(&mut self, step: &mut TestCase) -> String {
        let times_ago = u64::from(number(step, "requests-ago").unwrap_or(0));
        let finished = step.take_flag("finished").expect("a flag");
        let sequence = self.requests - times_ago;
        let command = Command::SendMessages {
            queue: queue(step),
            messages: step.input.lines().map(|body| message(body, None)).collect(),
        };
        let finished_below = if finished { sequence + 1 } else { 0 };
        self.apply_request(self.groups.home_of(&command), (sequence, finished_below), command)
    }

    fn command(&mut self, step: &mut TestCase) -> Command {
        let queue = queue(step);
        match step.directive.as_str() {
            "create" => Command::CreateQueue {
                queue,
                attributes: Box::new(changes(step)),
                tags: text(step, "key").zip(text(step, "value")).into_iter().collect(),
                cooldown: cooldown(step),
            },
            "set" => Command::SetQueueAttributes { queue, changes: Box::new(changes(step)) },
            "drop" => Command::DeleteQueue { queue },
            "find" => Command::GetQueueUrl { queue },
            "list" => Command::ListQueues {
                account: queue.account,
                region: queue.region,
                prefix: text(step, "prefix").unwrap_or_default(),
                after: text(step, "after"),
                limit: u16::try_from(number(step, "limit").unwrap_or(1000)).expect("a u16"),
            },
            "describe" => Command::GetQueueAttributes { queue },
            "purge" => Command::PurgeQueue { queue, cooldown: cooldown(step) },
            "send" => Command::SendMessages { queue, messages: messages(step) },
            "create-topic" | "subscribe" | "publish" => topic_command(step, &queue),
            "receive" => Command::ReceiveMessages {
                queue,
                max_messages: u8::try_from(number(step, "max").unwrap_or(10)).expect("a u8"),
                visibility_timeout: number(step, "visibility").map(Seconds),
                wait_time: number(step, "wait").map(Seconds),
                attempt_id: text(step, "attempt"),
            },
            "tag" => Command::TagQueue {
                queue,
                tags: BTreeMap::from([(text(step, "key").expect("key"), text(step, "value").expect("value"))]),
            },
            "untag" => Command::UntagQueue { queue, keys: vec![text(step, "key").expect("key")] },
            "tags" => Command::ListQueueTags { queue },
            "sources" => Command::ListDeadLetterSourceQueues {
                queue,
                after: text(step, "after").map(|name| queue_key(&name).into()),
                limit: u16::try_from(number(step, "limit").unwrap_or(1000)).expect("a u16"),
            },
            "start-move" => Command::StartMessageMoveTask {
                source: queue,
                destination: text(step, "to").map(|name| queue_key(&name).into()),
                max_per_second: number(step, "rate").map(|rate| u16::try_from(rate).expect("u16")),
            },
            "moves" => Command::ListMessageMoveTasks { source: queue, limit: 10 },
            "go-on-moving" => Command::MoveMessages { source: queue, task: self.task },
            "return-dead-letters" => Command::ReturnDeadLetters { messages: self.chosen(&queue, &step.input), queue },
            "delete-by-id" => Command::DeleteMessagesById { messages: self.chosen(&queue, &step.input), queue },
            "delete-by-other-id" => {
                let messages = self.chosen(&queue, &step.input).into_iter();
                let messages = messages.map(|(key, id)| (key, MessageId(!id.0))).collect();
                Command::DeleteMessagesById { queue, messages }
            }
            "cancel-move" => Command::CancelMessageMoveTask { source: queue, task: self.task },
            "delete" => {
                Command::DeleteMessages { queue, handles: step.input.lines().map(|name| self.handle(name)).collect() }
            }
            "change-visibility" => {
                let timeout = Seconds(number(step, "to").expect("to"));
                let handles = step.input.lines().map(|name| self.handle(name));
                Command::ChangeMessageVisibilities { queue, changes: handles.map(|handle| (handle, timeout)).collect() }
            }
            unknown => panic!("{unknown} is not a step of these scripts"),
        }
    }

    /// Names messages by their positions in the queue, a line for each: the first is 1.
    fn chosen(&self, queue: &QueueKey, positions: &str) -> Vec<(MessageKey, MessageId)> {
        let seen = self.state_of(queue).peek(queue, None, 100).expect("a queue");
        let positions = positions.lines().map(str::parse::<usize>);
        let messages = positions.map(|position| &seen[position.expect("a place") - 1]);
        messages.map(|message| (message.key, message.id)).collect()
    }

    fn handle(&self, name: &str) -> ReceiptHandle {
        match name.strip_prefix("forged ") {
            None => self.handles[name],
            Some(name) => ReceiptHandle { token: self.handles[name].token ^ 1, ..self.handles[name] },
        }
    }

    fn apply(&mut self, command: Command) -> String {
        self.apply_in(self.groups.home_of(&command), command)
    }

    fn apply_in(&mut self, group: GroupId, command: Command) -> String {
        self.requests += 1;
        self.apply_request(group, (self.requests, 0), command)
    }

    fn apply_request(&mut self, group: GroupId, id: (u64, u64), command: Command) -> String {
        let stamp = self.now + self.skews.get(&group).copied().unwrap_or(Seconds(0));
        let (reply, events) = self.groups.apply(group, stamp, id, command);
        let mut output = self.print_reply(reply);
        for event in &events {
            write!(output, "\n  ({})", print_event(event)).expect("text has room");
        }
        output
    }

    fn print_reply(&mut self, reply: Reply) -> String {
        match reply {
            Err(error) => error.to_string(),
            Ok(Outcome::Exists) => "it exists".to_owned(),
            Ok(Outcome::Done | Outcome::Topic(_)) => "done".to_owned(),
            Ok(Outcome::Queues { names, .. }) if names.is_empty() => "no queues".to_owned(),
            Ok(Outcome::Queues { names, more }) => {
                let more = if more { " and more" } else { "" };
                format!("{}{more}", names.join(" "))
            }
            Ok(Outcome::Described(queue)) => format!(
                "visible={} in-flight={} delayed={} visibility={} changed at {} ms",
                queue.visible,
                queue.in_flight,
                queue.delayed,
                queue.attributes.visibility_timeout.0,
                queue.last_modified_at.0,
            ),
            Ok(Outcome::Sent(sent)) => print_each(sent.into_iter().map(|sent| sent.map(|_| "accepted"))),
            Ok(Outcome::Each(each)) => print_each(each.into_iter().map(|each| each.map(|()| "ok"))),
            Ok(Outcome::ClockAdvanced(now)) => format!("the queues' clock shows {} ms", now.0),
            Ok(Outcome::Received(messages)) if messages.is_empty() => "nothing".to_owned(),
            Ok(Outcome::Tags(tags)) => {
                let tags = tags.iter().map(|(key, value)| format!("{key}={value}"));
                tags.collect::<Vec<_>>().join(" ")
            }
            Ok(Outcome::DeadLetterSourceQueues { queues, more }) => {
                if queues.is_empty() {
                    return "none".to_owned();
                }
                let names: Vec<String> = queues.into_iter().map(|queue| queue.name).collect();
                let more = if more { " and more" } else { "" };
                format!("{}{more}", names.join(" "))
            }
            Ok(Outcome::MoveTaskStarted(task)) => {
                self.task = task;
                format!("task {} started", task.0)
            }
            Ok(Outcome::MoveTasks(tasks)) => {
                let tasks = tasks.iter().map(|task| {
                    format!("task {}: {:?}, {} of {} moved", task.id.0, task.status, task.moved, task.to_move)
                });
                tasks.collect::<Vec<_>>().join("\n")
            }
            Ok(Outcome::MoveTaskCancelled { moved }) => format!("cancelled after {moved}"),
            Ok(Outcome::MessagesMoved { count }) => format!("{count} moved"),
            Ok(Outcome::DeletedById(ids)) => format!("{} deleted", ids.len()),
            Ok(Outcome::Sending(sending)) => {
                let reply = self.print_reply(Ok(sending.outcome));
                format!("{reply}\n  (the reply waits for {} channels)", sending.ends.len())
            }
            Ok(Outcome::Delivered(answer)) => {
                let printed = format!("has {} items, refuses {}", answer.end, answer.refused.len());
                self.answers.push(*answer);
                printed
            }
            Ok(
                other @ (Outcome::Notified(_)
                | Outcome::AccessKey(_)
                | Outcome::WrappedKeys(_)
                | Outcome::Secret(_)
                | Outcome::Member(_)),
            ) => panic!("scripts have no step with this result: {other:?}"),
            Ok(Outcome::Received(messages)) => {
                let mut lines = Vec::new();
                for message in messages {
                    let body = String::from_utf8_lossy(&message.content.body);
                    let name = format!("{body}#{}", message.receive_count);
                    let group = message.message_group.map(|group| format!(" of {group}"));
                    let source = message.dead_letter_source;
                    let source = source.map(|queue| format!(", dead letter of {}", queue.name));
                    lines.push(format!(
                        "{name}{} sent at {} ms, first received at {} ms{}",
                        group.unwrap_or_default(),
                        message.sent_at.0,
                        message.first_received_at.0,
                        source.unwrap_or_default(),
                    ));
                    self.handles.insert(name, message.receipt_handle);
                }
                lines.join("\n")
            }
        }
    }
}

fn print_each<T: Display, E: Display>(each: impl Iterator<Item = Result<T, E>>) -> String {
    let lines: Vec<String> = each
        .map(|each| match each {
            Ok(output) => output.to_string(),
            Err(error) => error.to_string(),
        })
        .collect();
    lines.join("\n")
}

fn rules(step: &mut TestCase, name: &str) -> Option<RulesVersion> {
    Some(RulesVersion(u16::try_from(number(step, name)?).expect("a u16")))
}
