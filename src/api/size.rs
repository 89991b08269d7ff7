//! A number of bytes, as the command line and the manifests write it.

/// ClickHouse takes 0 for no limit, so it is refused.
pub(crate) fn bytes(text: &str) -> Result<u64, String> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let unit = unit.strip_suffix('B').unwrap_or(unit);
    let (unit, base) = unit.strip_suffix('i').map_or((unit, 1000_u64), |unit| (unit, 1024));
    let unit = if unit == "k" { "K" } else { unit };
    let factor =
        ["", "K", "M", "G", "T"].iter().zip(0..).find(|(known, _)| **known == unit).map(|(_, n)| base.pow(n));
    let bytes =
        number.parse::<u64>().ok().zip(factor).and_then(|(number, factor)| number.checked_mul(factor));
    bytes
        .filter(|bytes| *bytes > 0)
        .ok_or_else(|| "write a size above 0, such as 1000000, 500M or 20Gi".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_decimal_or_binary_and_never_zero() {
        assert_eq!(
            ["7", "2K", "2k", "2KiB", "3Gi"].map(bytes),
            [Ok(7), Ok(2000), Ok(2000), Ok(2048), Ok(3 << 30)]
        );
        for bad in ["", "0", "0G", "-1", "1.5G", "1X", "99999999999T"] {
            assert!(bytes(bad).is_err(), "{bad}");
        }
    }
}
