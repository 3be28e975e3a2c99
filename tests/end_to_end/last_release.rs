//! This build gives the same responses as the last release, including their values.
//!
//! `tests/surface/last-release/` contains the requests, the responses of that release, and the intended differences. If
//! `ZONEMQ_LAST_RELEASE` names its program, that program is tested instead, and `REWRITE=1` records its responses.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use serde_json::Value;
use zonemq_tests::binary;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::{Api, FORM, JSON};

/// Values by the name of their request and their place in its answer.
type Answers = BTreeMap<String, String>;

/// Members whose values differ from run to run.
const VARYING: [&str; 6] = ["ReceiptHandle", "TaskHandle", "Signature", "SigningCertURL", "Timestamp", "version"];
const HEADERS: [&str; 2] = ["content-type", "x-amzn-query-error"];

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/surface/last-release").join(name)
}

fn lines(name: &str) -> Vec<String> {
    let text = fs::read_to_string(file(name)).expect("readable");
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}

fn read(name: &str) -> Answers {
    let pair = |line: &String| {
        let (place, value) = line.split_once(" = ").expect("PLACE = VALUE");
        (place.to_owned(), value.to_owned())
    };
    lines(name).iter().map(pair).collect()
}

/// The answers of one program.
#[derive(Default)]
struct Transcript {
    answers: Answers,
    /// The latest value of each member, to which requests refer as `$Member`.
    latest: BTreeMap<String, String>,
    address: String,
}

impl Transcript {
    async fn of(program: &Path) -> Answers {
        // The metrics of a follower could lag behind.
        let cluster = TestCluster::started_in_zones(program, "a");
        let node = Api::of(&cluster, 1);
        let mut transcript = Transcript { address: node.address.to_string(), ..Transcript::default() };
        for line in lines("requests.txt") {
            transcript.ask(&node, &line).await;
        }
        let stopped = cluster.run(program, &["down"]);
        assert!(stopped.status.success(), "{stopped:?}");
        transcript.add_environment(program);
        transcript.answers
    }

