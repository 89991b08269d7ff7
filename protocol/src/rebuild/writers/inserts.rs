//! Checks whether an INSERT that works on the old table will still work, and fill the same columns, on the new table (Y-9).

use super::query_log::Writer;
use crate::admission::activity::after_destination;
use crate::observation::rebuild::Table;
use crate::rebuild::candidate::mapping::{Mapping, Source};
use crate::rebuild::table::expression::reads;
use crate::rebuild::table::side::Side;
use crate::sql::data_type::{Type, type_holds};
use crate::sql::parse::{Token, tokenize};
use crate::sql::table::column::Column;
use crate::sql::walk::{split_list, split_parenthesised};

/// The input formats that name their columns, apart from the `…WithNames` ones. Any other format is assumed to give its values by
/// position.
const FORMATS_WITH_NAMES: &str = "native json jsoneachrow jsonlines jsonl ndjson jsonstrings jsonstringseachrow jsoncolumns \
    jsoncolumnswithmetadata jsonobjecteachrow bsoneachrow tskv form parquet arrow arrowstream orc avro avroconfluent \
    protobuf protobufsingle protobuflist capnproto";

/// How an insert gives its values.
#[derive(Debug)]
pub(crate) struct Insert {
    listed: Option<Vec<String>>,
    /// The name of the input format in lower case. It is empty for VALUES and SELECT.
    format: String,
    refuses_unknown_fields: bool,
    /// The client encodes each value in its column's type, as with the Native format. So it can fail if a column changes from, say, a
    /// number to a string.
    is_native: bool,
    /// Unless its caller names the columns, clickhouse-connect takes all from the table, and fills them by position.
    may_list_by_itself: bool,
}

impl Insert {
    pub(super) fn logged(writer: &Writer) -> Self {
        let tokens = after_destination(&writer.query);
        let (list, rest) = split_parenthesised(&tokens).unzip();
        let rest = rest.unwrap_or(&tokens);
        let source =
            rest.iter().position(|it| ["FORMAT", "VALUES", "SELECT"].iter().any(|word| it.is_word(word)));
        let format = match &rest[source.unwrap_or(rest.len())..] {
            [keyword, Token::Word(format), ..] if keyword.is_word("FORMAT") => format.to_lowercase(),
            _ => String::new(),
        };
        let is_query = source.is_some_and(|at| rest[at].is_word("SELECT"));
        Self {
            listed: list.and_then(|list| split_list(list).into_iter().map(column_name).collect()),
            is_native: format == "native" || (writer.is_native_driver && !is_query),
            may_list_by_itself: format == "native" && writer.client.contains("clickhouse-connect"),
            format,
            refuses_unknown_fields: writer.refuses_unknown_fields,
        }
    }

    /// Says why the new table would refuse this insert, or silently store its values wrongly. Gives `None` if the insert still fits.
    pub(super) fn misfit(&self, mapping: &Mapping) -> Option<String> {
        let Mapping { old, new, .. } = mapping;
        let sent = self.sent(old);
        if self.listed.is_none() && !self.has_names() && names(&sent) != names(&by_position(new)) {
            return Some(
                "gives values by position, and the order or number of the columns changes".to_owned(),
            );
        }
        let misfit = sent.iter().find_map(|column| self.misfit_of(column, mapping));
        let mut in_new_order = listed_by_clients(new);
        in_new_order.retain(|name| old.column(name).is_some_and(|it| sent.contains(&it)));
        let is_reordered = self.lists_like_a_client(old) && in_new_order != names(&sent);
        let reordered =
            "lists all columns as clickhouse-connect does for rows by position, and their order changes";
        misfit.or(is_reordered.then(|| reordered.to_owned())).or_else(|| unfilled(mapping))
    }

