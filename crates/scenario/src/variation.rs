//! Gives keys of a scenario other values, for sweeps.

use std::str::FromStr;

use toml::{Table, Value};

use crate::scenario::Scenario;

/// The maximum number of dotted parts of a key. Each part nests a table, and real keys have far fewer.
const MAX_KEY_PARTS: usize = 8;

/// A key with the values that it takes in turn, written as `fault.0.amount=1,5,20`.
#[derive(Clone, Debug, PartialEq)]
pub struct Variation {
    key: String,
    values: Vec<Value>,
}

/// A scenario with one value of each variation.
#[derive(Clone, Debug)]
pub struct Variant {
    /// The value of each variation, for people.
    pub values: Vec<String>,
    /// The values with their keys: `run.seconds=5, cluster.zones=3`.
    pub settings: String,
    /// The text of its file.
    pub text: String,
    /// The scenario.
    pub scenario: Scenario,
}

/// Why a scenario cannot be varied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VariationError {
    /// The variation has no key, or a value is empty.
    #[error("expected a key and its values, such as fault.0.amount=1,5,20")]
    Syntax,
    /// A key, or a value of a key, is given twice.
    #[error("{0} is given twice: remove one")]
    Repeated(String),
    /// The key leads past the end of a list, or into a plain value.
    #[error("the scenario has no key {0}: items of a list are counted from 0, as in fault.0.amount")]
    UnknownKey(String),
    /// The result is not a valid scenario.
    #[error("the scenario is not valid with {settings}: {problem}")]
    Invalid {
        /// The keys with their values.
        settings: String,
        /// What is wrong.
        problem: String,
    },
}

impl FromStr for Variation {
    type Err = VariationError;

    /// Values are written as in TOML, but words need no quotes.
    fn from_str(text: &str) -> Result<Variation, VariationError> {
        let (key, values) = text.split_once('=').ok_or(VariationError::Syntax)?;
        let word = |word: &str| word.parse().unwrap_or_else(|_| Value::from(word));
        let values = match format!("[{values}]").parse() {
            Ok(Value::Array(values)) => values,
            _ => values.split(',').map(str::trim).map(word).collect(),
        };
        let key = key.trim().to_owned();
        if key.is_empty() || values.is_empty() || values.contains(&Value::from("")) {
            return Err(VariationError::Syntax);
        }
        if key.split('.').count() > MAX_KEY_PARTS {
            return Err(VariationError::UnknownKey(key));
        }
        if let Some(value) = first_duplicate(&values) {
            return Err(VariationError::Repeated(format!("{key}={}", display_value(value))));
        }
        Ok(Variation { key, values })
    }
}

impl Variation {
    /// The key, with dots between its parts.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// The number of values, which is at least one.
    pub fn count(&self) -> usize {
        self.values.len()
    }
}

/// The scenario in `text` with every combination of the values. The caller limits their number.
pub fn variants(text: &str, variations: &[Variation]) -> Result<Vec<Variant>, VariationError> {
    let keys: Vec<&str> = variations.iter().map(Variation::key).collect();
    if let Some(key) = first_duplicate(&keys) {
        return Err(VariationError::Repeated((*key).to_owned()));
    }
    let mut combinations: Vec<Vec<&Value>> = vec![Vec::new()];
    for Variation { values, .. } in variations {
        let longer = combinations.iter().flat_map(|chosen| values.iter().map(|value| [&chosen[..], &[value]].concat()));
        combinations = longer.collect();
    }
    combinations.iter().map(|values| variant(text, &keys, values)).collect()
}

