//! Suggests the known name that a misspelled name was probably meant to be.

/// Names are compared only up to this length, because the comparison takes quadratic time. Known names are less than
/// half as long.
const MAX_CHARACTERS: usize = 100;
/// The minimum similarity for a suggestion, which allows one wrong letter in three.
const MIN_SIMILARITY: f64 = 0.66;
/// The minimum length of a name that is matched as a substring. A shorter name would be part of too many others.
const MIN_SUBSTRING_LENGTH: usize = 4;

/// The known name that is most similar to `name`. It must differ in few letters, or one of the two must contain the
/// other. Case and punctuation do not count.
pub fn likely_meant<'k>(name: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    let letters = |name: &str| -> String {
        let letters = name.chars().filter(char::is_ascii_alphanumeric).take(MAX_CHARACTERS);
        letters.map(|it| it.to_ascii_lowercase()).collect()
    };
    let name = letters(name);
    let rated = known.into_iter().filter_map(|known| {
        let other = letters(known);
        let similarity = strsim::normalized_damerau_levenshtein(&name, &other);
        let is_substring =
            name.len().min(other.len()) >= MIN_SUBSTRING_LENGTH && (name.contains(&other) || other.contains(&name));
        (is_substring || similarity >= MIN_SIMILARITY).then_some((similarity, known))
    });
    rated.max_by(|one, other| one.0.total_cmp(&other.0)).map(|(_, known)| known)
}
