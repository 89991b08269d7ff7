//! Text for a terminal.

use publication_protocol::types::text::printable;
use std::io::Write;
use tabwriter::TabWriter;
use textwrap::{Options, WordSplitter};

/// Longest line of a screen.
const LINE_BYTES_MAX: usize = 8_192;

/// An error down to its first cause: what a client says of a connection that failed hides why.
pub(crate) fn causes(error: &(dyn std::error::Error + 'static)) -> String {
    let mut said = error.to_string();
    for cause in std::iter::successors(error.source(), |cause| (*cause).source()).map(ToString::to_string) {
        if !said.contains(&cause) {
            said = format!("{said}: {cause}");
        }
    }
    said
}

/// In the largest unit of which it has at least ten.
pub(crate) fn size(bytes: i64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let (shift, unit) = units.into_iter().find(|(shift, _)| bytes >> shift >= 10).unwrap_or((0, "B"));
    format!("{} {unit}", bytes >> shift)
}

/// Lines for a terminal. Names in them come from servers, and may be anything.
pub fn screen(text: &str) -> String {
    text.lines().map(|line| printable(line, LINE_BYTES_MAX) + "\n").collect()
}

/// Rows under each other, columns as wide as their widest cell; the first row is the heading.
pub fn columns<const N: usize>(indent: &str, rows: &[[String; N]]) -> String {
    // A tab or a line feed in a name would start another cell.
    let line =
        |row: &[String; N]| row.each_ref().map(|cell| printable(cell, LINE_BYTES_MAX)).join("\t") + "\n";
    let text: String = rows.iter().map(line).collect();
    let mut aligned = Vec::new();
    let mut writer = TabWriter::new(&mut aligned).minwidth(0).padding(2);
    // Writing to a Vec never fails.
    let _ = writer.write_all(text.as_bytes()).and_then(|()| writer.flush());
    String::from_utf8_lossy(&aligned).lines().map(|line| format!("{indent}{}\n", line.trim_end())).collect()
}

/// Text in lines of at most `width` columns, each with the indent; words are not cut.
pub(crate) fn wrapped(indent: &str, text: &str, width: usize) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if text.is_empty() {
        return text;
    }
    let options = Options::new(width)
        .initial_indent(indent)
        .subsequent_indent(indent)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation);
    textwrap::fill(&text, options) + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_stay_aligned_whatever_a_name_holds() {
        let rows = [["TABLE", "ROWS"], ["订单表格", "1"], ["a\tb\nc", "2"], ["", "3"], ["last", ""]];
        let table = columns("  ", &rows.map(|row| row.map(str::to_owned)));
        assert_eq!(table, "  TABLE     ROWS\n  订单表格  1\n  a\\tb\\nc   2\n            3\n  last\n");
    }

    #[test]
    fn wrapping_keeps_host_names_whole_and_indents_every_line() {
        assert_eq!(
            wrapped("-- ", "on ch-1.example:9000\nand  on b", 11),
            "-- on\n-- ch-1.example:9000\n-- and on b\n"
        );
        assert_eq!(wrapped("-- ", " ", 11), "");
    }
}
