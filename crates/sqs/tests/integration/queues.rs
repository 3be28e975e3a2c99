//! Queue attributes, tags, policies and lists, with the exact values that tools compare.

use serde_json::{Value, json};

use zonemq_queue::command::Outcome;

use crate::server::{over_both, url};

fn set(queue: &str, attributes: &Value) -> Value {
    json!({"QueueUrl": queue, "Attributes": attributes})
}

#[test]
fn new_standard_queue_has_the_default_attributes_of_aws() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        assert_eq!(
            server.attributes(&queue),
            json!({
                "ApproximateNumberOfMessages": "0",
                "ApproximateNumberOfMessagesDelayed": "0",
                "ApproximateNumberOfMessagesNotVisible": "0",
                "CreatedTimestamp": "1700000000",
                "DelaySeconds": "0",
                "LastModifiedTimestamp": "1700000000",
                "MaximumMessageSize": "1048576",
                "MessageRetentionPeriod": "345600",
                "QueueArn": "arn:aws:sqs:us-east-1:000000000000:q",
                "ReceiveMessageWaitTimeSeconds": "0",
                "SqsManagedSseEnabled": "true",
                "VisibilityTimeout": "30",
            })
        );
        let nothing = server.ok("GetQueueAttributes", &json!({"QueueUrl": queue}));
        assert_eq!(nothing.get("Attributes"), None);
    });
}

#[test]
fn only_one_kind_of_encryption_can_be_enabled() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let period = json!({"KmsDataKeyReusePeriodSeconds": "600"});
        server.set_attributes(&queue, &period);
        let answer = server.attributes(&queue);
        assert_eq!(answer.get("KmsDataKeyReusePeriodSeconds"), None, "no key, no period");
        server.set_attributes(&queue, &json!({"KmsMasterKeyId": "alias/k"}));
        let answer = server.attributes(&queue);
        assert_eq!(answer["KmsMasterKeyId"], "alias/k");
        assert_eq!(answer["KmsDataKeyReusePeriodSeconds"], "600");
        assert_eq!(answer["SqsManagedSseEnabled"], "false");
        server.set_attributes(&queue, &json!({"KmsMasterKeyId": ""}));
        let answer = server.attributes(&queue);
        assert_eq!(answer.get("KmsMasterKeyId"), None);
        assert_eq!(answer.get("KmsDataKeyReusePeriodSeconds"), None);
        server.set_attributes(&queue, &json!({"SqsManagedSseEnabled": "true"}));
        assert_eq!(server.attributes(&queue)["SqsManagedSseEnabled"], "true");
        let both = json!({"KmsMasterKeyId": "k", "SqsManagedSseEnabled": "true"});
        server.refuses(
            "SetQueueAttributes",
            &set(&queue, &both),
            (
                400,
                "InvalidAttributeName",
                "You can use one type of server-side encryption (SSE) at one time. You can either \
                 enable KMS SSE or SQS SSE.",
            ),
        );
    });
}

