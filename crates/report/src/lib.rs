//! The report of a run: [`render`] turns a [`Timeline`] into one self-contained HTML page. A [`Comparison`] and a
//! [`Sweep`] show the [`Measurements`] of several runs, in pages without a script. [`application`] is the part about a
//! user's own command.
//!
//! The report consists of the files in `page/`: the template `page.html`, the `.css` files, and the `.js` files, which
//! are joined into one module in this order, so a file can use definitions of earlier ones:
//!
//! | file | purpose |
//! |---|---|
//! | `run.js` | the data of the run, and values calculated from it |
//! | `elements.js` | creates elements of the page from text |
//! | `view.js` | the visible time range, and the selection |
//! | `paint.js` | colors, dashes and patterns for light and dark themes |
//! | `surface.js` | a canvas that adapts to its size, and the time axis |
//! | `headline.js` | verdict, expectations, seed, and the command that repeats the run |
//! | `counterexample.js` | violations in plain words |
//! | `lanes.js` | positions of the lanes in the space-time diagram |
//! | `ink.js` | draws the content of the lanes |
//! | `messages.js` | draws RPCs, as lines or as density |
//! | `found.js` | finds the item under the pointer, and the next one in a lane |
//! | `details.js` | shows the details of an item |
//! | `gestures.js` | wheel, drag, pinch and keys |
//! | `diagram.js`, `overview.js` | the diagram, and the overview above it |
//! | `availability.js`, `progress.js` | charts: acknowledged sends, and the log of each node |
//! | `table.js`, `tables.js` | tables with filters and pages |
//! | `main.js` | starts all of these |
//! | `groups.js` | the leaders of queue groups |
//!
//! Message bodies and log lines are untrusted. The page contains them only as JSON without `<`, and displays them as
//! text, never as HTML. Its Content-Security-Policy allows this script and this style by their hashes, and no
//! requests.
//!
//! `cargo run -p zonemq-report --example sample > page.html` creates a sample page, and `tests/browser` tests it in a
//! real browser.

pub mod application;
mod comparison;
mod due_sends;
mod expectation;
mod fault_hits;
mod figures;
mod group_leaders;
mod growth;
mod html;
mod leaders;
mod measurements;
mod message_log;
mod opening;
mod page;
mod parts;
mod queue;
mod queue_figures;
mod run_charts;
mod sections;
mod series;
mod sweep;
mod timeline;

pub use comparison::Comparison;
pub use due_sends::DueSends;
pub use expectation::{EXPECTATION_MISSED, Expectation};
pub use fault_hits::FaultHits;
pub use figures::{figure_keys, queue_figure_keys};
pub use group_leaders::{GroupLeaders, LeaderChange};
pub use html::Table;
pub use measurements::Measurements;
pub use message_log::{Deletion, MessageLog, WorkerTime};
pub use page::{read, render, with_settings};
pub use parts::{Part, PartKind};
pub use series::series_keys;
pub use sweep::{Plot, Sweep, SweepRun};
pub use timeline::{Call, CallEnd, Fault, LogLine, PlantedBug, Timeline, Verdict, Violation};
pub use zonemq_recording::{Node, Progress, Role, RoleChange, Rpc};
