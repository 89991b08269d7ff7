//! What a comparison needs to know of one table: how its engine merges rows, its keys, its columns and its TTLs.

use super::states::State;
use super::text::{is_nondeterministic, reads, rewritten};
use publication_protocol::sql::aliases;
use publication_protocol::sql::data_type::{Kind, Type};
use publication_protocol::sql::engine::{Engine, EngineName};
use publication_protocol::sql::lexer::{from_first_bracket, outer_parts, split_arguments, unquoted};
use publication_protocol::sql::outer::{has_outer, split};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::sql::table::column;
use publication_protocol::sql::table::key::elements;
use publication_protocol::sql::table::listed::ListedTable;
use serde::Deserialize;
use std::ops::Deref;

/// What FINAL does with the rows of one sorting key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::diff) enum Merging {
    /// The table is read without FINAL.
    Nothing,
    /// It keeps one row, or the last value of each column.
    Replacing,
    /// It adds up these columns, or all numbers if the list is empty.
    Summing(Vec<String>),
    Aggregating,
    Collapsing {
        sign: String,
    },
}

#[derive(Debug, Clone, Default, Deserialize, PartialEq, Eq)]
pub(in crate::diff) struct Column {
    #[serde(flatten)]
    listed: column::Column,
    pub position: u64,
    /// It is the type of an aggregate state's result.
    #[serde(skip)]
    pub result_type: Option<String>,
    /// The value depends on the time of the read, because of a TTL or of a default that some part does not store.
    #[serde(skip)]
    pub depends_on_time: bool,
}

impl Deref for Column {
    type Target = column::Column;

    fn deref(&self) -> &column::Column {
        &self.listed
    }
}

impl Column {
    pub(in crate::diff) fn is_state(&self) -> bool {
        Type::parse(&self.data_type).name == "AggregateFunction"
    }

    /// Gives what is compared of a value of this column. That is the result of an aggregate state, or the members of a bitmap.
    pub(in crate::diff) fn compared(&self, value: &str) -> String {
        State::of(&Type::parse(&self.data_type)).map_or_else(|| value.to_owned(), |it| it.result(value))
    }

    /// Whether a part that lacks this column gives another value in each read.
    pub(in crate::diff) fn has_changing_default(&self) -> bool {
        !self.is_ephemeral() && is_nondeterministic(&self.default)
    }
}

/// A TTL that deletes rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Expiry {
    pub at: String,
    pub condition: Option<String>,
}

#[derive(Debug, Clone)]
pub(in crate::diff) struct Table {
    /// It is the name under which the table is read. For an inner table, that is its view's.
    pub name: TableName,
    pub class: EngineClass,
    pub is_replicated: bool,
    pub merging: Merging,
    /// It is a plain MergeTree, whose rows no merge changes.
    pub is_plain: bool,
    /// It is the version column of an engine whose FINAL hides deleted keys.
    pub version_of_deletes: Option<String>,
    pub columns: Vec<Column>,
    /// The login may not read these further columns.
    pub hidden_columns: Vec<String>,
    pub(super) sorting_key: Vec<String>,
    pub(super) partition_key: Vec<String>,
    pub(super) expiry: Vec<Expiry>,
    /// It is the time zone of the server.
    pub zone: String,
    /// It says why the rows themselves depend on when they are read or merged, if they do.
    pub unsteady: Option<&'static str>,
}

impl Table {
    pub(in crate::diff) fn of(
        name: TableName,
        listed: &ListedTable,
        mut columns: Vec<Column>,
        zone: &str,
    ) -> Result<Self, String> {
        // `system.columns` leaves out the columns that the login may not see, so the definition says which there are.
        let declared = from_first_bracket(&listed.create_table_query).and_then(split_arguments);
        let (declared, _) =
            declared.ok_or("the server hides its definition. Grant SELECT on the whole table")?;
        let mut hidden_columns = Vec::new();
        for element in declared.iter().filter(|it| it.starts_with('`')) {
            let own =
                outer_parts(element).first().map(|it| unquoted(&element[it.clone()])).unwrap_or_default();
            match columns.iter_mut().find(|it| it.name == own) {
                Some(column) => column.depends_on_time = has_outer(element, &["TTL"]),
                None => hidden_columns.push(own),
            }
        }
        aliases::objection(columns.iter().map(|it| it.name.as_str())).map_or(Ok(()), Err)?;
        columns.sort_by_key(|it| it.position);
        let engine = Engine::parse(&listed.engine_full);
        let family = listed.engine.without_replicated().trim_start_matches("Shared");
        let first = engine.own_arguments().first().map(String::as_str).unwrap_or_default();
        let merging = match family.strip_suffix("MergeTree") {
            None | Some("") => Merging::Nothing,
            Some("Summing") => Merging::Summing(elements(first).iter().map(|it| unquoted(it)).collect()),
            Some("Aggregating") => Merging::Aggregating,
            Some("Collapsing" | "VersionedCollapsing") => Merging::Collapsing { sign: unquoted(first) },
            Some(_) => Merging::Replacing,
        };
        let before_settings = split(&listed.engine_full, |word| word == "SETTINGS")[0];
        let ttl = split(before_settings, |word| word == "TTL").get(1).copied().unwrap_or_default();
        let unsteady = if has_outer(ttl, &["GROUP"]) {
            Some("has a TTL with GROUP BY, which changes rows whenever they merge")
        } else if family == "GraphiteMergeTree" {
            Some("thins its rows out as they age")
        } else {
            is_nondeterministic(&listed.as_select)
                .then_some("calls a function of the clock, of chance or of a dictionary")
        };
        Ok(Self {
            name,
            class: listed.engine.class(),
            is_replicated: listed.engine.is_merge_tree() && family != listed.engine,
            merging,
            is_plain: family == "MergeTree",
            version_of_deletes: (family == "ReplacingMergeTree" && engine.own_arguments().len() == 2)
                .then(|| unquoted(first)),
            columns,
            hidden_columns,
            sorting_key: elements(&listed.sorting_key),
            partition_key: elements(&listed.partition_key),
            expiry: if unsteady.is_some() { Vec::new() } else { deleting(ttl) },
            zone: zone.to_owned(),
            unsteady,
        })
    }

