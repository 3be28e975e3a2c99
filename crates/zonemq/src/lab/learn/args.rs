//! Options of `zonemq learn`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use zonemq_lessons::{BUNDLED, Course};

use crate::options::DataArgs;

#[derive(Args, Clone, Debug)]
pub(crate) struct LearnArgs {
    /// Lesson to start: a bundled one, or a file that ends in .toml. Several with --lecture [default: list all
    /// lessons]
    #[arg(value_name = "LESSON", value_parser = LessonName)]
    pub(super) lesson: Vec<String>,
    /// Run the lesson without waiting for you. In a terminal, it pauses after each text, so that you can read it
    #[arg(long)]
    pub(crate) demo: bool,
    /// Write the lessons, or all bundled ones, to one HTML file that needs no cluster and no network
    #[arg(long, value_name = "FILE", conflicts_with = "demo")]
    pub(super) lecture: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) data: DataArgs,
}

/// Parses the name of a lesson or its file. The help lists all bundled lessons with their titles.
#[derive(Clone)]
struct LessonName;

fn bundled() -> impl Iterator<Item = PossibleValue> {
    let lessons = BUNDLED.iter().zip(Course::bundled().lessons);
    lessons.map(|((name, _), lesson)| PossibleValue::new(name).help(lesson.title))
}

impl TypedValueParser for LessonName {
    type Value = String;

    fn parse_ref(
        &self,
        command: &clap::Command,
        arg: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<String, clap::Error> {
        let is_file = |name: &&str| Path::new(name).extension().is_some_and(|end| end.eq_ignore_ascii_case("toml"));
        match value.to_str().filter(is_file) {
            Some(file) => Ok(file.to_owned()),
            None => PossibleValuesParser::new(bundled()).parse_ref(command, arg, value),
        }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(bundled()))
    }
}
