//! The target's definition, and how to create a true copy of it.

use super::Target;
use crate::author::{Error, Result, Session};
use publication_protocol::observation::generation::{Replication, TableRow, identify};
use publication_protocol::sql::data_type::{Kind, Type};
use publication_protocol::sql::engine::Engine;
use publication_protocol::sql::lexer::{from_first_bracket, outer_parts};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::shape::Shape;
use serde::Deserialize;

/// What the server prints for a secret, such as the key of an inline disk.
const HIDDEN: &str = "'[HIDDEN]'";

/// It allows a TTL that reads a dictionary, depends on no column, or is not deterministic.
pub(super) const SUSPICIOUS_TTL: &str = "allow_suspicious_ttl_expressions";
/// It allows a `SimpleAggregateFunction` in a key.
pub(super) const SUSPICIOUS_KEY: &str = "allow_suspicious_primary_key";
/// These errors do not name the setting that allows what they refuse.
const UNNAMED_SETTINGS: [(&str, &str); 4] = [
    ("TTL expression cannot contain non-deterministic functions", SUSPICIOUS_TTL),
    ("does not depend on any of the columns", SUSPICIOUS_TTL),
    ("is not allowed in key expression", SUSPICIOUS_KEY),
    ("which is not found in the target table", "allow_materialized_view_with_bad_select"),
];

/// Under these settings a column is created as it is written.
pub(crate) const PLAIN_COLUMNS: &[(&str, &str)] =
    &[("flatten_nested", "0"), ("data_type_default_nullable", "0"), ("prefer_column_name_to_alias", "0")];

/// A table on the server of the session. Only `server` is set if there is no such table.
#[derive(Default, Deserialize)]
pub(super) struct Definition {
    pub server: String,
    pub engine_full: String,
    pub uuid: String,
    engine: String,
    pub create_table_query: String,
    /// Sorting, primary, partition and sampling key.
    pub keys: [String; 4],
    comment: String,
}

impl Definition {
    pub(super) async fn read(session: &Session, database: &str, table: &str) -> Result<Option<Self>> {
        let sql = format!(
            "SELECT toString(serverUUID()) AS server, engine_full, uuid, engine, create_table_query, comment, \
             [sorting_key, primary_key, partition_key, sampling_key] AS keys FROM system.tables WHERE database = {} AND name = {}",
            literal(database),
            literal(table)
        );
        Ok(session.rows(&sql, &[]).await?.pop())
    }

    pub(super) async fn of_no_table(session: &Session) -> Result<Self> {
        let server = session.names("SELECT toString(serverUUID()) AS name").await?.pop().unwrap_or_default();
        Ok(Self { server, ..Self::default() })
    }

    /// The declarations of the columns, in their order, and then of indexes, projections and constraints.
    pub(super) fn elements(&self) -> Vec<String> {
        Engine::parse(from_first_bracket(&self.create_table_query).unwrap_or_default()).arguments
    }

    pub(super) fn shape(&self) -> Result<Shape> {
        Shape::parse(&self.create_table_query).ok_or_else(|| {
            Error::Refused("cannot split the table's definition into its clauses, because this version does not know one of them. Create the candidate and the TableRebuild yourself".into())
        })
    }

    pub(super) fn has_secret(&self) -> bool {
        self.create_table_query.contains(HIDDEN)
    }

    /// The digest of columns, keys, indexes, projections and constraints, as the operator computes it.
    pub(super) fn digest(&self) -> Option<String> {
        let row = TableRow {
            uuid: self.uuid.clone(),
            engine: self.engine.clone(),
            engine_full: self.engine_full.clone(),
            create_query: self.create_table_query.clone(),
            keys: self.keys.clone(),
            replication: Some(Replication::default()),
        };
        Some(identify(&row).identity()?.schema_digest.to_string())
    }

