//! `play`: runs one lesson or script, and prints what happened.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Context;
use serde::Serialize;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use zonemq_bug_injection::Bug;
use zonemq_lessons::{
    BrokenGuarantee, Decision, EXERCISES, Elections, Exercise, Grade, Lesson, Rule, RuleVerdict, Story, WrittenRule,
};
use zonemq_recording::Recording;

use super::runner::LessonRunner;
use super::written_rule::{self, Trial};
use super::{BadRule, BadScript, play_in_new_process};
use crate::args::PlayArgs;
use crate::case;
use crate::report::observer::Observer;

/// The data of a run for the page of the sandbox.
#[derive(Serialize)]
struct PageData<'a> {
    /// The file as data, to which the page adds steps.
    keys: toml::Table,
    lesson: &'a Lesson,
    story: &'a Story<Recording>,
    exercise: Option<&'a Exercise>,
    grade: Option<&'a Grade>,
    /// With a written rule: the number of prepared scripts, for each of which the page starts a trial.
    #[serde(skip_serializing_if = "Option::is_none")]
    trials: Option<usize>,
}

/// A script, and the text of its file.
struct Script {
    text: String,
    lesson: Lesson,
}

/// Runs the script. The exit code is 1 if a guarantee was broken, or else 2 if a step missed its expectation or a written
/// rule differs from the paper's. With an exercise, it is 1 if the answer is wrong.
pub(crate) fn play(args: &PlayArgs) -> anyhow::Result<ExitCode> {
    let mut script = read(args)?;
    let exercise = args.exercise.as_deref().map(read_exercise).transpose()?;
    if let Some(exercise) = &exercise {
        exercise.apply_to(&mut script.lesson);
    }
    let rule = script.lesson.written_rule.clone();
    let (Script { text, lesson }, story) = match (&rule, args.trial) {
        (None, _) => {
            let story = run(&script.lesson, args.check_recording)?;
            (script, story)
        }
        (Some(rule), Some(number)) => try_once(script, rule, number)?,
        (Some(rule), None) => try_all(script, rule, !args.json && !args.for_page)?,
    };
    let is_undecided = rule.is_some() && story.rule.is_none();
    let grade = exercise.as_ref().filter(|_| !is_undecided).map(|it| it.grade(&lesson, &story));
    if args.for_page {
        let for_page = PageData {
            keys: toml::from_str(&text)?,
            lesson: &lesson,
            story: &story,
            exercise: exercise.as_ref(),
            grade: grade.as_ref(),
            trials: rule.as_ref().map(|rule| written_rule::scripts(rule.decision).len()),
        };
        println!("{}", serde_json::to_string(&for_page)?);
    } else if args.json {
        println!("{}", serde_json::to_string(&story)?);
    } else {
        match rule.as_ref().zip(story.rule.as_ref()) {
            Some((rule, verdict)) => print_verdict_on_rule(rule, verdict, &story),
            None => print(&lesson, &story),
        }
        if let Some(Grade { is_right, reason }) = &grade {
            println!("{}: {reason}", if *is_right { "right" } else { "wrong" });
        }
    }
    let is_missed = lesson.without.is_none() && story.steps.iter().any(|step| step.missed);
    Ok(ExitCode::from(match (grade, &story.rule) {
        (Some(grade), _) => u8::from(!grade.is_right),
        (None, Some(RuleVerdict::Broken(_))) => 1,
        (None, Some(RuleVerdict::Differs { .. })) => 2,
        (None, None) if !story.broken.is_empty() => 1,
        (None, None) if is_missed => 2,
        (None, Some(RuleVerdict::Agrees { .. }) | None) => 0,
    }))
}

/// The prepared script with this number, from 1, with the student's rule.
fn prepared(rule: &WrittenRule, number: usize) -> anyhow::Result<Script> {
    let file = written_rule::scripts(rule.decision).get(number - 1);
    let file = file.with_context(|| BadScript(format!("there is no trial {number}")))?;
    let key = toml::Table::from_iter([(rule.decision.key().to_owned(), rule.text.clone().into())]);
    let text = format!("{key}{file}");
    let lesson = zonemq_lessons::parse("trial", &text)?;
    Ok(Script { text, lesson })
}

