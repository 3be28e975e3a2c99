//! Why a message does not match a policy.

use zonemq_filter::{FilterPolicy, Scope, of_body};

#[test]
fn mismatches_are_the_failed_keys_of_the_closest_combination() {
    let policy = r#"{"store": ["london"], "$or": [{"price": [1], "size": [2]}, {"order": {"kind": ["gift"]}}]}"#;
    let policy = FilterPolicy::parse(policy, Scope::MessageBody).expect("a policy");
    for (message, expected) in [
        (r#"{"store": "london", "order": {"kind": "gift"}}"#, &[][..]),
        (r#"{"store": "paris", "price": 1, "size": 2}"#, &[("store", false)]),
        (r#"{"storey": 1, "order": {"kind": "sale"}}"#, &[("store", true), ("order.kind", false)]),
    ] {
        let found = policy.mismatches(&of_body(message).expect("an object"));
        let found: Vec<_> = found.iter().map(|it| (it.key.as_str(), it.is_missing)).collect();
        assert_eq!(found, expected, "{message}");
    }
}

#[test]
fn type_is_wrong_only_if_no_rule_of_the_key_accepts_it() {
    for (rules, value, expected) in [
        (r#"{"numeric": [">", 1]}"#, r#""7""#, Some(("String", "Number"))),
        (r#""7""#, "[7]", Some(("Number", "String"))),
        ("true", r#""true""#, Some(("String", "Boolean"))),
        (r#"1, "a""#, r#""7""#, None),
        (r#"{"anything-but": 7}"#, "7", None),
    ] {
        let policy = FilterPolicy::parse(&format!(r#"{{"a": {{"b": [{rules}]}}}}"#), Scope::MessageBody);
        let message = of_body(&format!(r#"{{"a": {{"b": {value}}}}}"#)).expect("an object");
        let found = policy.expect("a policy").mismatches(&message)[0].wrong_type;
        assert_eq!(found.map(|it| (it.found, it.needed)), expected, "{rules}");
    }
}

#[test]
fn last_of_two_members_with_one_name_counts() {
    let body = of_body(r#"{"a": {"b": [1], "c": 1}, "a.c": 3, "a": {"b": 2}}"#).expect("an object");
    let matches = |policy| {
        let policy = FilterPolicy::parse(policy, Scope::MessageBody);
        policy.expect("a policy").matches(&body)
    };
    assert!(matches(r#"{"a": {"b": [2], "c": [3]}}"#));
    assert!(!matches(r#"{"a": {"b": [1]}}"#) && !matches(r#"{"a": {"c": [1]}}"#));
}