#[test]
fn invalid_attribute_values_are_reported_by_name() {
    over_both(|server| {
        let queue = server.fifo("q", &json!({}));
        let create = |name: &str, value: &str| {
            let attributes = json!({"FifoQueue": "true", name: value});
            json!({"QueueName": "new.fifo", "Attributes": attributes})
        };
        for (name, value) in [
            ("ContentBasedDeduplication", "perhaps"),
            ("DeduplicationScope", "messagegroup"),
            ("DelaySeconds", "901"),
            ("DelaySeconds", "-1"),
            ("DelaySeconds", ""),
            ("DelaySeconds", "ten"),
            ("DelaySeconds", "1.5"),
            ("DelaySeconds", "99999999999"),
            ("FifoThroughputLimit", "perGroup"),
            ("KmsDataKeyReusePeriodSeconds", "59"),
            ("KmsDataKeyReusePeriodSeconds", "86401"),
            ("MaximumMessageSize", "1023"),
            ("MaximumMessageSize", "1048577"),
            ("MessageRetentionPeriod", "59"),
            ("MessageRetentionPeriod", "1209601"),
            ("Policy", "not JSON"),
            ("Policy", r#"{"Statement": {"Effect": "Deny", "Principal": "*", "Acton": "*"}}"#),
            ("Policy", r#"{"Statement": {"Effect": "Deny", "Effect": "Allow", "Principal": "*", "Action": "*"}}"#),
            ("Policy", r#"{"Statement": {"Effect": "Allow", "NotPrincipal": "*", "Action": "*"}}"#),
            ("ReceiveMessageWaitTimeSeconds", "21"),
            ("SqsManagedSseEnabled", "yes"),
            ("VisibilityTimeout", "43201"),
            ("VisibilityTimeout", "-1"),
        ] {
            let text = format!("Invalid value for the parameter {name}.");
            let expected = (400, "InvalidAttributeValue", text.as_str());
            server.refuses("SetQueueAttributes", &set(&queue, &json!({name: value})), expected);
            server.refuses("CreateQueue", &create(name, value), expected);
        }
        for name in [
            "All",
            "ApproximateNumberOfMessages",
            "ApproximateNumberOfMessagesDelayed",
            "ApproximateNumberOfMessagesNotVisible",
            "Colour",
            "CreatedTimestamp",
            "LastModifiedTimestamp",
            "QueueArn",
        ] {
            let text = format!("Unknown Attribute {name}.");
            let expected = (400, "InvalidAttributeName", text.as_str());
            server.refuses("SetQueueAttributes", &set(&queue, &json!({name: "1"})), expected);
            server.refuses("CreateQueue", &create(name, "1"), expected);
        }
    });
}

#[test]
fn policies_are_stored_without_whitespace_and_can_be_removed() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let policy = "{ \"Version\": \"2012-10-17\",\n  \"Id\": \"a \\\" b\", \"Statement\":[] }";
        let kept = r#"{"Version":"2012-10-17","Id":"a \" b","Statement":[]}"#;
        server.set_attributes(&queue, &json!({"Policy": policy}));
        assert_eq!(server.attributes(&queue)["Policy"], kept);
        server.set_attributes(&queue, &json!({"Policy": ""}));
        assert_eq!(server.attributes(&queue).get("Policy"), None);
    });
}

#[test]
fn the_size_of_policies_is_limited() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let policy = |statement: &Value, count: usize| {
            let policy = json!({"Version": "2012-10-17", "Statement": vec![statement; count]});
            json!({"Policy": policy.to_string()})
        };
        let statement = |part: &str, value: Value| {
            let mut statement = json!({"Effect": "Allow", "Principal": "*", "Action": "sqs:SendMessage"});
            statement[part] = value;
            statement
        };
        let numbered = |count: usize, name: &dyn Fn(usize) -> String| -> Vec<String> { (0..count).map(name).collect() };
        let actions = |count| statement("Action", json!(numbered(count, &|it| format!("sqs:{it}"))));
        let conditions = |count| {
            let key = |number| (format!("aws:RequestTag/{number}"), json!("a"));
            let keys: serde_json::Map<_, _> = (0..count).map(key).collect();
            statement("Condition", json!({"StringEquals": keys}))
        };
        // Duplicate principals count once.
        let principals = |count| {
            let mut accounts = numbered(count, &|number| format!("{number:012}"));
            accounts.push("000000000000".to_owned());
            statement("Principal", json!({"AWS": accounts}))
        };
        let long = |count| statement("Sid", json!("s".repeat(count)));
        for (largest, too_large, answer) in [
            (
                policy(&actions(1), 20),
                policy(&actions(1), 21),
                "21 statements were found in the submitted policy, max allowed is 20",
            ),
            (
                policy(&actions(7), 1),
                policy(&actions(8), 1),
                "8 actions were found in a statement from the submitted policy, max allowed is 7",
            ),
            (
                policy(&conditions(10), 1),
                policy(&conditions(11), 1),
                "11 conditions were found in a statement from the submitted policy, max allowed is 10",
            ),
            (policy(&long(8_000), 1), policy(&long(8_192), 1), "Submitted policy is over max allowed size."),
        ] {
            server.set_attributes(&queue, &largest);
            let wanted = (403, "OverLimit", answer);
            server.refuses("SetQueueAttributes", &set(&queue, &too_large), wanted);
            let create = json!({"QueueName": "new", "Attributes": too_large});
            server.refuses_value("CreateQueue", &create, answer);
        }
        server.set_attributes(&queue, &policy(&principals(50), 1));
        let expected = "Invalid value for the parameter 51 principals were found in a statement from the submitted \
                    policy, max allowed is 50.";
        let wanted = (400, "InvalidAttributeValue", expected);
        let too_many = policy(&principals(51), 1);
        server.refuses("SetQueueAttributes", &set(&queue, &too_many), wanted);
    });
}

