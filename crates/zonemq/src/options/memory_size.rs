//! Sizes of memory on the command line.

/// The smallest size that is accepted. A smaller number has probably lost its unit.
const MIN_BYTES: u64 = 1 << 20;
/// The value of `auto`: as much as the limits allow.
pub(crate) const AUTO: u64 = u64::MAX;

/// Parses bytes with an optional unit. As in Kubernetes, units with an `i` are powers of 1024.
pub(crate) fn memory_size(text: &str) -> Result<u64, String> {
    if text == "auto" {
        return Ok(AUTO);
    }
    let unit = text.trim_start_matches(|it: char| it.is_ascii_digit());
    let number = text[..text.len() - unit.len()].parse::<u64>().ok();
    let unit = unit.trim().to_ascii_lowercase();
    let unit = unit.trim_suffix('b');
    let (prefix, base) = unit.strip_suffix('i').map_or((unit, 1000_u64), |it| (it, 1024));
    let power = (0..).zip(["", "k", "m", "g", "t"]).find(|(_, it)| *it == prefix);
    let bytes = number.zip(power).and_then(|(number, (power, _))| number.checked_mul(base.pow(power)));
    bytes.filter(|it| *it >= MIN_BYTES).ok_or_else(|| {
        "expected `auto`, or a whole number with a unit, such as 512MiB or 4GiB, and at least 1MiB".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_as_container_runtimes_write_them() {
        for text in ["2GiB", "2Gi", "2048 MiB", "2147483648"] {
            assert_eq!(memory_size(text), Ok(2 << 30), "{text}");
        }
        assert_eq!(memory_size("500m"), Ok(500_000_000));
        for text in ["", "512", "1.5GiB", "-1G", "GiB", "5 apples", "99999999999TiB"] {
            assert!(memory_size(text).is_err(), "{text}");
        }
    }
}
