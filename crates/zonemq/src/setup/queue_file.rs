//! Reads the file of `--queues`, with the queues and topics that a server must have, and the functions behind them.
//!
//! ```toml
//! [queues.orders]
//! attributes = { VisibilityTimeout = 30 }
//! dead_letters = { queue = "orders-failed", after = 3 }
//! tags = { team = "shop" }
//!
//! [queues."invoices.fifo"]
//!
//! [topics.events]
//! subscribers.billing = { raw = true, filter = { event = ["paid"] } }
//! subscribers."http://localhost:8080/events" = {}
//!
//! [functions.charge]
//! url = "http://localhost:3002/2015-03-31/functions/shop-dev-charge/invocations"
//! queue = "orders"
//! ```

mod contents;
mod definitions;
mod elasticmq;
mod format;
mod functions;
mod hocon;

use std::path::{Path, PathBuf};

use zonemq_node::unknown_actions;

use self::contents::Contents;
pub(crate) use self::format::CheckedFile;
pub(crate) use self::functions::Functions;
use crate::failure::Failure;
use crate::terminal::output::print_error;

#[derive(Clone, Debug)]
pub(crate) struct QueueFile {
    path: PathBuf,
    contents: Contents,
}

impl QueueFile {
    /// Reads the file and prints its warnings, but creates nothing yet. If the server `has_scripts`, these create the queues
    /// that only functions name.
    pub(crate) fn read(path: &Path, has_scripts: bool) -> Result<QueueFile, Failure> {
        let mut contents = format::read(path)?;
        if !has_scripts {
            contents.add_queues_of_functions();
        }
        for warning in &contents.warnings {
            print_error!("warning: {warning}");
        }
        let file = QueueFile { path: path.to_owned(), contents };
        file.warn_about_ineffective_settings();
        Ok(file)
    }

    fn warn_about_ineffective_settings(&self) {
        let shown = self.path.display();
        let all = self.definitions();
        if all.queues.is_empty() && all.topics.is_empty() && all.templates.is_none() && self.functions().is_empty() {
            print_error!("warning: {shown} has no queues and no topics");
        }
        let queues = all.queues.iter().map(|(name, it)| (name, &it.attributes));
        for (name, attributes) in queues.chain(all.topics.iter().map(|(name, it)| (name, &it.attributes))) {
            for warning in attributes.get("Policy").into_iter().flat_map(|it| unknown_actions(it)) {
                print_error!("warning: {shown}, the policy of {name}: {warning}");
            }
        }
    }
}
