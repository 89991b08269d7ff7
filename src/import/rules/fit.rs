//! Decides whether a table of the new cluster can take the rows of a source table as they are.

use super::object::Object;
use super::ttl;
use publication_protocol::sql::data_type::Type;
use publication_protocol::sql::lexer::{from_first_bracket, split_arguments};
use publication_protocol::sql::quoting::identifier;
use publication_protocol::sql::shape::Shape;
use publication_protocol::sql::table::column::Column;
use publication_protocol::sql::table::key::elements;
use publication_protocol::sql::table::ttl::Ttl;
use std::collections::BTreeMap;

/// Some servers print the version of an aggregate state, and others leave it out.
fn declaration(column: &Column) -> String {
    let Type { name, mut arguments, text, .. } = Type::parse(&column.data_type);
    let is_versioned =
        name == "AggregateFunction" && arguments.first().is_some_and(|it| it.parse::<u32>().is_ok());
    let data_type = if is_versioned {
        text.replacen(&format!("{}, ", arguments.remove(0)), "", 1)
    } else {
        column.data_type.clone()
    };
    format!("{} {data_type}", identifier(&column.name))
}

/// The columns of a database, by their tables.
#[derive(Debug, Default)]
pub(in crate::import) struct Columns(pub BTreeMap<String, Vec<Column>>);

impl Columns {
    pub(in crate::import) fn of(&self, table: &str) -> &[Column] {
        self.0.get(table).map_or(&[], Vec::as_slice)
    }

    pub(in crate::import) fn stored(&self, table: &str) -> Vec<&Column> {
        self.of(table).iter().filter(|it| it.is_stored()).collect()
    }
}

/// Gives what only the source has after `-`, and what only the new table has after `+`. Further columns are no difference.
pub(in crate::import) fn differences(
    source: (&Object, &[&Column]),
    new: (&Object, &[&Column]),
) -> Vec<String> {
    let shared =
        Vec::from_iter(new.1.iter().copied().filter(|it| source.1.iter().any(|own| own.name == it.name)));
    let (mut old, mut new) = (lines(source.0, source.1), lines(new.0, &shared));
    if source.0.is_log() {
        // Its rows fit any plain MergeTree with one partition.
        old.truncate(source.1.len());
        old.push("ENGINE = MergeTree".to_owned());
        new.retain(|line| !["ORDER BY", "PRIMARY KEY", "SAMPLE BY"].iter().any(|it| line.starts_with(it)));
    }
    let only = |sign: char, own: &[String], other: &[String]| {
        Vec::from_iter(own.iter().filter(|it| !other.contains(it)).map(|it| format!("{sign} {it}")))
    };
    [only('-', &old, &new), only('+', &new, &old)].concat()
}

/// Gives each further column of the new table with each object of `all` that its default reads, directly or through others.
pub(in crate::import) fn lookups<'a>(
    source: &[&Column],
    new: (&Object, &[&'a Column]),
    database: &str,
    all: &'a [Object],
) -> Vec<(&'a Column, &'a Object)> {
    let mut found = Vec::new();
    for column in new.1.iter().filter(|it| source.iter().all(|own| own.name != it.name)) {
        for object in new.0.named_in(&column.default, database, all) {
            found.extend(
                object.needs_in_the_end(database, all).into_iter().chain([object]).map(|it| (*column, it)),
            );
        }
    }
    found
}

/// Gives the indexes, projections and constraints of a table, as the server prints them.
pub(in crate::import) fn further_elements(table: &Object) -> Vec<String> {
    let (elements, _) =
        from_first_bracket(&table.create_table_query).and_then(split_arguments).unwrap_or_default();
    elements.into_iter().filter(|it| !it.starts_with('`')).collect()
}

/// Gives all that decides which rows a table keeps. Codecs, indexes, settings and moves between disks do not.
fn lines(table: &Object, columns: &[&Column]) -> Vec<String> {
    let mut lines = Vec::from_iter(columns.iter().map(|it| declaration(it)));
    lines.push(format!("ENGINE = {}", table.parsed_engine().without_replication()));
    for (clause, key) in [
        ("PARTITION BY", &table.partition_key),
        ("ORDER BY", &table.sorting_key),
        ("PRIMARY KEY", &table.primary_key),
        ("SAMPLE BY", &table.sampling_key),
    ] {
        let key = elements(key);
        lines.extend((!key.is_empty()).then(|| format!("{clause} ({})", key.join(", "))));
    }
    if Shape::parse(&table.create_table_query).is_none() {
        // An unknown clause may decide it too.
        lines.push(table.create_table_query.clone());
    }
    lines.extend(Ttl::all_in(&table.create_table_query).iter().map(ttl::shown));
    lines
}

#[cfg(test)]
mod tests {
    use super::super::object::tests::object;
    use super::*;

    #[test]
    fn a_shorter_ttl_is_a_difference_and_a_move_or_a_further_column_is_none() {
        let table =
            |engine: &str| object("t", engine, &format!("CREATE TABLE d.t (`d` Date) ENGINE = {engine}"));
        let column = |name: &str, data_type: &str| Column {
            name: name.into(),
            data_type: data_type.into(),
            ..Column::default()
        };
        let old = table("ReplacingMergeTree(d) ORDER BY d TTL d + 9 TO VOLUME 'cold', d + 60");
        let new =
            |ttl: &str| table(&format!("ReplicatedReplacingMergeTree('/t', 'r', d) ORDER BY d TTL {ttl}"));
        let [plain, versioned] =
            ["", "1, "].map(|it| column("m", &format!("AggregateFunction({it}sumMap, Array(UInt8))")));
        let further = column("x", "UInt8");
        assert_eq!(differences((&old, &[&plain]), (&new("d + 60"), &[&further, &versioned])), [""; 0]);
        assert_eq!(
            differences((&old, &[&further]), (&new("d + 15"), &[])),
            ["- `x` UInt8", "- TTL d + 60", "+ TTL d + 15"]
        );
    }
}