    /// Whether a copy of one is also a copy of the other.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.digest() == other.digest() && self.clauses_of_a_copy() == other.clauses_of_a_copy()
    }

    /// Whether this is a copy of the other. A newer server may have demanded a further setting for it.
    pub(super) fn is_copy_of(&self, other: &Self) -> bool {
        let (Ok(own), Ok(shape)) = (self.shape(), other.shape()) else { return self.is_like(other) };
        let allowed = Engine::parse(&other.engine_full).settings_for_a_copy(&other.create_table_query);
        let [own, other] = [own, shape]
            .map(|shape| allowed.iter().fold(shape.sql(), |sql, it| sql.replace(&format!("{it} = 1, "), "")));
        own == other
    }

    /// What follows `CREATE TABLE copy AS table`. None if no statement can copy the table.
    pub(super) fn clauses_of_a_copy(&self) -> Option<String> {
        if self.engine_full.contains(HIDDEN) {
            // Without an ENGINE clause the server copies the secrets, but also the Keeper path.
            return (!Engine::parse(&self.engine_full).needs_fresh_path()).then(String::new);
        }
        let comment = if self.comment.is_empty() {
            String::new()
        } else {
            format!(" COMMENT {}", literal(&self.comment))
        };
        let engine = Engine::of_table(&self.engine_full, &self.uuid);
        Some(format!(" ENGINE = {}{comment}", engine.with_fresh_path()))
    }
}

/// Settings under which the target's columns mean the same in a new table, whatever the user's profile says.
pub(super) async fn settings_of_a_copy(session: &Session, target: &Target) -> Result<Vec<(String, String)>> {
    // A DateTime without a time zone takes that of the session which creates it, and partition keys follow it.
    let has_no_zone = |it: Type| it.kind() == Kind::DateTime && it.aggregate.is_none() && it.zone().is_none();
    let stored = target
        .columns
        .iter()
        .filter(|it| it.is_stored() && !it.is_new && has_no_zone(Type::parse(&it.data_type)));
    let zone = match stored.min_by_key(|column| column.is_in_partition_key == 0) {
        None => None,
        Some(column) => {
            let (column, table) = (identifier(&column.name), target.sibling(&target.table));
            let sql = format!(
                "SELECT name FROM (SELECT timezoneOf(assumeNotNull(any({column}))) AS name FROM {table} WHERE 0) WHERE name != serverTimezone()"
            );
            session
                .names(&sql)
                .await
                .map_err(|error| error.within("cannot read the target's time zone"))?
                .pop()
        }
    };
    let fixed = PLAIN_COLUMNS.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    Ok(fixed.chain([("session_timezone".to_owned(), zone.unwrap_or_default())]).collect())
}

/// The setting that a refused CREATE asks for. The target was created with it, for example for `LowCardinality(UInt16)`.
pub(crate) fn setting_to_allow(error: &Error) -> Option<&str> {
    let Error::Refused(message) = error else { return None };
    if let Some((_, setting)) = UNNAMED_SETTINGS.iter().find(|(words, _)| message.contains(words)) {
        return Some(setting);
    }
    let mut words = message.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let starts = [
        "allow_suspicious_",
        "allow_reserved_",
        "allow_experimental_",
        "enable_",
        "database_replicated_allow_",
    ];
    words.find(|word| starts.iter().any(|start| word.starts_with(start)))
}

/// The CREATE with this table setting turned on. None if it has the setting, or no SETTINGS clause.
pub(super) fn with_table_setting(create: &str, name: &str) -> Option<String> {
    let clause = outer_parts(create).into_iter().rfind(|part| &create[part.clone()] == "SETTINGS")?;
    let (before, settings) = create.split_at(clause.end);
    (!settings.contains(name)).then(|| format!("{before} {name} = 1,{settings}"))
}

#[cfg(test)]
mod tests {
    use super::with_table_setting;

    #[test]
    fn a_table_setting_is_added_once_and_outside_of_names_and_texts() {
        let create =
            "CREATE TABLE `SETTINGS` AS t ENGINE = MergeTree ORDER BY a SETTINGS b = 2 COMMENT ' SETTINGS '";
        let allowed = with_table_setting(create, "allow").unwrap();
        assert_eq!(allowed, create.replace("b = 2", "allow = 1, b = 2"));
        assert_eq!(with_table_setting(&allowed, "allow"), None);
    }
}
