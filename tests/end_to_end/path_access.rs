//! Each HTTP path is accessible only to the callers that `docs/http.md` lists, even from localhost or through a
//! proxy.

use std::fs;
use std::net::SocketAddr;
use std::process::{Child, Stdio};

use reqwest::Method;
use reqwest::header::{CONTENT_TYPE, COOKIE, HeaderMap, HeaderValue, ORIGIN};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use zonemq_tests::binary::{self, words};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::wait::until;
use zonemq_tests::web;

const PAGES: &str = concat!(include_str!("../../docs/security.md"), include_str!("../../docs/http.md"));

/// The table rows of the pages: the first cell, the code spans in it, and the other cells.
pub(crate) fn rows() -> impl Iterator<Item = (&'static str, Vec<&'static str>, Vec<&'static str>)> {
    let rows = PAGES.lines().filter_map(|line| line.strip_prefix("| "));
    rows.filter_map(|row| {
        let (first, rest) = row.trim_end_matches(" |").split_once(" | ")?;
        let names = first.split('`').skip(1).step_by(2).collect();
        Some((first, names, rest.split(" | ").collect()))
    })
}

/// Starts a TCP proxy for a node, and returns its address.
pub(crate) async fn proxy_to(node: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("its address");
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut server = TcpStream::connect(node).await?;
                copy_bidirectional(&mut client, &mut server).await
            });
        }
    });
    address
}

/// The headers of a browser that has logged in with the link from `zonemq console`.
pub(crate) async fn console_session(cluster: &TestCluster, node: SocketAddr) -> HeaderMap {
    let link = cluster.stdout(&["console"]).trim().to_owned();
    let browser = web::builder().redirect(reqwest::redirect::Policy::none());
    let browser = browser.build().expect("a client");
    let entered = browser.get(&link).send().await.expect("an answer");
    let cookie = entered.headers()["set-cookie"].to_str().expect("text");
    let (cookie, _) = cookie.split_once(';').expect("it has an end");
    let text = |text: &str| HeaderValue::from_str(text).expect("a header");
    HeaderMap::from_iter([(COOKIE, text(cookie)), (ORIGIN, text(&format!("http://{node}")))])
}

