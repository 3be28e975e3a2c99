//! Master keys in a file, by the names that queues use for them. The file takes the place of a KMS.
//!
//! ```text
//! # The first key of a name encrypts; those after it still decrypt.
//! alias/orders 0123…ef
//! alias/orders 4567…ab
//! alias/old disabled
//! ```

use std::collections::BTreeMap;

use crate::body_key::MasterKey;
use crate::secret::Secret;

const DISABLED: &str = "disabled";
const KEY_BYTES: usize = 32;

/// The keys of a file by name.
#[derive(Clone, Debug, Default)]
pub struct KmsKeys(BTreeMap<String, KmsKey>);

/// The master keys that the file lists under one name.
#[derive(Clone, Debug)]
pub enum KmsKey {
    /// The keys to use, the newest first. At least one.
    Enabled(Vec<MasterKey>),
    /// The key is disabled.
    Disabled,
}

/// The text is invalid. The error does not contain any part of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "line {line} is neither a name with a key of {} hexadecimal digits (create one with `openssl rand -hex \
     {KEY_BYTES}`) nor a name with the word {DISABLED}",
    2 * KEY_BYTES
)]
pub struct InvalidKmsKeys {
    /// The number of the line, starting with 1.
    pub line: usize,
}

impl KmsKeys {
    /// Reads a key file.
    pub fn parse(text: &str) -> Result<KmsKeys, InvalidKmsKeys> {
        let mut keys = BTreeMap::new();
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let invalid = InvalidKmsKeys { line: number };
            let (name, key) = line.split_once(char::is_whitespace).ok_or(invalid)?;
            let name = master_key_name(name).to_owned();
            let key = key.trim();
            if key == DISABLED {
                keys.insert(name, KmsKey::Disabled);
                continue;
            }
            let bytes = hex::decode(key).ok().and_then(|bytes| bytes.try_into().ok());
            let key = MasterKey::new(Secret::new(bytes.ok_or(invalid)?));
            match keys.entry(name).or_insert(KmsKey::Enabled(Vec::new())) {
                KmsKey::Enabled(keys) => keys.push(key),
                KmsKey::Disabled => {}
            }
        }
        Ok(KmsKeys(keys))
    }

    /// Returns the keys of a [name](master_key_name).
    pub fn get(&self, name: &str) -> Option<&KmsKey> {
        self.0.get(name)
    }
}

/// The name of a master key, which a queue may also specify as an ARN: `alias/orders`, or the key's id.
pub fn master_key_name(name_or_arn: &str) -> &str {
    let resource = name_or_arn.strip_prefix("arn:").and_then(|rest| rest.splitn(5, ':').last());
    let name = resource.unwrap_or(name_or_arn);
    name.trim_prefix("key/")
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn key_files_list_the_newest_key_first() {
        let (new, old) = ("ab".repeat(32), "cd".repeat(32));
        let text = format!("# of orders\r\nalias/orders {new}\r\n\n  alias/orders\t{old}  \nalias/old disabled\n");
        let keys = KmsKeys::parse(&text).expect("keys");
        let Some(KmsKey::Enabled(orders)) = keys.get("alias/orders") else {
            panic!("there is one");
        };
        let first = MasterKey::new(Secret::new([0xab; 32]));
        assert_eq!(orders.len(), 2);
        assert_eq!(orders[0].fingerprint(b""), first.fingerprint(b""));
        assert_matches!(keys.get("alias/old"), Some(KmsKey::Disabled));
        assert!(keys.get("orders").is_none());
    }

    #[test]
    fn invalid_key_file_line_is_reported_by_number_without_its_text() {
        for line in ["alias/orders", "alias/orders abcd", "abcd"] {
            let refused = KmsKeys::parse(&format!("# first\n{line}\n"));
            assert_eq!(refused.unwrap_err(), InvalidKmsKeys { line: 2 });
        }
    }

    #[test]
    fn all_forms_of_a_kms_key_id_resolve_to_the_same_key() {
        for (name_or_arn, name) in [
            ("alias/orders", "alias/orders"),
            ("arn:aws:kms:eu-central-1:000000000000:alias/orders", "alias/orders"),
            ("arn:aws:kms:eu-central-1:000000000000:key/12-34", "12-34"),
            ("12-34", "12-34"),
            ("arn:", ""),
        ] {
            assert_eq!(master_key_name(name_or_arn), name);
        }
    }
}
