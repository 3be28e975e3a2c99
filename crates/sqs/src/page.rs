//! Pagination of lists: page size, position and `NextToken`.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;

use crate::error::Error;
use crate::limits;
use crate::shapes::{Integer, Text, given};

/// The requested page of a list.
#[derive(Debug)]
pub(crate) struct Page<T> {
    /// The maximum number of elements.
    pub(crate) limit: u16,
    /// Only elements after this one.
    pub(crate) after: Option<T>,
    /// Whether the request sets a page size. Only then does the response contain a `NextToken`.
    pub(crate) has_page_size: bool,
}

impl<T> Page<T> {
    /// `parse_position` parses the text from which [`token`] was made, and returns nothing if it is invalid.
    pub(crate) fn of(
        max_results: Option<Integer>,
        next_token: Option<&Text<'_>>,
        parse_position: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Page<T>, Error> {
        let limit = match max_results {
            Some(max_results) => {
                max_results.within(1, limits::LISTED_QUEUES, "MaxResults", "Must be >= 1 and <= 1000, if provided.")?
            }
            None => limits::LISTED_QUEUES,
        };
        let after = given(next_token)
            .map(|token| {
                let text = BASE64.decode(token).ok();
                text.and_then(|bytes| String::from_utf8(bytes).ok())
                    .and_then(|text| parse_position(&text))
                    .ok_or_else(|| Error::invalid_value(token, "NextToken", "The token does not belong to this list."))
            })
            .transpose()?;
        Ok(Page { limit: u16::try_from(limit).unwrap_or(u16::MAX), after, has_page_size: max_results.is_some() })
    }
}

/// The token for the page after this element.
pub(crate) fn token(last: impl AsRef<[u8]>) -> String {
    BASE64.encode(last)
}
