//! The options of `--chaos`, and the faults that they select.

use std::fmt;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use zonemq_faults::chaos::{Behaviour, Calls, Rule};

use crate::application::crash::Place;
use crate::application::procfile::Procfile;
use crate::failure::Failure;
use crate::with::runner::{Faults, Run};

const CRASH: &str = "crash";
const ABOUT_CRASH: &str = "A process of --procfile is killed: in one run each before and after its first send, publish and delete, and during its work";

#[derive(Args, Debug)]
pub(in crate::with) struct ChaosArgs {
    /// Run the command once for each thing that AWS is allowed to do, and report which of them make it fail. With one
    /// name, it runs once with its normal output. With several, separated by commas, only these are compared
    #[arg(long, value_name = "NAME", require_equals = true, num_args = 0..=1, value_delimiter = ',', value_parser = choices())]
    chaos: Option<Vec<Choice>>,
    /// Leave these behaviours of chaos out
    #[arg(long, value_name = "NAME", requires = "chaos", value_delimiter = ',', value_parser = choices())]
    except: Vec<Choice>,
    /// Make only one of the runs of a behaviour, as a failure names it: `sends` or `deletes` for lost-response, or a place
    /// such as `worker:after:DeleteMessage:orders` for crash
    #[arg(long, value_name = "PLACE", requires = "chaos")]
    at: Option<String>,
    /// Let chaos fail if a behaviour stays untested, or if one that was named is skipped
    #[arg(long, requires = "chaos")]
    fail_untested: bool,
}

/// A name in `--chaos`: a behaviour of the queues, or the one that the supervisor has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    Behaviour(Behaviour),
    Crash,
}

impl Choice {
    fn all() -> impl Iterator<Item = Choice> {
        Behaviour::ALL.into_iter().map(Choice::Behaviour).chain([Choice::Crash])
    }

    fn name_and_description(self) -> (&'static str, &'static str) {
        match self {
            Choice::Behaviour(it) => (it.name(), it.description()),
            Choice::Crash => (CRASH, ABOUT_CRASH),
        }
    }

    /// Whether its failures depend on timing, so that not every run has them.
    pub(super) fn is_timed(self) -> bool {
        matches!(self, Choice::Crash | Choice::Behaviour(Behaviour::Overlap))
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name_and_description().0)
    }
}

fn choices() -> impl TypedValueParser<Value = Choice> {
    let values =
        Choice::all().map(Choice::name_and_description).map(|(name, help)| PossibleValue::new(name).help(help));
    let named = |name: String| Choice::all().find(|it| it.to_string() == name).ok_or("there is no such behaviour");
    PossibleValuesParser::new(values).try_map(named)
}

/// The runs that the options ask for.
pub(in crate::with) struct Selection {
    pub(super) choices: Vec<Choice>,
    /// The faults of the only run, if the command runs just once.
    pub(super) single: Option<Faults<'static>>,
    /// Whether the user has named the choices.
    pub(super) are_named: bool,
    pub(super) fails_untested: bool,
    has_procfile: bool,
}

impl ChaosArgs {
    pub(in crate::with) fn is_on(&self) -> bool {
        self.chaos.is_some()
    }

    pub(in crate::with) fn selection(&self, procfile: Option<&Procfile>) -> Result<Option<Selection>, Failure> {
        let has_procfile = procfile.is_some();
        let Some(named) = &self.chaos else {
            return Ok(None);
        };
        if named.contains(&Choice::Crash) && !has_procfile {
            return Err(Failure::usage("crash kills the processes of your application: name them with --procfile"));
        }
        // Most test suites poll once and expect a message, so `empty-poll` says little about their application.
        let is_default = |it: &Choice| named.is_empty() && *it != Choice::Behaviour(Behaviour::EmptyPoll);
        let wanted = Choice::all().filter(|it| named.contains(it) || is_default(it));
        let choices: Vec<Choice> = wanted.filter(|it| !self.except.contains(it)).collect();
        if choices.is_empty() {
            return Err(Failure::usage("--except leaves no behaviour of chaos"));
        }
        let single = match (&named[..], self.at.as_deref()) {
            ([Choice::Behaviour(behaviour)], None) => Some(Faults::Behaviour(Rule::everywhere(*behaviour))),
            ([Choice::Behaviour(Behaviour::LostResponse)], Some("sends")) => Some(lost_responses(Calls::Sends)),
            ([Choice::Behaviour(Behaviour::LostResponse)], Some("deletes")) => Some(lost_responses(Calls::Deletes)),
            ([Choice::Crash], Some(text)) if let Ok(place) = text.parse::<Place>() => {
                if !procfile.is_some_and(|it| it.has_process(&place.process)) {
                    return Err(Failure::Usage(format!(
                        "--at names {:?}, which is no process of the Procfile",
                        place.process
                    )));
                }
                Some(Faults::Crash(place))
            }
            (_, None) => None,
            (_, Some(_)) => {
                return Err(Failure::usage(
                    "--at takes `sends` or `deletes` with --chaos=lost-response, or a place such as \
                     worker:after:DeleteMessage:orders with --chaos=crash",
                ));
            }
        };
        Ok(Some(Selection {
            choices,
            single,
            are_named: !named.is_empty(),
            fails_untested: self.fail_untested,
            has_procfile,
        }))
    }
}

fn lost_responses(calls: Calls) -> Faults<'static> {
    Faults::Behaviour(Rule { only: Some(calls), ..Rule::everywhere(Behaviour::LostResponse) })
}

/// The value of `--at` that selects these faults, if their behaviour has several runs.
pub(super) fn at(faults: &Faults<'_>) -> Option<String> {
    match faults {
        Faults::Behaviour(Rule { only: Some(Calls::Sends), .. }) => Some("sends".to_owned()),
        Faults::Behaviour(Rule { only: Some(Calls::Deletes), .. }) => Some("deletes".to_owned()),
        Faults::Crash(place) => Some(place.to_string()),
        _ => None,
    }
}

impl Selection {
    /// Whether sends may fail. Unless the user asks for that, they fail only if those of the tests can be spared: a test that
    /// cannot send would blame a correct application.
    pub(super) fn fails_sends(&self, plain: &Run) -> bool {
        self.are_named || (self.has_procfile && !plain.observations.survey.has_unknown_sender)
    }

    /// The faults of each run of a choice. There are none if the run without chaos gave it no chance.
    pub(super) fn runs(&self, choice: Choice, plain: &Run) -> Vec<Faults<'static>> {
        let has_chance = |behaviour| {
            let is_allowed = behaviour != Behaviour::FailedSend || self.fails_sends(plain);
            is_allowed && (!plain.chaos.is_whole || plain.chaos.report.counts(behaviour).chances > 0)
        };
        match choice {
            Choice::Crash => plain.observations.survey.places().into_iter().map(Faults::Crash).collect(),
            // A repeated send could make up for a lost delete, so each kind has its own run.
            Choice::Behaviour(Behaviour::LostResponse) => {
                let kinds = [Calls::Deletes, Calls::Sends].into_iter();
                kinds.filter(|it| has_chance(it.failing_behaviour())).map(lost_responses).collect()
            }
            Choice::Behaviour(it) => Vec::from_iter(has_chance(it).then(|| Faults::Behaviour(Rule::everywhere(it)))),
        }
    }
}
