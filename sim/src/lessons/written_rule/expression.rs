//! Evaluates a student's rule with the library rhai.
//!
//! The engine has no standard library, and accepts one expression of whole numbers and truth values, without loops. So
//! each evaluation ends at once, and depends only on its inputs. Spellings that rhai would silently read in another way
//! than their author, such as Python's `//`, are rejected.

use rhai::{AST, Engine, EvalAltResult, INT, ParseErrorType, Scope};
use zonemq_lessons::WrittenRule;

use super::inputs::{self, Inputs};

/// How deep parentheses and operators may nest. It bounds the stack of the parser.
const MAX_DEPTH: usize = 64;
const COMPARISONS: [&str; 6] = ["<", "<=", "==", "!=", ">=", ">"];

/// Operators from other languages, each with what to write instead.
const FOREIGN_OPERATORS: &[(&[&str], &str)] = &[
    (&["//", "/*", "#"], "a rule has no comments, and / already rounds down"),
    (&["> =", "< =", "! =", "= ="], "remove the space"),
    (&["===", "!=="], "compare with == or !="),
    (&["=>", "≥"], "write >="),
    (&["=<", "≤"], "write <="),
    (&["<>", "≠"], "write !="),
    (&["∧"], "write &&"),
    (&["∨"], "write ||"),
    (&["."], "a rule has only whole numbers: for “more than half”, you can compare 2 * a with b"),
    (&["?", ":"], "write if A { B } else { C }"),
    (&[";"], "a rule is one expression, without a semicolon"),
];

/// Keywords from other languages, each with what to write instead. Case is ignored.
const FOREIGN_KEYWORDS: &[(&str, &str)] = &[
    ("and", "write &&"),
    ("or", "write ||"),
    ("not", "write !"),
    ("then", "write if A { B } else { C }"),
    ("elif", "write else if"),
    ("floor", "/ already rounds down"),
    ("ceil", "(a + 1) / 2 is half of a, rounded up"),
    ("return", "a rule is one expression: leave this word out"),
    ("let", "a rule is one expression, without variables of its own"),
];

/// Why a rule gets no verdict.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BadRule {
    #[error("the rule is empty: write an expression of {0}")]
    Empty(String),
    #[error("the rule has “{found}” at character {at}: {advice}")]
    Misspelled { found: String, at: usize, advice: String },
    #[error("the rule is no expression{}: {problem}", at.map_or_default(|at| format!(" at character {at}")))]
    Syntax { at: Option<usize>, problem: String },
    #[error("the rule cannot be evaluated for {inputs}: {problem}")]
    Evaluation { inputs: String, problem: String },
}

/// A rule whose syntax and names are right.
pub(super) struct Expression {
    engine: Engine,
    tree: AST,
}

impl Expression {
    pub(super) fn parse(rule: &WrittenRule) -> Result<Expression, BadRule> {
        let names = inputs::names(rule.decision);
        // The rule is put on one line, so that an error's position is a number of characters.
        let text = rule.text.replace(char::is_whitespace, " ");
        if text.trim().is_empty() {
            return Err(BadRule::Empty(names.join(", ")));
        }
        check_spelling(&text, names)?;
        let engine = engine();
        let tree = engine.compile_expression(&text).map_err(|error| {
            let at = error.position().position();
            let problem = match error.err_type() {
                ParseErrorType::ExprTooDeep => "it is nested too deeply".to_owned(),
                ParseErrorType::UnexpectedEOF => "it ends too early".to_owned(),
                other if text.contains("if") => {
                    format!("{other}. A condition is written if A {{ B }} else {{ C }}")
                }
                _ if text.chars().nth(at.unwrap_or(0).saturating_sub(1)) == Some(',') => {
                    "there are no tuples, so compare one pair of numbers at a time".to_owned()
                }
                other => other.to_string(),
            };
            BadRule::Syntax { at, problem }
        })?;
        Ok(Expression { engine, tree })
    }

    pub(super) fn evaluate(&self, inputs: Inputs) -> Result<bool, BadRule> {
        let mut scope = Scope::new();
        for (name, value) in inputs.named() {
            scope.push_constant(name, INT::try_from(value).unwrap_or(INT::MAX));
        }
        let value = self.engine.eval_ast_with_scope::<rhai::Dynamic>(&mut scope, &self.tree);
        let problem = match value {
            Ok(value) => match (value.as_bool(), value.as_int()) {
                (Ok(answer), _) => return Ok(answer),
                (_, Ok(number)) => format!("it gives the number {number}, and not true or false"),
                _ => "it gives neither true nor false. Does each `if` have an `else`?".to_owned(),
            },
            Err(error) => in_plain_words(&error),
        };
        Err(BadRule::Evaluation { inputs: inputs.to_string(), problem })
    }
}

fn engine() -> Engine {
    let mut engine = Engine::new_raw();
    engine
        .set_max_expr_depths(MAX_DEPTH)
        // Otherwise the built-in operators would come before those that are registered here.
        .set_fast_operators(false);
    engine
        .register_fn("!", |value: bool| !value)
        .register_fn("-", INT::saturating_neg)
        .register_fn("/", |a: INT, b: INT| floor_division(a, b).map(|it| it.0))
        .register_fn("%", |a: INT, b: INT| floor_division(a, b).map(|it| it.1))
        .register_fn("abs", INT::saturating_abs)
        .register_fn("min", INT::min)
        .register_fn("max", INT::max);
    // rhai would make `1 < 2 < 3` false.
    let mixed = || -> Result<bool, Box<EvalAltResult>> {
        Err("it compares true or false with a number. Write a < b && b < c in place of a < b < c".into())
    };
    for sign in COMPARISONS {
        engine.register_fn(sign, move |_: bool, _: INT| mixed()).register_fn(sign, move |_: INT, _: bool| mixed());
    }
    engine
}

