//! Refuses requests for other services of AWS, each in the protocol of its service, so that SDKs show the reason.

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use serde_json::json;

use crate::caller::signed_service;
use crate::error_text::shortened;
use crate::protocol::json::TARGET;
use crate::protocol::query::write_text;
use crate::protocol::{OutcomeCode, REQUEST_ID, content_type};

const REFUSAL: &str = "This server is zonemq, which has only SQS, SNS and GetCallerIdentity of STS: set another \
                        endpoint for other services, for example with AWS_ENDPOINT_URL_S3, or start zonemq \
                        with --other-services ministack, or --other-services URL. In the image \
                        zonemq-localstack, add the service to the variable SERVICES.";
const CBOR_PROTOCOL: &str = "smithy-protocol";

/// A request for an AWS service that zonemq does not implement.
#[derive(Clone, Copy, Debug)]
pub struct OtherService(ErrorForm);

/// The forms in which services of AWS report errors.
#[derive(Clone, Copy, Debug)]
enum ErrorForm {
    Json,
    Cbor,
    Query,
    Ec2,
    S3,
}

impl OtherService {
    /// Recognizes a request whose signature or target names another service. Call this only for requests that call no
    /// operation of this server.
    pub fn of(request: &Request<Bytes>) -> Option<OtherService> {
        ErrorForm::of(request).map(OtherService)
    }

    /// Whether the headers of a request prove that it is for another service. The result is always `false` for STS and
    /// CloudWatch, since zonemq implements some of their operations.
    pub fn is_certain(head: &Request<Bytes>) -> bool {
        let query = head.uri().query().unwrap_or_default();
        let has_action = query.split('&').any(|it| it.starts_with("Action="));
        match signed_service(head) {
            Some("sqs" | "sns" | "zonemq" | "sts" | "monitoring") => false,
            Some(_) => true,
            None if head.headers().contains_key(TARGET) => ErrorForm::of(head).is_some(),
            None if has_s3_signature_v2(head) => true,
            // S3 without a signature.
            None => match *head.method() {
                Method::OPTIONS => !has_action && !may_be_sqs_or_sns_preflight(head),
                Method::PUT | Method::DELETE => true,
                Method::GET | Method::HEAD => !has_action && head.uri().path() != "/",
                Method::POST => content_type(head).is_some_and(|it| it.starts_with("multipart/form-data")),
                _ => false,
            },
        }
    }

    /// Whether a request has a signature that shows its service.
    pub fn is_signed(head: &Request<Bytes>) -> bool {
        signed_service(head).is_some() || has_s3_signature_v2(head)
    }

    /// Whether a request is for STS. Requests that assume a role with a web identity have no signature.
    pub fn is_sts(request: &Request<Bytes>) -> bool {
        let mut parameters = request.body().split(|byte| *byte == b'&');
        signed_service(request)
            .map_or_else(|| parameters.any(|it| it.starts_with(b"Action=AssumeRole")), |it| it == "sts")
    }

    /// The response that refuses the request.
    pub fn into_response(self, request_id: &str) -> Response<Bytes> {
        let OtherService(form) = self;
        let mut response = form.response(StatusCode::BAD_REQUEST, form.code(), REFUSAL);
        if let Ok(request_id) = HeaderValue::from_str(request_id) {
            response.headers_mut().insert(REQUEST_ID, request_id);
        }
        response
    }

    /// An error in the protocol of the service that the headers name. If they name none, S3's protocol is used.
    pub fn error(head: &Request<Bytes>, status: StatusCode, code: &'static str, message: &str) -> Response<Bytes> {
        let form = ErrorForm::of(head).unwrap_or(ErrorForm::S3);
        form.response(status, code, message)
    }
}

fn header<'r>(head: &'r Request<Bytes>, name: &str) -> &'r str {
    head.headers().get(name).and_then(|it| it.to_str().ok()).unwrap_or_default()
}

/// Whether a request has an S3 signature of version 2, with which boto3 presigns URLs by default. A version 2 signature
/// for SQS differs in having the parameter `SignatureVersion`.
fn has_s3_signature_v2(head: &Request<Bytes>) -> bool {
    let has_parameter = |name| head.uri().query().unwrap_or_default().split('&').any(|it| it.starts_with(name));
    (has_parameter("AWSAccessKeyId=")
        && has_parameter("Expires=")
        && !has_parameter("SignatureVersion=")
        && !has_parameter("Action="))
        || (header(head, "authorization").starts_with("AWS ")
            && head.method() != Method::POST
            && !has_parameter("Action="))
}

