//! Computes the MD5 sums of several texts at once with SIMD.
//!
//! Each step of MD5 depends on the step before it, so a single sum uses a third of the processor's capacity at best.
//! The sums of a batch are independent of each other: here, a vector holds the same step of four sums. Ten bodies of
//! 1 KiB take as long as two in sequence. Names follow RFC 1321.

use wide::u32x4;

use super::Md5Sum;

const VECTORS: usize = 3;
const LANES_IN_VECTOR: usize = 4;
/// The number of texts that are processed together. A batch has at most ten.
pub(super) const LANES: usize = VECTORS * LANES_IN_VECTOR;
const BLOCK_BYTES: usize = 64;
/// The padding consists of a single set bit, zeros and the length of the text.
const LENGTH_BYTES: usize = 8;

type Block = [u8; BLOCK_BYTES];
/// The same word of each text.
type Word = [u32x4; VECTORS];
/// RFC 1321's A, B, C and D.
type State = [Word; 4];

const INITIAL_STATE: [u32; 4] = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476];

/// Rotations of each round, by step.
const SHIFTS: [[u32; 4]; 4] = [[7, 12, 17, 22], [5, 9, 14, 20], [4, 11, 16, 23], [6, 10, 15, 21]];

/// RFC 1321's T: the integer part of 2^32 times the absolute sine of 1, 2, 3, ... radians.
#[rustfmt::skip] // As a table of the RFC.
const SINES: [u32; 64] = [
    0xd76a_a478, 0xe8c7_b756, 0x2420_70db, 0xc1bd_ceee, 0xf57c_0faf, 0x4787_c62a, 0xa830_4613, 0xfd46_9501,
    0x6980_98d8, 0x8b44_f7af, 0xffff_5bb1, 0x895c_d7be, 0x6b90_1122, 0xfd98_7193, 0xa679_438e, 0x49b4_0821,
    0xf61e_2562, 0xc040_b340, 0x265e_5a51, 0xe9b6_c7aa, 0xd62f_105d, 0x0244_1453, 0xd8a1_e681, 0xe7d3_fbc8,
    0x21e1_cde6, 0xc337_07d6, 0xf4d5_0d87, 0x455a_14ed, 0xa9e3_e905, 0xfcef_a3f8, 0x676f_02d9, 0x8d2a_4c8a,
    0xfffa_3942, 0x8771_f681, 0x6d9d_6122, 0xfde5_380c, 0xa4be_ea44, 0x4bde_cfa9, 0xf6bb_4b60, 0xbebf_bc70,
    0x289b_7ec6, 0xeaa1_27fa, 0xd4ef_3085, 0x0488_1d05, 0xd9d4_d039, 0xe6db_99e5, 0x1fa2_7cf8, 0xc4ac_5665,
    0xf429_2244, 0x432a_ff97, 0xab94_23a7, 0xfc93_a039, 0x655b_59c3, 0x8f0c_cc92, 0xffef_f47d, 0x8584_5dd1,
    0x6fa8_7e4f, 0xfe2c_e6e0, 0xa301_4314, 0x4e08_11a1, 0xf753_7e82, 0xbd3a_f235, 0x2ad7_d2bb, 0xeb86_d391,
];

/// A text as blocks: complete blocks are borrowed, and the rest is copied and padded.
#[derive(Clone, Copy)]
struct Padded<'t> {
    complete_blocks: &'t [Block],
    /// The number of blocks of `tail` that are in use: one or two.
    tail_blocks: usize,
    tail: [Block; 2],
}

