//! The address of the sandbox, which holds a script and perhaps an exercise: `sandbox.html#exercise=NAME&script=…`.
//! `task=…` has the file of an exercise in place of its name. Files are in base64 for URLs.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// A link whose script or exercise cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the link is damaged or incomplete: copy all of it from the sandbox")]
pub struct DamagedLink;

/// The exercise that a link names or contains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkedExercise {
    /// The name of a bundled exercise, according to the link.
    Named(String),
    /// The text of its file.
    Own(String),
}

fn parameter<'l>(link: &'l str, name: &str) -> Option<&'l str> {
    let (_, parameters) = link.split_once('#')?;
    let mut parameters = parameters.trim_end().split('&');
    parameters.find_map(|parameter| parameter.strip_prefix(name)?.strip_prefix('='))
}

fn decoded(file: &str) -> Result<String, DamagedLink> {
    let bytes = URL_SAFE_NO_PAD.decode(file).map_err(|_| DamagedLink)?;
    String::from_utf8(bytes).map_err(|_| DamagedLink)
}

/// The script in a link, or `None` if the text is no such link.
pub fn script_in_link(link: &str) -> Option<Result<String, DamagedLink>> {
    parameter(link, "script").map(decoded)
}

/// The exercise of a link, or `None` if the text is no link with one.
pub fn exercise_in_link(link: &str) -> Option<Result<LinkedExercise, DamagedLink>> {
    let embedded = parameter(link, "task").map(|file| decoded(file).map(LinkedExercise::Own));
    embedded.or_else(|| parameter(link, "exercise").map(|name| Ok(LinkedExercise::Named(name.to_owned()))))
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

    #[test]
    fn link_names_a_bundled_exercise_or_contains_its_own() {
        let named = LinkedExercise::Named("sync".to_owned());
        assert_eq!(exercise_in_link("#exercise=sync&script="), Some(Ok(named)));
        let embedded = LinkedExercise::Own("a".to_owned());
        assert_eq!(exercise_in_link("#task=YQ&script="), Some(Ok(embedded)));
        assert_eq!(exercise_in_link("#task=*"), Some(Err(DamagedLink)));
        assert_eq!(exercise_in_link("#script="), None);
    }
}
