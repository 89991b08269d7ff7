//! The definition of a target that does not exist yet.
//!
//! Nothing is created under the target's name. The candidate gets this definition, and the operator renames it once it has
//! passed its checks. So a failed run leaves no empty or partial target.

use super::distributed::{self, Distributed};
use super::sources::explain;
use super::target::Column;
use super::{Field, Query, Target};
use crate::author::{Error, Result, Session};
use publication_protocol::sql::engine::Engine;
use publication_protocol::sql::lexer::{bracketed, has_name};
use publication_protocol::sql::quoting::{identifier, literal};

const REPLICATED: &str = "Replicated";

/// The author's SQL for each part of the definition.
#[derive(Clone, Copy)]
pub(crate) struct Design<'a> {
    pub order_by: Option<&'a str>,
    pub partition_by: Option<&'a str>,
    pub engine: Option<&'a str>,
    pub sharding_key: Option<&'a str>,
}

impl Design<'_> {
    /// Refuses a missing target that these options cannot create.
    pub(crate) fn check_complete(&self, session: &Session, target: &Target) -> Result<()> {
        let shown = target.shown();
        if target.is_missing() && self.order_by.is_none() {
            return Err(Error::Refused(format!(
                "{shown} does not exist on {}, or your user has no grant on it. To create it, pass --order-by, and optionally --partition-by and --engine",
                session.label()
            )));
        }
        if target.is_missing() && target.shards > 1 && self.sharding_key.is_none() {
            return Err(Error::Refused(format!(
                "{shown} does not exist, and the cluster has {} shards. Say which rows go where with --sharding-key, such as 'cityHash64(id)'",
                target.shards
            )));
        }
        Ok(())
    }

    /// Gives a missing target these columns and this design. Creates nothing yet.
    pub(crate) async fn apply(&self, session: &Session, target: &mut Target, fields: &[Field]) -> Result<()> {
        target.columns = fields.iter().map(Column::new).collect();
        let mut engine = self.engine()?;
        if self.is_replicated() || target.replicates_new_tables(session).await {
            engine = engine.replicated(target.in_replicated_database);
        }
        let mut clauses = String::new();
        for (option, clause, key) in
            [("--partition-by", "PARTITION BY", self.partition_by), ("--order-by", "ORDER BY", self.order_by)]
        {
            let Some(key) = key else { continue };
            resolved(session, target, option, key).await?;
            clauses += &format!(" {clause} {}", expression(option, key)?);
        }
        let is_in_key =
            |name: &str| self.partition_by.iter().chain(&self.order_by).any(|key| has_name(key, name));
        if fields.iter().any(|field| field.r#type.contains("Nullable(") && is_in_key(&field.name)) {
            clauses += " SETTINGS allow_nullable_key = 1";
        }
        let columns: Vec<String> = target.columns.iter().map(Column::declaration).collect();
        let text = format!("{}({}){clauses}", engine.name, engine.arguments.join(", "));
        target.new_definition = Some(format!("({}) ENGINE = {text}", columns.join(", ")));
        target.engine = Engine::parse(&text);
        Ok(())
    }

    /// A scheduled command passes the same options each time. It must not pass others and have them ignored.
    pub(crate) async fn check_matches(&self, session: &Session, target: &Target) -> Result<()> {
        let differs = |option: &str, present: &str| {
            Err(Error::Refused(format!(
                "{option} only defines a new table, and {0} exists with {present}. Repeat that or leave the option out. To change the table, run `publication-operator rebuild {0}` with {option}",
                target.shown()
            )))
        };
        let [sorting_key, _, partition_key, _] = &target.definition.keys;
        for (option, clause, given, present) in [
            ("--order-by", "ORDER BY", self.order_by, sorting_key),
            ("--partition-by", "PARTITION BY", self.partition_by, partition_key),
        ] {
            if let Some(given) = given
                && !are_alike(session, target, option, given, present).await?
            {
                return differs(option, &format!("{clause} {}", or_empty_tuple(present)));
            }
        }
        if self.engine.is_some() {
            let (given, present) = (self.engine()?, &target.engine);
            let name = present.name.trim_start_matches(REPLICATED);
            let own = present.own_arguments().join(", ");
            if given.name != name
                || (self.is_replicated() && !present.is_replicated())
                || !are_alike(session, target, "--engine", &given.arguments.join(", "), &own).await?
            {
                return differs("--engine", &format!("{name}({own})"));
            }
        }
        Ok(())
    }

    /// The key must be that of a Distributed table over the target, or one must be possible.
    pub(crate) async fn check_sharding_key(&self, session: &Session, target: &Target) -> Result<()> {
        const OPTION: &str = "--sharding-key";
        let Some(key) = self.sharding_key else { return Ok(()) };
        let described = Query::describe(session, target, &select(target, OPTION, key)?).await;
        let described = described.map_err(|error| error.within(OPTION))?;
        if let Some(Field { r#type, .. }) =
            described.iter().find(|it| !it.r#type.trim_start_matches('U').starts_with("Int"))
        {
            return Err(Error::Refused(format!(
                "{OPTION} must be one integer that is never NULL, but its type is {type}. Hash it, as in 'cityHash64(id)'"
            )));
        }
        let mut other = None;
        for Distributed { name, key: present, .. } in distributed::over(session, target).await? {
            let Some(present) = present else { continue };
            if are_alike(session, target, OPTION, key, &present).await? {
                return Ok(());
            }
            other = Some(format!(
                "{OPTION} only defines a new Distributed table, and {name} exists with the key {present}. Repeat that or leave the option out"
            ));
        }
        match other {
            Some(why) => Err(Error::Refused(why)),
            None => distributed::check_creatable(session, target).await,
        }
    }

    fn is_replicated(&self) -> bool {
        self.engine.is_some_and(|it| Engine::parse(it.trim()).is_replicated())
    }

    /// Without replication.
    fn engine(&self) -> Result<Engine> {
        Engine::named(self.engine.unwrap_or("MergeTree"))
            .map_err(|why| Error::Refused(format!("--engine: {why}")))
    }
}

fn or_empty_tuple(key: &str) -> &str {
    if key.trim().is_empty() { "tuple()" } else { key }
}

/// The option's text as one operand, so that it cannot add a clause to a statement.
pub(super) fn expression(option: &str, text: &str) -> Result<String> {
    bracketed(or_empty_tuple(text))
        .ok_or_else(|| Error::Refused(format!("{option}: its brackets or quotes do not match")))
}

/// Evaluates an expression over the target's columns, without the table.
fn select(target: &Target, option: &str, text: &str) -> Result<String> {
    let value = |column: &Column| {
        format!(
            "materialize(defaultValueOfTypeName({})) AS {}",
            literal(&column.data_type),
            identifier(&column.name)
        )
    };
    let row: Vec<String> = target.columns.iter().map(value).collect();
    Ok(format!("SELECT {} AS __publication_key FROM (SELECT {})", expression(option, text)?, row.join(", ")))
}

/// The server's own spelling, in which `DATE(at)` and `toDate(at)` are the same.
async fn resolved(session: &Session, target: &Target, option: &str, text: &str) -> Result<Vec<String>> {
    let tree = format!("QUERY TREE dump_tree = 0, dump_ast = 1 {}", select(target, option, text)?);
    let lines = explain(session, target, &tree, &[("allow_experimental_analyzer", "1")]).await;
    lines.map_err(|error| error.within(option))
}

async fn are_alike(
    session: &Session,
    target: &Target,
    option: &str,
    given: &str,
    present: &str,
) -> Result<bool> {
    Ok(given == present
        || resolved(session, target, option, given).await?
            == resolved(session, target, option, present).await?)
}
