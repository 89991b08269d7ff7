//! What commands print: for people, or for programs.

use super::{Failure, called, colour};
use clap::ValueEnum;
use publication_protocol::sqltext::printable;
use serde::Serialize;
use std::io::{ErrorKind, Write};
use std::process::ExitCode;
use tabwriter::TabWriter;
use textwrap::{Options, WordSplitter};

/// Lets a terminal show the next text in place of its last line.
pub(super) const CLEAR_LINE: &str = "\r\x1b[K";
/// Longest line of a screen.
const LINE_BYTES_MAX: usize = 8_192;

/// Form of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Format {
    /// Human-readable text.
    #[default]
    Table,
    /// One JSON document.
    Json,
    /// One YAML document.
    Yaml,
}

/// The answer as text. The table is written only when it is wanted.
///
/// # Errors
/// Only by a defect of this build.
pub fn render<T: Serialize>(
    answer: &T,
    format: Format,
    table: impl FnOnce(&T) -> String,
) -> Result<String, Box<dyn std::error::Error>> {
    Ok(match format {
        Format::Table => screen(&table(answer)),
        Format::Json => format!("{}\n", serde_json::to_string_pretty(answer)?),
        Format::Yaml => serde_yaml::to_string(answer)?,
    })
}

/// An error down to its first cause: what a client says of a connection that failed hides why.
pub(super) fn causes(error: &(dyn std::error::Error + 'static)) -> String {
    let mut said = error.to_string();
    for cause in std::iter::successors(error.source(), |cause| (*cause).source()).map(ToString::to_string) {
        if !said.contains(&cause) {
            said = format!("{said}: {cause}");
        }
    }
    said
}

/// Exit code when nothing can be said.
pub(super) const COULD_NOT_TELL: u8 = 3;

/// The end of a command that cannot answer.
pub(super) fn could_not_tell(error: &Failure) -> ExitCode {
    eprintln!("error: {}", causes(error.as_ref()));
    ExitCode::from(COULD_NOT_TELL)
}

/// Prints an answer.
pub(super) fn tell<T: Serialize>(
    answer: &T,
    format: Format,
    table: impl FnOnce(&T) -> String,
) -> Result<(), Failure> {
    let text = render(answer, format, table)?;
    put(&if format == Format::Table { for_people(&text) } else { text })?;
    Ok(())
}

/// With commands as this person types them, and coloured where colour is wanted.
pub(super) fn for_people(text: &str) -> String {
    let text = called::now().worded(text);
    if colour::wanted() { colour::painted(&text) } else { text }
}

/// Writes to standard output and says whether anybody reads there: a reader who has gone (`| head`) is no failure.
pub(super) fn put(text: &str) -> std::io::Result<bool> {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(error),
    }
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
pub fn wrapped(indent: &str, text: &str, width: usize) -> String {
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
