//! Records a run for its report: logs of nodes, messages between them, and their roles.

use std::collections::BTreeMap;
use std::fmt::{Debug, Write};
use std::sync::Arc;

use parking_lot::Mutex;
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id};
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::LookupSpan;
use zonemq_raft::message_trace;
use zonemq_recording::{MessageStep, Messages, Transfer, micros};
use zonemq_report::{GroupLeaders, LogLine, Progress, Role, RoleChange, Rpc};

use crate::cluster::{Cluster, HostIndex};
use crate::world;

/// Maximum number of items of each kind in a report.
const MAX_LINES: usize = 50_000;
const MAX_RPCS: usize = 400_000;

/// The recorded data. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Observer(Arc<Mutex<Seen>>);

/// The data of nodes for a report.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    pub(crate) roles: Vec<RoleChange>,
    pub(crate) progress: Vec<Progress>,
    pub(crate) logs: Vec<LogLine>,
    pub(crate) group_leaders: GroupLeaders,
    /// The last known role and term of a node.
    last_roles: BTreeMap<usize, (Role, u64)>,
    last_progress: BTreeMap<usize, Progress>,
    messages: Messages,
}

impl Observer {
    /// Returns all data until now.
    pub(crate) fn seen(&self) -> Seen {
        self.0.lock().clone()
    }

    /// The `tracing` layer that records nodes.
    pub(crate) fn layer<S: Subscriber + for<'s> LookupSpan<'s>>(&self) -> impl Layer<S> + use<S> {
        Listener(self.clone()).with_filter(
            Targets::new()
                .with_default(LevelFilter::WARN)
                .with_target("zonemq", LevelFilter::DEBUG)
                // This target has events for each call, which would flood the report.
                .with_target("zonemq_node::api::handler", LevelFilter::WARN)
                // Provides the hosts of spans.
                .with_target("turmoil", LevelFilter::INFO)
                .with_target(message_trace::TARGET, LevelFilter::TRACE),
        )
    }

    /// A `tracing` layer that only records warnings of nodes.
    pub(crate) fn layer_of_warnings<S: Subscriber + for<'s> LookupSpan<'s>>(&self) -> impl Layer<S> + use<S> {
        Listener(self.clone()).with_filter(
            Targets::new()
                .with_default(LevelFilter::WARN)
                // Provides the hosts of spans.
                .with_target("turmoil", LevelFilter::INFO),
        )
    }

    /// Returns the warnings since the last call.
    pub(crate) fn take_logs(&self) -> Vec<LogLine> {
        std::mem::take(&mut self.0.lock().logs)
    }

    /// Records the current positions of all nodes.
    pub(crate) fn observe(&self, cluster: &Cluster) {
        let at = micros(cluster.now());
        let mut seen = self.0.lock();
        let replicas = cluster.replicas();
        for HostIndex(node) in cluster.indexes() {
            let queue_groups = replicas
                .iter()
                .filter(|(host, it)| host.0 == node && it.id().0 > 0)
                .map(|(_, it)| (it.id().0, it.status()));
            let led =
                queue_groups.filter(|(_, it)| it.hears_majority == Some(true)).map(|(group, it)| (group, it.term));
            seen.group_leaders.note(at, node, &led.collect());
            let status = cluster.status(HostIndex(node));
            let known = seen.last_roles.get(&node).copied();
            let (role, term) = match status {
                None => (Role::Down, known.map_or(0, |(_, term)| term)),
                Some(status) => (status.role.into(), status.term),
            };
            if known != Some((role, term)) {
                seen.last_roles.insert(node, (role, term));
                seen.roles.push(RoleChange { at, node, role, term });
            }
            let Some(status) = status else { continue };
            let progress = Progress {
                at,
                node,
                last: status.last_log_index,
                durable: None,
                committed: status.committed_index,
                applied: status.applied_index,
            };
            let known = seen.last_progress.get(&node).copied();
            if known.is_none_or(|known| Progress { at, ..known } != progress) {
                seen.last_progress.insert(node, progress);
                seen.progress.push(progress);
            }
        }
    }
}