/// Whether a CORS preflight may be for SQS or SNS, whose requests go to the root or to the URL of a queue.
fn may_be_sqs_or_sns_preflight(head: &Request<Bytes>) -> bool {
    let first = head.uri().path().split('/').nth(1).unwrap_or_default();
    let is_sqs_or_sns = first == "queue"
        || first.bytes().all(|it| it.is_ascii_digit())
        || header(head, "access-control-request-headers").contains("x-amz-target");
    is_sqs_or_sns && ["GET", "POST"].contains(&header(head, "access-control-request-method"))
}

impl ErrorForm {
    fn of(request: &Request<Bytes>) -> Option<ErrorForm> {
        let target = request.headers().get(TARGET).map(HeaderValue::as_bytes);
        let is_foreign = |target: &[u8]| {
            let is_sqs_or_sns = target.starts_with(b"AmazonSQS") || target.starts_with(b"AmazonSNS");
            target.contains(&b'.') && !is_sqs_or_sns
        };
        let media_type = content_type(request).unwrap_or_default();
        Some(match signed_service(request) {
            Some("sqs" | "sns") => return None,
            None if !target.is_some_and(is_foreign) => return None,
            // The content type describes the user's object, not the protocol.
            Some("s3" | "s3express") => ErrorForm::S3,
            Some("ec2") => ErrorForm::Ec2,
            Some("route53" | "cloudfront") => ErrorForm::Query,
            _ if media_type.contains("cbor") => ErrorForm::Cbor,
            _ if request.headers().contains_key(CBOR_PROTOCOL) => ErrorForm::Cbor,
            _ if media_type.contains("x-www-form-urlencoded") => ErrorForm::Query,
            _ => ErrorForm::Json,
        })
    }

    fn response(self, status: StatusCode, code: &'static str, message: &str) -> Response<Bytes> {
        let message = &*shortened(message);
        let mut error = String::new();
        write_text(&mut error, "Code", code);
        write_text(&mut error, "Message", message);
        let xml = |document: String| ("text/xml", document.into_bytes());
        let (media_type, body) = match self {
            ErrorForm::Json => {
                let body = json!({ "__type": code, "message": message, "Message": message });
                ("application/json", body.to_string().into_bytes())
            }
            ErrorForm::Cbor => ("application/cbor", cbor(code, message)),
            ErrorForm::Query => {
                xml(format!("<ErrorResponse><Error><Type>Sender</Type>{error}</Error></ErrorResponse>"))
            }
            ErrorForm::Ec2 => xml(format!("<Response><Errors><Error>{error}</Error></Errors></Response>")),
            ErrorForm::S3 => xml(format!("<Error>{error}</Error>")),
        };
        let mut response = Response::new(body.into());
        *response.status_mut() = status;
        response.extensions_mut().insert(OutcomeCode(code));
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
        headers.insert("x-amzn-errortype", HeaderValue::from_static(code));
        if let ErrorForm::Cbor = self {
            headers.insert(CBOR_PROTOCOL, HeaderValue::from_static("rpc-v2-cbor"));
        }
        response
    }

    fn code(self) -> &'static str {
        match self {
            ErrorForm::Json | ErrorForm::Cbor => "UnknownOperationException",
            ErrorForm::Query | ErrorForm::Ec2 => "InvalidAction",
            ErrorForm::S3 => "NotImplemented",
        }
    }
}

/// A map of two entries, whose keys and values are texts with a length of two bytes (RFC 8949).
fn cbor(code: &str, message: &str) -> Vec<u8> {
    const MAP_OF_TWO: u8 = 0xa2;
    const TEXT: u8 = 0x79;
    let mut bytes = vec![MAP_OF_TWO];
    for text in ["__type", code, "message", message] {
        let text = &text[..text.floor_char_boundary(u16::MAX.into())];
        bytes.push(TEXT);
        bytes.extend(u16::try_from(text.len()).unwrap_or(u16::MAX).to_be_bytes());
        bytes.extend(text.as_bytes());
    }
    bytes
}
