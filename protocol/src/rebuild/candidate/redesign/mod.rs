//! Builds and checks the new table's definition from what the author asks for: a new key, a new engine or a whole CREATE TABLE. Both
//! the command line and the operator use it (Y-16).
//!
//! [`Redesign::draft`] turns the author's SQL into one statement. A server parses and prints that statement without running it.
//! [`Redesign::shape`] splits the printed text into clauses, and the real CREATE is put together from those.

pub mod clue;
pub mod deduplication;
pub mod difference;
pub(crate) mod limits;
mod target;
pub(crate) mod ttl;

use crate::observation::rebuild::Table;
use crate::sql::engine::Engine;
use crate::sql::lexer::{bracketed, from_first_bracket, has_name, inside, outer_parts};
use crate::sql::quoting::identifier;
use crate::sql::shape::{Shape, column_clauses, column_name};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

const ONE_CREATE: &str = "write one CREATE TABLE with its columns and an engine of the MergeTree family, as SHOW CREATE TABLE prints it, without AS and without a clause that this version does not know";

/// The changes that the author asks for, each as SQL. Without any, the new table has the old table's definition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Redesign {
    pub order_by: Option<String>,
    pub partition_by: Option<String>,
    pub engine: Option<String>,
    /// A whole CREATE TABLE, or what follows its name.
    pub sql: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "camelCase", prefix = "definition.")]
pub enum Field {
    OrderBy,
    PartitionBy,
    Engine,
    Sql,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub field: Field,
    pub why: String,
}

impl Field {
    fn refused(self, why: impl Into<String>) -> Refusal {
        Refusal { field: self, why: why.into() }
    }
}

impl Refusal {
    pub(crate) fn finding(self) -> Finding {
        invalid(self.field.into(), &self.why)
    }
}

pub(crate) fn invalid(fields: &str, why: &str) -> Finding {
    Rule::Y16.blocks(ErrorCode::SpecInvalid, format!("{fields}: {why}"))
}

pub(crate) fn shape_of(create: &str) -> Result<Shape, Finding> {
    Shape::parse(create).ok_or_else(|| {
        let message = "target: it is not a MergeTree table, or has a clause that this version does not know; name the local table, or create the candidate yourself";
        Rule::Y16.blocks(ErrorCode::TargetInvalid, message)
    })
}

/// Names a table for a statement that the user is to run. A Replicated database needs no `ON CLUSTER`.
pub(crate) fn on_every_server(table: &Table, cluster: &str) -> String {
    let name = format!("{}.{}", identifier(&table.name.database), identifier(&table.name.table));
    if table.in_replicated_database { name } else { format!("{name} ON CLUSTER {}", identifier(cluster)) }
}

/// Gives what follows the table's name in a CREATE TABLE. It refuses a second statement, such as the Down section of a migration,
/// because the server's syntax error would not name that cause.
fn after_the_name(create: &str) -> Result<&str, Refusal> {
    let rest = from_first_bracket(create).ok_or(Field::Sql.refused(ONE_CREATE))?;
    let mut after = outer_parts(rest).into_iter().skip_while(|part| &rest[part.clone()] != ";");
    let Some(second) = after.find(|part| &rest[part.clone()] != ";") else { return Ok(rest) };
    let line = create[..create.len() - rest.len() + second.end].lines().count();
    Err(Field::Sql.refused(format!("another statement begins in line {line}; give only one CREATE TABLE")))
}

/// Questions about the old table's definition, whose answers decide the settings with which the new table's CREATE runs.
impl Shape {
    /// Whether the new table should be created with `flatten_nested`, which makes an array of each Nested field. That is so unless this
    /// table has an unflattened Nested column.
    pub fn flattens_nested(&self) -> bool {
        !self.columns().any(|(_, it)| column_clauses(it)[0].contains("` Nested("))
    }

    /// Whether this table already has every TTL of the new one. Only then may the CREATE run with `allow_suspicious_ttl_expressions`.
    pub fn has_ttls_of(&self, new: &Self) -> bool {
        new.ttls().all(|ttl| self.ttls().any(|own| own == ttl))
    }
}

impl Redesign {
    /// Lists the fields of the definition that the author has set, for an error that any of them may have caused.
    pub fn fields(&self, name: fn(Field) -> &'static str) -> String {
        let all = [
            (Field::OrderBy, &self.order_by),
            (Field::PartitionBy, &self.partition_by),
            (Field::Engine, &self.engine),
            (Field::Sql, &self.sql),
        ];
        let given =
            Vec::from_iter(all.iter().filter(|(_, text)| text.is_some()).map(|(field, _)| name(*field)));
        if given.is_empty() { "definition".to_owned() } else { given.join(" or ") }
    }