/// Fills the parameters of a path with example values.
fn example(path: &str) -> String {
    let id = "123e4567-e89b-42d3-a456-426614174000";
    path.replace("{certificate}", "SimpleNotificationService.pem")
        .replace("{part}", "main.js")
        .replace("{region}/{account}", "us-east-1/000000000000")
        .replace("{name}", "orders")
        .replace("{number}", "1")
        .replace("/messages/{id}", &format!("/messages/{id}"))
        .replace("{id}", "1")
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_paths_require_the_operator_when_auth_is_on() {
    let cluster = TestCluster::start_with(&["--auth", "on", "--zones", "a"]);
    let node = cluster.api(1);
    let proxy = proxy_to(node).await;
    let console = console_session(&cluster, node).await;
    let http = web::client();
    let ask = async |at: SocketAddr, method: Method, path: &str, headers: HeaderMap| {
        let asked = http.request(method, format!("http://{at}{}", example(path)));
        let asked = asked.headers(headers).header(CONTENT_TYPE, "application/json");
        let answer = asked.body("{}").send().await.expect("an answer");
        answer.status().as_u16()
    };
    let mut closed = 0;
    for (_, paths, who) in rows().filter(|(_, names, _)| names.iter().any(|it| it.starts_with('/'))) {
        for path in paths {
            for (at, method) in
                [node, proxy].into_iter().flat_map(|at| [Method::GET, Method::POST, Method::DELETE].map(|it| (at, it)))
            {
                let status = ask(at, method.clone(), path, HeaderMap::new()).await;
                if ["everyone", "monitoring"].contains(&who[0]) {
                    assert_ne!(status, 403, "{method} {path}");
                } else {
                    // Status 405 reveals nothing.
                    assert!([403, 405].contains(&status), "{method} {path}: {status}");
                    closed += usize::from(status == 403);
                }
            }
            if who[0] == "the operator" && !path.ends_with("/enter") {
                let mut reader = console.clone();
                reader.remove(ORIGIN);
                let status = ask(node, Method::GET, path, reader).await;
                assert_ne!(status, 403, "GET {path} by the console");
            }
        }
    }
    assert!(closed > 100, "{closed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_request_with_proxy_headers_is_not_trusted_as_local() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let url = format!("http://{}/admin/log", cluster.api(1));
    let ask = async |header: (&str, &str)| {
        let asked = web::client().get(&url).header(header.0, header.1);
        asked.send().await.expect("an answer")
    };
    assert_eq!(ask(("accept", "*/*")).await.status(), 200);
    for header in [("x-forwarded-for", "203.0.113.9"), ("forwarded", "for=203.0.113.9"), ("via", "1.1 proxy")] {
        let refused = ask(header).await;
        assert_eq!(refused.status(), 403, "{header:?}");
        let sentence = refused.text().await.expect("a sentence");
        assert!(sentence.contains("ZONEMQ_CLUSTER_KEY"), "{sentence}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn page_of_another_site_cannot_change_anything_through_admin_paths() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let node = cluster.api(1);
    let ask = async |path: &str, page: &str| {
        let asked = web::client().post(format!("http://{node}{path}"));
        asked.header(ORIGIN, page).send().await.expect("an answer")
    };
    for path in ["/admin/webhooks/resume", "/admin/backup"] {
        let refused = ask(path, "https://shop.example.com").await;
        assert_eq!(refused.status(), 403, "{path}");
        let sentence = refused.text().await.expect("a sentence");
        assert!(sentence.contains("--host-name"), "{sentence}");
        let own = ask(path, &format!("http://{node}")).await;
        assert!(own.status().is_success(), "{path}: {}", own.status());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn image_on_a_web_page_cannot_change_a_queue() {
    let cluster = TestCluster::start_with(&["--zones", "a"]);
    let node = cluster.api(1);
    let ask = async |action: &str, headers: &[(&str, &str)]| {
        let asked = web::client().get(format!("http://{node}/?QueueName=orders&Action={action}"));
        let asked = headers.iter().fold(asked, |asked, it| asked.header(it.0, it.1));
        asked.send().await.expect("an answer").status()
    };
    let [agent, language] = [("user-agent", "Mozilla/5.0"), ("accept-language", "en")];
    assert_eq!(ask("CreateQueue", &[agent, language]).await, 403);
    assert_eq!(ask("GetQueueUrl", &[agent, language]).await, 400);
    let typed = [agent, language, ("sec-fetch-site", "none")];
    for headers in [&typed[..], &[agent], &[language]] {
        assert_eq!(ask("CreateQueue", headers).await, 200, "{headers:?}");
    }
}

/// A node that is killed when this is dropped.
struct Node(Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_use_the_given_endpoint_and_sign_with_the_cluster_key() {
    let home = tempfile::tempdir().expect("a folder");
    let free = || {
        let free = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        free.local_addr().expect("an address")
    };
    let api = free();
    let peer = free();
    let key = home.path().join("cluster.key");
    fs::write(&key, binary::run(&["cluster-key"]).stdout).expect("written");
    // Its advertised address is unreachable, as that of a remote machine may be.
    let member = format!("--member 1=a@127.0.0.1:1/{peer} --listen {api}");
    let node = binary::command()
        .args(words("node --cluster alone --id 1 --bootstrap --enable-faults"))
        .args(words(&member))
        .args(words("--auth on --cluster-key cluster.key --data n1"))
        .current_dir(&home)
        .stderr(Stdio::null())
        .spawn();
    let _node = Node(node.expect("zonemq can be started"));
    let endpoint = format!("http://{api}");
    let health = ["health", "--endpoint", &endpoint];
    let is_healthy = async || binary::run(&health).status.success();
    until("the node is healthy", is_healthy).await;
    let id = "123e4567-e89b-42d3-a456-426614174000";
    for words in [
        &["peek"][..],
        &["events"],
        &["top", "--once"],
        &["trace", id],
        &["trace", "--correlation", "a"],
        &["fault", "status"],
    ] {
        let output = binary::run(&[words, &["--endpoint", &endpoint]].concat());
        assert!(output.status.success(), "{words:?}: {output:?}");
    }
    let refused = web::get(format!("{endpoint}/admin/log")).await;
    assert_eq!(refused.expect("an answer").status(), 403);
}
