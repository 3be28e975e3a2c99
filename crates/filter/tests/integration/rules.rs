//! Each rule of filter policies with matching and other values, and the error messages.

use zonemq_filter::{FilterPolicy, Message, Scope, of_attributes, of_body};

fn matches(policy: &str, message: &Message) -> bool {
    let parsed = FilterPolicy::parse(policy, Scope::MessageBody);
    parsed.unwrap_or_else(|error| panic!("{policy}: {error}")).matches(message)
}

fn body(text: &str) -> Message {
    of_body(text).unwrap_or_else(|| panic!("no object: {text}"))
}

#[test]
fn each_filter_operator_matches_only_the_expected_values() {
    for (rule, through, held_back) in [
        (r#""text""#, &[r#""text""#][..], &[r#""Text""#, "1"][..]),
        ("100", &["100", "100.0", "1e2"], &[r#""100""#, "100.00001", "99"]),
        ("123456789012", &["123456789012"], &["123456789013", "1"]),
        ("true", &["true"], &["false", r#""true""#]),
        ("null", &["null"], &["0", r#""""#]),
        (r#"{"prefix":"ab"}"#, &[r#""ab""#, r#""abc""#], &[r#""cab""#, "1"]),
        (r#"{"suffix":"ab"}"#, &[r#""cab""#], &[r#""abc""#]),
        (r#"{"equals-ignore-case":"Ab"}"#, &[r#""aB""#], &[r#""abc""#]),
        (r#"{"anything-but":"a"}"#, &[r#""b""#, "1", "null"], &[r#""a""#]),
        (r#"{"anything-but":[1,2]}"#, &["3", r#""1""#], &["1", "2.0"]),
        (r#"{"anything-but":{"prefix":"a"}}"#, &[r#""b""#, "1"], &[r#""ab""#]),
        (r#"{"numeric":["=",3.018e2]}"#, &["301.8"], &["301", r#""301.8""#]),
        (r#"{"numeric":[">",0,"<=",100]}"#, &["0.1", "100"], &["0", "100.1", "-1"]),
        (r#"{"numeric":["<",5]}"#, &["-1000000000"], &["5", "-1000000001"]),
        (
            r#"{"exists":true}"#,
            &["1", "false", "[1]", r#"["", 1]"#],
            &["null", r#""""#, "[]", r#"[null, ""]"#, r#"{"below":1}"#],
        ),
        (r#"{"exists":false}"#, &["[]", r#"{"below":1}"#], &["null", r#""""#, "1"]),
        (
            r#"{"cidr":"10.0.0.0/24"}"#,
            &[r#""10.0.0.0""#, r#""10.0.0.255""#],
            &[r#""10.0.1.0""#, r#""::1""#, r#""ten""#, "10"],
        ),
        (r#"{"cidr":"2001:db8::/32"}"#, &[r#""2001:db8:ffff::1""#], &[r#""2001:db9::""#, r#""10.0.0.1""#]),
    ] {
        let policy = format!(r#"{{"key":[{rule}]}}"#);
        let value = |value: &str| body(&format!(r#"{{"other":7,"key":{value}}}"#));
        for passes in through {
            assert!(matches(&policy, &value(passes)), "{policy} and {passes}");
        }
        for stays in held_back {
            assert!(!matches(&policy, &value(stays)), "{policy} and {stays}");
        }
        let wants_nothing = rule == r#"{"exists":false}"#;
        assert_eq!(matches(&policy, &body("{}")), wants_nothing, "{policy}");
    }
}

#[test]
fn every_filter_key_must_match_at_least_one_of_its_rules() {
    let policy = r#"{"a":[1,2],"b":{"c":["x"]}}"#;
    assert!(matches(policy, &body(r#"{"a":2,"b":{"c":"x","d":0}}"#)));
    assert!(!matches(policy, &body(r#"{"a":2}"#)));
    assert!(!matches(policy, &body(r#"{"a":3,"b":{"c":"x"}}"#)));
    assert!(matches("{}", &body(r#"{"whatever":1}"#)));
}

#[test]
fn or_operator_requires_one_matching_alternative() {
    let policy = r#"{"a":[1],"$or":[{"b":[2]},{"c":[3],"$or":[{"d":[4]},{"e":[5]}]}]}"#;
    assert!(matches(policy, &body(r#"{"a":1,"b":2}"#)));
    assert!(matches(policy, &body(r#"{"a":1,"c":3,"e":5}"#)));
    assert!(!matches(policy, &body(r#"{"a":1,"c":3}"#)));
    assert!(!matches(policy, &body(r#"{"b":2}"#)));
    // With rules or a single object, `$or` is an ordinary key.
    let key = r#"{"$or":[{"prefix":"a"},{"suffix":"b"}]}"#;
    assert!(matches(key, &body(r#"{"$or":"ax"}"#)));
}

#[test]
fn dot_in_a_filter_key_is_equivalent_to_nesting() {
    for policy in [r#"{"a":{"b":[1]}}"#, r#"{"a.b":[1]}"#] {
        for message in [r#"{"a":{"b":1}}"#, r#"{"a.b":1}"#] {
            assert!(matches(policy, &body(message)), "{policy} and {message}");
        }
    }
}

#[test]
fn nested_keys_must_match_within_the_same_array_element() {
    let people =
        body(r#"{"people":[[{"first":"John","last":"Doe"}],[{"first":"Anna","last":"Smith"}]],"tags":["a","b"]}"#);
    assert!(matches(r#"{"people":{"first":["Anna"],"last":["Smith"]}}"#, &people));
    assert!(!matches(r#"{"people":{"first":["Anna"],"last":["Doe"]}}"#, &people));
    assert!(matches(r#"{"people":{"first":["Anna"]},"tags":["b"]}"#, &people));
}

#[test]
fn filters_match_string_number_and_array_attributes() {
    let attributes = of_attributes([
        ("store", "String", "london"),
        ("price", "Number.float", "120.0"),
        ("tags", "String.Array", r#"["new", 5, null]"#),
        ("code", "String", "7"),
        ("picture", "Binary", "AA=="),
        ("broken", "String.Array", "no list"),
    ]);
    for (policy, expected) in [
        (r#"{"store":["london"],"price":[120]}"#, true),
        (r#"{"tags":[5]}"#, true),
        (r#"{"tags":["new"]}"#, true),
        (r#"{"code":[7]}"#, false),
        (r#"{"picture":[{"exists":true}]}"#, false),
        (r#"{"broken":[{"exists":false}]}"#, true),
        (r#"{"missing":[null]}"#, false),
        (r#"{"missing":[{"anything-but":"x"}]}"#, false),
    ] {
        let parsed = FilterPolicy::parse(policy, Scope::MessageAttributes);
        let wants = parsed.map(|policy| policy.matches(&attributes));
        assert_eq!(wants, Ok(expected), "{policy}");
    }
}

#[test]
fn messages_without_attributes_match_only_under_old_rules_versions() {
    let none = of_attributes([]);
    let binary = of_attributes([("picture", "Binary", "")]);
    for (policy, wants_none, wants_binary) in
        [(r#"{"a":[{"exists":false}]}"#, false, true), (r#"{"a":[{"exists":true}]}"#, false, false), ("{}", true, true)]
    {
        let policy = FilterPolicy::parse(policy, Scope::MessageAttributes).expect("a policy");
        assert_eq!(policy.matches(&none), wants_none, "{policy:?}");
        assert_eq!(policy.matches(&binary), wants_binary, "{policy:?}");
    }
    let formerly = |policy, message: &Message| {
        let policy = FilterPolicy::parse(policy, Scope::MessageBody);
        policy.expect("a policy").matches_by_legacy_rules(message)
    };
    assert!(formerly(r#"{"a":[{"exists":false}]}"#, &none));
    for value in [r#"{"a":null}"#, r#"{"a":""}"#] {
        assert!(formerly(r#"{"a":[{"exists":true}]}"#, &body(value)));
        assert!(!formerly(r#"{"a":[{"exists":false}]}"#, &body(value)));
    }
}

/// Checks the error messages for these policies.
fn refusals(of: &[(&str, &str)]) {
    for (policy, words) in of {
        let refused = FilterPolicy::parse(policy, Scope::MessageBody).expect_err(policy);
        assert_eq!(refused.to_string(), *words, "{policy}");
    }
}

#[test]
fn invalid_policies_are_rejected_with_the_messages_of_sns() {
    refusals(&[
        ("{", "failed to parse JSON."),
        ("[]", "Filter is not an object"),
        (r#"{"key":"a"}"#, "\"key\" must be an object or an array"),
        (r#"{"key":[]}"#, "Empty arrays are not allowed"),
        (r#"{"key":{}}"#, "Empty objects are not allowed"),
        (r#"{"key":[["a"]]}"#, "Match value must be String, number, true, false, or null"),
        (r#"{"key":[{}]}"#, "Match expression name not found"),
        (r#"{"key":[{"prefix":"a","suffix":"b"}]}"#, "Only one key allowed in match expression"),
        (r#"{"key":[{"glob":"a*"}]}"#, "Unrecognized match type glob"),
        (r#"{"key":[{"suffix":1}]}"#, "suffix match pattern must be a string"),
        (r#"{"key":[{"exists":"yes"}]}"#, "exists match pattern must be either true or false."),
        (r#"{"key":[{"anything-but":{"cidr":"a"}}]}"#, "Unsupported anything-but pattern: cidr"),
        (r#"{"key":[{"cidr":"10.0.0.0"}]}"#, "Malformed CIDR, one '/' required"),
        (r#"{"key":[{"cidr":"10.0.0.0/x"}]}"#, "Malformed CIDR, mask bits must be an integer"),
        (r#"{"key":[{"cidr":"ten/8"}]}"#, "Nonstandard IP address: ten"),
        (r#"{"key":[{"cidr":"10.0.0.1/32"}]}"#, "IPv4 mask bits must be < 32"),
        (r#"{"key":[{"cidr":5}]}"#, "prefix match pattern must be a string"),
        (r#"{"a":[1],"b":[1],"c":[1],"d":[1],"e":[1],"f":[1]}"#, "Filter policy can not have more than 5 keys"),
    ]);
    let nested = FilterPolicy::parse(r#"{"a":{"b":[1]}}"#, Scope::MessageAttributes);
    assert_eq!(
        nested.expect_err("attributes have no levels").to_string(),
        "Filter policy scope MessageAttributes does not support nested filter policy"
    );
}

#[test]
fn invalid_ranges_are_rejected_with_the_messages_of_sns() {
    refusals(&[
        (r#"{"key":[{"numeric":[]}]}"#, "Invalid member in numeric match: ]"),
        (r#"{"key":[{"numeric":[5]}]}"#, "Invalid member in numeric match: 5"),
        (r#"{"key":[{"numeric":["~",5]}]}"#, "Unrecognized numeric range operator: ~"),
        (r#"{"key":[{"numeric":["=","5"]}]}"#, "Value of equals must be numeric"),
        (r#"{"key":[{"numeric":[">="]}]}"#, "Value of >= must be numeric"),
        (r#"{"key":[{"numeric":["<",5,">",1]}]}"#, "Too many elements in numeric expression"),
        (r#"{"key":[{"numeric":[">",5,30]}]}"#, "Bad value in numeric range: 30"),
        (r#"{"key":[{"numeric":[">",5,"=",6]}]}"#, "Bad numeric range operator: ="),
        (r#"{"key":[{"numeric":[">",5,"<",5]}]}"#, "Bottom must be less than top"),
        (r#"{"key":[{"numeric":[">",5,"<",6,"<",7]}]}"#, "Too many terms in numeric range expression"),
    ]);
}

#[test]
fn filter_policy_has_at_most_150_combinations() {
    let rules = |count: usize| vec!["1"; count].join(",");
    let of = |a: usize, b: usize| format!(r#"{{"a":[{}],"b":{{"c":[{}]}}}}"#, rules(a), rules(b));
    let parse = |policy: &str| FilterPolicy::parse(policy, Scope::MessageBody).map(drop);
    let refused = Err("Filter policy is too complex".to_owned());
    // The second key is one level deeper, so it counts twice.
    assert_eq!(parse(&of(15, 5)), Ok(()));
    assert_eq!(parse(&of(19, 4)).map_err(|error| error.to_string()), refused);
    // The objects of an `$or` add up, and are multiplied with other keys.
    let choice = |count: usize| {
        let choices: Vec<String> = (0..count).map(|key| format!(r#"{{"{key}":[1]}}"#)).collect();
        choices.join(",")
    };
    assert_eq!(parse(&format!(r#"{{"$or":[{}]}}"#, choice(150))), Ok(()));
    let two = format!(r#"{{"$or":[{0}],"a":{{"$or":[{0}]}}}}"#, choice(13));
    assert_eq!(parse(&two).map_err(|error| error.to_string()), refused);
}

/// Trying all combinations of list elements would never end.
#[test]
fn nested_lists_do_not_take_exponential_time() {
    let keys = ["b", "c", "d", "e", "f", "g", "h"];
    let rules: Vec<String> = keys.iter().map(|key| format!(r#""{key}":[1]"#)).collect();
    let policy = format!(r#"{{"a":{{{}}}}}"#, rules.join(","));
    // Each element has all keys except one, in separate lists.
    let element = |omitted: usize| {
        let members: Vec<String> = keys
            .iter()
            .enumerate()
            .filter(|(at, _)| *at != omitted)
            .map(|(_, key)| format!(r#""{key}":[[1],[2],[1]]"#))
            .collect();
        format!("{{{}}}", members.join(","))
    };
    let elements: Vec<String> = (0..2_000).map(|at| element(at % keys.len())).collect();
    let without = format!(r#"{{"a":[{}]}}"#, elements.join(","));
    assert!(!matches(&policy, &body(&without)));
    let with = format!(r#"{{"a":[{},{}]}}"#, elements.join(","), element(keys.len()));
    assert!(matches(&policy, &body(&with)));
}

#[test]
fn wildcard_and_nested_filter_operators_match_strings() {
    for (rule, matching, others) in [
        (r#"{"wildcard":"*.png"}"#, r#"["a.png", ".png"]"#, r#"["a.PNG", "a.png2", 1, null]"#),
        (r#"{"wildcard":"ab*ba"}"#, r#"["abba", "ab-é-ba"]"#, r#"["aba", "xabba"]"#),
        (r#"{"wildcard":"*a*ab*"}"#, r#"["aab", "-a-a-ab-"]"#, r#"["ab", "aba"]"#),
        (r#"{"wildcard":"*"}"#, r#"["", "a"]"#, "[1, true]"),
        (r#"{"wildcard":"a?\\*\\\\"}"#, r#"["a?*\\"]"#, r#"["ab*\\", "a?b\\"]"#),
        (r#"{"prefix":{"equals-ignore-case":"ΟΔΟΣ"}}"#, r#"["οδος", "ΟΔΟΣΑ"]"#, r#"["ΑΟΔΟΣ", 1]"#),
        (r#"{"suffix":{"equals-ignore-case":".Png"}}"#, r#"["a.pNG"]"#, r#"[".pngs"]"#),
        (r#"{"anything-but":{"suffix":".tmp"}}"#, r#"["a.txt", 1]"#, r#"["a.tmp"]"#),
        (r#"{"anything-but":{"suffix":["a","b"]}}"#, r#"["abc"]"#, r#"["ca", "cb"]"#),
        (r#"{"anything-but":{"prefix":["a","b"]}}"#, r#"["cab"]"#, r#"["ac", "bc"]"#),
        (r#"{"anything-but":{"wildcard":["*/x/*","y"]}}"#, r#"["/x", "yy"]"#, r#"["a/x/b", "y"]"#),
        (r#"{"anything-but":{"equals-ignore-case":"Ab"}}"#, r#"["abc"]"#, r#"["aB"]"#),
    ] {
        let policy = format!(r#"{{"key":[{rule}]}}"#);
        let parsed = FilterPolicy::parse(&policy, Scope::MessageBody).expect(rule);
        assert!(!parsed.matches(&body(r#"{"other":"a"}"#)), "{rule}");
        for (values, expected) in [(matching, true), (others, false)] {
            let values: Vec<serde_json::Value> = serde_json::from_str(values).expect(values);
            for value in values {
                let message = body(&format!(r#"{{"key":{value}}}"#));
                assert_eq!(parsed.matches(&message), expected, "{rule} {value}");
            }
        }
    }
}

#[test]
fn invalid_wildcards_and_nested_match_types_are_rejected() {
    let many = format!(r#"{{"anything-but":{{"wildcard":[{}]}}}}"#, [r#""*a*""#; 151].join(","));
    for (rule, message) in [
        (r#"{"wildcard":"a**b"}"#, "Consecutive wildcard characters at pos 2"),
        (r#"{"wildcard":"a\\b"}"#, "Invalid escape character at pos 2"),
        (r#"{"wildcard":["a"]}"#, "wildcard match pattern must be a string"),
        (r#"{"wildcard":"*a*b*c*"}"#, "Filter policy is too complex"),
        (many.as_str(), "Filter policy is too complex"),
        (r#"{"prefix":{"suffix":"a"}}"#, "Unsupported prefix pattern: suffix"),
        (r#"{"anything-but":{"suffix":""}}"#, "Null prefix/suffix not allowed"),
        (r#"{"anything-but":{"suffix":[]}}"#, "Empty arrays are not allowed"),
    ] {
        refusals(&[(&format!(r#"{{"key":[{rule}]}}"#), message)]);
    }
}

#[test]
fn first_error_in_a_filter_policy_is_the_one_reported() {
    refusals(&[
        (r#"{"key":{"suffix":"v","prefix":"v"}}"#, "\"suffix\" must be an object or an array"),
        (r#"{"b":[],"a":1}"#, "Empty arrays are not allowed"),
        (r#"{"key":[{"suffix":1,"prefix":"a"}]}"#, "suffix match pattern must be a string"),
    ]);
    // Stored policies may repeat a key.
    assert!(matches(r#"{"a":1,"a":[2]}"#, &body(r#"{"a":2}"#)));
}
