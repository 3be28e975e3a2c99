//! Compares the matcher with a naive one that tries all combinations, for arbitrary policies and bodies.

use proptest::prelude::*;
use serde_json::{Map, Value, json};
use zonemq_filter::{FilterPolicy, Scope, of_body};

/// A value in a body, with its path and its index in each enclosing list.
#[derive(Clone, Debug)]
struct Leaf {
    path: String,
    value: Value,
    elements: Vec<(usize, usize)>,
}

#[derive(Default)]
struct Leaves {
    found: Vec<Leaf>,
    lists: usize,
}

impl Leaves {
    fn walk(&mut self, value: &Value, path: &str, elements: &[(usize, usize)]) {
        match value {
            Value::Object(members) => {
                for (name, value) in members {
                    self.walk(value, &format!("{path}.{name}"), elements);
                }
            }
            Value::Array(values) => {
                let list = self.lists;
                self.lists += 1;
                for (at, value) in values.iter().enumerate() {
                    let mut elements = elements.to_vec();
                    if value.is_object() || value.is_array() {
                        elements.push((list, at));
                    }
                    self.walk(value, path, &elements);
                }
            }
            value => self.found.push(Leaf { path: path.to_owned(), value: value.clone(), elements: elements.to_vec() }),
        }
    }
}

/// The combinations of keys of a policy, one of which must match.
fn combinations(policy: &Map<String, Value>, path: &str) -> Vec<Vec<(String, Vec<Value>)>> {
    let mut all = vec![Vec::new()];
    for (name, value) in policy {
        let path = format!("{path}.{name}");
        let ways = match value {
            Value::Array(choices) if name == "$or" => choices
                .iter()
                .filter_map(Value::as_object)
                .flat_map(|choice| combinations(choice, path.trim_end_matches(".$or")))
                .collect(),
            Value::Array(rules) => vec![vec![(path, rules.clone())]],
            Value::Object(members) => combinations(members, &path),
            other => panic!("{other}"),
        };
        let with = |one: &Vec<_>| {
            let ways = ways.iter();
            ways.map(|way| [one.as_slice(), way].concat()).collect::<Vec<_>>()
        };
        all = all.iter().flat_map(with).collect();
    }
    all
}

fn holds(rule: &Value, value: &Value) -> bool {
    let Value::Object(rule) = rule else {
        return rule == value;
    };
    let (name, wanted) = rule.iter().next().expect("a rule has a name");
    match name.as_str() {
        "exists" => wanted == &json!(true) && !value.is_null() && value != "",
        "anything-but" => wanted != value,
        "prefix" => {
            let prefix = wanted.as_str().expect("text");
            value.as_str().is_some_and(|text| text.starts_with(prefix))
        }
        "numeric" => value.as_i64().is_some_and(|number| number > 1),
        other => panic!("{other}"),
    }
}

/// Whether all keys match some leaf, without using different elements of the same list.
fn can_be_met(keys: &[(String, Vec<Value>)], leaves: &[Leaf], taken: &[(usize, usize)]) -> bool {
    let Some(((path, rules), others)) = keys.split_first() else {
        return true;
    };
    let here = || leaves.iter().filter(|leaf| leaf.path == *path);
    let goes_with = |leaf: &Leaf| {
        let mut pairs = leaf.elements.iter();
        pairs.all(|(list, at)| taken.iter().all(|(other, taken)| other != list || taken == at))
    };
    let is_absent = rules.contains(&json!({"exists": false})) && here().next().is_none();
    let mut fitting = here().filter(|leaf| rules.iter().any(|rule| holds(rule, &leaf.value)) && goes_with(leaf));
    (is_absent && can_be_met(others, leaves, taken))
        || fitting.any(|leaf| can_be_met(others, leaves, &[taken, &leaf.elements].concat()))
}

fn naive(policy: &Value, body: &Value) -> bool {
    let mut leaves = Leaves::default();
    leaves.walk(body, "", &[]);
    let policy = policy.as_object().expect("an object");
    let mut ways = combinations(policy, "").into_iter();
    ways.any(|keys| can_be_met(&keys, &leaves.found, &[]))
}

fn name() -> impl Strategy<Value = String> {
    prop::sample::select(vec!["a", "b", "c", "a.b"]).prop_map(str::to_owned)
}

fn scalar() -> impl Strategy<Value = Value> {
    prop::sample::select(vec![json!("x"), json!("xy"), json!(""), json!(1), json!(2), Value::Null])
}

fn rule() -> impl Strategy<Value = Value> {
    let others = vec![
        json!({"exists": true}),
        json!({"exists": false}),
        json!({"anything-but": "x"}),
        json!({"anything-but": 1}),
        json!({"prefix": "x"}),
        json!({"numeric": [">", 1]}),
    ];
    prop_oneof![3 => scalar(), 2 => prop::sample::select(others)]
}

fn policy() -> impl Strategy<Value = Value> {
    let rules = prop::collection::vec(rule(), 1..3).prop_map(Value::from);
    let flat = prop::collection::btree_map(name(), rules, 1..3);
    let flat = flat.prop_map(|members| Value::Object(members.into_iter().collect()));
    flat.prop_recursive(2, 8, 3, |inner| {
        let choice = prop::collection::vec(inner.clone(), 2..4).prop_map(Value::from);
        let member = prop_oneof![
            3 => (name(), inner),
            1 => (Just("$or".to_owned()), choice),
        ];
        prop::collection::vec(member, 1..3).prop_map(|members| Value::Object(members.into_iter().collect()))
    })
}

fn body() -> impl Strategy<Value = Value> {
    let value = scalar().prop_recursive(4, 24, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map(name(), inner, 0..4)
                .prop_map(|members| Value::Object(members.into_iter().collect())),
        ]
    });
    prop::collection::btree_map(name(), value, 0..4).prop_map(|members| Value::Object(members.into_iter().collect()))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4000))]

    #[test]
    fn filter_matching_agrees_with_a_naive_matcher(policy in policy(), body in body()) {
        let parsed = FilterPolicy::parse(&policy.to_string(), Scope::MessageBody);
        // Policies with too many keys or combinations are rejected.
        if let Ok(parsed) = parsed {
            let message = of_body(&body.to_string()).expect("an object");
            prop_assert_eq!(parsed.matches(&message), naive(&policy, &body));
        }
    }

    #[test]
    fn arbitrary_policies_and_bodies_never_panic(policy in ".{0,60}", body in ".{0,60}") {
        let parsed = FilterPolicy::parse(&policy, Scope::MessageBody);
        if let (Ok(parsed), Some(message)) = (parsed, of_body(&body)) {
            parsed.matches(&message);
        }
    }
}
