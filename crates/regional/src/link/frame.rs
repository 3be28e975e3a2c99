//! The frames of a link, and their encoding.
//!
//! A frame is the length of its content (4 bytes), its [`Kind`] (1), the number of its call (8), and the content. Numbers
//! are big-endian. Headers are their count (4), then each name and value as a *field*: a length (4) and that many bytes.

use std::io;
use std::net::{Ipv6Addr, SocketAddr};

use axum::http::header::EXPECT;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode, Uri};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt};
use zonemq_bug_injection::{Limit, limit};
use zonemq_queue::cluster::requester::Transport;
use zonemq_requests::RequestIdentity;

use crate::caller::{self, Caller, RouterGrant};

const PREFIX_BYTES: usize = 4 + 1 + 8;
/// Longer frames are rejected. Only the headers of a response can take more than [`small_bytes`].
const MAX_CONTENT_BYTES: usize = 1 << 20;
/// The free space for one read, which can then return many frames.
const READ_BYTES: usize = 64 << 10;

/// Tells a router of 0.8.0 that the node sends no more of a large body than a pull asks for.
const OBEYS_WINDOWS: u8 = 1;

/// The maximum number of bytes of a request or a body in one frame, so that no call delays the others for long.
pub fn small_bytes() -> usize {
    limit(Limit::BytesInAFrame, 16 << 10)
}

/// The kind of a frame. A variant's position is its byte on the link, so new ones go at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Begins a call with a `POST`: its caller, target (a field), headers and body.
    Request,
    /// The length of a large body (4 bytes) or else 0, then the status (2), the headers and a small body. In place of a
    /// large body, the frame has [`OBEYS_WINDOWS`].
    Response,
    /// The router has memory for this many further bytes of a large body (4 bytes).
    Pull,
    /// The next bytes of a large body.
    Part,
    /// The sender has abandoned the call.
    Cancel,
    /// The node has not executed the request, because it has no room for it or is stopping.
    Refused,
    /// A grant that renews the lease of the link.
    Ping,
    /// Answers a ping.
    Pong,
    /// The node stops. It has answered all requests that it has executed.
    Closed,
}

impl Kind {
    const ALL: [Kind; 9] = [
        Kind::Request,
        Kind::Response,
        Kind::Pull,
        Kind::Part,
        Kind::Cancel,
        Kind::Refused,
        Kind::Ping,
        Kind::Pong,
        Kind::Closed,
    ];
}

/// One message on a link.
#[derive(Debug, PartialEq, Eq)]
pub struct Frame {
    /// The type of the frame, which decides how its content is read.
    pub kind: Kind,
    /// The number of the call to which the frame belongs, or 0.
    pub call: u64,
    /// The bytes after the header.
    pub content: Bytes,
}

/// Appends a frame, whose content `fill` writes.
pub(super) fn put(bytes: &mut Vec<u8>, kind: Kind, call: u64, fill: impl FnOnce(&mut Vec<u8>)) {
    let start = bytes.len();
    bytes.put_u32(0);
    bytes.put_u8(kind as u8);
    bytes.put_u64(call);
    fill(bytes);
    let length = length(bytes.len() - start - PREFIX_BYTES);
    bytes[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

/// A length as it is encoded. Bodies have some megabytes at most.
fn length(bytes: usize) -> u32 {
    u32::try_from(bytes).unwrap_or(u32::MAX)
}

/// The error with which a link ends after a frame that cannot be read.
pub fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "a frame is malformed")
}

/// Splits a stream into frames.
pub struct FrameReader<S> {
    stream: S,
    buffer: BytesMut,
}

impl<S: AsyncRead + Unpin> FrameReader<S> {
    /// Reads frames from this stream.
    pub fn new(stream: S) -> FrameReader<S> {
        let buffer = BytesMut::new();
        FrameReader { stream, buffer }
    }

    /// Waits for more bytes. The end of the stream is an error.
    pub async fn fill(&mut self) -> io::Result<()> {
        self.buffer.reserve(READ_BYTES);
        match self.stream.read_buf(&mut self.buffer).await? {
            0 => Err(io::Error::other("the connection was closed")),
            _ => Ok(()),
        }
    }

    /// The next frame among the bytes that were read.
    pub fn next_frame(&mut self) -> io::Result<Option<Frame>> {
        let Some((prefix, rest)) = self.buffer.split_first_chunk::<PREFIX_BYTES>() else {
            return Ok(None);
        };
        let mut prefix = &prefix[..];
        let length = prefix.get_u32() as usize;
        let kind = Kind::ALL.get(usize::from(prefix.get_u8()));
        let kind = *kind.filter(|_| length <= MAX_CONTENT_BYTES).ok_or_else(malformed)?;
        let Some(content) = rest.get(..length) else {
            return Ok(None);
        };
        // The content is copied, or a long poll would keep the whole buffer in memory.
        let call = prefix.get_u64();
        let content = Bytes::copy_from_slice(content);
        self.buffer.advance(PREFIX_BYTES + length);
        Ok(Some(Frame { kind, call, content }))
    }
}