#[test]
fn add_permission_adds_a_statement_to_the_policy() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let input = json!({
            "QueueUrl": queue,
            "Label": "both",
            "AWSAccountIds": ["111111111111", "222222222222"],
            "Actions": ["SendMessage", "*"],
        });
        server.ok("AddPermission", &input);
        let policy = server.attributes(&queue)["Policy"].take();
        let policy: Value = serde_json::from_str(policy.as_str().expect("text")).expect("JSON");
        assert_eq!(
            policy,
            json!({
                "Version": "2008-10-17",
                "Id": "arn:aws:sqs:us-east-1:000000000000:q/SQSDefaultPolicy",
                "Statement": [{
                    "Sid": "both",
                    "Effect": "Allow",
                    "Principal": {"AWS": [
                        "arn:aws:iam::111111111111:root",
                        "arn:aws:iam::222222222222:root",
                    ]},
                    "Action": ["SQS:SendMessage", "SQS:*"],
                    "Resource": "arn:aws:sqs:us-east-1:000000000000:q",
                }],
            })
        );
        server.ok("RemovePermission", &json!({"QueueUrl": queue, "Label": "both"}));
        assert_eq!(server.attributes(&queue).get("Policy"), None);
    });
}

#[test]
fn tags_can_be_added_changed_removed_and_listed() {
    over_both(|server| {
        let input = json!({"QueueName": "q", "tags": {"team": "blue", "empty": ""}});
        let queue = server.ok("CreateQueue", &input)["QueueUrl"].take();
        let named = json!({"QueueUrl": queue});
        let answer = server.ok("ListQueueTags", &named);
        assert_eq!(answer, json!({"Tags": {"team": "blue", "empty": ""}}));
        let more = json!({"QueueUrl": queue, "Tags": {"team": "red", "Team": "green"}});
        server.ok("TagQueue", &more);
        let less = json!({"QueueUrl": queue, "TagKeys": ["empty", "never"]});
        server.ok("UntagQueue", &less);
        let answer = server.ok("ListQueueTags", &named);
        assert_eq!(answer, json!({"Tags": {"team": "red", "Team": "green"}}));
        server.ok("UntagQueue", &json!({"QueueUrl": queue, "TagKeys": ["team", "Team"]}));
        assert_eq!(server.ok("ListQueueTags", &named), json!({}));
        let many: serde_json::Map<String, Value> = (0..51).map(|number| (number.to_string(), json!("v"))).collect();
        let many = json!({"QueueUrl": queue, "Tags": many});
        server.refuses_value("TagQueue", &many, "Too many tags added for queue q.");
        let longest = json!({"k".repeat(128): "v".repeat(256), "Größe 1": "a_.:/=+-@ 数"});
        server.ok("TagQueue", &json!({"QueueUrl": queue, "Tags": longest}));
        let key_length = "Tag keys must be between 1 and 128 characters in length.";
        let value_length = "Tag values must be between 0 and 256 characters in length.";
        let reserved = "Caller is an end user and not allowed to mutate system tags";
        let characters =
            "may only contain unicode letters, digits, whitespace, or one of these symbols: _ . : / = + - @";
        for (key, value, answer) in [
            ("", "v", key_length),
            (&*"k".repeat(129), "v", key_length),
            ("k", &*"v".repeat(257), value_length),
            ("aws:k", "v", reserved),
            ("AWS:team", "v", reserved),
            ("k", "aws:v", reserved),
            ("k", "Aws:v", reserved),
            ("k#", "v", characters),
            ("k", "50%", characters),
        ] {
            let tagged = json!({"QueueName": "new", "tags": {key: value}});
            let refused = server.refused("CreateQueue", &tagged);
            assert!(refused.message.ends_with(answer), "{refused:?}");
        }
        for (key, answer) in [(&*"k".repeat(129), key_length), ("aws:k", reserved)] {
            let untag = json!({"QueueUrl": queue, "TagKeys": [key]});
            server.refuses_value("UntagQueue", &untag, answer);
        }
        // Earlier releases have stored such keys.
        server.ok("UntagQueue", &json!({"QueueUrl": queue, "TagKeys": ["AWS:team"]}));
    });
}

#[test]
fn existing_queue_is_not_created_again_with_other_tags() {
    over_both(|server| {
        server.ok("CreateQueue", &json!({"QueueName": "q", "tags": {"team": "shop"}}));
        let message = "A queue already exists with the same name and a different value for tags";
        let other = json!({"QueueName": "q", "tags": {"team": "bank"}});
        server.refuses("CreateQueue", &other, (400, "QueueAlreadyExists", message));
    });
}