    /// Says why the new columns may make this insert fail inside the client. That depends on the client's code, which the query log
    /// does not show.
    pub(super) fn doubt(&self, mapping: &Mapping) -> Option<String> {
        let Mapping { old, new, .. } = mapping;
        let added = listed_by_clients(new).into_iter().find(|name| !listed_by_clients(old).contains(name));
        if let Some(name) = added.filter(|_| self.lists_like_a_client(old)) {
            return Some(format!(
                "fails after the switch unless it passes column_names, because the column {name} is new"
            ));
        }
        let kind = |it: &Column| Type::parse(&it.data_type).kind();
        let changed =
            |it: &Column| new.column(&it.name).filter(|new| self.is_native && kind(new) != kind(it));
        let Column { name, data_type, .. } = self.sent(old).into_iter().find_map(changed)?;
        Some(format!("may fail after the switch unless it gives {name} as {data_type}"))
    }

    fn sent<'a>(&self, table: &'a Side) -> Vec<&'a Column> {
        match &self.listed {
            Some(names) => names.iter().filter_map(|name| table.column(name)).collect(),
            None => by_position(table),
        }
    }

    fn lists_like_a_client(&self, table: &Side) -> bool {
        self.may_list_by_itself && self.listed == Some(listed_by_clients(table))
    }

    fn misfit_of(&self, column: &Column, mapping: &Mapping) -> Option<String> {
        let name = &column.name;
        let is_listed = self.listed.is_some();
        let is_taken =
            |it: &&Column| it.is_ordinary() || (is_listed && (it.is_ephemeral() || it.kind == column.kind));
        let Some(new) = mapping.new.column(name).filter(is_taken) else {
            if is_listed || self.refuses_unknown_fields {
                return Some(format!("names column {name}, which the new table does not take"));
            }
            return (mapping.new.column(name).is_some() || is_renamed(column, mapping))
                .then(|| format!("has no column list, so its values for {name} would be ignored"));
        };
        // `spec.columns` converts the copied values of this column, but the values that the client sends later would not be converted.
        let is_converted =
            mapping.inserted(name).is_some_and(|it| matches!(it.source, Source::Expression(_)))
                && column.data_type != format!("Nullable({})", new.data_type)
                && !type_holds(&new.data_type, &column.data_type);
        let is_harmed = is_converted || self.is_misread(&column.data_type, &new.data_type);
        (column.data_type != new.data_type && is_harmed)
            .then(|| format!("sends column {name} as {}, and that type changes", column.data_type))
    }

    fn is_misread(&self, old_type: &str, new_type: &str) -> bool {
        match self.format.as_str() {
            format if format.ends_with("andtypes") => true,
            format if format.starts_with("rowbinary") => !has_same_bytes(old_type, new_type),
            "native" | "parquet" | "arrow" | "arrowstream" | "orc" => false,
            // In a text format, a number is read in the DateTime column's precision and a string in its time zone, so neither may
            // change.
            _ => old_type.contains("DateTime") && !new_type.contains(&format!("({old_type})")),
        }
    }

    fn has_names(&self) -> bool {
        self.format.contains("withnames") || FORMATS_WITH_NAMES.split(' ').any(|it| it == self.format)
    }
}

/// Says why the rows that a materialized view, a Distributed table or a Buffer table passes on would not fit the new table. Such a
/// table passes on its own columns by name.
pub(super) fn forwarded_misfit(forwarder: &Table, mapping: &Mapping) -> Option<String> {
    let tokens = tokenize(&forwarder.create_query)?;
    let elements = tokens.splitn(2, |it| *it == Token::Symbol('(')).nth(1)?;
    let mut names = split_list(elements).into_iter().filter_map(|element| column_name(element.get(..1)?));
    let takes = |side: &Side, name: &str| side.column(name).is_some_and(Column::is_ordinary);
    let lost = names.find(|name| takes(&mapping.old, name) && !takes(&mapping.new, name));
    lost.map(|lost| format!("passes on column {lost}, which the new table does not take"))
        .or_else(|| unfilled(mapping))
}

