//! Receives a batch whenever a call can start. Each receive counts towards the dead-letter queue, so there is only one
//! at a time, and none while the function does not answer.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::delivery::{Delivery, Totals};
use crate::event::{self, Record};
use crate::function::Function;
use crate::mapping::{Mapping, SQS_BATCH, SettingError, Source};
use crate::memory::{HeldBatch, Share};
use crate::notice::Notice;
use crate::queue::{Description, Queue, RETRY_PAUSE, Service, SqsError};

/// Why a trigger cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// AWS would refuse the mapping.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// The attributes of the queue cannot be read.
    #[error(transparent)]
    Queue(#[from] SqsError),
}

/// A mapping whose queue exists, and fits its settings.
#[derive(Debug)]
pub struct Trigger {
    mapping: Mapping,
    queue: Queue,
    description: Description,
    function: Function,
}

impl Trigger {
    /// Checks a mapping, and receives nothing yet. `http` calls the function, which need not be running.
    pub async fn new(mapping: Mapping, service: Service, http: reqwest::Client) -> Result<Trigger, StartError> {
        mapping.check()?;
        let memory = service.memory.clone();
        let queue = Queue::new(service, &mapping);
        let description = queue.describe().await?;
        mapping.check_visibility(description.visibility_timeout)?;
        Ok(Trigger {
            function: Function::new(mapping.url.clone(), mapping.concurrency, mapping.returns_nothing, http, memory),
            mapping,
            queue,
            description,
        })
    }

    /// Marks the function's server as one that zonemq runs itself. An accepted connection then proves that the server
    /// is up, its remarks are obeyed, and it enforces the function's timeout.
    pub fn trust_server(&mut self) {
        self.function.is_trusted = true;
    }

    /// The ARN of the queue.
    pub fn queue_arn(&self) -> &str {
        &self.description.arn
    }

    /// Delivers messages until `stop` is true or its sender is gone, and then until the open calls have ended. No
    /// failure ends the trigger: failures are reported to `notices`. Once the sender is gone, the open calls of a
    /// trusted server are abandoned, and their messages become visible.
    pub async fn run(self, stop: watch::Receiver<bool>, notices: mpsc::Sender<Notice>) -> Totals {
        let mut description = Arc::new(self.description);
        let delivery = Arc::new(Delivery {
            mapping: self.mapping,
            queue: self.queue,
            function: self.function,
            notices,
            stop,
            has_warned: AtomicBool::new(false),
            is_failing: AtomicBool::new(false),
            pause: watch::Sender::new(None),
        });
        let window = delivery.mapping.batching().window;
        if !window.is_zero() && window >= description.visibility_timeout {
            delivery.notify(Notice::WindowAboveVisibility).await;
        }
        let mut calls = JoinSet::new();
        let mut totals = Totals::default();
        let mut last_error = None;
        let memory = delivery.function.memory.share(delivery.mapping.batching().size.min(SQS_BATCH));
        while !delivery.is_stopped() {
            if calls.len() >= delivery.mapping.concurrency {
                totals += calls.join_next().await.and_then(Result::ok).unwrap_or_default();
                continue;
            }
            let mut held = memory.begin_batch();
            let batch = next_batch(&delivery, &mut description, &memory, &mut held).await;
            last_error = batch.as_ref().err().cloned();
            match batch {
                Ok(records) if records.is_empty() => delivery.note_progress().await,
                Ok(records) => {
                    let delivery = delivery.clone();
                    let description = description.clone();
                    calls.spawn(async move {
                        let _held = held;
                        delivery.deliver(&description, records).await
                    });
                }
                Err(reason) => delivery.note_pause(reason).await,
            }
        }
        if let Some(reason) = last_error {
            delivery.notify(Notice::StoppedInPause(reason)).await;
        }
        for call in calls.join_all().await {
            totals += call;
        }
        totals.requests = delivery.queue.requests();
        totals
    }
}

/// Receives until the batch is full, its window has ended, its event is too large, or the memory is used up. `held` counts
/// the batch. The error is the reason for a pause.
async fn next_batch(
    delivery: &Delivery,
    queue: &mut Arc<Description>,
    memory: &Share,
    held: &mut HeldBatch,
) -> Result<Vec<Record>, String> {
    delivery.function.probe().await?;
    let batching = delivery.mapping.batching();
    let mut records = Vec::new();
    let mut began = None;
    loop {
        match receive(delivery, queue, memory, held, batching.size - records.len()).await {
            Ok(Some(received)) => records.extend(received),
            Ok(None) => return Ok(records),
            // The messages received so far are gone with the queue. A test may create the queue again, with other
            // attributes.
            Err(error @ SqsError::NoQueue(_)) => {
                *held = memory.begin_batch();
                drop(records);
                *queue = Arc::new(until_created(delivery).await.ok_or_else(|| error.to_string())?);
                return Ok(Vec::new());
            }
            Err(_) if !records.is_empty() => return Ok(records),
            Err(error) => return Err(error.to_string()),
        }
        let is_full = records.len() >= batching.size || event::count_fitting(&records) < records.len();
        let is_due = began.get_or_insert_with(Instant::now).elapsed() >= batching.window;
        if records.is_empty() || is_full || is_due || delivery.is_stopped() {
            return Ok(records);
        }
    }
}

/// Waits for the turn of this trigger, and makes one attempt to receive `count` more messages of a batch. Returns `None` if
/// the batch must end, because the trigger stops, or because the batch holds memory while none is left.
async fn receive(
    delivery: &Delivery,
    queue: &Description,
    memory: &Share,
    held: &mut HeldBatch,
    count: usize,
) -> Result<Option<Vec<Record>>, SqsError> {
    let is_long_poll = memory.allows_long_polls();
    let waiting = async {
        let has_message = is_long_poll || delivery.queue.wait_for_message(queue).await?;
        Ok::<_, SqsError>(if has_message { Some(memory.turn().await) } else { None })
    };
    let turn = tokio::select! {
        biased;
        () = delivery.until_stopped() => return Ok(None),
        () = memory.until_full(), if !held.is_empty() => return Ok(None),
        turn = waiting => turn?,
    };
    let Some(turn) = turn else {
        return Ok(Some(Vec::new()));
    };
    let stopping = async {
        delivery.until_stopped().await;
        delivery.queue.until_receive_can_be_dropped(queue).await;
    };
    let messages = tokio::select! {
        received = delivery.queue.receive(queue, count, is_long_poll, delivery.timeout_of_receive(queue)) => received?,
        () = stopping => return Ok(None),
    };
    let records = messages.into_iter().map(|it| match delivery.mapping.source {
        Source::Queue(_) => it.into_queue_record(&queue.arn),
        Source::Topic => it.into_topic_record(),
    });
    let records: Vec<Record> = records.collect();
    held.add_bytes(records.iter().map(Record::size_bytes).sum());
    drop(turn);
    if records.is_empty() && !is_long_poll {
        // The visible messages of a FIFO queue cannot be received while their groups have messages in flight.
        sleep(RETRY_PAUSE).await;
    }
    Ok(Some(records))
}

/// Waits for a queue that was deleted. `None` if the trigger stops first.
async fn until_created(delivery: &Delivery) -> Option<Description> {
    while !delivery.is_stopped() {
        match delivery.queue.describe().await {
            Ok(description) => return Some(description),
            Err(error) => delivery.note_pause(error.to_string()).await,
        }
    }
    None
}
