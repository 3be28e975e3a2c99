//! The Query, JSON and CBOR protocols. Inputs of all three are read as JSON, and outputs are written from one tree.

use bytes::Bytes;
use ciborium::Value as Cbor;
use ciborium_ll::{Decoder, Header};
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Request, Response, StatusCode};
use serde_json::{Map, Value, json};
use zonemq_queue::time::Millis;
use zonemq_sqs::error_text::shortened;
use zonemq_sqs::json_size::{self, MAX_VALUES};
use zonemq_sqs::shared::{signed_service, timestamp, write_text};

/// The name of CloudWatch in signatures.
pub const SERVICE: &str = "monitoring";
const TARGET: &str = "GraniteServiceVersion20100801.";
const CBOR_PATH: &str = "/service/GraniteServiceVersion20100801/operation/";
/// CBOR's tag for seconds since 1970.
const EPOCH_TAG: u64 = 1;
/// The maximum number of parts in a parameter's name. The deepest parameter of these operations has eight.
const MAX_DEPTH: usize = 10;
/// The maximum length of a list. The longest valid list has 500 queries.
const MAX_MEMBERS: usize = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Query,
    Json,
    Cbor,
}

/// A value of an output.
#[derive(Clone, Debug)]
pub(crate) enum Output {
    Text(String),
    Number(f64),
    /// Seconds since 1970.
    Time(u64),
    List(Vec<Output>),
    Fields(Vec<(&'static str, Output)>),
}

fn target(request: &Request<Bytes>) -> Option<&str> {
    request.headers().get("x-amz-target")?.to_str().ok()?.strip_prefix(TARGET)
}

/// Whether a request is for CloudWatch, according to its headers.
pub fn is_cloudwatch_request(request: &Request<Bytes>) -> bool {
    Protocol::of(request) != Protocol::Query || signed_service(request) == Some(SERVICE)
}

impl Protocol {
    pub(crate) fn of(request: &Request<Bytes>) -> Protocol {
        if target(request).is_some() {
            Protocol::Json
        } else if request.uri().path().starts_with(CBOR_PATH) {
            Protocol::Cbor
        } else {
            Protocol::Query
        }
    }

    /// The operation, and its input if that can be read.
    pub(crate) fn read(self, request: &Request<Bytes>) -> (String, Option<Value>) {
        let body = &request.body()[..];
        let or_empty = |input: Option<Value>| input.or_else(|| body.is_empty().then(|| json!({})));
        match self {
            Protocol::Json => (target(request).unwrap_or_default().to_owned(), or_empty(json_size::parse(body))),
            Protocol::Cbor => {
                let operation = request.uri().path().trim_start_matches(CBOR_PATH).to_owned();
                // The key of a member is an item too.
                let is_small = cbor_items(body) <= 2 * MAX_VALUES;
                let input = is_small.then(|| ciborium::from_reader(body).ok()).flatten();
                (operation, or_empty(input.map(from_cbor)))
            }
            Protocol::Query => {
                let uri_query = request.uri().query().unwrap_or_default().as_bytes();
                let mut input = json!({});
                let mut values_left = MAX_VALUES;
                let mut parameters = form_urlencoded::parse(uri_query).chain(form_urlencoded::parse(body));
                let read = parameters.try_for_each(|(name, value)| insert(&mut input, &name, &value, &mut values_left));
                let operation = input["Action"].as_str().unwrap_or_default().to_owned();
                (operation, read.map(|()| input))
            }
        }
    }

    /// A response with status 200.
    pub(crate) fn write(self, operation: &str, output: Output, request_id: &str) -> Response<Bytes> {
        let xml = |fields: String| {
            let mut metadata = String::new();
            write_text(&mut metadata, "RequestId", request_id);
            format!(
                "<{operation}Response xmlns=\"http://monitoring.amazonaws.com/doc/2010-08-01/\"><{operation}Result>{fields}\
                 </{operation}Result><ResponseMetadata>{metadata}</ResponseMetadata></{operation}Response>"
            )
        };
        self.response(output, xml, request_id)
    }

    /// An error response. `shape` is the error's name in the JSON and CBOR protocols, and `code` its name in the Query
    /// protocol.
    pub(crate) fn write_error(
        self,
        status: StatusCode,
        [shape, code]: [&str; 2],
        message: &str,
        request_id: &str,
    ) -> Response<Bytes> {
        let text = |text: &str| Output::Text(text.to_owned());
        let message = &*shortened(message);
        let party = if status.is_client_error() { "Sender" } else { "Receiver" };
        let fields = match self {
            Protocol::Query => vec![("Type", text(party)), ("Code", text(code)), ("Message", text(message))],
            _ => vec![("__type", text(&format!("com.amazonaws.cloudwatch#{shape}"))), ("message", text(message))],
        };
        let xml = |fields: String| format!("<ErrorResponse><Error>{fields}</Error></ErrorResponse>");
        let mut response = self.response(Output::Fields(fields), xml, request_id);
        *response.status_mut() = status;
        if let Ok(value) = HeaderValue::from_str(&format!("{code};{party}")) {
            response.headers_mut().insert("x-amzn-query-error", value);
        }
        response
    }

    fn response(self, output: Output, xml: impl FnOnce(String) -> String, request_id: &str) -> Response<Bytes> {
        let (media_type, body) = match self {
            Protocol::Query => ("text/xml", xml(output.into_xml()).into_bytes()),
            Protocol::Json => ("application/x-amz-json-1.0", output.into_json().to_string().into_bytes()),
            Protocol::Cbor => {
                let mut bytes = Vec::new();
                // Writing to a vector cannot fail.
                let _ = ciborium::into_writer(&output.into_cbor(), &mut bytes);
                ("application/cbor", bytes)
            }
        };
        let mut response = Response::new(body.into());
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
        if self == Protocol::Cbor {
            headers.insert("smithy-protocol", HeaderValue::from_static("rpc-v2-cbor"));
        }
        if let Ok(request_id) = HeaderValue::from_str(request_id) {
            headers.insert("x-amzn-requestid", request_id);
        }
        response
    }
}

/// Adds a parameter such as `Dimensions.member.1.Name`. `None` if it contradicts another one, or needs more new values
/// than `values_left`.
fn insert(input: &mut Value, name: &str, value: &str, values_left: &mut usize) -> Option<()> {
    let mut place = input;
    let mut parts = name.split('.').take(MAX_DEPTH);
    while let Some(part) = parts.next() {
        place = if part == "member" {
            let number: usize = parts.next()?.parse().ok().filter(|it| (1..=MAX_MEMBERS).contains(it))?;
            if place.is_null() {
                *place = json!([]);
            }
            let list = place.as_array_mut()?;
            *values_left = values_left.checked_sub(number.saturating_sub(list.len()))?;
            list.resize(list.len().max(number), Value::Null);
            &mut list[number - 1]
        } else {
            if place.is_null() {
                *place = json!({});
            }
            let members = place.as_object_mut()?;
            *values_left = values_left.checked_sub(usize::from(!members.contains_key(part)))?;
            members.entry(part).or_insert(Value::Null)
        };
    }
    *place = json!(value);
    Some(())
}

/// The number of data items, up to the first one that is invalid.
fn cbor_items(mut cbor: &[u8]) -> usize {
    let mut count = 0;
    while let Ok(header) = Decoder::from(&mut cbor).pull() {
        count += 1;
        if let Header::Text(Some(length)) | Header::Bytes(Some(length)) = header {
            cbor = cbor.get(length..).unwrap_or_default();
        }
    }
    count
}

/// Converts CBOR to JSON. The recursion is safe, because the parser has limited the depth.
fn from_cbor(value: Cbor) -> Value {
    match value {
        Cbor::Text(text) => json!(text),
        Cbor::Integer(number) => json!(i64::try_from(number).ok()),
        Cbor::Float(number) => json!(number),
        Cbor::Bool(flag) => json!(flag),
        Cbor::Tag(_, tagged) => from_cbor(*tagged),
        Cbor::Array(items) => items.into_iter().map(from_cbor).collect(),
        Cbor::Map(fields) => {
            let named = fields.into_iter().filter_map(|(name, it)| Some((name.into_text().ok()?, from_cbor(it))));
            Value::Object(named.collect::<Map<_, _>>())
        }
        _ => Value::Null,
    }
}

impl Output {
    fn into_json(self) -> Value {
        match self {
            Output::Text(text) => json!(text),
            Output::Number(number) => json!(number),
            Output::Time(seconds) => json!(seconds),
            Output::List(items) => items.into_iter().map(Output::into_json).collect(),
            Output::Fields(fields) => fields.into_iter().map(|(name, it)| (name, it.into_json())).collect(),
        }
    }

    fn into_cbor(self) -> Cbor {
        match self {
            Output::Text(text) => text.into(),
            Output::Number(number) => number.into(),
            Output::Time(seconds) => Cbor::Tag(EPOCH_TAG, Box::new(seconds.into())),
            Output::List(items) => Cbor::Array(items.into_iter().map(Output::into_cbor).collect()),
            Output::Fields(fields) => {
                Cbor::Map(fields.into_iter().map(|(name, it)| (name.into(), it.into_cbor())).collect())
            }
        }
    }

    /// The elements of a list or of fields.
    fn into_xml(self) -> String {
        let elements = match self {
            Output::List(items) => items.into_iter().map(|item| ("member", item)).collect(),
            Output::Fields(fields) => fields,
            _ => Vec::new(),
        };
        let mut xml = String::new();
        for (name, value) in elements {
            match value {
                Output::Text(text) => write_text(&mut xml, name, &text),
                Output::Number(number) => write_text(&mut xml, name, &format!("{number:?}")),
                Output::Time(seconds) => {
                    write_text(&mut xml, name, &timestamp(Millis(seconds * 1000)));
                }
                nested => xml.extend(["<", name, ">", &nested.into_xml(), "</", name, ">"]),
            }
        }
        xml
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_with_too_many_values_is_not_parsed() {
        for (count, is_read) in [(MAX_VALUES / 4, true), (MAX_VALUES, false)] {
            let input = json!({ "List": vec![json!({ "a": "" }); count] });
            let mut cbor = Vec::new();
            ciborium::into_writer(&input, &mut cbor).unwrap();
            let form: Vec<_> = (0..count).map(|it| format!("{it}.a=")).collect();
            for (protocol, body) in [
                (Protocol::Json, input.to_string().into_bytes()),
                (Protocol::Cbor, cbor),
                (Protocol::Query, form.join("&").into_bytes()),
            ] {
                let (_, read) = protocol.read(&Request::new(body.into()));
                assert_eq!(read.is_some(), is_read, "{protocol:?}");
            }
        }
    }
}
