//! Tells the lines above a header, such as a title, from rows. Only a line that cannot be a row is skipped.

use super::{File, Header};
use publication_protocol::sql::data_type::{Kind, Type};

pub(super) const JSON_ARRAY: &str =
    "it looks like a JSON array. Write one object on each line, as `jq -c '.[]'` does";

/// A header may begin with a name in brackets, such as `[STRIKE]`.
pub(super) fn is_json_array(line: &[u8]) -> bool {
    let inside = line.trim_ascii_start().strip_prefix(b"[").map(<[u8]>::trim_ascii_start);
    matches!(inside, Some([] | [b'{' | b'[' | b']' | b'"', ..]))
}

/// Whether this is a line such as `sep=;`, which tells Excel the delimiter.
pub(super) fn names_the_delimiter(line: &[u8]) -> bool {
    let line = line.strip_prefix(b"\"").and_then(|rest| rest.strip_suffix(b"\"")).unwrap_or(line);
    line.len() == "sep=;".len() && line.to_ascii_lowercase().starts_with(b"sep=")
}

/// Whether these fields could be a row under the header `names`. A row with a faulty value is a row too.
pub(super) fn could_be_row(fields: &[String], names: &[String], header: &Header, file: &File) -> bool {
    let is_null = |field: &String| field.is_empty() || field == "\\N" || file.nulls.contains(field);
    let (mut values, mut all_fit) = (0, fields.len() == names.len());
    for (field, name) in fields.iter().zip(names) {
        let Some(column) = header.column(name).filter(|_| !header.ignores(name)) else { continue };
        let stored = Type::parse(&column.data_type);
        if !field.is_empty() && resembles(field, &stored) {
            values += 1;
        } else if !(is_null(field) && (stored.nullable || resembles("", &stored))) {
            all_fit = false;
        }
    }
    let columns = names.iter().filter(|name| !name.is_empty() && !header.ignores(name)).count();
    fields.iter().any(|field| !field.is_empty()) && (all_fit || values * 2 > columns)
}

/// False only for a text that no option makes a value of this type.
fn resembles(text: &str, of: &Type) -> bool {
    let has_digit = text.contains(|c: char| c.is_ascii_digit());
    match of.kind() {
        _ if of.name == "Bool" => !text.is_empty(),
        Kind::Integer | Kind::Decimal => has_digit && !text.starts_with(char::is_alphabetic),
        Kind::Float => text.parse::<f64>().is_ok() || (has_digit && !text.starts_with(char::is_alphabetic)),
        Kind::Date | Kind::DateTime | Kind::IPv4 => has_digit,
        _ => true,
    }
}
