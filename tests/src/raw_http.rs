//! Calls a node's API without an SDK: for SNS, and for requests that no SDK would send.

use std::net::SocketAddr;

use reqwest::Method;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::cluster::TestCluster;
use crate::web;

/// The content type of AWS JSON.
pub const JSON: &str = "application/x-amz-json-1.0";
/// The content type of the query protocol.
pub const FORM: &str = "application/x-www-form-urlencoded";

/// A node's API.
#[derive(Debug)]
pub struct Api {
    http: reqwest::Client,
    pub address: SocketAddr,
}

impl Api {
    /// The API of a node. Ids start at 1.
    pub fn of(cluster: &TestCluster, id: u64) -> Api {
        Api::at(cluster.api(id))
    }

    /// The API at this address.
    pub fn at(address: SocketAddr) -> Api {
        Api { http: web::client(), address }
    }

    /// A client that claims this access key, region and service. Its signatures are not valid.
    #[must_use]
    pub fn claiming(&self, access_key: &str, region: &str, service: &str) -> Api {
        let scope = format!("{access_key}/20261226/{region}/{service}/aws4_request");
        let claim = format!("AWS4-HMAC-SHA256 Credential={scope}, SignedHeaders=host, Signature=0");
        let headers = HeaderMap::from_iter([(AUTHORIZATION, claim.parse().expect("a header"))]);
        let http = web::builder().default_headers(headers);
        Api { http: http.build().expect("a client"), address: self.address }
    }

    /// A call in AWS JSON.
    pub async fn call(&self, operation: &str, input: &Value) -> Answer {
        self.json(operation, input.to_string()).await
    }

    /// The status and the body of a path outside SQS and SNS.
    pub async fn page(&self, method: Method, path: &str) -> (u16, String) {
        let response = self.request(method, path).send().await.expect("an answer");
        let status = response.status().as_u16();
        (status, response.text().await.expect("a body"))
    }

    /// The same for a POST request with JSON.
    pub async fn post(&self, path: &str, input: &Value) -> (u16, String) {
        let request = self.request(Method::POST, path).json(input);
        let response = request.send().await.expect("an answer");
        let status = response.status().as_u16();
        (status, response.text().await.expect("a body"))
    }

    /// A request builder for a path.
    pub fn request(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        let url = format!("http://{}{path}", self.address);
        self.http.request(method, url)
    }

    /// A call in AWS JSON, with a body that need not be JSON.
    pub async fn json(&self, operation: &str, body: impl Into<reqwest::Body>) -> Answer {
        let call = self.request(Method::POST, "/").header(CONTENT_TYPE, JSON);
        let call = call.header("X-Amz-Target", format!("AmazonSQS.{operation}"));
        answer(call.body(body)).await
    }

    /// A call in the query protocol with GET.
    pub async fn get(&self, path: &str) -> Answer {
        answer(self.request(Method::GET, path)).await
    }

    /// A call in the query protocol as a form.
    pub async fn form(&self, path: &str, body: impl Into<reqwest::Body>) -> Answer {
        let call = self.request(Method::POST, path).header(CONTENT_TYPE, FORM);
        answer(call.body(body)).await
    }

    /// Calls an SNS action, with the credential scope that an SDK would use.
    pub async fn sns(&self, action: &str, parameters: &[(&str, &str)]) -> Answer {
        let body = form_urlencoded::Serializer::new(String::new())
            .extend_pairs([("Action", action), ("Version", "2010-03-31")])
            .extend_pairs(parameters)
            .finish();
        let caller = self.claiming("zonemq", "us-east-1", "sns");
        caller.form("/", body).await
    }

    /// Creates a topic and returns its ARN.
    pub async fn create_topic(&self, name: &str, attributes: &[(&str, &str)]) -> String {
        let parameters = [("Name", name)];
        let created = self.sns_with_attributes("CreateTopic", &parameters, attributes);
        created.await.ok().element("TopicArn").to_owned()
    }

    /// Subscribes a queue's ARN or a URL to a topic, and returns the ARN of the subscription.
    pub async fn subscribe(&self, topic: &str, endpoint: &str, attributes: &[(&str, &str)]) -> String {
        let protocol = endpoint.split_once("://").map_or("sqs", |(scheme, _)| scheme);
        let parameters = [("TopicArn", topic), ("Protocol", protocol), ("Endpoint", endpoint)];
        let subscribed = self.sns_with_attributes("Subscribe", &parameters, attributes);
        subscribed.await.ok().element("SubscriptionArn").to_owned()
    }

    /// Subscribes a queue's ARN with raw delivery.
    pub async fn subscribe_raw(&self, topic: &str, queue: &str) {
        let raw = [("RawMessageDelivery", "true")];
        self.subscribe(topic, queue, &raw).await;
    }

    /// Publishes a message and returns its id.
    pub async fn publish(&self, topic: &str, message: &str) -> String {
        let parameters = [("TopicArn", topic), ("Message", message)];
        let published = self.sns("Publish", &parameters).await;
        published.ok().element("MessageId").to_owned()
    }

