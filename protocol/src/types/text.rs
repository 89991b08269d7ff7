//! Words counts, and makes untrusted text safe to show in a terminal, a log or a status.

use std::fmt::Display;

/// A count with a noun whose plural ends in `s`: "1 row", "2 rows".
pub fn amount(count: impl Display, noun: &str) -> String {
    amount_as(count, noun, &format!("{noun}s"))
}

/// A count with the words that agree with it: "1 row is", "2 rows are".
pub fn amount_as(count: impl Display, one: &str, many: &str) -> String {
    let count = count.to_string();
    format!("{count} {}", if count == "1" { one } else { many })
}

/// A text that any terminal may show: in one line, what would steer a terminal or turn the text around as its escape,
/// at most so many bytes.
pub fn printable(text: &str, bytes_max: usize) -> String {
    const MARK: char = '…';
    let mut shown = String::with_capacity(text.len().min(bytes_max));
    for c in text.chars() {
        let before = shown.len();
        if matches!(c, '\\' | '\'' | '"') {
            shown.push(c);
        } else {
            shown.extend(c.escape_debug());
        }
        if shown.len() > bytes_max {
            shown.truncate(before);
            while shown.len() + MARK.len_utf8() > bytes_max && shown.pop().is_some() {}
            shown.push(MARK);
            break;
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_count_of_one_takes_the_singular() {
        assert_eq!([0, 1, 2, 11].map(|count| amount(count, "row")), ["0 rows", "1 row", "2 rows", "11 rows"]);
        assert_eq!([1, 2].map(|count| amount_as(count, "row is", "rows are")), ["1 row is", "2 rows are"]);
    }

    #[test]
    fn what_is_shown_is_one_bounded_line_without_commands_for_a_terminal() {
        let fine = "qry_1.cus `a``b` \"a\\b\" 'таблица' – …";
        assert_eq!(printable(fine, 256), fine);
        let hostile = "v\u{1b}[2J\n\r\0\u{9b}31m\u{202e}x\u{2028}";
        let shown = printable(hostile, 256);
        assert_eq!(shown, "v\\u{1b}[2J\\n\\r\\0\\u{9b}31m\\u{202e}x\\u{2028}");
        let long = printable(&"\u{1b}ä".repeat(1 << 20), 64);
        assert!(long.len() <= 64 && long.ends_with('…'), "{long}");
        assert_eq!(printable("abcdef", 6), "abcdef");
        assert_eq!(printable("abcdefg", 6), "abc…");
    }
}
