//! Rows of CSV as the columns of ClickHouse's Native format. The client has found the fields already, and the server would take
//! ten times as long to find them again.

use super::values::{Field, LINE};

/// The server evaluates its tests once for each block, so small blocks are slow.
const BLOCK_BYTES: usize = 1 << 20;

pub(super) struct Block {
    lines: Vec<u64>,
    columns: Vec<Texts>,
    bytes: usize,
    /// Spaces and tabs around a field are no part of it.
    is_trimmed: bool,
}

struct Texts {
    name: String,
    /// One byte for each row. None unless the column is Nullable.
    nulls: Option<Vec<u8>>,
    values: Vec<u8>,
}

impl Block {
    pub(super) fn new(fields: &[Field], is_trimmed: bool) -> Self {
        let column = |field: &Field| Texts {
            name: field.name.clone(),
            nulls: (field.input() != "String").then(Vec::new),
            values: Vec::new(),
        };
        Self { lines: Vec::new(), columns: fields.iter().map(column).collect(), bytes: 0, is_trimmed }
    }

    /// Adds the value that ClickHouse would read from this field of CSV, whose quotes are known to be sound.
    pub(super) fn push(&mut self, at: usize, mut field: &[u8]) {
        let column = &mut self.columns[at];
        while self.is_trimmed
            && let [b' ' | b'\t', rest @ ..] = field
        {
            field = rest;
        }
        if let Some(nulls) = &mut column.nulls {
            let is_null = matches!(field, b"" | b"\\N");
            nulls.push(u8::from(is_null));
            if is_null {
                field = b"";
            }
        }
        while self.is_trimmed
            && let [rest @ .., b' ' | b'\t'] = field
        {
            field = rest;
        }
        self.bytes += field.len() + 1;
        match field {
            [b'"', inside @ .., b'"'] if inside.contains(&b'"') => {
                write_text(
                    String::from_utf8_lossy(inside).replace("\"\"", "\"").as_bytes(),
                    &mut column.values,
                );
            }
            [b'"', inside @ .., b'"'] => write_text(inside, &mut column.values),
            _ => write_text(field, &mut column.values),
        }
    }

    /// Call it when every column has its field.
    pub(super) fn end_row(&mut self, line: u64, out: &mut Vec<u8>) {
        self.lines.push(line);
        self.bytes += size_of::<u64>();
        if self.bytes >= BLOCK_BYTES {
            self.flush(out);
        }
    }

    pub(super) fn flush(&mut self, out: &mut Vec<u8>) {
        if self.lines.is_empty() {
            return;
        }
        write_length(self.columns.len() + 1, out);
        write_length(self.lines.len(), out);
        write_text(LINE.as_bytes(), out);
        write_text(b"UInt64", out);
        self.lines.drain(..).for_each(|line| out.extend_from_slice(&line.to_le_bytes()));
        for Texts { name, nulls, values } in &mut self.columns {
            write_text(name.as_bytes(), out);
            write_text(if nulls.is_some() { b"Nullable(String)" } else { b"String" }, out);
            nulls.iter_mut().for_each(|nulls| out.append(nulls));
            // Taken, so that no column keeps the memory of its longest value.
            out.extend(std::mem::take(values));
        }
        self.bytes = 0;
    }
}

fn write_text(text: &[u8], out: &mut Vec<u8>) {
    write_length(text.len(), out);
    out.extend_from_slice(text);
}

/// Seven bits in each byte, the lowest first.
fn write_length(mut length: usize, out: &mut Vec<u8>) {
    while length >= 0x80 {
        out.push(length as u8 | 0x80);
        length >>= 7;
    }
    out.push(length as u8);
}