/// Tries a rule in the student's own script, whose number is 0, or in a prepared one. The story has a verdict if it shows
/// harm, or if this is the last prepared script: the caller has then tried the earlier ones.
fn try_once(student_script: Script, rule: &WrittenRule, number: usize) -> anyhow::Result<(Script, Story<Recording>)> {
    let harmless_verdict = written_rule::verdict_without_harm(rule)?;
    let script = if number == 0 { student_script } else { prepared(rule, number)? };
    let mut story = run(&script.lesson, false)?;
    if number == written_rule::scripts(rule.decision).len() {
        story.rule.get_or_insert(harmless_verdict);
    }
    Ok((script, story))
}

/// Tries a rule in one script after the other, each in a new process. Returns the one that has led to the verdict.
fn try_all(
    student_script: Script,
    rule: &WrittenRule,
    shows_progress: bool,
) -> anyhow::Result<(Script, Story<Recording>)> {
    written_rule::verdict_without_harm(rule)?;
    // Each trial reads a copy of the script, because the original may be a pipe.
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(file.path(), &student_script.text)?;
    let harm_in = |number: usize, title: &str| {
        let story = play_in_new_process(file.path().as_ref(), &format!("--trial={number}"))?;
        let is_broken = matches!(story.rule, Some(RuleVerdict::Broken(_)));
        if shows_progress {
            println!("{title}: {}", if is_broken { "harm" } else { "no harm" });
        }
        anyhow::Ok((story, is_broken))
    };
    let mut number = 1;
    let (last, story, is_broken) = loop {
        let script = prepared(rule, number)?;
        let (story, is_broken) = harm_in(number, &script.lesson.title)?;
        if story.rule.is_some() {
            break (script, story, is_broken);
        }
        number += 1;
    };
    // The student's own steps come last, because they may end before the harm can be seen.
    if !is_broken
        && !student_script.lesson.steps.is_empty()
        && let (story, true) = harm_in(0, "Your script")?
    {
        return Ok((student_script, story));
    }
    Ok((last, story))
}

/// The name and the text of a bundled file, or else of the one with this path.
fn bundled_or_file(bundled: &[(&str, &str)], file: &str) -> Result<(String, String), BadScript> {
    let name = Path::new(file).file_stem().unwrap_or_default().to_string_lossy();
    let text = match bundled.iter().find(|(known, _)| *known == file) {
        Some((_, text)) => (*text).to_owned(),
        None => case::read(file).map_err(|error| BadScript(format!("{file} cannot be read: {error}")))?,
    };
    Ok((name.into_owned(), text))
}

fn read_exercise(file: &str) -> Result<Exercise, BadScript> {
    let (name, text) = bundled_or_file(EXERCISES, file).map_err(|error| {
        let names: Vec<&str> = EXERCISES.iter().map(|(name, _)| *name).collect();
        BadScript(format!("the exercise {error}; the bundled ones are {}", names.join(", ")))
    })?;
    Exercise::parse(&name, &text).map_err(|error| BadScript(format!("{file}: {error}")))
}

fn read(args: &PlayArgs) -> Result<Script, BadScript> {
    let file = &args.script;
    let (name, text) = bundled_or_file(zonemq_lessons::BUNDLED, file)?;
    let mut lesson = zonemq_lessons::parse(&name, &text).map_err(|error| BadScript(format!("{file}: {error}")))?;
    if let Some(name) = &args.without {
        lesson.without = Rule::named(name);
        if lesson.without.is_none() && name != "nothing" {
            let known = Rule::ALL.map(Rule::name).join(", ");
            return Err(BadScript(format!("there is no rule {name}: use {known} or nothing")));
        }
    }
    if let (Some(_), Some(rule)) = (lesson.without, &lesson.written_rule) {
        return Err(BadScript(format!(
            "a script changes only one rule: remove --without, or the key `{}`",
            rule.decision.key()
        )));
    }
    Ok(Script { text, lesson })
}

