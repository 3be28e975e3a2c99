//! Why a message does not match a policy.

use zonemq_filter::{FilterPolicy, Scope, of_body};

#[test]
fn mismatches_are_the_failed_keys_of_the_closest_combination() {
    let policy = r#"{"store": ["london"], "$or": [{"price": [1], "size": [2]}, {"order": {"kind": ["gift"]}}]}"#;
    let policy = FilterPolicy::parse(policy, Scope::MessageBody).expect("a policy");
    for (message, expected) in [
        (r#"{"store": "london", "order": {"kind": "gift"}}"#, &[][..]),
        (
            r#"{"store": "paris", "price": 1, "size": 2}"#,
            &[("store", false)],
        ),
        (
            r#"{"storey": 1, "order": {"kind": "sale"}}"#,
            &[("store", true), ("order.kind", false)],
        ),
    ] {
        let found = policy.mismatches(&of_body(message).expect("an object"));
        let found: Vec<_> = found
            .iter()
            .map(|it| (it.key.as_str(), it.is_missing))
            .collect();
        assert_eq!(found, expected, "{message}");
    }
}
