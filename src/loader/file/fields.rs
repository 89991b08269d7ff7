//! What quotes mean for a field of CSV or TSV: without them, a word may stand for NULL, and spaces are dropped.

use super::{Field, File};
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
    keeps_spaces: bool,
}

struct Text {
    column: String,
    is_nullable: bool,
    /// The first line with each.
    null_word: Option<u64>,
    spaces: Option<u64>,
}

impl Fields {
    pub(super) fn new(fields: &[Field], file: &File, is_trimmed: bool) -> Self {
        let text = |field: &Field| {
            let column = field.column.as_ref()?;
            let stored = Type::parse(&column.r#type);
            matches!(stored.kind(), Kind::Text | Kind::Enum).then(|| Text {
                column: identifier(&column.name),
                is_nullable: stored.nullable,
                null_word: None,
                spaces: None,
            })
        };
        let texts = fields.iter().map(text).collect();
        Self { texts, nulls: file.nulls.clone(), is_trimmed, keeps_spaces: file.keeps_spaces }
    }

    /// The field at this position, after `--null` and `--keep-spaces`.
    pub(super) fn read<'a>(&mut self, line: u64, at: usize, field: &'a [u8]) -> Cow<'a, [u8]> {
        let bare = if self.is_trimmed { field.trim_ascii() } else { field };
        let quoted = bare.strip_prefix(b"\"").and_then(|rest| rest.strip_suffix(b"\""));
        let is_null = |value: &[u8]| self.nulls.iter().any(|word| word.as_bytes() == value);
        let Some(text) = &mut self.texts[at] else {
            return Cow::Borrowed(if is_null(quoted.unwrap_or(bare)) { b"\\N" } else { field });
        };
        if quoted.is_none() && bare.len() != field.len() {
            if self.keeps_spaces {
                let doubled = String::from_utf8_lossy(field).replace('"', "\"\"");
                return Cow::Owned(format!("\"{doubled}\"").into_bytes());
            }
            text.spaces.get_or_insert(line);
        }
        if text.is_nullable && self.nulls.is_empty() && NULL_WORDS.contains(&bare) {
            text.null_word.get_or_insert(line);
        }
        Cow::Borrowed(if is_null(bare) { b"\\N" } else { field })
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let mut all = Vec::new();
        for Text { column, null_word, spaces, .. } in self.texts.iter().flatten() {
            all.extend(null_word.map(|line| {
                format!("line {line}: {column} has NULL or NA, which is stored as text. If it means a missing value, pass that word as --null")
            }));
            all.extend(spaces.map(|line| {
                format!("line {line}: the spaces around the value of {column} were dropped. To keep them, pass --keep-spaces")
            }));
        }
        all
    }
}