fn bug_of(rule: Rule) -> Bug {
    match rule {
        Rule::WaitForCommit => Bug::AnsweredBeforeCommitted,
        Rule::SyncBeforeAnswering => Bug::SyncSkipped,
        Rule::StoreTheVote => Bug::VoteNotAwaited,
        Rule::CompareLogs => Bug::VoteIgnoresLog,
        Rule::VaryTimeouts => Bug::EqualElectionTimeouts,
        Rule::ConfirmLeadership => Bug::LeadershipNotConfirmed,
        Rule::SendSnapshots => Bug::SnapshotNotSent,
        Rule::PreVote => Bug::NoPreVote,
        Rule::CheckLogEnd => Bug::LostEndUnnoticed,
    }
}

fn run(lesson: &Lesson, check_recording: bool) -> anyhow::Result<Story<Recording>> {
    let observer = check_recording.then(Observer::default);
    tracing_subscriber::registry().with(observer.as_ref().map(Observer::layer)).init();
    let mut runner = LessonRunner::start(lesson, observer)?;
    // The rules are changed only after the start, so that both runs of a contrast begin with the same cluster, whose
    // queues are durable.
    if lesson.elections == Elections::Paper {
        zonemq_bug_injection::hold_paper_elections();
    }
    if let Some(rule) = lesson.without {
        zonemq_bug_injection::inject(bug_of(rule));
        runner.disks.is_sync_skipped = rule == Rule::SyncBeforeAnswering;
    }
    if let Some(rule) = &lesson.written_rule {
        runner.trial = Some(Trial::begin(rule, runner.invariants.hidden_entries)?);
    }
    let mut steps = Vec::new();
    for (step, number) in lesson.steps.iter().zip(1..) {
        steps.push(runner.run_step(step, number).map_err(|error| match error.downcast() {
            Ok(BadScript(problem)) => BadScript(format!("step {number}: {problem}")).into(),
            Err(error) if error.is::<BadRule>() => error,
            Err(error) => error.context(format!("step {number}")),
        })?);
    }
    runner.check_recording()?;
    let mut story = Story { steps, broken: runner.judge()?, rule: None };
    let counterexample = runner.trial.and_then(|trial| trial.counterexample(lesson, &story));
    story.rule = counterexample.map(RuleVerdict::Broken);
    Ok(story)
}

fn print_verdict_on_rule(rule: &WrittenRule, verdict: &RuleVerdict, story: &Story<Recording>) {
    match verdict {
        RuleVerdict::Broken(found) => {
            print_steps(story);
            println!("broken: the rule breaks “{}”", found.guarantee);
            println!("  step {}: {}", found.decision.step, found.decision.words);
            println!("  {}", found.harm.words);
            if rule.decision == Decision::Commit {
                println!("  The nodes have kept Raft's rule, and yours was judged beside them.");
            }
            println!("  `zonemq sandbox` with the same file or link shows the picture.");
        }
        RuleVerdict::Agrees { words } => println!("agrees: {words}"),
        RuleVerdict::Differs { words } => println!("differs: {words}"),
    }
}

fn print_steps(story: &Story<Recording>) {
    for (step, number) in story.steps.iter().zip(1..) {
        let remark = if step.missed { " This is not what the step expects." } else { "" };
        println!("{number:>3}  {}{remark}", step.seen);
    }
}

fn print(lesson: &Lesson, story: &Story<Recording>) {
    print_steps(story);
    let rules = lesson.without.map_or("with all rules".to_owned(), |rule| format!("without {}", rule.name()));
    let verdict = if story.broken.is_empty() { "pass" } else { "violation" };
    let elections = match lesson.elections {
        Elections::Zonemq => "",
        Elections::Paper => ", in the elections of the paper",
    };
    println!("{verdict}: {} steps {rules}{elections}", story.steps.len());
    for BrokenGuarantee { guarantee, evidence, .. } in &story.broken {
        println!("  {guarantee}: {evidence}");
    }
}