impl Seen {
    /// The messages between nodes, ordered by the time when they were sent.
    pub(crate) fn take_rpcs(&mut self) -> Vec<Rpc> {
        std::mem::take(&mut self.messages).finish()
    }

    fn record_message(&mut self, node: usize, at: u64, event: &Fields) {
        let peer = event.peer.and_then(|id| usize::try_from(id - 1).ok());
        let (Some(peer), Some(service)) = (peer, &event.service) else {
            return;
        };
        if let Some(about) = &event.about {
            let description = (about.clone(), None);
            self.messages.describe((node, peer), service, event.is_reply, description);
            return;
        }
        let step = match event.step.as_deref() {
            Some("Ask") => MessageStep::Ask,
            Some("Asked") => MessageStep::Asked,
            Some("Answer") => MessageStep::Answer,
            Some("Answered") => MessageStep::Answered,
            _ => return,
        };
        if step.is_sent() && self.messages.len() >= MAX_RPCS {
            return;
        }
        let transfer = Transfer { node, peer, step, service, exchange: event.exchange.unwrap_or(0), part: event.part };
        self.messages.add(at, transfer, 0);
    }
}

struct Listener(Observer);

/// The index of a span's host.
struct Host(usize);

impl<S: Subscriber + for<'s> LookupSpan<'s>> Layer<S> for Listener {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        if attributes.metadata().name() != "node" {
            return;
        }
        let mut fields = Fields::default();
        attributes.record(&mut fields);
        let number = fields.name.as_deref().and_then(|name| name.strip_prefix('n'));
        if let Some(number) = number.and_then(|number| number.parse::<usize>().ok())
            && let Some(span) = context.span(id)
        {
            span.extensions_mut().insert(Host(number - 1));
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        if event.metadata().target().starts_with("turmoil") {
            return;
        }
        let mut spans = context.event_scope(event).into_iter().flatten();
        let host = spans.find_map(|span| span.extensions().get::<Host>().map(|host| host.0));
        let Some(node) = host else { return };
        let at = micros(world::elapsed());
        let mut fields = Fields::default();
        event.record(&mut fields);
        let mut seen = self.0.0.lock();
        if event.metadata().target() == message_trace::TARGET {
            seen.record_message(node, at, &fields);
        } else if seen.logs.len() < MAX_LINES {
            seen.logs.push(LogLine {
                at,
                node,
                level: event.metadata().level().to_string(),
                text: format!("{}: {}", event.metadata().target(), fields.text.trim()),
            });
        }
    }
}

/// The text of an event.
#[derive(Default)]
struct Fields {
    name: Option<String>,
    peer: Option<u64>,
    exchange: Option<u64>,
    part: u32,
    is_reply: bool,
    step: Option<String>,
    service: Option<String>,
    about: Option<String>,
    text: String,
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let value = format!("{value:?}");
        match field.name() {
            "message" => self.text.insert_str(0, &format!("{value} ")),
            "step" => self.step = Some(value),
            "service" => self.service = Some(value),
            "about" => self.about = Some(value),
            // Writing to a string cannot fail.
            name => drop(write!(self.text, "{name}={value} ")),
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "name" => self.name = Some(value.to_owned()),
            name => drop(write!(self.text, "{name}={value} ")),
        }
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        match field.name() {
            "is_reply" => self.is_reply = value,
            name => drop(write!(self.text, "{name}={value} ")),
        }
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        match field.name() {
            "peer" => self.peer = Some(value),
            "exchange" => self.exchange = Some(value),
            "part" => self.part = u32::try_from(value).unwrap_or(u32::MAX),
            name => drop(write!(self.text, "{name}={value} ")),
        }
    }
}