#[test]
fn lists_of_queues_are_paginated() {
    over_both(|server| {
        for name in ["orders-1", "orders-2", "orders-3", "other"] {
            server.queue(name, &json!({}));
        }
        let first = json!({"QueueNamePrefix": "orders", "MaxResults": 2});
        let page = server.ok("ListQueues", &first);
        assert_eq!(page["QueueUrls"], json!([url("orders-1"), url("orders-2")]));
        let next = json!({
            "QueueNamePrefix": "orders",
            "MaxResults": 2,
            "NextToken": page["NextToken"],
        });
        assert_eq!(server.ok("ListQueues", &next), json!({"QueueUrls": [url("orders-3")]}));
        let none = json!({"QueueNamePrefix": "none"});
        assert_eq!(server.ok("ListQueues", &none), json!({}));
        for value in [0, 1001] {
            let text = format!(
                "Value {value} for parameter MaxResults is invalid. Reason: Must be >= 1 and <= \
                 1000, if provided."
            );
            server.refuses_value("ListQueues", &json!({"MaxResults": value}), &text);
        }
        for token in ["garbage!", "IA", "____"] {
            let refused = server.refused("ListQueues", &json!({"NextToken": token}));
            let text = format!("Value {token} for parameter NextToken is invalid.");
            assert!(refused.message.starts_with(&text), "{refused:?}");
        }
        // Without a page size there is no next page, as with AWS.
        let names = vec!["a".to_owned()];
        let more = Ok(Outcome::Queues { names, more: true });
        let answer = server.respond_with("ListQueues", &json!({}), more).expect("a list");
        assert_eq!(answer.get("NextToken"), None);
    });
}

#[test]
fn unknown_queue_attributes_are_rejected() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        server.refuses(
            "GetQueueAttributes",
            &json!({"QueueUrl": queue, "AttributeNames": ["Colour"]}),
            (400, "InvalidAttributeName", "Unknown Attribute Colour."),
        );
    });
}

#[test]
fn queue_reports_the_attributes_given_to_create_queue() {
    over_both(|server| {
        let settings = json!({
            "DelaySeconds": "900",
            "MaximumMessageSize": "1024",
            "MessageRetentionPeriod": "60",
            "ReceiveMessageWaitTimeSeconds": "20",
            "VisibilityTimeout": "43200",
        });
        let queue = server.queue("q", &settings);
        let names: Vec<&String> = settings.as_object().expect("an object").keys().collect();
        let mut asked = json!({"QueueUrl": queue, "AttributeNames": names});
        let answer = server.ok("GetQueueAttributes", &asked);
        assert_eq!(answer["Attributes"], settings);
        // Attributes without a value are omitted, and so is an empty map.
        asked["AttributeNames"] = json!(["Policy"]);
        assert_eq!(server.ok("GetQueueAttributes", &asked), json!({}));
    });
}

#[test]
fn queue_name_is_1_to_80_letters_digits_hyphens_and_underscores() {
    let longest = "q".repeat(80);
    over_both(|server| {
        for name in ["a", "A-b_9", &longest] {
            assert_eq!(server.queue(name, &json!({})), url(name));
        }
        for name in ["with space", "a/b", "a.b", "\u{e9}", ".fifo", "a.fifo", &format!("{longest}q")] {
            let text = "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length";
            server.refuses_value("CreateQueue", &json!({"QueueName": name}), text);
        }
        let missing = "The request must contain the parameter QueueName.";
        let expected = (400, "MissingParameter", missing);
        server.refuses("CreateQueue", &json!({"QueueName": ""}), expected);
    });
}

#[test]
fn a_queue_is_found_by_its_name_and_its_owner() {
    over_both(|server| {
        let queue = server.queue("q", &json!({}));
        let mut input = json!({"QueueName": "q"});
        assert_eq!(server.ok("GetQueueUrl", &input), json!({"QueueUrl": queue}));
        for impossible in ["a b", "a.b"] {
            let refused = server.refused("GetQueueUrl", &json!({"QueueName": impossible}));
            assert_eq!(refused.code, "AWS.SimpleQueueService.NonExistentQueue");
        }
        input["QueueOwnerAWSAccountId"] = json!("123456789012");
        let refused = server.refused("GetQueueUrl", &input);
        assert_eq!(refused.code, "AWS.SimpleQueueService.NonExistentQueue");
        let found = server.respond_with("GetQueueUrl", &input, Ok(Outcome::Exists));
        let expected = "http://sqs.test:9324/123456789012/q";
        assert_eq!(found, Ok(json!({"QueueUrl": expected})));
    });
}
