//! Input that is accepted, but has no effect, gets a warning with its likely meaning.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use zonemq_tests::binary::{self, errors, words};

/// What a command line prints to standard error. It can begin with variables, and `f.toml` has this text.
fn warnings(line: &str, file: &str) -> String {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("f.toml"), file).expect("writable");
    let mut command = binary::command();
    let words = words(line);
    let variables: Vec<_> = words.iter().map_while(|it| it.split_once('=')).collect();
    command.args(&words[variables.len()..]).envs(variables);
    errors(&command.current_dir(&folder).stdin(Stdio::null()).output().expect("it runs"))
}

#[test]
fn variables_and_options_without_their_effect_are_named_once() {
    for (line, warning) in [
        ("ZONEMQ_REGOIN=x with -- true", "did you mean ZONEMQ_REGION?"),
        ("zonemq_data=x status", "did you mean ZONEMQ_DATA?"),
        ("ZONEMQ_QUEUES=f.toml with -- true", "is ignored: use --queues"),
        ("ZONEMQ_ACCOUNT=123456789012 keys create a", "is ignored: use --account"),
        ("ZONEMQ_ENDPOINT=127.0.0.1:1 status --data x", "a typed option excludes it"),
        ("ZONEMQ_ENDPOINT=127.0.0.1:1 recover", "use --endpoint"),
        ("ZONEMQ_LOG=warning status", "switches the log off"),
        ("ZONEMQ_AUTH=off up --listen --queues none", "beats --listen"),
        (
            "AWS_ENDPOINT_URL_S3=http://127.0.0.1:2 with --other-services http://127.0.0.1:1 -- true",
            "beats --other-services",
        ),
        ("ZONEMQ_LOG_LEVEL=debug status", "did you mean ZONEMQ_LOG?"),
        ("ZONEMQ_LOG=inf,openraft=off status", "switches the log off"),
        ("ZONEMQ_QUEUE_GROUPS=3 run", "use --queue-groups"),
        ("status --data x --endpoint http://127.0.0.1:1", "--data is ignored"),
        ("peek --region eu-west-1", "no queue is named"),
        ("bench --fill 3", "it is for the workload"),
        ("run smoke --data none --report out --history ./out", "name the same file"),
        ("run f.toml --print", "f.toml is empty"),
        ("play f.toml", "it has no steps"),
        ("with --queues f.toml -- true", "no queues and no topics"),
        ("with --init-scripts . -- true", "has no init scripts"),
    ] {
        let printed = warnings(line, "# nothing yet");
        assert_eq!(printed.matches(warning).count(), 1, "{line}: {printed}");
    }
}

#[test]
fn variables_of_kubernetes_of_other_commands_and_of_the_user_get_no_warning() {
    let variables = "ZONEMQ_PORT=tcp://127.0.0.1:1 ZONEMQ_CLUSTER_SERVICE_HOST=x ZONEMQ_CA=x ZONEMQ_VERSION=1 ZONEMQ_PID=1 ZONEMQ_REGION=eu-west-1";
    assert_eq!(warnings(&format!("{variables} with -- true"), ""), "");
}

#[test]
fn setting_of_a_scenario_without_an_effect_is_named() {
    let file = "workload = { lanes = ['standard'], message_groups = 2 }";
    assert!(warnings("run f.toml --print", file).contains("message_groups is ignored"));
}

#[test]
fn unknown_field_of_a_history_is_named_with_the_likely_one() {
    let check = |settings: &str| {
        let operation = format!(r#"{{"name": "CreateQueue", "queue": "q", "settings": {{{settings}}}}}"#);
        warnings(
            "check f.toml",
            &format!(r#"{{"at": 0, "event": "invoke", "client": "c", "call": 1, "operation": {operation}}}"#),
        )
    };
    assert_eq!(check(r#""fifo": true, "subscribed": false"#), "");
    for name in ["FifoQueue", "FIFO"] {
        let printed = check(&format!(r#""{name}": true"#));
        assert!(
            printed.contains(&format!(r#"line 1: the unknown field "{name}" is ignored: did you mean "fifo"?"#)),
            "{printed}"
        );
    }
}

#[test]
fn action_of_a_policy_that_matches_no_request_is_named_with_the_likely_one() {
    let actions = r#""sqs:Purge", "sqs:SendMessageBatch", "cloudwatch:ListMetrics", "SQS:Get*", "*""#;
    let printed = warnings("keys create a --policy f.toml", &format!(r#"{{"Statement": {{"Action": [{actions}]}}}}"#));
    assert_eq!(printed.matches("warning").count(), 3, "{printed}");
    for hint in ["sqs:PurgeQueue?", "sqs:SendMessage?", "need sqs:GetQueueAttributes"] {
        assert!(printed.contains(hint), "{printed}");
    }
}

#[test]
fn simulator_of_another_version_is_named_as_the_cause_of_its_failure() {
    // In the file system of the program, which finds the simulator beside itself.
    let folder = tempfile::tempdir_in(binary::path().parent().expect("a folder")).expect("writable");
    let [program, simulator] = ["zonemq", "zonemq-sim"].map(|it| folder.path().join(it));
    fs::hard_link(binary::path(), &program).expect("writable");
    fs::write(&simulator, "#!/bin/sh\n[ $1 = --version ] || exit 2\necho zonemq-sim 0.2.0\n").expect("writable");
    fs::set_permissions(simulator, PermissionsExt::from_mode(0o755)).expect("it is ours");
    for line in ["run smoke --engine sim --json", "run smoke --engine sim"] {
        let printed = errors(&binary::run_of(&program, &words(line)));
        assert!(printed.contains("has version 0.2.0"), "{printed}");
    }
}
