//! A hash that is the same on every machine and in every version of the compiler, for comparing replicas. Neither
//! cryptographic nor meant for hash tables.
//!
//! The hash is multiplicative, like FxHash: for each 64-bit word, it rotates the state, XORs the word into it, and
//! multiplies by an odd constant. The [directory](crate::directory) assigns queues to Raft groups with it, so it must
//! never change.

use std::hash::{Hash, Hasher};

/// Hashes eight bytes at a time, since a state can have millions of messages. Each step is a bijection of the state
/// and of the input, so a single difference always changes the result.
#[derive(Debug)]
pub struct StableHasher(u64);

/// The initial state, which is the offset basis of 64-bit FNV.
const START: u64 = 0xcbf2_9ce4_8422_2325;
/// 2^64 divided by the golden ratio. It is odd, so multiplying by it is a bijection.
const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

impl Default for StableHasher {
    fn default() -> StableHasher {
        StableHasher(START)
    }
}

impl Hasher for StableHasher {
    fn write(&mut self, bytes: &[u8]) {
        let (numbers, rest) = bytes.as_chunks();
        for number in numbers {
            self.write_u64(u64::from_le_bytes(*number));
        }
        for &byte in rest {
            self.write_u64(byte.into());
        }
    }

    fn write_u8(&mut self, value: u8) {
        self.write_u64(value.into());
    }

    fn write_u16(&mut self, value: u16) {
        self.write_u64(value.into());
    }

    fn write_u32(&mut self, value: u32) {
        self.write_u64(value.into());
    }

    fn write_u64(&mut self, value: u64) {
        self.0 = (self.0.rotate_left(23) ^ value).wrapping_mul(FACTOR);
    }

    fn write_u128(&mut self, value: u128) {
        self.write(&value.to_le_bytes());
    }

    fn write_usize(&mut self, value: usize) {
        self.write_u64(value as u64);
    }

    /// Used for the discriminants of enums.
    fn write_isize(&mut self, value: isize) {
        self.write_u64(value.cast_unsigned() as u64);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

pub(crate) fn stable_hash<T: Hash>(value: &T) -> u64 {
    let mut hasher = StableHasher::default();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::stable_hash;

    #[test]
    fn state_hashes_are_stable() {
        // The expected values were computed by an independent implementation. A string is followed by a byte of 0xff.
        assert_eq!(stable_hash(&"a"), 0x7125_5321_c192_688b);
        assert_eq!(stable_hash(&"a text of 24 characters."), 0xb3e1_af21_032b_2847);
        assert_eq!(stable_hash(&1_u16), 0x33a4_f7d7_b375_b77b);
    }

    #[test]
    fn different_values_have_different_hashes() {
        let one = BTreeMap::from([(1_u64, "a"), (2, "b")]);
        let other = BTreeMap::from([(1_u64, "a"), (2, "c")]);
        assert_ne!(stable_hash(&one), stable_hash(&other));
    }
}