/// Whether a request can be encoded without loss, and is small enough.
pub(crate) fn can_carry(request: &Request<Bytes>) -> bool {
    let headers = request.headers().iter();
    let headers = headers.map(|(name, value)| name.as_str().len() + value.len());
    request.method() == Method::POST
        && request.uri().authority().is_none()
        && target(request).len() + headers.sum::<usize>() + request.body().len() <= small_bytes()
}

fn target(request: &Request<Bytes>) -> &str {
    request.uri().path_and_query().map_or("/", |it| it.as_str())
}

pub(super) fn put_request(bytes: &mut Vec<u8>, caller: &Caller, request: &Request<Bytes>) {
    bytes.put_u128(match caller.address {
        SocketAddr::V4(it) => it.ip().to_ipv6_mapped().to_bits(),
        SocketAddr::V6(it) => it.ip().to_bits(),
    });
    bytes.put_u16(caller.address.port());
    bytes.put_u8((caller.transport == Transport::Tls).into());
    bytes.put_u16(caller.port);
    put_grant(bytes, caller.grant);
    for number in caller.identity.map_or([0; 4], RequestIdentity::to_numbers) {
        bytes.put_u64(number);
    }
    put_field(bytes, target(request).as_bytes());
    // The node gets the whole body at once, and takes the caller only from the frame.
    put_headers(bytes, request.headers(), &[EXPECT, caller::HEADER]);
    bytes.put_slice(request.body());
}

/// Decodes the content of a [`Kind::Request`]. Returns `None` if it is malformed.
pub fn read_request(mut content: Bytes) -> Option<(Caller, Request<Bytes>)> {
    let ip = Ipv6Addr::from_bits(content.try_get_u128().ok()?).to_canonical();
    let caller = Caller {
        address: SocketAddr::new(ip, content.try_get_u16().ok()?),
        transport: match content.try_get_u8().ok()? {
            1 => Transport::Tls,
            _ => Transport::Plain,
        },
        port: content.try_get_u16().ok()?,
        grant: Some(read_grant(&mut content)?),
        identity: RequestIdentity::from_numbers(read_numbers(&mut content)?),
    };
    let mut request = Request::new(Bytes::new());
    *request.method_mut() = Method::POST;
    *request.uri_mut() = Uri::from_maybe_shared(read_field(&mut content)?).ok()?;
    *request.headers_mut() = read_headers(&mut content)?;
    *request.body_mut() = content;
    Some((caller, request))
}

/// Appends a grant. A missing one is written as zeros, and is never valid.
pub(super) fn put_grant(bytes: &mut Vec<u8>, grant: Option<RouterGrant>) {
    let grant = grant.unwrap_or_default();
    bytes.put_u64(grant.at_millis);
    bytes.put_u64(grant.valid_millis);
}

/// Reads a grant. A link has only one lease, so the grant has no number.
pub fn read_grant(content: &mut Bytes) -> Option<RouterGrant> {
    let [at_millis, valid_millis] = read_numbers(content)?;
    Some(RouterGrant { lease: 0, at_millis, valid_millis })
}

pub(super) fn put_window(bytes: &mut Vec<u8>, window: usize) {
    bytes.put_u32(length(window));
}

/// Reads how many bytes a pull asks for.
pub fn read_window(mut content: Bytes) -> Option<usize> {
    Some(content.try_get_u32().ok()? as usize)
}

/// Whether a body is left out of the frame of its response, and follows in parts after a pull.
pub fn is_large(body: &Bytes) -> bool {
    body.len() > small_bytes()
}

/// Appends the content of a [`Kind::Response`]. A [large](is_large) body is left out, and follows in parts.
pub fn put_response(bytes: &mut Vec<u8>, response: &Response<Bytes>) {
    let body = response.body();
    let (large, small) = if is_large(body) { (body.len(), &[OBEYS_WINDOWS][..]) } else { (0, &body[..]) };
    bytes.put_u32(length(large));
    bytes.put_u16(response.status().as_u16());
    put_headers(bytes, response.headers(), &[]);
    bytes.put_slice(small);
}

/// Reads a response, and the length of its body if that is [large](is_large).
pub(super) fn read_response(mut content: Bytes) -> Option<(Response<Bytes>, Option<usize>)> {
    let large = content.try_get_u32().ok()? as usize;
    let mut response = Response::new(Bytes::new());
    *response.status_mut() = StatusCode::from_u16(content.try_get_u16().ok()?).ok()?;
    *response.headers_mut() = read_headers(&mut content)?;
    *response.body_mut() = content;
    Some((response, (large > 0).then_some(large)))
}

fn put_headers(bytes: &mut Vec<u8>, headers: &HeaderMap, omitted: &[HeaderName]) {
    let kept = || headers.iter().filter(|(name, _)| !omitted.contains(name));
    bytes.put_u32(length(kept().count()));
    for (name, value) in kept() {
        put_field(bytes, name.as_ref());
        put_field(bytes, value.as_bytes());
    }
}

