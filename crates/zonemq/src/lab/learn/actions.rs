//! Carries out the steps of a lesson.

use anyhow::{Context, anyhow};
use zonemq_lessons::{Action, EntryNode, MESSAGE_GROUP, Message, Queue, Receive, Timing};
use zonemq_scenario::Cut;
use zonemq_workload::deduplication_id;

use super::runner::LessonRunner;
use crate::failure::Failure;
use crate::lab::fault::{self, FaultArgs, FaultCommand};
use crate::operate::member;
use crate::terminal::paragraph::shell_word;

/// Availability zone of a new node.
const NEW_ZONE: &str = "d";

/// The commands with which the learner can carry out the step in another terminal.
pub(super) fn commands(act: &Action, runner: &LessonRunner) -> Vec<String> {
    let data = runner.data.as_option();
    let mut commands: Vec<String> = fault_commands(act, runner.first_fault)
        .into_iter()
        .map(|words| format!("zonemq fault {words}{data}"))
        .collect();
    let names = &runner.client.names;
    let aws = |through: EntryNode| {
        let api = runner.api(through);
        let endpoint = api.map(|api| format!(" --endpoint-url http://{api}"));
        format!("aws{} sqs", endpoint.unwrap_or_default())
    };
    for Message { queue, body, through } in act.messages() {
        let order = match queue {
            Queue::Standard => String::new(),
            Queue::Fifo => format!(
                " --message-group-id {MESSAGE_GROUP} --message-deduplication-id {}",
                shell_word(&deduplication_id(&body))
            ),
        };
        let url = names.url(queue.name());
        commands.push(format!(
            "{} send-message --queue-url {url} --message-body {}{order}",
            aws(through),
            shell_word(&body)
        ));
    }
    match act {
        Action::AddNode => commands.push(format!("zonemq member add --zone {NEW_ZONE}{data}")),
        Action::ReplaceNode => {
            let node = runner.notes.leaving.unwrap_or_default();
            commands.push(format!("zonemq member replace n{node}{data}"));
        }
        Action::Receive(how) => {
            let max_messages = if matches!(how, Receive::All { .. }) { 10 } else { 1 };
            let url = names.url(how.queue().name());
            commands.push(format!(
                "{} receive-message --queue-url {url} --max-number-of-messages {max_messages}",
                aws(EntryNode::Other)
            ));
        }
        Action::Delete { queue, .. } => {
            let url = names.url(queue.name());
            commands.push(format!("{} delete-message --queue-url {url} --receipt-handle ...", aws(EntryNode::Other)));
        }
        _ => {}
    }
    commands
}

/// Whether another terminal can carry out the step. Sent and received messages must be seen here.
pub(super) fn works_in_another_terminal(act: &Action) -> bool {
    match act {
        Action::Fault { fault, send } => send.is_none() && fault.timing != Timing::SwapSides,
        Action::Heal | Action::AddNode | Action::ReplaceNode => true,
        _ => false,
    }
}

/// Records the state before the step.
pub(super) async fn prepare(act: &Action, runner: &mut LessonRunner) -> Result<(), Failure> {
    let views = runner.views().await?;

    if let Action::ReplaceNode = act {
        runner.note_leaving().await?;
    }
    runner.notes.begin(act, &views);
    Ok(())
}

/// Carries out the step.
pub(super) async fn perform(act: &Action, runner: &mut LessonRunner) -> Result<(), Failure> {
    for words in fault_commands(act, runner.first_fault) {
        match FaultArgs::parse_words(&words)? {
            FaultCommand::Heal { .. } => {
                fault::heal_quietly(&runner.data).await?;
            }
            FaultCommand::Undo { number, .. } => fault::undo_quietly(number, &runner.data).await?,
            FaultCommand::Inject(args) => {
                let injected = fault::inject(&args.fault, None, Cut::Hold, runner.workarounds, &runner.data).await?;
                if runner.first_fault.is_none() {
                    runner.first_fault = injected.number;
                    runner.notes.behind = injected.nodes.first().copied();
                }
            }
            _ => return Err(anyhow!("a lesson cannot run `zonemq fault {words}`").into()),
        }
    }
    match act {
        Action::AddNode => {
            member::start_another(NEW_ZONE.to_owned(), &runner.data).await?;
        }
        Action::ReplaceNode => {
            let node = runner.notes.leaving.context("no node can be replaced")?;
            member::replace_here(node, &runner.data).await?;
        }
        _ => {}
    }
    let contacts = runner.contacts().await?;
    let performed = runner.client.perform(act, contacts).await;
    performed.context("a request of the lesson failed")?;
    runner.notes.client = runner.client.notes.clone();
    Ok(())
}

/// The arguments of `zonemq fault` for the step, which the learner can also use.
pub(super) fn fault_commands(act: &Action, first_fault: Option<u64>) -> Vec<String> {
    match act {
        Action::Fault { fault, .. } => {
            let swaps = fault.timing == Timing::SwapSides;
            let undo = swaps.then(|| format!("undo {}", first_fault.unwrap_or(1)));
            let inject = format!("{} {}", fault.kind, fault.target);
            [inject].into_iter().chain(undo).collect()
        }
        Action::Heal => vec!["heal".to_owned()],
        _ => Vec::new(),
    }
}
