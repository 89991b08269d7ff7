//! JSON lines. The keys of the first line are the header.

use super::guess::Guess;
use super::lines::Lines;
use super::upload::{Rows, Step};
use super::values::{Field, Kind, LINE};
use super::{Column, Header, Layout, refused, unreadable};
use crate::author::Result;
use publication_protocol::sql::data_type::Type;
use publication_protocol::sql::quoting::identifier;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::io::Write;

struct Objects {
    lines: Lines,
    /// The current line has not been passed on yet.
    is_first: bool,
    /// The keys that a line may have, and whether it must.
    keys: BTreeMap<String, bool>,
}

pub(super) fn layout(lines: Lines, header: &mut Header) -> Result<Layout> {
    let (place, mut fields) = (format!("line {}", lines.number), Vec::new());
    for name in keys(&lines)?.into_keys() {
        fields.push(Field { column: header.take(&name, &place)?, name, kind: Kind::Json });
    }
    // Many writers leave out the key of a null.
    let may_be_absent = |column: &Column| !column.has_default() && Type::parse(&column.data_type).nullable;
    for column in header.columns.iter().filter(|column| may_be_absent(column)) {
        let is_absent =
            fields.iter().all(|field| field.column.as_ref() != Some(column) && field.name != column.name);
        if is_absent && !header.ignores(&column.name) {
            let name = identifier(&column.name);
            header.warnings.push(format!("{place} has no key {name}. It is NULL in each line without it"));
            fields.push(Field { name: column.name.clone(), column: Some(column.clone()), kind: Kind::Json });
        }
    }
    let is_needed = |field: &Field| field.column.as_ref().is_some_and(|column| !may_be_absent(column));
    let keys = fields.iter().map(|field| (field.name.clone(), is_needed(field))).collect();
    let rows = Box::new(Objects { lines, is_first: true, keys });
    Ok(Layout { format: "JSONEachRow", fields, may_group_digits: false, rows })
}

/// Reads every line for the columns of a new table, in the order in which the keys appear. An array or an object stays text.
pub(super) fn guess(mut lines: Lines) -> Result<Vec<(String, Guess)>> {
    let mut guesses: Vec<(String, Guess)> = Vec::new();
    let mut is_first = true;
    while is_first || lines.advance()? {
        if lines.current().trim_ascii().is_empty() {
            continue;
        }
        keys(&lines)?;
        let mut values = Vec::from_iter(members(lines.current()));
        for (name, guess) in &mut guesses {
            let at = values.iter().position(|(key, _)| key == name);
            add(guess, lines.number, at.map_or("null", |at| values.remove(at).1));
        }
        for (key, value) in values {
            let mut guess = Guess::new(Some(false));
            add(&mut guess, lines.number, value);
            if !is_first {
                guess.add_null();
            }
            guesses.push((key, guess));
        }
        is_first = false;
    }
    Ok(guesses)
}

fn add(guess: &mut Guess, line: u64, value: &str) {
    match value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(text) => guess.add_string(line, text),
        None if value == "null" => guess.add_null(),
        None => guess.add(line, value),
    }
}

/// The keys of a valid object, each with the text of its value. A parsed number would have lost digits.
fn members(object: &[u8]) -> impl Iterator<Item = (String, &str)> {
    let mut rest = object;
    let mut next = move || {
        // One brace, colon or comma stands before each key and each value.
        let text = rest.trim_ascii_start().get(1..)?.trim_ascii_start();
        let mut parser = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
        parser.next()?.ok()?;
        let (item, after) = text.split_at(parser.byte_offset());
        rest = after;
        str::from_utf8(item).ok()
    };
    std::iter::from_fn(move || Some((serde_json::from_str(next()?).ok()?, next()?)))
}

fn keys(lines: &Lines) -> Result<BTreeMap<String, IgnoredAny>> {
    // The parser's own message may quote a value.
    serde_json::from_slice(lines.current()).map_err(|error| {
        let (line, at) = (lines.number, error.column());
        refused(format!("line {line} is not one JSON object (at byte {at}). Write one object on each line"))
    })
}

impl Rows for Objects {
    fn next(&mut self, out: &mut Vec<u8>) -> Result<Step> {
        if !std::mem::take(&mut self.is_first) && !self.lines.advance()? {
            return Ok(Step::End);
        }
        let (line, text) = (self.lines.number, self.lines.current().trim_ascii());
        if text.is_empty() {
            return Ok(Step::Empty);
        }
        let found = keys(&self.lines)?;
        if let Some(key) = found.keys().find(|key| !self.keys.contains_key(*key)) {
            let key = identifier(key);
            return Err(refused(format!(
                "line {line} has the key {key}, which the first line lacks. Add it there, or remove it"
            )));
        }
        if let Some((key, _)) = self.keys.iter().find(|(key, needed)| **needed && !found.contains_key(*key)) {
            return Err(refused(format!("line {line} has no key {}. Add it", identifier(key))));
        }
        write!(out, "{{\"{LINE}\":{line}{}", if found.is_empty() { "" } else { "," }).map_err(unreadable)?;
        out.extend_from_slice(&text[1..]);
        out.push(b'\n');
        Ok(Step::Row)
    }
}