    /// Builds a CREATE TABLE from the author's SQL, for a server to parse with `formatQuerySingleLine`. It is not checked yet, and must
    /// never be run.
    pub fn draft(&self, target: &Shape, dropped: &[String]) -> Result<String, Refusal> {
        let definition = match &self.sql {
            Some(text) => after_the_name(text)?.to_owned(),
            None => self.applied_to(target, dropped)?.sql(),
        };
        Ok(format!("CREATE TABLE t {definition}"))
    }

    fn applied_to(&self, target: &Shape, dropped: &[String]) -> Result<Shape, Refusal> {
        let mut shape = target.clone();
        shape.elements.retain(|it| column_name(it).is_none_or(|name| !dropped.contains(&name)));
        for (field, clause, key) in [
            (Field::PartitionBy, "PARTITION BY", &self.partition_by),
            (Field::OrderBy, "ORDER BY", &self.order_by),
        ] {
            let Some(key) = key else { continue };
            let text = match inside(key).unwrap_or(key).trim() {
                "" | "tuple()" => "tuple()".to_owned(),
                list => bracketed(list).ok_or(field.refused("its brackets or quotes do not match"))?,
            };
            shape.set(clause, text);
            if target
                .columns()
                .any(|(name, it)| has_name(key, &name) && column_clauses(it)[0].contains("Nullable("))
            {
                shape.add_setting("allow_nullable_key", "1");
            }
        }
        if let Some(engine) = &self.engine {
            let engine = Engine::named(engine).map_err(|why| Field::Engine.refused(why))?;
            if engine.name != "MergeTree" && shape.elements.iter().any(|it| it.starts_with("PROJECTION ")) {
                shape.add_setting("deduplicate_merge_projection_mode", "'rebuild'");
            }
            shape.set("ENGINE =", engine.without_replication());
        }
        Ok(shape)
    }

    /// Gives the new table's definition. `printed` is the result of [`Self::draft`] as a server has formatted it.
    pub fn shape(&self, printed: &str) -> Result<Shape, Refusal> {
        let mut shape = Shape::parse(printed).ok_or_else(|| match (&self.order_by, &self.partition_by) {
            (Some(_), _) => Field::OrderBy.refused("write only expressions over the columns, without AS"),
            (_, Some(_)) => Field::PartitionBy.refused("write only expressions over the columns, without AS"),
            _ => Field::Sql.refused(ONE_CREATE),
        })?;
        // From 25.11, the server accepts a CREATE without ORDER BY, and would silently make an unsorted table.
        if self.sql.is_some() && shape.get("ORDER BY").is_empty() && shape.get("PRIMARY KEY").is_empty() {
            return Err(Field::Sql.refused(
                "it has no ORDER BY; add the sorting key, or ORDER BY tuple() for an unsorted table",
            ));
        }
        shape.is_replicated |=
            self.engine.as_ref().is_some_and(|it| Engine::parse(it.trim()).is_replicated());
        if self.order_by.is_some() {
            let order = shape.key("ORDER BY");
            // Drop a PRIMARY KEY that is no prefix of the new sorting key. The sorting key then serves as the primary key.
            if !order.starts_with(&shape.key("PRIMARY KEY")) {
                shape.set("PRIMARY KEY", String::new());
            }
            if let Some(sample) = shape.key("SAMPLE BY").iter().find(|it| !order.contains(it)) {
                return Err(Field::OrderBy.refused(format!(
                    "the table has SAMPLE BY {sample}, which must be part of the key. Add it, or give a whole definition without that clause"
                )));
            }
        }
        Ok(shape)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-16
    #[test]
    fn what_would_reach_beyond_its_clause_is_refused_before_a_server_sees_it() {
        let target = Shape::parse("(`id` UInt64, `at` DateTime) ENGINE = MergeTree ORDER BY id").unwrap();
        let migration = "CREATE TABLE events (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY at ;\n\
                         -- +goose Down\nDROP TABLE shop.events;";
        let sql = |text: &str| Redesign { sql: Some(text.to_owned()), ..Redesign::default() };
        let order_by = Redesign { order_by: Some("id) TTL (at".to_owned()), ..Redesign::default() };
        let engine = Redesign { engine: Some("Log".to_owned()), ..Redesign::default() };
        for (redesign, field, words) in [
            (sql(migration), "definition.sql:", "begins in line 3"),
            (sql("CREATE TABLE t CLONE AS shop.events"), "definition.sql:", "without AS"),
            (order_by, "definition.orderBy:", "brackets"),
            (engine, "definition.engine:", "MergeTree family"),
        ] {
            let message = redesign.draft(&target, &[]).unwrap_err().finding().message;
            assert!(message.starts_with(field) && message.contains(words), "{message}");
        }
    }
}
