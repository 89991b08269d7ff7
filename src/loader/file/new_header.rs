//! Chooses the header of a file for a new table, which has no columns yet to recognise it by. It is the first line that has the
//! shape of the rows and names most of their columns. The load then judges the lines above it as for an existing table.

use super::delimited::{Row, TITLE_LINES_MAX, delimiters};
use super::guess::Guess;
use super::lines::{Lines, ROW_BYTES_MAX};
use super::{File, refused, title};
use crate::author::{Error, Result};

const SAMPLE_LINES_MAX: usize = 200;

/// A row of the file's beginning. It has no fields if its quotes are broken.
pub(super) struct Sampled {
    pub line: u64,
    pub fields: Vec<String>,
}

/// Refuses a header that is in doubt. With `--skip-lines`, it is the current line.
pub(super) fn choose(mut lines: Lines, file: &File) -> Result<Sampled> {
    if title::is_json_array(lines.current()) {
        return Err(refused(title::JSON_ARRAY));
    }
    let sample = sample(&mut lines)?;
    // Among equals the last one counts, which is then the comma.
    let splits = delimiters(file).rev().map(|delimiter| split(&sample, delimiter, file));
    let rows = splits.max_by_key(|rows| (shape(rows), rows.first().map(|row| row.fields.len())));
    let mut rows = rows.unwrap_or_default();
    let at = match shape(&rows) {
        Some(Shape { width, .. }) if file.skip_lines.is_none() => first_to_name_most(&rows, width),
        _ => 0,
    };
    let Some(header) = rows.get(at).filter(|header| header.fields.iter().any(|name| !name.is_empty())) else {
        return Err(refused(format!(
            "line {} is not a header. Add a first line that names the columns, or pass --skip-lines",
            rows.first().map_or(lines.number, |row| row.line)
        )));
    };
    if header.fields.iter().any(|name| name.contains('\n')) {
        return Err(refused(format!(
            "line {} has a name with a line break. Write each name on one line",
            header.line
        )));
    }
    if file.skip_lines.is_none() {
        check(&rows[..at], header, &rows[at + 1..], file)?;
    }
    Ok(rows.swap_remove(at))
}

/// The first lines with their numbers, without one that names the delimiter.
fn sample(lines: &mut Lines) -> Result<Vec<(u64, Vec<u8>)>> {
    let (mut sample, mut bytes) = (Vec::new(), 0);
    loop {
        if !title::names_the_delimiter(lines.current()) {
            sample.push((lines.number, lines.current().to_vec()));
        }
        bytes += lines.current().len();
        if sample.len() == SAMPLE_LINES_MAX || bytes > ROW_BYTES_MAX || !lines.advance()? {
            return Ok(sample);
        }
    }
}

/// Leaves out empty rows.
fn split(sample: &[(u64, Vec<u8>)], delimiter: u8, file: &File) -> Vec<Sampled> {
    let (mut rows, mut lines) = (Vec::new(), sample.iter());
    while let Some((line, text)) = lines.next() {
        let mut row = Row::new(delimiter, Some(file.escapes.unwrap_or(false)));
        let mut is_sound = row.push(text);
        while is_sound && row.is_open() {
            is_sound = lines.next().is_some_and(|(_, more)| row.push(b"\n") && row.push(more));
        }
        let fields = if is_sound { row.names() } else { Vec::new() };
        if !is_sound || fields.iter().any(|field| !field.is_empty()) {
            rows.push(Sampled { line: *line, fields });
        }
    }
    rows
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Shape {
    /// All rows have it. With another delimiter, the lines of a quoted text may outnumber them.
    is_of_all: bool,
    /// How many rows have it.
    count: usize,
    width: usize,
}

/// The most frequent number of fields above one. None unless most rows from the first such one on have it.
fn shape(rows: &[Sampled]) -> Option<Shape> {
    let shape_from = |(at, row): (usize, &Sampled)| {
        let (width, rest) = (row.fields.len(), &rows[at..]);
        let count = rest.iter().filter(|later| later.fields.len() == width).count();
        (width > 1 && count > 1 && count * 2 > rest.len()).then_some(Shape {
            is_of_all: count == rows.len(),
            count,
            width,
        })
    };
    rows.iter().enumerate().filter_map(shape_from).max()
}

/// A spreadsheet pads every line to the width of the sheet. The first field needs no name, because pandas writes its index there.
fn first_to_name_most(rows: &[Sampled], width: usize) -> usize {
    let has_the_shape = |row: &Sampled| row.fields.len() == width;
    let filled = |row: &Sampled| 1 + row.fields.iter().skip(1).filter(|field| !field.is_empty()).count();
    let used = rows.iter().filter(|row| has_the_shape(row)).map(filled).max().unwrap_or(0);
    rows.iter().position(|row| has_the_shape(row) && filled(row) * 2 > used).unwrap_or(0)
}

/// No message repeats a field, because its line may be a row.
fn check(above: &[Sampled], header: &Sampled, below: &[Sampled], file: &File) -> Result<()> {
    let mut columns = Vec::from_iter(header.fields.iter().map(|_| Guess::new(file.decimal_comma)));
    for row in below.iter().filter(|row| row.fields.len() == header.fields.len()) {
        let values = columns.iter_mut().zip(&row.fields);
        values
            .filter(|(_, value)| *value != r"\N" && !file.nulls.contains(value))
            .for_each(|(column, value)| column.add(row.line, value));
    }
    let (line, first) = (header.line, above.first().unwrap_or(header).line);
    if let Some(later) = columns.iter().filter_map(Guess::end_of_leading_text).max() {
        return Err(either(line, later));
    }
    let is_a_value = |(at, (column, name)): (usize, (&Guess, &String))| {
        // pandas writes its index without a name.
        let is_unnamed = name.is_empty() && (at == 0 || file.ignored.contains(name));
        !is_unnamed && (column.could_hold(name) || (column.is_typed() && file.nulls.contains(name)))
    };
    if let Some(at) = columns.iter().zip(&header.fields).enumerate().position(is_a_value) {
        let or_above = if first < line {
            format!(". If line {first} does, pass --skip-lines {}", first - 1)
        } else {
            String::new()
        };
        return Err(refused(format!(
            "line {line} is not a header, because its field {} is a value like those below it. \
             Add a line that names the columns. If line {line} does name them, pass --skip-lines {}{or_above}",
            at + 1,
            line - 1
        )));
    }
    // Only a name above values of another type shows that the line is no row.
    if first < line && (line - first > TITLE_LINES_MAX as u64 || !columns.iter().any(Guess::is_typed)) {
        return Err(either(first, line));
    }
    Ok(())
}

fn either(upper: u64, lower: u64) -> Error {
    refused(format!(
        "either line {upper} or line {lower} may be the header. Pass --skip-lines {} for line {upper}, or --skip-lines {} for line {lower}",
        upper - 1,
        lower - 1
    ))
}