    async fn ask(&mut self, node: &Api, line: &str) {
        let mut line = line.to_owned();
        // In reverse order, a name comes before those that it begins with.
        for (member, value) in self.latest.iter().rev() {
            line = line.replace(&format!("${member}"), value);
        }
        let [name, region, protocol, input] = line.splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}");
        };
        let signed = node.claiming("key", region, if protocol == "sns" { "sns" } else { "sqs" });
        let api = if region == "-" { node } else { &signed };
        let post = |kind, body: &str| {
            let request = api.request(Method::POST, "/").header(CONTENT_TYPE, kind);
            request.body(body.to_owned())
        };
        let request = match protocol {
            "json" => {
                let (operation, input) = input.split_once(' ').expect("an input");
                post(JSON, input).header("x-amz-target", format!("AmazonSQS.{operation}"))
            }
            "query" | "sns" => post(FORM, &format!("Action={input}")),
            method => api.request(method.parse().expect("a method"), input),
        };
        let response = request.send().await.expect("an answer");
        self.add(&format!("{name}.status"), response.status().as_str());
        for header in HEADERS {
            let value = response.headers().get(header);
            let value = value.map_or("none", |it| it.to_str().expect("text"));
            self.add(&format!("{name}.{header}"), value);
        }
        let body = response.text().await.expect("a body");
        if input == "/metrics" {
            let series = body.lines().filter(|it| it.starts_with("zonemq_messages{"));
            for (series, value) in series.filter_map(|it| it.rsplit_once(' ')) {
                self.add(&format!("{name}.{series}"), value);
            }
        } else {
            self.add(name, &body);
        }
    }

    /// What `zonemq with` makes of the variables of a developer who also uses other servers.
    fn add_environment(&mut self, program: &Path) {
        let endpoints = ["", "_SQS", "_SNS", "_STS", "_S3"].map(|it| format!("AWS_ENDPOINT_URL{it}"));
        let others = ["AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ACCESS_KEY_ID", "AWS_PROFILE"];
        let names = || endpoints.iter().map(String::as_str).chain(others);
        let mut with = binary::command_of(program);
        with.args(["with", "--", "env"]).envs(names().map(|name| (name, "kept")));
        let output = String::from_utf8(with.output().expect("it runs").stdout).expect("text");
        let variables: BTreeMap<_, _> = output.lines().filter_map(|it| it.split_once('=')).collect();
        self.address = variables["AWS_ENDPOINT_URL_SQS"].replace("http://", "");
        for name in names() {
            self.add(&format!("with.{name}"), variables.get(name).unwrap_or(&"removed"));
        }
    }

    /// Adds a text, or its parts if it is JSON or XML.
    fn add(&mut self, place: &str, text: &str) {
        if let Ok(json @ (Value::Object(_) | Value::Array(_))) = serde_json::from_str(text) {
            return self.add_json(place, &json);
        }
        if let Ok(xml) = roxmltree::Document::parse(text) {
            return self.add_xml(place, xml.root());
        }
        let member = place.rsplit('.').next().unwrap_or_default();
        let member = member.trim_end_matches(|it: char| it.is_ascii_digit() || "[]".contains(it));
        self.latest.insert(member.to_owned(), text.to_owned());
        let value = if VARYING.iter().any(|it| member.ends_with(it)) {
            "VARIES".to_owned()
        } else {
            without_ids(&text.replace(&self.address, "HOST"))
        };
        self.answers.insert(place.to_owned(), Value::from(value).to_string());
    }

    fn add_json(&mut self, place: &str, json: &Value) {
        match json {
            Value::Object(members) if !members.is_empty() => {
                // An SNS envelope contains an id and a time, so its MD5 varies.
                let is_envelope = json["Body"].as_str().is_some_and(|it| it.contains("TopicArn"));
                for (name, member) in members.iter().filter(|it| !is_envelope || it.0 != "MD5OfBody") {
                    self.add_json(&format!("{place}.{name}"), member);
                }
            }
            Value::Array(elements) if !elements.is_empty() => {
                for (at, element) in elements.iter().enumerate() {
                    self.add_json(&format!("{place}[{at}]"), element);
                }
            }
            Value::String(text) => self.add(place, text),
            Value::Number(_) if place.ends_with("Timestamp") => self.add(place, ""),
            other => drop(self.answers.insert(place.to_owned(), other.to_string())),
        }
    }

    /// The entries of maps are named after their keys, and other repeated elements are numbered.
    fn add_xml(&mut self, place: &str, node: roxmltree::Node<'_, '_>) {
        let children: Vec<_> = node.children().filter(roxmltree::Node::is_element).collect();
        match children[..] {
            [] => self.add(place, node.text().unwrap_or_default()),
            [key, value] if ["key", "Key", "Name"].contains(&key.tag_name().name()) => {
                let (map, _) = place.rsplit_once('.').expect("it is not the root");
                self.add_xml(&format!("{map}.{}", key.text().unwrap_or_default()), value);
            }
            _ => {
                let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
                for child in children {
                    let name = child.tag_name().name();
                    let before = counts.entry(name).or_default();
                    let number = Some(*before).filter(|it| *it > 0).map(|it| format!("[{it}]"));
                    *before += 1;
                    self.add_xml(&format!("{place}.{name}{}", number.unwrap_or_default()), child);
                }
            }
        }
    }
}

/// Replaces each UUID in a text.
fn without_ids(text: &str) -> String {
    let is_part = |letter: char| letter.is_ascii_hexdigit() || letter == '-';
    let words = text.split(|letter| !is_part(letter));
    let ids = words.filter(|word| word.len() == 36 && word.matches('-').count() == 4);
    ids.fold(text.to_owned(), |text, id| text.replace(id, "UUID"))
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_match_the_last_release_except_for_listed_differences() {
    let old = match std::env::var_os("ZONEMQ_LAST_RELEASE") {
        Some(program) => Transcript::of(Path::new(&program)).await,
        None => read("answers.txt"),
    };
    if std::env::var_os("REWRITE").is_some() {
        let mut text = "# What the last release answers to requests.txt, as recorded by the test.\n".to_owned();
        for (place, value) in &old {
            writeln!(text, "{place} = {value}").expect("written");
        }
        fs::write(file("answers.txt"), text).expect("writable");
    }
    let new = Transcript::of(binary::path()).await;
    let mut meant = read("differences.txt");
    let mut problems = String::new();
    // New fields are allowed.
    for (place, was) in &old {
        let is = new.get(place).map_or("absent", String::as_str);
        if is != was && meant.remove(place).as_deref() != Some(is) {
            writeln!(problems, "# was {was}\n{place} = {is}").expect("written");
        }
    }
    assert!(problems.is_empty(), "if these changes are meant, add them to differences.txt:\n{problems}");
    assert!(meant.is_empty(), "these do not differ: {meant:#?}");
}
