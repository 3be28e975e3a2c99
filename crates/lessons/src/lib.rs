//! Lessons as data: what to read, what to do, the expected result, and the reason.
//!
//! A lesson is a file ([`parse`]), and the bundled ones are in `course/`. A script of the sandbox has the same format.
//! `zonemq learn` shows lessons in the terminal, the console shows them in a browser, and the simulator records them.
//! Each carries out the actions of a [`Step`] itself. [`Notes::evaluate`] checks the results for the terminal and
//! the simulator. An [`Exercise`] grades a script, and the bundled ones are in `exercises/`. A script can have
//! a [`WrittenRule`], which the simulator evaluates.

mod course;
mod exercise;
mod file;
mod lesson;
mod link;
mod outcome;
mod recorded;
mod rule;
mod step_file;
mod verb;
mod written_rule;

pub use self::course::{BUNDLED, Course, LEAST_NODES, MESSAGE_GROUP, SENDER_WAITS_SECONDS, named, recording};
pub use self::exercise::{EXERCISES, Exercise, Grade};
pub use self::file::{FileError, MAX_FILE_BYTES, parse};
pub use self::lesson::{
    Action, Check, Column, Contrast, Control, EntryNode, FaultStep, Lesson, Message, Picture, Question, Queue, Receive,
    Step, Timing,
};
pub use self::link::{DamagedLink, LinkedExercise, exercise_in_link, script_in_link};
pub use self::outcome::{Answer, Asked, Change, ChangeKind, ClientNotes, NodeView, Notes, Outcome, Received, Sent};
pub use self::recorded::{
    BrokenGuarantee, CommitMark, GUARANTEES, HeldLink, QueueMark, QueuedMessage, RecordedStep, SnapshotMark, Story,
};
pub use self::rule::{Definition, Elections, Rule};
pub use self::verb::Verb;
pub use self::written_rule::{Counterexample, Decision, MAX_RULE_CHARS, Moment, RuleVerdict, WrittenRule};
