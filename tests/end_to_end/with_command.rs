//! `zonemq with` runs a command with a temporary cluster, and removes the cluster afterwards.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;
use zonemq_tests::binary;
use zonemq_tests::cluster::TestCluster;

const GONE_WITHIN: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// `zonemq with`, using this folder for its temporary files.
fn with(temporary: &Path, arguments: &[&str]) -> Command {
    let mut command = binary::command();
    command.arg("with").args(arguments).env("TMPDIR", temporary).stdin(Stdio::null());
    command
}

fn folder() -> TempDir {
    tempfile::tempdir().expect("a folder")
}

fn is_empty(folder: &Path) -> bool {
    let mut files = std::fs::read_dir(folder).expect("readable");
    files.next().is_none()
}

fn stdout_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn wrapped_command_gets_the_sdk_variables_and_its_exit_code_is_returned() {
    let temporary = folder();
    let script = "echo $AWS_ENDPOINT_URL_SQS $AWS_REGION $AWS_PROFILE $ZONEMQ_ENDPOINT; exit 7";
    let mut command = with(temporary.path(), &["--", "sh", "-c", script]);
    command.env("AWS_PROFILE", "another");
    command.env("ZONEMQ_ENDPOINT", "http://elsewhere");
    let output = command.output();
    let output = output.expect("it runs");
    assert_eq!(output.status.code(), Some(7), "{output:?}");
    let stdout = stdout_of(&output);
    assert!(stdout.starts_with("http://127.0.0.1:"), "{stdout}");
    assert!(stdout.ends_with(" us-east-1\n"), "nothing leads elsewhere: {stdout}");
    assert!(is_empty(temporary.path()));
}

#[test]
fn only_the_sqs_and_sns_endpoint_variables_are_replaced() {
    let temporary = folder();
    let names = ["", "_STS", "_SQS", "_SNS"].map(|ending| format!("AWS_ENDPOINT_URL{ending}"));
    let mut command = with(temporary.path(), &["--", "printenv"]);
    command.args(&names);
    command.envs(names.iter().map(|name| (name, "http://other")));
    let stdout = stdout_of(&command.output().expect("it runs"));
    let stays: Vec<bool> = stdout.lines().map(|value| value == "http://other").collect();
    assert_eq!(stays, [true, true, false, false], "{stdout}");
}

#[test]
fn sts_endpoint_that_up_has_printed_is_replaced_but_that_of_an_emulator_stays() {
    let temporary = folder();
    let old = "http://127.0.0.1:1";
    for (sqs, key, stays) in [
        (old, "zonemq", false),
        (old, "ZMQROOT0123456789AB", false),
        (old, "test", true),
        ("http://127.0.0.1:2", "zonemq", true),
    ] {
        let mut command = with(temporary.path(), &["--", "printenv", "AWS_ENDPOINT_URL_STS"]);
        command.env("AWS_ENDPOINT_URL_STS", old);
        command.env("AWS_ENDPOINT_URL_SQS", sqs);
        let output = command.env("AWS_ACCESS_KEY_ID", key).output();
        let sts = stdout_of(&output.expect("it runs"));
        assert!(sts.starts_with("http://127.0.0.1:"), "{sts}");
        assert_eq!(sts.trim() == old, stays, "{sqs}, {key}");
    }
}

#[test]
fn killed_or_missing_command_leaves_no_temporary_files() {
    for (command, code) in [(&["sh", "-c", "kill -KILL $$"][..], 137), (&["no-such-command"], 127)] {
        let temporary = folder();
        let arguments = [&["--"], command].concat();
        let output = with(temporary.path(), &arguments).output().expect("it runs");
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(is_empty(temporary.path()), "{command:?}");
    }
}

#[test]
fn temporary_cluster_is_removed_when_its_parent_process_is_killed() {
    let temporary = folder();
    let mut with = with(temporary.path(), &["--", "cat"]);
    // The command ends with its input, which this test holds.
    let mut running = with.stdin(Stdio::piped()).spawn().expect("it runs");
    let until = Instant::now() + GONE_WITHIN;
    let wait = |condition: &dyn Fn() -> bool| {
        while !condition() {
            assert!(Instant::now() < until, "not within {GONE_WITHIN:?}");
            std::thread::sleep(POLL_INTERVAL);
        }
    };
    wait(&|| !is_empty(temporary.path()));
    let pid = i32::try_from(running.id()).expect("a pid");
    kill(Pid::from_raw(pid), Signal::SIGKILL).expect("it is there");
    running.wait().expect("it can be waited for");
    wait(&|| is_empty(temporary.path()));
}

#[test]
fn queues_from_a_queue_file_exist_before_the_command_starts() {
    let temporary = folder();
    let files = folder();
    let file = files.path().join("queues.toml");
    // As an editor on Windows saves it.
    let text = "\u{feff}[queues.orders]\r\ndead_letters = { queue = 'failed', after = 3 }\r\n";
    std::fs::write(&file, text).expect("writable");
    let file = file.display().to_string();
    let zonemq = binary::path().display().to_string();
    let arguments = ["--queues", &file, "--", &zonemq, "peek", "--json"];
    let output = with(temporary.path(), &arguments).output().expect("it runs");
    let json: serde_json::Value = serde_json::from_str(&stdout_of(&output)).expect("JSON");
    let queues = json["queues"].as_array().into_iter().flatten();
    let names: Vec<_> = queues.map(|queue| queue["name"].clone()).collect();
    assert_eq!(names, ["failed", "orders"]);
}

