//! `CreateQueue`: creates a queue with these attributes and tags.

use serde::Deserialize;
use zonemq_queue::command::Command;
use zonemq_queue::ids::QueueKey;

use super::{Completion, Plan};
use crate::caller::Caller;
use crate::error::{Error, ErrorCode};
use crate::queue_address::{QueueUrls, is_queue_name, own_queue};
use crate::queue_attributes::{
    Ignored, QueueAttributesInput, QueueType, changes, remove_properties, subject_of, wanted_type,
};
use crate::shapes::{Text, required};
use crate::tags::{TagsInput, checked};

/// As in AWS's model, `tags` is the only member in lower case.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Input<'a> {
    #[serde(borrow)]
    queue_name: Option<Text<'a>>,
    #[serde(borrow)]
    attributes: Option<QueueAttributesInput<'a>>,
    #[serde(borrow, rename = "tags")]
    tags: Option<TagsInput<'a>>,
}

pub(super) fn plan(input: Input<'_>, caller: &Caller<'_>) -> Result<Plan, Error> {
    let name = required(input.queue_name.as_ref(), "QueueName")?;
    let mut attributes = input.attributes.unwrap_or_default();
    let ignored = if caller.is_for_tests { remove_properties(&mut attributes, name) } else { Ignored::Nothing };
    let queue = own_queue(name, caller);
    check_name(&queue, wanted_type(&attributes))?;
    let url = QueueUrls::for_caller(caller).of(&queue);
    let changes = changes(&attributes, &queue, caller).map_err(to_create_queue_error)?;
    let command = Command::CreateQueue {
        attributes: changes.into(),
        tags: checked(input.tags.unwrap_or_default())?,
        cooldown: caller.cooldown,
        queue,
    };
    Ok(Plan {
        command: Some(command),
        completion: Completion::QueueUrl { url, subject: subject_of(&attributes), ignored },
    })
}

/// AWS uses a different code for oversized policies in `CreateQueue`.
fn to_create_queue_error(error: Error) -> Error {
    let code = match error.code {
        ErrorCode::OverLimit => ErrorCode::InvalidParameterValue,
        code => code,
    };
    Error { code, ..error }
}

fn check_name(queue: &QueueKey, wanted: QueueType) -> Result<(), Error> {
    let is_valid = is_queue_name(&queue.name) && QueueType::of(queue) == wanted;
    if is_valid {
        return Ok(());
    }
    Err(Error::invalid_parameter(match wanted {
        QueueType::Fifo => {
            "The name of a FIFO queue can only include alphanumeric characters, hyphens, or \
             underscores, must end with .fifo suffix and be 1 to 80 in length."
        }
        QueueType::Standard => "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length",
    }))
}