    async fn sns_with_attributes(
        &self,
        action: &str,
        parameters: &[(&str, &str)],
        attributes: &[(&str, &str)],
    ) -> Answer {
        let mut entries = Vec::new();
        for (number, (key, value)) in (1..).zip(attributes) {
            entries.push((format!("Attributes.entry.{number}.key"), *key));
            entries.push((format!("Attributes.entry.{number}.value"), *value));
        }
        let mut all = parameters.to_vec();
        all.extend(entries.iter().map(|(name, value)| (name.as_str(), *value)));
        self.sns(action, &all).await
    }

    /// Sends raw bytes on a new connection, and returns the whole response.
    pub async fn exchange(&self, request: &[u8]) -> String {
        let mut connection = self.connect_and_send(request).await;
        read_to_end(&mut connection).await
    }

    /// Sends raw bytes, closes the sending half of the connection, and returns the whole response.
    pub async fn send_truncated(&self, request: &[u8]) -> String {
        let mut connection = self.connect_and_send(request).await;
        connection.shutdown().await.expect("said");
        read_to_end(&mut connection).await
    }

    /// Sends raw bytes, and disconnects without reading the response.
    pub async fn send_and_disconnect(&self, request: &[u8]) {
        drop(self.connect_and_send(request).await);
    }

    /// Sends raw bytes on a new connection, and returns the connection.
    pub async fn connect_and_send(&self, request: &[u8]) -> TcpStream {
        let mut connection = TcpStream::connect(self.address).await.expect("connected");
        connection.write_all(request).await.expect("written");
        connection
    }
}

/// Reads the whole response on a connection that the node then closes.
pub async fn read_to_end(connection: &mut TcpStream) -> String {
    let mut answer = String::new();
    let read = connection.read_to_string(&mut answer).await;
    read.expect("the node closes the connection after its answer");
    answer
}

/// A response of SQS or SNS.
#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
}

/// Sends a request, and asserts that the response has a request id.
pub async fn answer(request: reqwest::RequestBuilder) -> Answer {
    let response = request.send().await.expect("an answer");
    let answer = Answer {
        status: response.status().as_u16(),
        headers: response.headers().clone(),
        body: response.text().await.expect("a body"),
    };
    let id = answer.header("x-amzn-requestid");
    assert_eq!(id.len(), 36, "the id of a request is a UUID: {answer:#?}");
    answer
}

impl Answer {
    /// The value of a header. Panics if the header is missing.
    pub fn header(&self, name: &str) -> &str {
        let value = self.headers.get(name).map(|value| value.to_str());
        let value = value.unwrap_or_else(|| panic!("no header {name}: {self:#?}"));
        value.expect("visible ASCII")
    }

    /// Asserts that the status is 200.
    pub fn ok(&self) -> &Answer {
        assert_eq!(self.status, 200, "{self:#?}");
        self
    }

    /// The body of a success in AWS JSON.
    pub fn value(&self) -> Value {
        serde_json::from_str(&self.ok().body).unwrap_or_else(|_| panic!("no JSON: {self:#?}"))
    }

    /// Asserts an AWS JSON error with this shape, SDK error code and status.
    pub fn assert_json_error(&self, shape: &str, code: &str, status: u16) {
        assert_eq!(self.status, status, "{self:#?}");
        assert_eq!(self.header("content-type"), JSON);
        assert_eq!(self.header("x-amzn-query-error"), format!("{code};Sender"), "{self:#?}");
        let body: Value = serde_json::from_str(&self.body).expect("JSON");
        let actual = body["__type"].as_str().expect("a type");
        assert_eq!(actual.rsplit('#').next(), Some(shape), "{self:#?}");
        assert!(body["message"].is_string(), "{self:#?}");
    }

    /// Asserts an error of the query protocol.
    pub fn assert_xml_error(&self, code: &str, status: u16) {
        assert_eq!(self.status, status, "{self:#?}");
        assert_eq!(self.header("content-type"), "text/xml");
        assert_eq!(self.element("Code"), code, "{self:#?}");
        assert_eq!(self.element("Type"), "Sender", "{self:#?}");
        assert_eq!(self.element("RequestId"), self.header("x-amzn-requestid"));
        assert!(!self.element("Message").is_empty(), "{self:#?}");
    }

    /// The text of the only element with this name.
    pub fn element(&self, name: &str) -> &str {
        let (start, end) = (format!("<{name}>"), format!("</{name}>"));
        let found: Vec<&str> = self.body.split(&start).skip(1).collect();
        let [rest] = found[..] else {
            panic!("{} times <{name}>: {self:#?}", found.len());
        };
        rest.split_once(&end).expect("its end").0
    }
}

/// The path of a queue's URL.
pub fn path_of(url: &str) -> String {
    let path = url.splitn(4, '/').last().expect("a path");
    format!("/{path}")
}