#[test]
fn own_keys_and_region_take_effect_and_what_may_mislead_the_command_is_named() {
    let temporary = folder();
    let files = folder();
    let keys = files.path().join("keys");
    let queues = files.path().join("queues.toml");
    std::fs::write(&keys, "alias/old disabled\n").expect("writable");
    let queue = "[queues.orders]\nattributes = { KmsMasterKeyId = 'alias/old' }\n";
    std::fs::write(&queues, queue).expect("writable");
    let mut command = with(temporary.path(), &["--region", "eu-west-1"]);
    command.arg("--kms-keys").arg(keys).arg("--queues").arg(queues);
    command.args(["--", "sh", "-c", "echo $AWS_REGION; $0 send orders m"]).arg(binary::path());
    command.env("ZONEMQ_KMS_KEYS", "other-keys");
    command.env("ORDERS", "http://localhost:9879/000000000000/orders");
    let output = command.output().expect("it runs");
    assert_eq!(stdout_of(&output), "eu-west-1\n");
    let errors = binary::errors(&output);
    for text in ["ZONEMQ_KMS_KEYS is ignored", "ORDERS is the URL of a queue at localhost:9879", "disabled"] {
        assert!(errors.contains(text), "{errors}");
    }
}

#[test]
fn aws_cli_gets_the_endpoint_of_the_cluster_only_for_its_services() {
    let temporary = folder();
    let programs = folder();
    let aws = programs.path().join("aws");
    std::fs::write(&aws, "#!/bin/sh\necho \"${1%=http://*}\"\n").expect("writable");
    std::fs::set_permissions(aws, PermissionsExt::from_mode(0o755)).expect("it is ours");
    let calls = "aws --cli-binary-format raw sqs x; aws sts x; aws s3 ls; aws sns x --endpoint-url own";
    let mut command = with(temporary.path(), &["--", "/bin/sh", "-c", calls]);
    let output = command.env("PATH", programs.path()).output().expect("it runs");
    assert_eq!(stdout_of(&output), "--endpoint-url\n--endpoint-url\ns3\nsns\n");
}

#[test]
fn aws_that_calls_the_next_one_in_path_does_not_find_a_wrapper_again() {
    let temporary = folder();
    let shims = folder();
    let system = folder();
    let shim = r#"[ -z "$SEEN" ] || exit 9; SEEN=1 PATH=$(echo "$PATH" | /bin/sed "s|${0%/*}:||") exec aws "$@""#;
    let script = "aws --endpoint-url http://localhost:4566 s3 ls";
    for (file, text) in [
        (shims.path().join("aws"), shim),
        (system.path().join("aws"), "echo called $*"),
        (system.path().join("init.sh"), script),
    ] {
        std::fs::write(&file, format!("#!/bin/sh\n{text}\n")).expect("writable");
        std::fs::set_permissions(file, PermissionsExt::from_mode(0o755)).expect("it is ours");
    }
    // The script waits until any server responds there.
    let emulator = TestCluster::start_with(&["--zones", "a"]);
    let words = format!("--init-scripts init.sh --other-services http://{} -- aws --version", emulator.api(1));
    let mut command = with(temporary.path(), &binary::words(&words));
    command.env("PATH", std::env::join_paths([shims.path(), system.path()]).expect("paths"));
    let output = command.current_dir(system.path()).output().expect("it runs");
    assert!(stdout_of(&output).ends_with(" --version\n"), "{output:?}");
    assert!(binary::errors(&output).contains("s3 ls --endpoint-url http://127.0.0.1:"), "{output:?}");
}

#[test]
fn awslocal_is_redirected_only_for_sqs_and_sns() {
    let temporary = folder();
    let tools = folder();
    let awslocal = tools.path().join("awslocal");
    std::fs::write(&awslocal, "#!/bin/sh\necho \"$*\" | sed \"s|$AWS_ENDPOINT_URL_SQS|HERE|\"\n").expect("written");
    std::fs::set_permissions(&awslocal, std::fs::Permissions::from_mode(0o755)).expect("it is ours");
    let path = format!("{}:{}", tools.path().display(), std::env::var("PATH").expect("it is set"));
    let calls = "for it in sqs sns sts s3; do awslocal $it; done";
    let output = with(temporary.path(), &["--", "sh", "-c", calls]).env("PATH", path).output().expect("it runs");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "--endpoint-url=HERE sqs\n--endpoint-url=HERE sns\nsts\ns3\n");
    let by_path = with(temporary.path(), &["--", &awslocal.to_string_lossy(), "sqs"]).output();
    assert_eq!(by_path.expect("it runs").stdout, b"--endpoint-url=HERE sqs\n");
}

#[test]
fn queue_file_may_name_a_later_queue_and_warns_of_settings_for_localstack() {
    let home = folder();
    let file = r#"
        queues.a.attributes.RedrivePolicy = { deadLetterTargetArn = "arn:aws:sqs:us-east-1:000000000000:z", maxReceiveCount = 1 }
        queues.z = {}"#;
    std::fs::write(home.path().join("q.toml"), file).expect("written");
    let mut up = binary::command();
    up.args(binary::words("test --local --port 0 --json --stop-with-input --queues q.toml")).current_dir(&home);
    up.env("AWS_DEFAULT_REGION", "eu-west-1");
    let piped = up.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut up = piped.spawn().expect("it starts");
    let ready = std::io::Read::read_exact(up.stdout.as_mut().expect("piped"), &mut [0]);
    let errors = binary::errors(&up.wait_with_output().expect("it ends"));
    assert!(ready.is_ok(), "{errors}");
    assert!(errors.contains("add --region eu-west-1"), "{errors}");
}