/// The quotient, rounded down, and the remainder. rhai would round a negative quotient up.
fn floor_division(a: INT, b: INT) -> Result<(INT, INT), Box<EvalAltResult>> {
    let why = if b == 0 { "division by zero" } else { "overflow" };
    let (quotient, remainder) = a.checked_div(b).zip(a.checked_rem(b)).ok_or(why)?;
    Ok(if remainder != 0 && (remainder < 0) != (b < 0) { (quotient - 1, remainder + b) } else { (quotient, remainder) })
}

/// Accepts only the signs and words of arithmetic and logic, and the names of the inputs.
fn check_spelling(text: &str, names: [&str; 4]) -> Result<(), BadRule> {
    let is_word_character = |it: char| it.is_alphanumeric() || it == '_';
    let mut before = ' ';
    for ((start, first), at) in text.char_indices().zip(1..) {
        let rest = &text[start..];
        let misspelled = |found: &str, advice: &str| {
            Err(BadRule::Misspelled { found: found.to_owned(), at, advice: advice.to_owned() })
        };
        for (signs, advice) in FOREIGN_OPERATORS {
            if let Some(sign) = signs.iter().find(|sign| rest.starts_with(**sign)) {
                return misspelled(sign, advice);
            }
        }
        if first == '=' && !"<>!=".contains(before) && !rest.starts_with("==") {
            return misspelled("=", "compare with ==");
        }
        if !is_word_character(first) && !" +-*/%<>=!&|^(){},".contains(first) {
            let advice = "a rule consists of names, whole numbers, + - * / %, comparisons, && || ! and parentheses";
            return misspelled(&first.escape_debug().to_string(), advice);
        }
        if is_word_character(first) && !first.is_ascii_digit() && !is_word_character(before) {
            let word = rest.split(|it| !is_word_character(it)).next().unwrap_or(rest);
            let known = ["true", "false", "if", "else", "min", "max", "abs"];
            if !names.contains(&word) && !known.contains(&word) {
                let names = format!("its names are {}, true and false", names.join(", "));
                let advice = FOREIGN_KEYWORDS.iter().find(|(it, _)| word.eq_ignore_ascii_case(it));
                return misspelled(word, advice.map_or(&names, |(_, advice)| advice));
            }
        }
        before = first;
    }
    Ok(())
}

fn in_plain_words(error: &EvalAltResult) -> String {
    match error.unwrap_inner() {
        EvalAltResult::ErrorRuntime(words, _) => words.to_string(),
        EvalAltResult::ErrorArithmetic(words, _) => words.to_lowercase(),
        EvalAltResult::ErrorMismatchDataType(..) => "&&, || and `if` need true or false, and not a number".to_owned(),
        EvalAltResult::ErrorFunctionNotFound(signature, _) => {
            let types = signature.replace("i64", "a number").replace("bool", "true or false");
            format!("there is no operation {types}")
        }
        EvalAltResult::ErrorVariableNotFound(name, _) => {
            format!("{name} needs its arguments in parentheses")
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use zonemq_lessons::Decision;

    use super::*;

    fn evaluate(text: &str) -> Result<bool, BadRule> {
        let rule = WrittenRule { decision: Decision::Commit, text: text.to_owned() };
        Expression::parse(&rule)?.evaluate(Inputs::Commit { copies: 2, nodes: 3, entry_term: 1, current_term: 1 })
    }

    #[test]
    fn usual_spellings_of_arithmetic_and_logic_are_evaluated() {
        for text in [
            "nodes / 2 == 1 && nodes % 2 == 1",
            "-nodes / 2 == -2 && -nodes % 2 == 1",
            "!(copies <= nodes - copies)\n\t&& -copies < 0",
            "if copies != 2 { false } else if nodes > 3 { false } else { true }",
            "max(copies, nodes) == 3 & min(copies, nodes) == 2 | abs(-1) == 2",
            "(copies > 1) == (nodes > 1)",
        ] {
            assert_eq!(evaluate(text), Ok(true), "{text}");
        }
    }

    #[test]
    fn text_that_is_no_rule_is_rejected_with_its_place_and_remedy() {
        let deep = format!("{}true{}", "(".repeat(240), ")".repeat(240));
        for (text, expected) in [
            (" \n", "is empty: write an expression of copies, nodes"),
            ("copies > nodes // 2", "“//” at character 16: a rule has no comments"),
            ("copies = 2", "“=” at character 8: compare with =="),
            ("true AND false", "“AND” at character 6: write &&"),
            ("copies ≥ 2", "write >="),
            ("copies > 0.5 * nodes", "only whole numbers"),
            ("their_term > 1", "“their_term” at character 1: its names are copies"),
            ("loop { }", "“loop”"),
            ("copies == \"2\"", "at character 11: a rule consists of"),
            ("(copies, 1) > (nodes, 1)", "there are no tuples"),
            ("true if copies > 1 else false", "if A { B } else { C }"),
            ("copies > = 2", "remove the space"),
            ("copies >", "it ends too early"),
            ("(copies > 1", "is no expression at character 12"),
            (&deep, "nested too deeply"),
            ("copies", "for copies = 2, nodes = 3, entry_term = 1, current_term = 1: it gives the number 2"),
            ("if copies > 2 { true }", "have an `else`?"),
            ("1 < copies < 3", "Write a < b && b < c"),
            ("copies && true", "need true or false"),
            ("!copies", "there is no operation ! (a number)"),
            ("1 / (copies - 2) > 0", "division by zero"),
            ("nodes ** 99 > 0", "overflow"),
        ] {
            let error = evaluate(text).expect_err(text).to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
