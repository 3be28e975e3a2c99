//! How a command fails: one sentence and an exit code.

use std::fmt;
use std::process::ExitCode;

use zonemq_scenario::TargetError;

/// The reason for which a command failed.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The command cannot be carried out as it was given: exit code 2.
    Usage(String),
    /// An unexpected error: exit code 1.
    Runtime(anyhow::Error),
    /// The disk of this node failed, so it must not continue: exit code 74 (`EX_IOERR`).
    Disk(String),
    /// The data of this node was removed while it was running: exit code 66 (`EX_NOINPUT`).
    Removed(String),
}

impl Failure {
    /// Exit code for invalid arguments or settings.
    pub(crate) const USAGE: u8 = 2;
    /// Exit code of a node whose disk failed.
    pub(crate) const DISK: u8 = 74;
    /// Exit code of a node whose data was removed.
    pub(crate) const REMOVED: u8 = 66;

    pub(crate) fn usage(why: impl fmt::Display) -> Failure {
        Failure::Usage(why.to_string())
    }

    pub(crate) fn exit_code(&self) -> ExitCode {
        match self {
            Failure::Usage(_) => Self::USAGE.into(),
            Failure::Runtime(_) => ExitCode::FAILURE,
            Failure::Disk(_) => Self::DISK.into(),
            Failure::Removed(_) => Self::REMOVED.into(),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Usage(sentence) | Failure::Removed(sentence) => f.write_str(sentence),
            // Includes all causes, on one line.
            Failure::Runtime(error) => write!(f, "{error:#}"),
            Failure::Disk(reason) => write!(f, "the disk failed: {reason}"),
        }
    }
}

impl From<TargetError> for Failure {
    fn from(unmet: TargetError) -> Self {
        match unmet {
            TargetError::NoRole(_) => Failure::Runtime(unmet.into()),
            TargetError::NoNode(_)
            | TargetError::NoZone(..)
            | TargetError::TooSmall(_)
            | TargetError::NoNodes(_)
            | TargetError::NoProcess(_)
            | TargetError::NoLink(_) => Failure::Usage(unmet.to_string()),
        }
    }
}

impl From<zonemq_ministack::Error> for Failure {
    fn from(error: zonemq_ministack::Error) -> Self {
        match error {
            zonemq_ministack::Error::Installation(_) => Failure::usage(error),
            _ => Failure::Runtime(error.into()),
        }
    }
}

impl From<serde_json::Error> for Failure {
    fn from(error: serde_json::Error) -> Self {
        Failure::Runtime(error.into())
    }
}

impl From<anyhow::Error> for Failure {
    fn from(error: anyhow::Error) -> Self {
        Failure::Runtime(error)
    }
}