fn read_headers(content: &mut Bytes) -> Option<HeaderMap> {
    let count = content.try_get_u32().ok()?;
    let mut headers = HeaderMap::try_with_capacity(count as usize).ok()?;
    for _ in 0..count {
        let name = read_header_name(content)?;
        let value = HeaderValue::from_maybe_shared(read_field(content)?).ok()?;
        headers.try_append(name, value).ok()?;
    }
    Some(headers)
}

fn read_header_name(content: &mut Bytes) -> Option<HeaderName> {
    /// The names that nearly each request or response has. Any other name outside of the HTTP standard costs an allocation.
    static USUAL: [HeaderName; 7] = [
        HeaderName::from_static("x-amz-target"),
        HeaderName::from_static("x-amzn-requestid"),
        HeaderName::from_static("x-amz-date"),
        HeaderName::from_static("x-amzn-query-mode"),
        HeaderName::from_static("x-amz-user-agent"),
        HeaderName::from_static("amz-sdk-request"),
        HeaderName::from_static("amz-sdk-invocation-id"),
    ];
    let length = content.try_get_u32().ok()? as usize;
    let bytes = content.get(..length)?;
    let usual = USUAL.iter().find(|it| it.as_str().as_bytes() == bytes).cloned();
    let name = usual.or_else(|| HeaderName::from_bytes(bytes).ok());
    content.advance(length);
    name
}

fn put_field(bytes: &mut Vec<u8>, field: &[u8]) {
    bytes.put_u32(length(field.len()));
    bytes.put_slice(field);
}

fn read_field(content: &mut Bytes) -> Option<Bytes> {
    let length = content.try_get_u32().ok()? as usize;
    (length <= content.len()).then(|| content.split_to(length))
}

fn read_numbers<const N: usize>(content: &mut Bytes) -> Option<[u64; N]> {
    (content.len() >= 8 * N).then(|| std::array::from_fn(|_| content.get_u64()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn caller() -> Caller {
        Caller {
            address: SocketAddr::from(([10, 0, 0, 1], 2)),
            transport: Transport::Tls,
            port: 3,
            grant: Some(RouterGrant { lease: 0, at_millis: 4, valid_millis: 5 }),
            identity: RequestIdentity::from_numbers([6, 7, 1, 0]),
        }
    }

    fn encoded(request: &Request<Bytes>) -> Vec<u8> {
        let mut bytes = Vec::new();
        put(&mut bytes, Kind::Request, 1, |it| {
            put_request(it, &caller(), request);
        });
        bytes
    }

    #[test]
    fn the_encoding_of_frames_is_stable() {
        let request = Request::post("/q").header("a", "b").body("c".into());
        let expected = "0000005a 00 0000000000000001 00000000000000000000ffff0a000001 0002 01 0003 0000000000000004 \
                        0000000000000005 0000000000000006 0000000000000007 0000000000000001 0000000000000000 \
                        00000002 2f71 00000001 00000001 61 00000001 62 63";
        let expected = expected.replace(' ', "");
        assert_eq!(hex::encode(encoded(&request.unwrap())), expected);
        let response = Response::new("c".into());
        let mut bytes = Vec::new();
        put(&mut bytes, Kind::Response, 1, |it| {
            put_response(it, &response);
        });
        let expected = "0000000b 01 0000000000000001 00000000 00c8 00000000 63";
        assert_eq!(hex::encode(bytes), expected.replace(' ', ""));
        assert!((0..).zip(Kind::ALL).all(|(byte, it)| it as u8 == byte));
    }

    #[tokio::test]
    async fn a_request_arrives_with_its_caller_and_without_a_caller_that_it_claims() {
        let request = Request::post("/q?a=1").header("a", "1").header("a", "2");
        let mut request = request.body("body".into()).unwrap();
        let headers = request.headers().clone();
        let claim = HeaderValue::from_static("127.0.0.1:1 tls 1 unsigned");
        request.headers_mut().insert(caller::HEADER, claim);
        let bytes = encoded(&request);
        let mut reader = FrameReader::new(AsyncReadExt::chain(&bytes[..20], &bytes[20..]));
        reader.fill().await.unwrap();
        assert_eq!(reader.next_frame().unwrap(), None);
        reader.fill().await.unwrap();
        let content = reader.next_frame().unwrap().unwrap().content;
        let (by, read) = read_request(content.clone()).unwrap();
        assert_eq!((by, read.headers()), (caller(), &headers));
        assert_eq!((read.uri(), read.body()), (request.uri(), request.body()));
        for end in 0..content.len() - read.body().len() {
            assert!(read_request(content.slice(..end)).is_none(), "{end}");
        }
    }

    #[tokio::test]
    async fn a_frame_that_is_too_long_is_rejected_before_it_is_read() {
        let mut reader = FrameReader::new(&[0xff, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0][..]);
        reader.fill().await.unwrap();
        assert!(reader.next_frame().is_err());
    }
}
