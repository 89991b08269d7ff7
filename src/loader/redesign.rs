//! The definition of a rebuild's candidate: the target's with changes, one from a file, or that of another table.

use super::definition::Definition;
use super::design::{expression, plain_engine, replicated};
use super::shape::{Shape, inside};
use super::{Error, Result, Session, Target};
use crate::clickhouse::engine::Engine;
use publication_protocol::quoting::{identifier, literal};
use publication_protocol::unstable::{from_first_bracket, has_name};

/// The author's SQL for each change.
pub(crate) struct Redesign<'a> {
    pub order_by: Option<&'a str>,
    pub partition_by: Option<&'a str>,
    pub engine: Option<&'a str>,
    /// A CREATE TABLE, or what follows its name.
    pub definition: Option<&'a str>,
    /// A table of the target's database whose definition is taken.
    pub like: Option<&'a str>,
    pub dropped: &'a [String],
}

impl Redesign<'_> {
    /// What follows the candidate's name in CREATE TABLE. Creates nothing.
    pub(crate) async fn sql(&self, session: &Session, target: &Target) -> Result<String> {
        if let Some(name) = self.dropped.iter().find(|name| !target.has_column(name)) {
            let (shown, name) = (target.shown(), identifier(name));
            return Err(Error::Refused(format!("--drop-column: {shown} has no column {name}")));
        }
        let mut shape = match (self.definition, self.like) {
            (Some(text), _) => formatted(session, from_first_bracket(text).unwrap_or_default())
                .await
                .map_err(|error| error.within("--definition"))?,
            (None, Some(table)) => {
                let gone =
                    format!("{}.{table} is gone. Pass its definition as --definition", target.database);
                Definition::read(session, &target.database, table)
                    .await?
                    .ok_or(Error::Refused(gone))?
                    .shape()?
            }
            (None, None) => self.changed(session, target).await?,
        };
        if shape.sql().contains("'[HIDDEN]'") {
            return Err(Error::Refused(
                "the definition has a secret, which ClickHouse hides. Write it out in a file for --definition".into(),
            ));
        }
        let own = Engine::parse(&target.definition.engine_full.replace(&target.definition.uuid, "{uuid}"));
        let engine = Engine::parse(shape.get("ENGINE ="));
        let engine = match (own.is_replicated(), shape.is_replicated) {
            (false, true) => replicated(engine, target),
            // Only an undo takes the replication away, and only while no shard has a second replica.
            (true, false) if self.like.is_some() && !target.has_replicas() => engine,
            _ => engine.replicated_like(&own),
        };
        shape.set("ENGINE =", engine.with_fresh_path());
        Ok(shape.sql())
    }

    async fn changed(&self, session: &Session, target: &Target) -> Result<Shape> {
        let mut shape = target.definition.shape()?;
        // The columns come first, in their order.
        let mut columns = target.columns.iter();
        shape.elements.retain(|_| columns.next().is_none_or(|column| !self.dropped.contains(&column.name)));
        for (option, clause, key) in
            [("--partition-by", "PARTITION BY", self.partition_by), ("--order-by", "ORDER BY", self.order_by)]
        {
            let Some(key) = key else { continue };
            shape.set(clause, expression(option, inside(key).unwrap_or(key))?);
            shape = formatted(session, &shape.sql()).await.map_err(|error| error.within(option))?;
            if target.columns.iter().any(|it| it.r#type.contains("Nullable(") && has_name(key, &it.name)) {
                shape.add_setting("allow_nullable_key", "1");
            }
        }
        if let Some(engine) = self.engine {
            shape.is_replicated = Engine::parse(engine.trim()).is_replicated();
            let engine = plain_engine(engine)?;
            if engine.name != "MergeTree" && shape.elements.iter().any(|it| it.starts_with("PROJECTION ")) {
                shape.add_setting("deduplicate_merge_projection_mode", "'rebuild'");
            }
            shape.set("ENGINE =", engine.without_replication());
        }
        let order = shape.key("ORDER BY");
        if self.order_by.is_some() {
            // Without the clause, the primary key is the sorting key.
            if !order.starts_with(&shape.key("PRIMARY KEY")) {
                shape.set("PRIMARY KEY", String::new());
            }
            if let Some(sample) = shape.key("SAMPLE BY").iter().find(|it| !order.contains(it)) {
                return Err(Error::Refused(format!(
                    "--order-by: {} has SAMPLE BY {sample}, which must be part of the key. Add it, or remove the clause with --definition",
                    target.shown()
                )));
            }
        }
        Ok(shape)
    }
}

