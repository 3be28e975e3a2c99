//! Passes: signed tokens that give access to the console for a limited time. They are not stored: everyone with the
//! cluster key can create and verify them.
//!
//! ```text
//! expiry, in seconds since 1970 | - | HMAC of the expiry
//! ```

use ring::hmac;

use crate::cluster_key::{ClusterKey, Purpose};

/// What a pass gives access to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenPurpose {
    /// Opening the console from a link, once or twice.
    ConsoleLink,
    /// Using the console after that.
    Console,
}

/// Creates and verifies passes for one purpose.
#[derive(Clone, Debug)]
pub struct Passes(hmac::Key);

impl Passes {
    /// Derives the signing key from the cluster key.
    pub fn new(key: &ClusterKey, purpose: TokenPurpose) -> Passes {
        let secret = key.derive(Purpose::Passes(purpose));
        Passes(hmac::Key::new(hmac::HMAC_SHA256, secret.expose()))
    }

    /// Creates a pass that is valid until this time, in seconds since 1970.
    pub fn issue(&self, expiry: u64) -> String {
        let mac = hmac::sign(&self.0, &expiry.to_be_bytes());
        format!("{expiry}-{}", hex::encode(mac.as_ref()))
    }

    /// Whether the pass is authentic and still valid.
    pub fn admits(&self, pass: &str, now: u64) -> bool {
        let read = || {
            let (expiry, mac) = pass.split_once('-')?;
            Some((expiry.parse::<u64>().ok()?, hex::decode(mac).ok()?))
        };
        read().is_some_and(|(expiry, mac)| now <= expiry && hmac::verify(&self.0, &expiry.to_be_bytes(), &mac).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn console_tokens_are_valid_for_one_purpose_until_they_expire() {
        let key = ClusterKey::new([1; 32]);
        let passes = Passes::new(&key, TokenPurpose::Console);
        let pass = passes.issue(1_000);
        assert!(passes.admits(&pass, 1_000));
        assert!(!passes.admits(&pass, 1_001));
        assert!(!passes.admits(&pass.replacen("1000", "2000", 1), 1_000));
        assert!(!Passes::new(&key, TokenPurpose::ConsoleLink).admits(&pass, 1_000));
        for text in ["", "-", "1000", "1000-", "1000-00", "x-00"] {
            assert!(!passes.admits(text, 0), "{text}");
        }
    }
}