impl<'t> Padded<'t> {
    fn new(text: &'t [u8]) -> Padded<'t> {
        let (complete_blocks, rest) = text.as_chunks::<BLOCK_BYTES>();
        let mut tail = [[0; BLOCK_BYTES]; 2];
        let tail_blocks = 1 + usize::from(rest.len() + 1 + LENGTH_BYTES > BLOCK_BYTES);
        tail[0][..rest.len()].copy_from_slice(rest);
        tail[0][rest.len()] = 0x80;
        let bits = 8 * text.len() as u64;
        tail[tail_blocks - 1][BLOCK_BYTES - LENGTH_BYTES..].copy_from_slice(&bits.to_le_bytes());
        Padded { complete_blocks, tail_blocks, tail }
    }

    fn blocks(&self) -> usize {
        self.complete_blocks.len() + self.tail_blocks
    }

    /// Past the end of the text, returns an arbitrary block, whose result is ignored.
    fn block(&self, index: usize) -> &Block {
        match self.complete_blocks.get(index) {
            Some(block) => block,
            None => &self.tail[usize::from(index > self.complete_blocks.len())],
        }
    }
}

/// The sums of these texts, in order.
pub(super) fn sums(texts: &[&[u8]]) -> Vec<Md5Sum> {
    texts.chunks(LANES).flat_map(sums_in_parallel).collect()
}

/// The sums of at most [`LANES`] texts, one in each SIMD lane.
fn sums_in_parallel(texts: &[&[u8]]) -> Vec<Md5Sum> {
    let mut lanes = [Padded::new(&[]); LANES];
    for (lane, text) in lanes.iter_mut().zip(texts) {
        *lane = Padded::new(text);
    }
    let mut sums = vec![Md5Sum([0; 16]); texts.len()];
    let mut state = INITIAL_STATE.map(|word| [u32x4::splat(word); VECTORS]);
    let blocks = lanes.iter().map(Padded::blocks).max().unwrap_or(0);
    for index in 0..blocks {
        add_block(&mut state, &words(&lanes, index));
        for (lane_index, (lane, sum)) in lanes.iter().zip(&mut sums).enumerate() {
            if index + 1 == lane.blocks() {
                *sum = sum_of_lane(&state, lane_index);
            }
        }
    }
    sums
}

/// One block of each text, word by word.
fn words(lanes: &[Padded<'_>; LANES], index: usize) -> [Word; 16] {
    let mut words = [[u32x4::ZERO; VECTORS]; 16];
    for (vector, lanes) in lanes.as_chunks::<LANES_IN_VECTOR>().0.iter().enumerate() {
        let blocks = lanes.each_ref().map(|lane| lane.block(index).as_chunks::<16>().0);
        for (part, words) in words.as_chunks_mut::<4>().0.iter_mut().enumerate() {
            let rows = blocks.map(|block| four_words(&block[part]));
            for (word, column) in words.iter_mut().zip(u32x4::transpose(rows)) {
                word[vector] = column;
            }
        }
    }
    words
}

/// Four words of one text, in little-endian order as the RFC requires.
fn four_words(bytes: &[u8; 16]) -> u32x4 {
    let words = bytes.as_chunks::<4>().0;
    u32x4::from_array(std::array::from_fn(|word| u32::from_le_bytes(words[word])))
}

fn sum_of_lane(state: &State, lane: usize) -> Md5Sum {
    let mut sum = [0; 16];
    for (bytes, word) in sum.as_chunks_mut::<4>().0.iter_mut().zip(state) {
        let lanes = word[lane / LANES_IN_VECTOR].to_array();
        *bytes = lanes[lane % LANES_IN_VECTOR].to_le_bytes();
    }
    Md5Sum(sum)
}

fn add_block(state: &mut State, words: &[Word; 16]) {
    let mut next = *state;
    round(&mut next, words, 0, |step| step, |x, y, z| z ^ (x & (y ^ z)));
    round(&mut next, words, 1, |step| 5 * step + 1, |x, y, z| y ^ (z & (x ^ y)));
    round(&mut next, words, 2, |step| 3 * step + 5, |x, y, z| x ^ y ^ z);
    round(&mut next, words, 3, |step| 7 * step, |x, y, z| y ^ (x | !z));
    for (word, added) in state.iter_mut().zip(next) {
        for (vector, added) in word.iter_mut().zip(added) {
            *vector += added;
        }
    }
}

#[inline]
fn round(
    state: &mut State,
    words: &[Word; 16],
    round_index: usize,
    word_index: impl Fn(usize) -> usize,
    mix: impl Fn(u32x4, u32x4, u32x4) -> u32x4,
) {
    let apply_step = |[a, b, c, d]: State, step: usize, shift: u32| {
        let word = &words[word_index(step) % 16];
        let sine = u32x4::splat(SINES[16 * round_index + step]);
        std::array::from_fn(|vector| {
            let mixed = mix(b[vector], c[vector], d[vector]);
            let sum = a[vector] + (word[vector] + sine) + mixed;
            b[vector] + ((sum << shift) | (sum >> (32 - shift)))
        })
    };
    let shifts = SHIFTS[round_index];
    let [mut a, mut b, mut c, mut d] = *state;
    // Unrolled, so that only the word that changes is moved.
    for step in (0..16).step_by(4) {
        a = apply_step([a, b, c, d], step, shifts[0]);
        d = apply_step([d, a, b, c], step + 1, shifts[1]);
        c = apply_step([c, d, a, b], step + 2, shifts[2]);
        b = apply_step([b, c, d, a], step + 3, shifts[3]);
    }
    *state = [a, b, c, d];
}

#[cfg(test)]
mod tests {
    use md5::{Digest, Md5};
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn one_by_one(texts: &[&[u8]]) -> Vec<Md5Sum> {
        let sum = |text: &&[u8]| Md5Sum(Md5::digest(text).into());
        texts.iter().map(sum).collect()
    }

    #[test]
    fn simd_md5_is_correct_for_all_lengths_around_a_block() {
        let text: Vec<u8> = (0..=255).collect();
        let texts: Vec<&[u8]> = (0..=200).map(|length| &text[..length]).collect();
        assert_eq!(sums(&texts), one_by_one(&texts));
    }

    #[test]
    fn simd_md5_of_an_empty_list_is_empty() {
        assert_eq!(sums(&[]), []);
    }

    proptest! {
        #[test]
        fn simd_md5_is_correct_for_arbitrary_inputs(
            texts in vec(vec(any::<u8>(), 0..2000), 0..30),
        ) {
            let texts: Vec<&[u8]> = texts.iter().map(Vec::as_slice).collect();
            prop_assert_eq!(sums(&texts), one_by_one(&texts));
        }
    }
}
