//! Parameters in the URL of a request.

use std::str::FromStr;

use axum::http::Uri;
use zonemq_queue::ids::MessageId;

use crate::refusal::Refusal;

/// Returns the number in the query parameter `name`, or `default` if it is absent. An invalid number is a bad request.
pub fn number_in<N: FromStr + std::fmt::Display>(uri: &Uri, name: &str, default: N) -> Result<N, Refusal> {
    let Some(text) = text_in(uri, name) else {
        return Ok(default);
    };
    text.parse().map_err(|_| {
        let why = format!("{name} must be a whole number, as in ?{name}={default}");
        Refusal::bad_request(why)
    })
}

/// Returns the decoded value of the query parameter `name`.
pub fn text_in(uri: &Uri, name: &str) -> Option<String> {
    let mut pairs = form_urlencoded::parse(uri.query()?.as_bytes());
    pairs.find_map(|(key, value)| (key == name).then(|| value.into_owned()))
}

/// Appends these parameters to a path, percent-encoded.
pub fn with_query(path: &str, parameters: &[(&str, &str)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(parameters);
    format!("{path}?{}", query.finish())
}

/// Parses a message id in its printed form.
pub fn message_id(text: &str) -> Result<MessageId, Refusal> {
    let digits = text.replace('-', "");
    let number = (digits.len() == 32).then(|| u128::from_str_radix(&digits, 16).ok());
    number.flatten().map(MessageId).ok_or_else(|| {
        let why = "a message id looks like 123e4567-e89b-42d3-a456-426614174000";
        Refusal::bad_request(why)
    })
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;

    use super::*;

    #[test]
    fn number_is_parsed_from_the_url_query_string() {
        let number = |uri: &str| number_in(&uri.parse().unwrap(), "last", 20_u64);
        assert_eq!(number("/admin/log"), Ok(20));
        assert_eq!(number("/admin/log?last=7"), Ok(7));
        assert_eq!(number("/admin/log?lastly=3&last=8"), Ok(8));
        let Refusal { status, why, .. } = number("/admin/log?last=-1").unwrap_err();
        assert_eq!(status, StatusCode::BAD_REQUEST);
        assert!(why.contains("?last=20"), "{why}");
    }

    #[test]
    fn text_round_trips_through_url_query_encoding() {
        let text = "a&b=c ü/+%";
        let uri: Uri = with_query("/admin/queues", &[("search", text)]).parse().unwrap();
        assert_eq!(text_in(&uri, "search").as_deref(), Some(text));
    }
}
