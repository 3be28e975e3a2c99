//! `GetQueueAttributes`: the requested attributes and message counts of a queue.

use serde::{Deserialize, Serialize};
use zonemq_queue::command::Command;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::queues::attributes::QueueDescription;

use super::Plan;
use crate::caller::Caller;
use crate::error::Error;
use crate::queue_address::queue_of;
use crate::queue_attributes::{QueueAttributesOutput, Selection};
use crate::shapes::Text;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Input<'a> {
    #[serde(borrow)]
    queue_url: Option<Text<'a>>,
    #[serde(borrow)]
    attribute_names: Option<Vec<Text<'a>>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Output {
    #[serde(skip_serializing_if = "Option::is_none")]
    attributes: Option<QueueAttributesOutput>,
}

#[derive(Debug)]
pub(crate) struct Completion {
    queue: QueueKey,
    /// Absent if the request names no attributes: the response is then empty.
    selection: Option<Selection>,
}

pub(super) fn plan(input: &Input<'_>, caller: &Caller<'_>) -> Result<Plan, Error> {
    let queue = queue_of(input.queue_url.as_ref(), caller)?;
    let selection =
        input.attribute_names.as_deref().filter(|names| !names.is_empty()).map(Selection::of).transpose()?;
    Ok(Plan {
        command: Some(Command::GetQueueAttributes { queue: queue.clone() }),
        completion: super::Completion::GetQueueAttributes(Completion { queue, selection }),
    })
}

impl Completion {
    pub(crate) fn has_counts(&self) -> bool {
        self.selection.as_ref().is_some_and(Selection::has_counts)
    }

    pub(super) fn complete(self, description: &QueueDescription) -> Output {
        Output {
            attributes: self
                .selection
                .map(|selection| selection.describe(&self.queue, description))
                .filter(|attributes| !attributes.is_empty()),
        }
    }
}
