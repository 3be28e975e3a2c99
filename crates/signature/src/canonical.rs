//! Canonical requests: the form of a request that is signed.

use std::borrow::Cow;
use std::fmt::Write;

use bytes::Bytes;
use http::header::HOST;
use http::{HeaderMap, HeaderValue, Request};

use crate::forwarded::ClientUrl;

/// The parts of a canonical request. The path is kept as it was sent, because clients sign it in two different forms.
pub(crate) struct Canonical<'r> {
    method: &'r str,
    path: &'r str,
    query: String,
    headers: String,
    signed_headers: &'r str,
    body_hash: &'r str,
}

impl<'r> Canonical<'r> {
    /// Omits the parameter `X-Amz-Signature`, which cannot cover itself.
    pub(crate) fn of(request: &'r Request<Bytes>, signed_headers: &'r str, body_hash: &'r str) -> Canonical<'r> {
        Canonical {
            method: request.method().as_str(),
            path: request.uri().path(),
            query: query(request.uri().query().unwrap_or_default()),
            headers: headers(request.headers(), signed_headers, None),
            signed_headers,
            body_hash,
        }
    }

    /// The same request with another host and path.
    pub(crate) fn with_url(&self, request: &Request<Bytes>, url: &'r ClientUrl) -> Canonical<'r> {
        let host = Some(url.host.as_str());
        Canonical {
            path: &url.path,
            headers: headers(request.headers(), self.signed_headers, host),
            query: self.query.clone(),
            ..*self
        }
    }

    /// The canonical request with a normalized path, as SQS clients sign it, and with the original path if it
    /// differs, as some other clients do.
    pub(crate) fn requests(&self) -> impl Iterator<Item = String> {
        let normalized = normalize_path(self.path);
        let as_sent = (normalized != self.path).then_some(Cow::Borrowed(self.path));
        let paths = [Some(normalized), as_sent].into_iter().flatten();
        paths.map(|path| {
            let mut encoded = String::new();
            encode(path.as_bytes(), b"/", &mut encoded);
            [self.method, &encoded, &self.query, &self.headers, self.signed_headers, self.body_hash].join("\n")
        })
    }
}

/// Normalizes a path: `/a/./b/../c//d` becomes `/a/c/d`.
fn normalize_path(path: &str) -> Cow<'_, str> {
    let is_normal_segment = |part: &str| !matches!(part, "" | "." | "..");
    let inner = path.trim_prefix('/');
    let inner = inner.trim_suffix('/');
    if inner.is_empty() && path.len() <= 1 || inner.split('/').all(is_normal_segment) {
        return Cow::Borrowed(path);
    }
    let mut kept: Vec<&str> = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(kept.pop()),
            part => kept.push(part),
        }
    }
    let is_folder = path.ends_with('/') && !kept.is_empty();
    let end = if is_folder { "/" } else { "" };
    Cow::Owned(format!("/{}{end}", kept.join("/")))
}

/// The canonical query string: sorted by name and value, with canonical encoding.
fn query(sent: &str) -> String {
    let pairs = sent.split('&').filter(|pair| !pair.is_empty());
    let mut pairs: Vec<(String, String)> = pairs
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .filter(|(name, _)| *name != "X-Amz-Signature")
        .map(|(name, value)| (reencoded(name), reencoded(value)))
        .collect();
    pairs.sort_unstable();
    let pairs: Vec<String> = pairs.into_iter().map(|(name, value)| format!("{name}={value}")).collect();
    pairs.join("&")
}

/// Replaces any valid percent-encoding by the canonical one.
fn reencoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    encode(&decode(text), b"", &mut encoded);
    encoded
}

/// Percent-encodes all bytes except unreserved characters and those in `kept`.
fn encode(bytes: &[u8], kept: &[u8], out: &mut String) {
    for byte in bytes {
        let is_plain = byte.is_ascii_alphanumeric() || b"-._~".contains(byte);
        if is_plain || kept.contains(byte) {
            out.push(char::from(*byte));
        } else {
            // Writing to a string cannot fail.
            let _ = write!(out, "%{byte:02X}");
        }
    }
}

/// Decodes percent-encoding. Invalid sequences stay unchanged.
pub(crate) fn decode(text: &str) -> Vec<u8> {
    let mut decoded = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((&byte, after)) = rest.split_first() {
        let code = (byte == b'%').then(|| after.first_chunk::<2>()).flatten();
        let digit = |digit: u8| char::from(digit).to_digit(16);
        let value = code.and_then(|[high, low]| Some(digit(*high)? * 16 + digit(*low)?));
        if let Some(value) = value.and_then(|value| u8::try_from(value).ok()) {
            decoded.push(value);
            rest = &after[2..];
        } else {
            decoded.push(byte);
            rest = after;
        }
    }
    decoded
}

/// One line for each signed header, in the order of the client's list. `host` replaces the `Host` header of the
/// request.
fn headers(sent: &HeaderMap, signed: &str, host: Option<&str>) -> String {
    // Enough for the headers that SDKs sign.
    let mut lines = String::with_capacity(512);
    for name in signed.split(';') {
        lines.push_str(name);
        lines.push(':');
        if let Some(host) = host.filter(|_| name == HOST) {
            lines.push_str(host);
        } else {
            for (index, value) in sent.get_all(name).iter().enumerate() {
                if index > 0 {
                    lines.push(',');
                }
                add_value(value, &mut lines);
            }
        }
        lines.push('\n');
    }
    lines
}

/// Appends a value without surrounding spaces. Several spaces in a row become one.
fn add_value(value: &HeaderValue, lines: &mut String) {
    if let Ok(text) = str::from_utf8(value.as_bytes())
        && text.bytes().all(|byte| byte > b' ')
    {
        return lines.push_str(text);
    }
    let text = String::from_utf8_lossy(value.as_bytes());
    let words = text.split([' ', '\t']).filter(|word| !word.is_empty());
    for (index, word) in words.enumerate() {
        if index > 0 {
            lines.push(' ');
        }
        lines.push_str(word);
    }
}
