//! An immutable table of integers, compressed by frame-of-reference encoding with bit packing, as in column stores.
//!
//! Each column stores its minimum once, as the *base*. Each row then stores only its difference from the base, in as
//! many bits as the largest difference needs. For example, the values 1000, 1003 and 1005 become the base 1000 and the
//! differences 0, 3 and 5, in 3 bits each. A constant column takes only its base, and a column of zeros takes no words
//! at all. All rows of a column have the same width, so any cell can be read without decoding the others, and it is
//! always exactly the number that was stored.

use super::memory::allocation_bytes;

/// Up to 255 rows of `N` numbers, which cannot be changed. `N` is at most 32.
///
/// Numbers are compared as signed ones, so a column of small negative and positive differences is narrow too.
#[derive(Debug)]
pub(crate) struct Columns<const N: usize> {
    /// A bit for each column that is not all zeros. Only these columns are in `words`.
    used: u32,
    rows: u8,
    /// The number of bits that a row takes in each column.
    widths: [u8; N],
    /// The bases of the used columns, one word each, followed by the packed differences, column by column.
    words: Box<[u64]>,
}

/// The indexes of the bits that are set, in ascending order.
fn set_bits(mut bits: u32) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let lowest = (bits != 0).then(|| bits.trailing_zeros())?;
        bits &= bits - 1;
        Some(lowest as usize)
    })
}

impl<const N: usize> Columns<N> {
    pub(crate) fn new(rows: &[[u64; N]]) -> Self {
        const { assert!(N <= 32) };
        let mut column_bits = [0; N];
        for row in rows {
            column_bits.iter_mut().zip(row).for_each(|(bits, it)| *bits |= it);
        }
        let used = (0..N).fold(0, |used, at| used | u32::from(column_bits[at] != 0) << at);
        let mut bases = [0; N];
        let mut widths = [0; N];
        let mut bits = 0;
        for column in set_bits(used) {
            let values = rows.iter().map(|row| row[column].cast_signed());
            let (min, max) = values.fold((i64::MAX, i64::MIN), |(min, max), it| (min.min(it), max.max(it)));
            let width = max.abs_diff(min).bit_width();
            bases[column] = min.cast_unsigned();
            widths[column] = u8::try_from(width).expect("at most 64");
            bits += 64 + width as usize * rows.len();
        }
        let mut words = Vec::with_capacity(bits.div_ceil(64));
        words.extend(set_bits(used).map(|column| bases[column]));
        let mut word = 0;
        let mut filled_bits = 0;
        for column in set_bits(used).filter(|column| widths[*column] > 0) {
            let width = u32::from(widths[column]);
            for row in rows {
                let value = row[column].wrapping_sub(bases[column]);
                word |= value << filled_bits;
                filled_bits += width;
                if filled_bits >= 64 {
                    words.push(word);
                    filled_bits -= 64;
                    // The high bits of the value that did not fit begin the next word.
                    word = value.checked_shr(width - filled_bits).unwrap_or(0);
                }
            }
        }
        if filled_bits > 0 {
            words.push(word);
        }
        debug_assert_eq!(words.len(), bits.div_ceil(64), "all bits are stored");
        Columns { used, rows: u8::try_from(rows.len()).expect("a table has few rows"), widths, words: words.into() }
    }

    /// The number in one cell. The time does not depend on the number of rows.
    pub(crate) fn get(&self, row: usize, column: usize) -> u64 {
        self.column(column)(row)
    }

    /// Returns a function that reads a row of one column, so that the column is located only once.
    pub(crate) fn column(&self, column: usize) -> impl Fn(usize) -> u64 + Copy {
        let (base, start) = if self.used & 1 << column == 0 {
            (0, 0)
        } else {
            let base = self.words[(self.used & ((1 << column) - 1)).count_ones() as usize];
            let bits_before = self.widths[..column].iter().map(|it| usize::from(*it));
            let bits_before = bits_before.sum::<usize>() * usize::from(self.rows);
            (base, self.first_bit() + bits_before)
        };
        let width = self.widths[column];
        move |row| base.wrapping_add(self.read(start, row, width))
    }

    pub(crate) fn row(&self, row: usize) -> [u64; N] {
        let mut values = [0; N];
        let mut start = self.first_bit();
        for (column, base) in set_bits(self.used).zip(&self.words) {
            let width = self.widths[column];
            values[column] = base.wrapping_add(self.read(start, row, width));
            start += usize::from(width) * usize::from(self.rows);
        }
        values
    }

    /// The offset in `words`, in bits, at which the bases end and the differences begin.
    fn first_bit(&self) -> usize {
        64 * self.used.count_ones() as usize
    }

    /// The difference from the base in one row of the column that begins at bit `start` of `words`.
    fn read(&self, start: usize, row: usize, width: u8) -> u64 {
        debug_assert!(row < usize::from(self.rows), "the row exists");
        if width == 0 {
            return 0;
        }
        let width = usize::from(width);
        let first = start + row * width;
        let word = first / 64;
        let shift = first % 64;
        let mut value = self.words[word] >> shift;
        if shift + width > 64 {
            value |= self.words[word + 1] << (64 - shift);
        }
        value & u64::MAX >> (64 - width)
    }

    /// The heap memory of the table, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        allocation_bytes(size_of_val(&*self.words))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn columns_return_every_number_whatever_its_base_and_width(
            bases in any::<[u64; 4]>(),
            shifts in prop::array::uniform4(0..=64_u32),
            random in prop::collection::vec(any::<[u64; 4]>(), 1..=64),
        ) {
            let rows = random.iter().map(|row| {
                let near = |at: usize| row[at].checked_shr(shifts[at]).unwrap_or(0);
                let far = |at: usize| bases[at].wrapping_add(near(at));
                [near(0), 0, far(1), near(2).wrapping_neg(), far(3)]
            });
            let rows: Vec<[u64; 5]> = rows.collect();
            let columns = Columns::new(&rows);
            for (at, row) in rows.iter().enumerate() {
                prop_assert_eq!(columns.row(at), *row);
                prop_assert_eq!(std::array::from_fn(|column| columns.get(at, column)), *row);
            }
        }
    }

    #[test]
    fn a_column_takes_only_the_bits_of_its_range_even_around_zero() {
        let rows: Vec<[u64; 3]> = (0..64).map(|it: u64| [0, 7, it.wrapping_sub(32)]).collect();
        assert_eq!(Columns::new(&rows).words.len(), 2 + 6);
    }
}