/// The server parses the text as one statement, and runs nothing.
async fn formatted(session: &Session, definition: &str) -> Result<Shape> {
    let create = literal(&format!("CREATE TABLE t {definition}"));
    let printed = session.names(&format!("SELECT formatQuerySingleLine({create}) AS name")).await?;
    printed.first().and_then(|create| Shape::parse(create)).ok_or_else(|| {
        Error::Refused(
            "write one CREATE TABLE with its columns and an engine of the MergeTree family, as SHOW CREATE TABLE prints it, and without a clause that this version does not know".into(),
        )
    })
}

impl Target {
    /// The lines that only this table has, after `-`, and those that only the other has, after `+`.
    pub(crate) fn difference(&self, other: &Self) -> Result<Vec<String>> {
        let (old, new) = (self.definition.shape()?.lines(), other.definition.shape()?.lines());
        let only = |sign: char, these: &[String], those: &[String]| -> Vec<String> {
            these.iter().filter(|line| !those.contains(line)).map(|line| format!("{sign} {line}")).collect()
        };
        let mut lines = [only('-', &old, &new), only('+', &new, &old)].concat();
        match (self.engine.is_replicated(), other.engine.is_replicated()) {
            (false, true) => lines.push("the table becomes replicated".to_owned()),
            (true, false) => lines.push("the table is no longer replicated".to_owned()),
            _ => {}
        }
        let order = Vec::from_iter(other.columns.iter().map(|it| it.name.as_str()));
        let kept =
            Vec::from_iter(self.columns.iter().map(|it| it.name.as_str()).filter(|it| order.contains(it)));
        if !order.starts_with(&kept) {
            lines.push(format!("the columns are in another order: {}", order.join(", ")));
        }
        Ok(lines)
    }

    pub(crate) fn has_ttl_from_a_dictionary(&self) -> bool {
        let reads = |ttl: &str| ["dictGet", "dictHas", "dictIsIn"].iter().any(|name| ttl.contains(name));
        self.definition.shape().is_ok_and(|shape| shape.ttls().any(reads))
    }

    /// The columns that the other table lacks, or computes where this one stores them.
    pub(crate) fn columns_lost_in(&self, other: &Self) -> Vec<&str> {
        let lost = self.columns.iter().filter(|own| {
            other
                .columns
                .iter()
                .find(|it| it.name == own.name)
                .is_none_or(|it| own.is_stored() && !it.is_stored())
        });
        lost.map(|column| column.name.as_str()).collect()
    }
}

#[derive(serde::Deserialize)]
struct Listed {
    database: String,
    name: String,
    engine_full: String,
}

impl Listed {
    async fn all(session: &Session, condition: &str) -> Result<Vec<Self>> {
        let sql = format!(
            "SELECT database, name, engine_full FROM system.tables WHERE {condition} ORDER BY database, name"
        );
        session.rows(&sql, &[]).await
    }

    /// Database and name of the table that a Distributed table is over.
    fn local(&self) -> Option<(String, String)> {
        let engine = Engine::parse(&self.engine_full);
        engine.text(1).zip(engine.text(2)).filter(|_| engine.name == "Distributed")
    }
}

/// Database and name of each table that TABLE or DATABASE.TABLE can mean. A Distributed table stands for its local table.
pub(crate) async fn locate(
    session: &Session,
    database: Option<&str>,
    name: &str,
) -> Result<Vec<(String, String)>> {
    let within = database.map_or("!= 'system'".to_owned(), |database| format!("= {}", literal(database)));
    let condition =
        format!("database {within} AND (name = {0} OR concat(database, '.', name) = {0})", literal(name));
    let found = Listed::all(session, &condition).await?;
    Ok(found.into_iter().map(|it| it.local().unwrap_or((it.database, it.name))).collect())
}

/// Database and name of each Distributed table over this one.
pub(crate) async fn distributed_over(
    session: &Session,
    database: &str,
    table: &str,
) -> Result<Vec<(String, String)>> {
    let mut found = Listed::all(session, "engine = 'Distributed'").await?;
    found.retain(|it| it.local() == Some((database.to_owned(), table.to_owned())));
    Ok(found.into_iter().map(|it| (it.database, it.name)).collect())
}
