//! The Python files of the bridge, which the program contains.

use std::fs;
use std::io::{self, ErrorKind};

use zonemq_world::World;
use zonemq_world::real::RealWorld;

use crate::Files;

macro_rules! sources {
    ($($name:literal),*) => {
        &[$(($name, include_str!(concat!("../bridge/", $name)))),*]
    };
}
const SOURCES: &[(&str, &str)] = sources![
    "alarms.py",
    "api_queues.py",
    "apis.py",
    "async_calls.py",
    "call_queues.py",
    "client.py",
    "custom_resources.py",
    "events.py",
    "filters.py",
    "functions.py",
    "gate.py",
    "kept_data.py",
    "known_properties.py",
    "lines.py",
    "main.py",
    "mappings.py",
    "outbox.py",
    "patches.py",
    "pinned_version.py",
    "pipe_targets.py",
    "queue_pipes.py",
    "refusals.py",
    "runtimes.py",
    "server.py",
    "stack_queues.py",
    "stack_topics.py",
    "stacks.py",
    "stand_ins.py",
    "state.py",
    "state_file.py",
    "stop.py",
    "streams.py",
    "targets.py",
    "tasks.py",
    "views.py"
];

/// Writes the bridge's Python files. Removes the files of an earlier process first, except its state.
pub(crate) fn write(files: &Files) -> io::Result<()> {
    for folder in [files.bridge(), files.temporary()] {
        match fs::remove_dir_all(&folder) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => RealWorld::new().disk().create_folder(&folder)?,
        }
    }
    SOURCES.iter().try_for_each(|(name, text)| fs::write(files.bridge().join(name), text))
}
