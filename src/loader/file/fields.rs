//! What quotes mean for a field of CSV or TSV: without them, a word may stand for NULL, and spaces may be padding.

use super::{Field, File, refused};
use crate::author::Result;
use publication_protocol::sql::data_type::{Kind, Type};
use publication_protocol::sql::quoting::identifier;
use std::borrow::Cow;

/// As MySQL and R write a missing value.
const NULL_WORDS: [&[u8]; 2] = [b"NULL", b"NA"];

pub(super) struct Fields {
    /// In the order of the file. None unless the column takes text.
    texts: Vec<Option<Text>>,
    nulls: Vec<String>,
    is_trimmed: bool,
    keeps_spaces: Option<bool>,
}

struct Text {
    column: String,
    is_nullable: bool,
}

impl Fields {
    /// `is_padded` says that the header has spaces at every delimiter, so those in the rows are padding too.
    pub(super) fn new(fields: &[Field], file: &File, is_trimmed: bool, is_padded: bool) -> Self {
        let text = |field: &Field| {
            let column = field.column.as_ref()?;
            let stored = Type::parse(&column.data_type);
            matches!(stored.kind(), Kind::Text | Kind::Enum)
                .then(|| Text { column: identifier(&column.name), is_nullable: stored.nullable })
        };
        let texts = fields.iter().map(text).collect();
        let keeps_spaces = file.keeps_spaces.or(is_padded.then_some(false));
        Self { texts, nulls: file.nulls.clone(), is_trimmed, keeps_spaces }
    }

    /// The field at this position, after `--null` and `--keep-spaces`. Refuses text that has two readings.
    pub(super) fn read<'a>(&self, line: u64, at: usize, field: &'a [u8]) -> Result<Cow<'a, [u8]>> {
        let bare = if self.is_trimmed { field.trim_ascii() } else { field };
        let quoted = bare.strip_prefix(b"\"").and_then(|rest| rest.strip_suffix(b"\""));
        let is_null = |value: &[u8]| self.nulls.iter().any(|word| word.as_bytes() == value);
        let Some(Text { column, is_nullable }) = &self.texts[at] else {
            return Ok(Cow::Borrowed(if is_null(quoted.unwrap_or(bare)) { b"\\N" } else { field }));
        };
        if quoted.is_none() && bare.len() != field.len() {
            let keeps_spaces = self.keeps_spaces.ok_or_else(|| {
                refused(format!(
                    "line {line}: the value of {column} has spaces around it. Pass --keep-spaces if they belong to it, or --trim-spaces to drop them"
                ))
            })?;
            if keeps_spaces {
                let doubled = String::from_utf8_lossy(field).replace('"', "\"\"");
                return Ok(Cow::Owned(format!("\"{doubled}\"").into_bytes()));
            }
        }
        if *is_nullable && self.nulls.is_empty() && NULL_WORDS.contains(&bare) {
            return Err(refused(format!(
                r"line {line}: {column} has NULL or NA. If it means a missing value, pass that word as --null. If it is text, pass --null '\N'"
            )));
        }
        Ok(Cow::Borrowed(if is_null(bare) { b"\\N" } else { field }))
    }
}