    pub(in crate::diff) fn shown(&self) -> String {
        format!("{}.{}", self.name.database, self.name.table)
    }

    /// Whether it may show the rows of local tables, as a view does, and so only those of one shard.
    pub(in crate::diff) fn may_read_local_tables(&self) -> bool {
        !self.class.may_store_rows() && !self.class.is_queue() && self.class != EngineClass::External
    }

    pub(in crate::diff) fn is_final(&self) -> bool {
        self.merging != Merging::Nothing
    }

    pub(super) fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|it| it.name == name && !it.is_ephemeral())
    }

    /// Gives the columns that these expressions read.
    pub(super) fn columns_in(&self, expressions: &[String]) -> Vec<&Column> {
        self.columns.iter().filter(|column| expressions.iter().any(|it| reads(it, &column.name))).collect()
    }

    /// Whether the column itself, and not only a function of it, is an element of the sorting key.
    pub(super) fn is_sorted_by(&self, column: &Column) -> bool {
        self.sorting_key.iter().any(|it| unquoted(it) == column.name && outer_parts(it).len() == 1)
    }

    /// Gives an expression over this table's columns in which the other table's times have the zones that they have here.
    pub(super) fn in_own_zones(&self, expression: &str, other: &Self) -> String {
        rewritten(expression, &mut |name, bracket| {
            let [own, other] = [self, other].map(|table| {
                let data_type = Type::parse(&table.column(name).filter(|_| bracket.is_none())?.data_type);
                (data_type.kind() == Kind::DateTime)
                    .then(|| data_type.zone().cloned().unwrap_or_else(|| literal(&table.zone)))
            });
            own.zip(other)
                .filter(|(own, other)| own != other)
                .map(|(own, _)| format!("toTimeZone({}, {own})", identifier(name)))
        })
    }

    /// Whether one query can read both, and treat their rows alike.
    pub(in crate::diff) fn is_like(&self, other: &Self) -> bool {
        let columns = |table: &Self| {
            let mut all =
                Vec::from_iter(table.columns.iter().map(|it| (it.name.clone(), it.data_type.clone())));
            all.sort();
            all
        };
        columns(self) == columns(other)
            && self.merging == other.merging
            && self.sorting_key == other.sorting_key
            && self.partition_key == other.partition_key
    }
}

/// Gives the rules of a TTL that delete. `diff` is the second opinion on a rebuild and an import, so it does not use their parser.
fn deleting(ttl: &str) -> Vec<Expiry> {
    let rules = split(ttl, |word| word == ",").into_iter();
    let rules = rules.filter(|rule| !rule.is_empty() && !has_outer(rule, &["TO", "RECOMPRESS"]));
    let parsed = rules.map(|rule| {
        let pieces = split(rule, |word| word == "WHERE");
        Expiry {
            at: split(pieces[0], |word| word == "DELETE")[0].trim().to_owned(),
            condition: pieces.get(1).map(|it| it.trim().to_owned()),
        }
    });
    parsed.collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// `columns` are names with their types. `engine` is as `engine_full` prints it.
    pub(in crate::diff::rules) fn table(
        columns: &[(&str, &str)],
        engine: &str,
        [sorting_key, partition_key]: [&str; 2],
    ) -> Table {
        let listed = ListedTable {
            name: "t".to_owned(),
            engine: Engine::parse(engine).name,
            engine_full: engine.to_owned(),
            create_table_query: "CREATE TABLE d.t ()".to_owned(),
            sorting_key: sorting_key.to_owned(),
            partition_key: partition_key.to_owned(),
            ..ListedTable::default()
        };
        let column = |(name, data_type): &(&str, &str)| Column {
            listed: column::Column::new(
                (*name).to_owned(),
                (*data_type).to_owned(),
                column::DefaultKind::None,
            ),
            ..Column::default()
        };
        Table::of(TableName::default(), &listed, columns.iter().map(column).collect(), "UTC").unwrap()
    }

    #[test]
    fn only_the_ttls_that_delete_rows_are_expiries() {
        let ttl = "MergeTree ORDER BY a TTL d + toIntervalDay(1) TO VOLUME 'cold', f(d, 2) WHERE a = ' TO ', d SETTINGS x = 1";
        let expiry = |at: &str, condition: Option<&str>| Expiry {
            at: at.to_owned(),
            condition: condition.map(str::to_owned),
        };
        assert_eq!(
            table(&[], ttl, ["a", ""]).expiry,
            [expiry("f(d, 2)", Some("a = ' TO '")), expiry("d", None)]
        );
        let rolled_up =
            table(&[], "MergeTree ORDER BY a TTL d GROUP BY a SET b = max(b), c = min(c)", ["a", ""]);
        assert!(rolled_up.expiry.is_empty() && rolled_up.unsteady.is_some());
    }
}
