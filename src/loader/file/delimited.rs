//! CSV and TSV: finds the delimiter and the header, and passes on only rows that have the header's shape.

use super::block::Block;
use super::fields::Fields;
use super::guess::Guess;
use super::lines::{Lines, ROW_BYTES_MAX};
use super::locale::Locale;
use super::upload::{Rows, Step};
use super::values::{Field, Kind};
use super::{Column, File, Header, Layout, refused, title, unreadable};
use crate::author::{Error, Result};
use publication_protocol::sql::data_type::Type;
use publication_protocol::sql::quoting::identifier;
use std::io::Write;

const DELIMITERS: [u8; 4] = *b",;\t|";
/// How many lines, and how long a line, may stand above the header.
pub(super) const TITLE_LINES_MAX: usize = 30;
const TITLE_BYTES_MAX: usize = 64 << 10;

/// Where in a field the next byte is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Start,
    Plain,
    Quoted,
    /// After a quote, which ends the field unless another follows.
    Quote,
    Closed,
    Escape,
}

/// One row, split as ClickHouse would split it. CSV libraries accept broken quotes, and so would misread the row.
pub(super) struct Row {
    delimiter: u8,
    /// None for tabs while nothing says whether quotes or backslashes are special.
    escapes: Option<bool>,
    text: Vec<u8>,
    /// Where each field but the last ends.
    ends: Vec<usize>,
    state: State,
}

impl Row {
    pub(super) fn new(delimiter: u8, escapes: Option<bool>) -> Self {
        Self { delimiter, escapes, text: Vec::new(), ends: Vec::new(), state: State::Start }
    }

    fn clear(&mut self) {
        self.text.clear();
        self.ends.clear();
        self.state = State::Start;
    }

    /// False if text follows a closing quote.
    pub(super) fn push(&mut self, text: &[u8]) -> bool {
        let (quotes, escapes) = (self.escapes == Some(false), self.escapes == Some(true));
        let mut state = self.state;
        for (at, byte) in text.iter().copied().enumerate() {
            state = match (state, byte) {
                (State::Quoted, b'"') => State::Quote,
                (State::Quoted, _) | (State::Quote, b'"') => State::Quoted,
                (State::Escape, _) => State::Plain,
                _ if byte == self.delimiter => {
                    self.ends.push(self.text.len() + at);
                    State::Start
                }
                (_, b'\\') if escapes => State::Escape,
                (State::Plain, _) => State::Plain,
                (State::Start, b'"') if quotes => State::Quoted,
                (State::Start, b' ' | b'\t') if self.delimiter != b'\t' => State::Start,
                (State::Start, _) => State::Plain,
                (State::Quote | State::Closed, b' ' | b'\t') if self.delimiter != b'\t' => State::Closed,
                (State::Quote | State::Closed, _) => return false,
            };
        }
        self.state = state;
        self.text.extend_from_slice(text);
        true
    }

    /// Whether the row goes on in the next line.
    pub(super) fn is_open(&self) -> bool {
        matches!(self.state, State::Quoted | State::Escape)
    }

    fn fields(&self) -> impl Iterator<Item = &[u8]> {
        (0..self.ends.len() + 1).map(|at| self.field(at))
    }

    fn field(&self, at: usize) -> &[u8] {
        let start = at.checked_sub(1).map_or(0, |before| self.ends[before] + 1);
        &self.text[start..self.ends.get(at).copied().unwrap_or(self.text.len())]
    }

    /// Whether every delimiter has a space beside it.
    fn is_padded(&self) -> bool {
        let has_space = |at: usize| self.field(at).ends_with(b" ") || self.field(at + 1).starts_with(b" ");
        !self.ends.is_empty() && (0..self.ends.len()).all(has_space)
    }

    fn may_group_digits(&self) -> bool {
        self.delimiter != b',' && self.escapes != Some(true)
    }

