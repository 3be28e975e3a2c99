//! The address of the sandbox, which holds a script: `sandbox.html#script=…`, in base64 for URLs.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// A link whose script cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the link is damaged or incomplete: copy all of it from the sandbox")]
pub struct DamagedLink;

/// The script in a link, or `None` if the text is no such link.
pub fn script_in_link(link: &str) -> Option<Result<String, DamagedLink>> {
    let (_, parameters) = link.split_once('#')?;
    let mut parameters = parameters.trim_end().split('&');
    let encoded = parameters.find_map(|parameter| parameter.strip_prefix("script="))?;
    let bytes = URL_SAFE_NO_PAD.decode(encoded).ok();
    Some(
        bytes
            .and_then(|bytes| String::from_utf8(bytes).ok())
            .ok_or(DamagedLink),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_gives_its_script_and_a_damaged_one_is_refused() {
        let link = "https://example.org/sandbox.html#exercise=sync&script=dm90ZXJzID0gNQ";
        assert_eq!(script_in_link(link), Some(Ok("voters = 5".to_owned())));
        assert_eq!(script_in_link(&format!("{link}*")), Some(Err(DamagedLink)));
        assert_eq!(script_in_link("#script=_w"), Some(Err(DamagedLink)));
        assert_eq!(script_in_link("answers/#3.toml"), None);
    }
}