/// Objects to a new key, version, sign or `is_deleted` column that `spec.columns` fills, and that has no DEFAULT. Existing clients do
/// not send it, so their updates would not merge with the copied rows.
pub(crate) fn unfilled(mapping: &Mapping) -> Option<String> {
    let Mapping { old, new, inserted } = mapping;
    let deciding = Vec::from_iter(
        new.identity().iter().chain(new.version()).chain(new.sign()).chain(new.tombstone()).cloned(),
    );
    let deciding = reads(&deciding.join(", "), &new.columns);
    let is_unfilled =
        |it: &&Column| old.column(&it.name).is_none() && it.default.is_empty() && deciding.contains(it);
    let Column { name, .. } =
        inserted.iter().map(|it| &it.column).find(is_unfilled).filter(|_| new.merges_rows())?;
    Some(format!("omits the new column {name}, which decides merges and has no DEFAULT"))
}

/// Names a column that gets another position among those that an insert without a column list fills.
pub(super) fn moved(mapping: &Mapping) -> Option<String> {
    let new = by_position(&mapping.new);
    (1..).zip(by_position(&mapping.old)).find_map(|(from, Column { name, .. })| {
        let to = new.iter().position(|column| column.name == *name)? + 1;
        (from != to).then(|| format!("column {name} moves from position {from} to {to}"))
    })
}

/// Reads one entry of a column list as a name. Gives `None` for `*`, `COLUMNS(…)` or a subquery.
fn column_name(tokens: &[Token]) -> Option<String> {
    match tokens {
        [Token::Word(name) | Token::Quoted(name)] => Some(name.clone()),
        [Token::Word(nested) | Token::Quoted(nested), Token::Symbol('.'), rest @ ..] => {
            Some(format!("{nested}.{}", column_name(rest)?))
        }
        _ => None,
    }
}

fn by_position(side: &Side) -> Vec<&Column> {
    side.columns.iter().filter(|it| it.is_ordinary()).collect()
}

/// The columns that clickhouse-connect lists if its caller names none.
fn listed_by_clients(side: &Side) -> Vec<String> {
    side.columns.iter().filter(|it| it.is_ordinary() || it.is_ephemeral()).map(|it| it.name.clone()).collect()
}

fn names(columns: &[&Column]) -> Vec<String> {
    columns.iter().map(|it| it.name.clone()).collect()
}

/// Whether an expression in `spec.columns` reads this old column, so that its values live on under another name.
fn is_renamed(column: &Column, mapping: &Mapping) -> bool {
    mapping.inserted.iter().any(|it| match &it.source {
        Source::Expression(expression) => reads(expression, &mapping.old.columns).contains(&column),
        Source::Namesake { .. } | Source::Output { .. } => false,
    })
}

/// Whether a value has the same RowBinary encoding in both types. LowCardinality and time zones do not affect that encoding.
fn has_same_bytes(old: &str, new: &str) -> bool {
    let form = |data_type: &str| {
        let mut tokens = tokenize(data_type).unwrap_or_default();
        tokens.retain(|it| match it {
            Token::Text(_) => data_type.contains("Enum"),
            Token::Symbol('(' | ')' | ',') => false,
            other => !other.is_word("LowCardinality"),
        });
        tokens
    };
    let gains_values =
        old.starts_with("Enum") && form(old).first() == form(new).first() && type_holds(new, old);
    gains_values || form(old) == form(new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::table::column::DefaultKind;

    // proves: Y-9
    #[test]
    fn only_a_column_that_inserts_fill_can_move() {
        let side = |names: &str| {
            let column = |name: char| Column {
                name: name.into(),
                kind: if name.is_uppercase() { DefaultKind::Materialized } else { DefaultKind::None },
                ..Column::default()
            };
            Side { columns: names.chars().map(column).collect(), ..Side::default() }
        };
        for (new, moves) in
            [("acb", true), ("ac", true), ("adbc", true), ("abcd", false), ("ab", false), ("aMbc", false)]
        {
            let mapping = Mapping { old: side("abc"), new: side(new), inserted: Vec::new() };
            assert_eq!(moved(&mapping).is_some(), moves, "{new}");
        }
    }
}