fn variant(text: &str, keys: &[&str], values: &[&Value]) -> Result<Variant, VariationError> {
    let settings = keys.iter().zip(values);
    let settings = settings.map(|(key, value)| format!("{key}={}", display_value(value)));
    let settings = settings.collect::<Vec<_>>().join(", ");
    let invalid = |problem: &str| VariationError::Invalid { settings: settings.clone(), problem: problem.to_owned() };
    let mut file: Table = toml::from_str(text).map_err(|error| invalid(error.message()))?;
    // The description is about the original values, so it may be wrong for a variant.
    if !keys.is_empty() {
        file.insert("teaches".to_owned(), "".into());
    }
    let mut file = Value::Table(file);
    for (&key, &value) in keys.iter().zip(values) {
        let place = key.split('.').try_fold(&mut file, |outer, part| match outer {
            Value::Table(table) => Some(table.entry(part).or_insert_with(|| Table::new().into())),
            Value::Array(items) => items.get_mut(part.parse::<usize>().ok()?),
            _ => None,
        });
        *place.ok_or_else(|| VariationError::UnknownKey(key.to_owned()))? = value.clone();
    }
    let text = toml::to_string(&file).map_err(|error| invalid(&error.to_string()))?;
    Ok(Variant {
        values: values.iter().copied().map(display_value).collect(),
        scenario: toml::from_str(&text).map_err(|error| invalid(error.message()))?,
        text,
        settings,
    })
}

fn display_value(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn first_duplicate<T: PartialEq>(items: &[T]) -> Option<&T> {
    let mut numbered = items.iter().enumerate();
    numbered.find_map(|(index, item)| items[..index].contains(item).then_some(item))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::Workload;

    fn varied(variations: &[&str]) -> Result<Vec<Variant>, VariationError> {
        let variations: Result<Vec<Variation>, _> = variations.iter().map(|text| text.parse()).collect();
        variants("teaches = 'It takes 1 ms.'\n[[fault]]\nkind = 'delay'\ntarget = 'n1'\nat = 1", &variations?)
    }

    #[test]
    fn sweep_generates_a_scenario_for_every_combination_of_values() {
        let all = varied(&["fault.0.amount=1, 2.5", "fault.0.target=leader,n1->n2"]).unwrap();
        let values: Vec<String> = all.iter().map(|it| it.values.join(" ")).collect();
        assert_eq!(values, ["1 leader", "1 n1->n2", "2.5 leader", "2.5 n1->n2"]);
        assert_eq!(all[3].settings, "fault.0.amount=2.5, fault.0.target=n1->n2");
        assert_eq!(all[3].scenario.teaches, "");
        let last = &all[3].scenario.fault[0];
        assert_eq!((last.amount, last.target.to_string()), (Some(2.5), "n1->n2".to_owned()));
    }

    #[test]
    fn sweep_can_add_missing_keys_and_use_lists_as_values() {
        let all = varied(&["cluster.zones=5", "workload.lanes=['fifo'],['fifo','delays']"]).unwrap();
        assert_eq!(all[1].scenario.cluster.zones, 5);
        assert_eq!(all[1].scenario.workload.workloads, [Workload::Fifo, Workload::Delays]);
    }

    #[test]
    fn sweep_errors_name_the_key() {
        for (variations, problem) in [
            (&["fault.0.amount"][..], "such as fault.0.amount=1,5,20"),
            (&["fault.0.amount="], "such as fault.0.amount=1,5,20"),
            (&["fault.0.amount=1,,2"], "such as fault.0.amount=1,5,20"),
            (&["fault.0.amount=1,1"], "fault.0.amount=1 is given twice"),
            (&["run.seconds=1", "run.seconds=2"], "run.seconds is given twice"),
            (&["fault.1.amount=1"], "no key fault.1.amount"),
            (&["a.b.c.d.e.f.g.h.i=1"], "no key a.b.c"),
            (&["fault.amount=1"], "no key fault.amount"),
            (&["fault.0.amuont=1"], "unknown field `amuont`"),
            (&["fault.0.amount=1,-5"], "with fault.0.amount=-5: the amount of delay is 0 to"),
        ] {
            let message = varied(variations).unwrap_err().to_string();
            assert!(message.contains(problem), "{message}");
        }
    }
}