    pub(super) fn names(&self) -> Vec<String> {
        let name = |field: &[u8]| {
            let name = String::from_utf8_lossy(field.trim_ascii());
            if self.escapes == Some(true) {
                return name.replace(r"\'", "'").replace(r"\\", r"\");
            }
            let quoted = name.strip_prefix('"').and_then(|name| name.strip_suffix('"'));
            quoted.map_or_else(|| name.to_string(), |name| name.replace("\"\"", "\""))
        };
        self.fields().map(name).collect()
    }
}

struct Table {
    lines: Lines,
    row: Row,
    header: Vec<u8>,
    names: Vec<String>,
    fields: Fields,
    locale: Locale,
    /// None for TSV, whose escapes the server resolves.
    block: Option<Block>,
    /// The columns that the header leaves without a name, unless they are ignored.
    unnamed: Vec<usize>,
    /// Ends the refusal of a row that does not fit the header, if no existing table has confirmed that header.
    if_title: String,
}

/// The current line is the header, or a title above it.
pub(super) fn layout(lines: Lines, file: &File, header: &mut Header) -> Result<Layout> {
    let (table, fields) = table(lines, file, header)?;
    let format = if table.block.is_some() { "Native" } else { "TabSeparated" };
    Ok(Layout { format, fields, may_group_digits: table.row.may_group_digits(), rows: Box::new(table) })
}

/// Reads every row for the columns of a new table. The current line is the header, which has these names.
pub(super) fn guess(
    lines: Lines,
    names: &[String],
    file: &File,
    mut header: Header,
) -> Result<Vec<(String, Guess)>> {
    let as_text = |name: &String| {
        Column::new(&crate::loader::Field { name: name.clone(), r#type: "String".to_owned() })
    };
    header.columns = names.iter().filter(|name| !name.is_empty()).map(as_text).collect();
    let line = lines.number;
    let (mut table, _) = table(lines, file, &mut header)?;
    table.block = None;
    table.if_title =
        format!(". If line {line} is a title, pass --skip-lines with the number of lines above the header");
    let mut guesses =
        Vec::from_iter(table.names.iter().map(|name| (name.clone(), Guess::new(file.decimal_comma))));
    let (escapes, mut sent) = (file.escapes.unwrap_or(false), Vec::new());
    loop {
        sent.clear();
        match table.next(&mut sent)? {
            Step::Row => {}
            Step::End => return Ok(guesses.into_iter().filter(|(name, _)| !name.is_empty()).collect()),
            Step::Empty | Step::Bytes => continue,
        }
        let line = table.lines.number;
        for (at, (field, (_, guess))) in table.row.fields().zip(&mut guesses).enumerate() {
            let field = table.fields.read(line, at, field)?;
            let field = String::from_utf8_lossy(&field);
            let bare = if table.row.delimiter == b'\t' { &field } else { field.trim_ascii() };
            let quoted = bare.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).filter(|_| !escapes);
            match quoted.unwrap_or(bare) {
                _ if bare == "\\N" => guess.add_null(),
                // In quotes, such a word is NULL unless the column is text.
                value if file.nulls.iter().any(|word| word == value) => guess.add(line, ""),
                value => guess.add(line, value),
            }
        }
    }
}

fn table(mut lines: Lines, file: &File, header: &mut Header) -> Result<(Table, Vec<Field>)> {
    let (number, mut row) = find_header(&mut lines, file, header)?;
    let place = format!("line {number}");
    let is_spreadsheet = lines.is_utf16 || row.text.starts_with(b"\"") || is_named_csv(file);
    if row.delimiter == b'\t' && !is_spreadsheet {
        row.escapes = file.escapes;
    }
    let (names, is_csv) = (row.names(), row.escapes == Some(false));
    let mut fields = Vec::new();
    for (at, name) in names.iter().enumerate() {
        let column = if name.is_empty() { None } else { header.take(name, &place)? };
        if let Some(column) = column.as_ref().filter(|column| Type::parse(&column.data_type).name == "Map") {
            let name = identifier(&column.name);
            return Err(refused(format!(
                "it cannot read the Map {name} from CSV or TSV. Use JSON lines or Parquet"
            )));
        }
        fields.push(Field {
            name: format!("c{at}"),
            column,
            kind: if is_csv { Kind::Csv } else { Kind::Tsv },
        });
    }
    let has_tabs = row.delimiter == b'\t';
    let written = Fields::new(&fields, file, !has_tabs, row.is_padded());
    let block = is_csv.then(|| Block::new(&fields, !has_tabs));
    let locale = Locale::new(&fields, file, row.may_group_digits());
    let unnamed = (0..names.len()).filter(|at| names[*at].is_empty() && !header.ignores("")).collect();
    Ok((
        Table {
            lines,
            header: row.text.clone(),
            row,
            unnamed,
            names,
            fields: written,
            locale,
            block,
            if_title: String::new(),
        },
        fields,
    ))
}

fn is_named_csv(file: &File) -> bool {
    file.path.file_name().is_some_and(|name| name.to_string_lossy().to_lowercase().contains(".csv"))
}

pub(super) fn delimiters(file: &File) -> impl DoubleEndedIterator<Item = u8> {
    DELIMITERS.into_iter().filter(|delimiter| file.escapes != Some(true) || *delimiter == b'\t')
}

/// The current line, split at the delimiter that gives the most known names, and their number.
fn split(lines: &Lines, file: &File, header: &Header) -> (usize, Row) {
    let escapes = file.escapes.unwrap_or(false);
    let mut best = (0, Row::new(b',', None));
    for delimiter in delimiters(file) {
        let mut row = Row::new(delimiter, Some(escapes));
        if row.push(lines.current()) && row.state != State::Quoted {
            let known = row.names().iter().filter(|name| header.column(name).is_some()).count();
            if known > best.0 {
                best = (known, row);
            }
        }
    }
    best
}

/// The fields that neither name a column nor are left out.
fn unknown(row: &Row, header: &Header) -> Vec<String> {
    let is_known = |name: &String| name.is_empty() || header.column(name).is_some() || header.ignores(name);
    row.names().into_iter().filter(|name| !is_known(name)).collect()
}

/// A value may happen to be the name of a column. Its row still leaves most columns unnamed.
fn names_few(row: &Row, header: &Header) -> bool {
    let needed = header.columns.iter().filter(|column| !column.has_default()).count();
    row.names().iter().filter(|name| header.column(name).is_some()).count() * 2 <= needed
}

fn is_data(row: &Row, header: &Header) -> bool {
    names_few(row, header)
        && unknown(row, header).iter().any(|name| name.starts_with(|c: char| c.is_ascii_digit()))
}

/// The header and the number of its line. Skips the lines above it, unless one of them could be a row.
fn find_header(lines: &mut Lines, file: &File, header: &mut Header) -> Result<(u64, Row)> {
    let (first, (known, row)) = (lines.number, split(lines, file, header));
    if !names_few(&row, header) {
        return Ok((first, row));
    }
    let is_array = title::is_json_array(lines.current());
    // No message repeats a line, because it may be a row.
    let no_header = format!("line {first} is not a header, because {}", header.takes());
    let mut above = Vec::new();
    while above.len() < TITLE_LINES_MAX && lines.current().len() <= TITLE_BYTES_MAX {
        above.push((lines.number, lines.current().to_vec()));
        if lines.advance() != Ok(true) {
            break;
        }
        let (_, later) = split(lines, file, header);
        if names_few(&later, header) {
            continue;
        }
        let (number, last) = (lines.number, lines.number - 1);
        if let Some((line, _)) = above.iter().find(|(_, text)| could_be_row(text, &later, file, header)) {
            return Err(refused(format!(
                "{no_header}. Line {number} looks like the header, but line {line} could be a row. \
                 Move the header to the top, or pass --skip-lines {last} to leave out what is above it"
            )));
        }
        let skipped =
            if first == last { format!("line {first} was") } else { format!("lines {first} to {last} were") };
        header.warnings.push(format!("{skipped} skipped, because the header is in line {number}"));
        return Ok((number, later));
    }
    if known > 0 && !is_data(&row, header) {
        // This header lacks a column that has no default, so the file is refused by that column's name.
        return Ok((first, row));
    }
    Err(refused(match is_array {
        true => title::JSON_ARRAY.to_owned(),
        false => format!("{no_header}. Add a first line that names the columns"),
    }))
}

/// A line with a broken or open quote counts as a row, because its fields are unknown.
fn could_be_row(line: &[u8], names: &Row, file: &File, header: &Header) -> bool {
    let mut row = Row::new(names.delimiter, names.escapes);
    let is_split = row.push(line) && !row.is_open();
    !title::names_the_delimiter(line)
        && (!is_split || title::could_be_row(&row.names(), &names.names(), header, file))
}

impl Rows for Table {
    fn locale(&self) -> Option<&Locale> {
        Some(&self.locale)
    }

    fn next(&mut self, out: &mut Vec<u8>) -> Result<Step> {
        let Self { lines, row, .. } = self;
        if !lines.advance()? {
            self.block.iter_mut().for_each(|block| block.flush(out));
            return Ok(Step::End);
        }
        let line = lines.number;
        let wrong = |why: &str| -> Error { refused(format!("line {line} {why}")) };
        row.clear();
        loop {
            if !row.push(lines.current()) {
                let column = self.names.get(row.ends.len()).map(|name| format!(" in {}", identifier(name)));
                let remedy = if lines.current().windows(2).any(|two| two == br#"\""#) {
                    "CSV has no backslash escapes: write a quote inside quotes twice, or export with tabs and pass --dialect tsv"
                } else {
                    "Write a quote inside quotes twice"
                };
                return Err(wrong(&format!(
                    "has text after a closing quote{}. {remedy}",
                    column.unwrap_or_default()
                )));
            }
            if !row.is_open() {
                break;
            }
            row.push(lines.line_end());
            if row.text.len() > ROW_BYTES_MAX || !lines.advance()? {
                let most = ROW_BYTES_MAX >> 20;
                return Err(wrong(&format!(
                    "opens a quote or an escape that is not closed within {most} MiB"
                )));
            }
        }
        if row.text.iter().all(|byte| *byte == row.delimiter || byte.is_ascii_whitespace()) {
            return match self.names.len() {
                1 => Err(wrong(
                    "is empty, which may or may not be a row of one column. Remove it, or write \"\" or \\N",
                )),
                _ => Ok(Step::Empty),
            };
        }
        let is_ambiguous =
            |field: &[u8]| field.starts_with(b"\"") || (field.contains(&b'\\') && field != b"\\N");
        if row.escapes.is_none() && row.fields().any(is_ambiguous) {
            return Err(wrong(
                "has a quote or a backslash. Pass --dialect csv if a spreadsheet wrote the file, or --dialect tsv if a backslash begins an escape",
            ));
        }
        if row.ends.len() + 1 != self.names.len() {
            return Err(wrong(&format!(
                "has {} field(s), but the header has {}. A value that contains the delimiter needs quotes{}",
                row.ends.len() + 1,
                self.names.len(),
                self.if_title
            )));
        }
        if row.text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&row.text) == self.header {
            return Err(wrong("repeats the header. Remove it"));
        }
        let is_filled = |at: &&usize| !matches!(row.field(**at).trim_ascii(), b"" | b"\"\"");
        if let Some(at) = self.unnamed.iter().find(is_filled) {
            return Err(wrong(&format!(
                "has a value in field {}, which has no name in the header. Name that column, or pass --ignore-column ''{}",
                at + 1,
                self.if_title
            )));
        }
        if !self.locale.is_settled() {
            row.fields().enumerate().for_each(|(at, field)| self.locale.note(at, field));
        }
        if let Some(block) = &mut self.block {
            for (at, field) in row.fields().enumerate() {
                block.push(at, &self.fields.read(line, at, field)?);
            }
            block.end_row(line, out);
        } else {
            write!(out, "{line}").map_err(unreadable)?;
            for (at, field) in row.fields().enumerate() {
                out.push(row.delimiter);
                out.extend_from_slice(&self.fields.read(line, at, field)?);
            }
            out.push(b'\n');
        }
        Ok(Step::Row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A spreadsheet can end each line with thousands of commas. In quadratic time, this row would take many minutes.
    #[test]
    fn a_value_is_found_behind_any_number_of_unnamed_columns() {
        const COLUMNS: usize = 500_000;
        let text = format!("1{}x\n", ",".repeat(COLUMNS - 1));
        let mut table = Table {
            lines: Lines::new(Box::new(std::io::Cursor::new(text)), false, true),
            row: Row::new(b',', Some(false)),
            header: Vec::new(),
            names: vec![String::new(); COLUMNS],
            fields: Fields::new(&[], &File::default(), true, false),
            locale: Locale::default(),
            block: None,
            unnamed: (1..COLUMNS).collect(),
            if_title: String::new(),
        };
        let refusal = table.next(&mut Vec::new()).err().expect("a refusal").to_string();
        assert!(refusal.contains("line 1 has a value in field 500000,"), "{refusal}");
    }
}
