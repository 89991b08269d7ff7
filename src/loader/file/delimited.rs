//! CSV and TSV: finds the delimiter and the header, and passes on only rows that have the header's shape.

use super::block::Block;
use super::fields::Fields;
use super::lines::{Lines, ROW_BYTES_MAX};
use super::upload::{Rows, Step};
use super::values::{Field, Kind};
use super::{Error, File, Header, Layout, Result, refused, unreadable};
use publication_protocol::quoting::identifier;
use publication_protocol::unstable::data_type::Type;
use std::io::Write;

const DELIMITERS: [u8; 4] = *b",;\t|";
/// How far a refusal looks for the header.
const TITLE_LINES_MAX: usize = 30;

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
struct Row {
    delimiter: u8,
    /// None for tabs while nothing says whether quotes or backslashes are special.
    escapes: Option<bool>,
    text: Vec<u8>,
    /// Where each field but the last ends.
    ends: Vec<usize>,
    state: State,
}

impl Row {
    fn new(delimiter: u8, escapes: Option<bool>) -> Self {
        Self { delimiter, escapes, text: Vec::new(), ends: Vec::new(), state: State::Start }
    }

    fn clear(&mut self) {
        self.text.clear();
        self.ends.clear();
        self.state = State::Start;
    }

    /// False if text follows a closing quote.
    fn push(&mut self, text: &[u8]) -> bool {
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

    fn fields(&self) -> impl Iterator<Item = &[u8]> {
        let mut start = 0;
        (0..self.ends.len() + 1).map(move |at| {
            let end = self.ends.get(at).copied().unwrap_or(self.text.len());
            &self.text[std::mem::replace(&mut start, end + 1)..end]
        })
    }

    fn names(&self) -> Vec<String> {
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
    /// None for TSV, whose escapes the server resolves.
    block: Option<Block>,
    /// The columns that the header leaves without a name, unless they are ignored.
    unnamed: Vec<usize>,
}

/// The current line is the header.
pub(super) fn layout(mut lines: Lines, file: &File, header: &mut Header) -> Result<Layout> {
    let (place, (known, mut row)) = (format!("line {}", lines.number), split(&lines, file, header));
    if known == 0 || is_data(&row, header) {
        if lines.current().trim_ascii_start().starts_with(b"[") {
            return Err(refused(
                "it looks like a JSON array. Write one object on each line, as `jq -c '.[]'` does",
            ));
        }
        // The line is not repeated, because it may be a row.
        let remedy = match later_header(&mut lines, file, header) {
            Some(line) => format!("Line {line} looks like the header: pass --skip-lines {}", line - 1),
            None => "Add a first line that names the columns".to_owned(),
        };
        return Err(refused(format!("{place} is not a header, because {}. {remedy}", header.takes())));
    }
    let is_spreadsheet = lines.is_utf16 || row.text.starts_with(b"\"") || is_named_csv(file);
    if row.delimiter == b'\t' && !is_spreadsheet {
        row.escapes = file.escapes;
    }
    let (names, is_csv) = (row.names(), row.escapes == Some(false));
    let mut fields = Vec::new();
    for (at, name) in names.iter().enumerate() {
        let column = if name.is_empty() { None } else { header.take(name, &place)? };
        if let Some(column) = column.as_ref().filter(|column| Type::parse(&column.r#type).name == "Map") {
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
    let written = Fields::new(&fields, file, !has_tabs);
    let block = is_csv.then(|| Block::new(&fields, !has_tabs));
    Ok(Layout {
        format: if is_csv { "Native" } else { "TabSeparated" },
        fields,
        may_group_digits: row.delimiter != b',' && row.escapes != Some(true),
        rows: Box::new(Table {
            lines,
            header: row.text.clone(),
            row,
            unnamed: (0..names.len()).filter(|at| names[*at].is_empty() && !header.ignores("")).collect(),
            names,
            fields: written,
            block,
        }),
    })
}

fn is_named_csv(file: &File) -> bool {
    file.path.file_name().is_some_and(|name| name.to_string_lossy().to_lowercase().contains(".csv"))
}

/// The current line, split at the delimiter that gives the most known names, and their number.
fn split(lines: &Lines, file: &File, header: &Header) -> (usize, Row) {
    let escapes = file.escapes.unwrap_or(false);
    let mut best = (0, Row::new(b',', None));
    for delimiter in DELIMITERS.into_iter().filter(|delimiter| !escapes || *delimiter == b'\t') {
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
    let needed = header.columns.iter().filter(|column| column.default_kind.is_empty()).count();
    row.names().iter().filter(|name| header.column(name).is_some()).count() * 2 <= needed
}

fn is_data(row: &Row, header: &Header) -> bool {
    names_few(row, header)
        && unknown(row, header).iter().any(|name| name.starts_with(|c: char| c.is_ascii_digit()))
}

fn later_header(lines: &mut Lines, file: &File, header: &Header) -> Option<u64> {
    let mut best = (0, None);
    for _ in 0..TITLE_LINES_MAX {
        if lines.advance() != Ok(true) {
            break;
        }
        let (known, row) = split(lines, file, header);
        if known > best.0 && !names_few(&row, header) {
            best = (known, Some(lines.number));
        }
    }
    best.1
}

impl Rows for Table {
    fn warnings(&self) -> Vec<String> {
        self.fields.warnings()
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
            if !matches!(row.state, State::Quoted | State::Escape) {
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
                "has {} field(s), but the header has {}. A value that contains the delimiter needs quotes",
                row.ends.len() + 1,
                self.names.len()
            )));
        }
        if row.text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&row.text) == self.header {
            return Err(wrong("repeats the header. Remove it"));
        }
        let is_filled =
            |at: &&usize| row.fields().nth(**at).is_some_and(|it| !matches!(it.trim_ascii(), b"" | b"\"\""));
        if let Some(at) = self.unnamed.iter().find(is_filled) {
            return Err(wrong(&format!(
                "has a value in field {}, which has no name in the header. Name that column, or pass --ignore-column ''",
                at + 1
            )));
        }
        if let Some(block) = &mut self.block {
            for (at, field) in row.fields().enumerate() {
                block.push(at, &self.fields.read(line, at, field));
            }
            block.end_row(line, out);
        } else {
            write!(out, "{line}").map_err(unreadable)?;
            for (at, field) in row.fields().enumerate() {
                out.push(row.delimiter);
                out.extend_from_slice(&self.fields.read(line, at, field));
            }
            out.push(b'\n');
        }
        Ok(Step::Row)
    }
}
