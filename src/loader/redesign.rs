//! The definition of a rebuild's candidate: the target's with changes, one from a file, or that of another table.

use super::Target;
use super::definition::Definition;
use super::reads::listed;
use crate::author::{Error, Result, Session, on_each_replica};
use publication_protocol::observation::rebuild::Table;
use publication_protocol::rebuild::candidate::redesign::difference::{alter_instead, difference};
use publication_protocol::rebuild::candidate::redesign::{Field, Redesign, Refusal};
use publication_protocol::sql::engine::{Engine, EngineName};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::secrets::Masked;
use publication_protocol::sql::shape::Shape;
use publication_protocol::sql::table::listed::ListedTable;

fn option(field: Field) -> &'static str {
    match field {
        Field::OrderBy => "--order-by",
        Field::PartitionBy => "--partition-by",
        Field::Engine => "--engine",
        _ => "--definition",
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(format!("{}: {}", option(refusal.field), refusal.why))
    }
}

impl Target {
    /// What follows the candidate's name in CREATE TABLE. The server only parses the author's text.
    pub(crate) async fn redesigned(
        &self,
        session: &Session,
        redesign: &Redesign,
        dropped: &[String],
    ) -> Result<String> {
        let draft = Masked::new(&redesign.draft(&self.definition.shape()?, dropped)?);
        let printed =
            session.names(&format!("SELECT formatQuerySingleLine({}) AS name", literal(&draft.sql))).await;
        let printed = printed.map_err(|error| error.within(&redesign.fields(option)))?;
        let mut shape = redesign.shape(&draft.restore(&printed.concat()))?;
        shape.keep_deduplication_of(&self.definition.shape()?);
        self.beside(&shape)
    }

    /// The same for a candidate that is like another table of the database.
    pub(crate) async fn redesigned_like(&self, session: &Session, table: &str) -> Result<String> {
        let gone = format!("{}.{table} is gone. Pass its definition as --definition", self.database);
        let mut shape =
            Definition::read(session, &self.database, table).await?.ok_or(Error::Refused(gone))?.shape()?;
        if !shape.is_replicated && self.has_replicas() {
            shape.keep_deduplication_of(&self.definition.shape()?);
        }
        let replicated = self.beside(&shape)?;
        // Only an undo takes the replication away, and only while no shard has a second replica.
        Ok(if shape.is_replicated || self.has_replicas() { replicated } else { shape.sql() })
    }

    fn beside(&self, shape: &Shape) -> Result<String> {
        if shape.sql().contains("'[HIDDEN]'") {
            return Err(Error::Refused(
                "the definition has a secret, which ClickHouse hides. Write it out in a file for --definition".into(),
            ));
        }
        let own = Engine::of_table(&self.definition.engine_full, &self.definition.uuid);
        Ok(shape.sql_beside(&own, self.in_replicated_database))
    }

    /// The lines that only this table has, after `-`, and those that only the other has, after `+`.
    pub(crate) fn difference(&self, other: &Self) -> Result<Vec<String>> {
        Ok(difference(&self.definition.shape()?, &other.definition.shape()?))
    }

    /// Whether the table has the other's definition on every server, and none of the columns that are to be dropped.
    pub(crate) async fn is_already(
        &self,
        session: &Session,
        other: &Self,
        dropped: &[String],
    ) -> Result<bool> {
        let [database, table] = [&self.database, &self.table].map(|name| literal(name));
        let own = format!(
            "SELECT create_table_query AS text FROM system.tables WHERE database = {database} AND name = {table}"
        );
        let sql = format!("SELECT text AS name FROM ({})", on_each_replica(&self.cluster, &own));
        let (each, new) = (session.names(&sql).await?, other.definition.shape()?);
        let is_equal =
            |create: &String| Shape::parse(create).is_some_and(|old| difference(&old, &new).is_empty());
        Ok(each.len() == self.replicas.len() && each.iter().all(is_equal) && !new.has_any(dropped))
    }

    /// Says what to name instead, if the target is a materialized view.
    pub(crate) async fn name_instead(&self, session: &Session) -> Result<Option<String>> {
        let family = self.family(session).await?;
        Ok(family.iter().find(|it| it.name.table == self.table).and_then(Table::name_instead))
    }

    pub(crate) async fn check_audits(&self, session: &Session) -> Result<()> {
        let family = self.family(session).await?;
        let failed = family.iter().find_map(|it| it.failed_audit(&self.table, &self.cluster));
        failed.map_or(Ok(()), |why| Err(Error::Refused(why)))
    }

    /// Reads the tables whose names begin with the target's.
    async fn family(&self, session: &Session) -> Result<Vec<Table>> {
        let condition =
            format!("database = {} AND startsWith(name, {})", literal(&self.database), literal(&self.table));
        let table = |it: ListedTable| Table {
            name: it.full_name(),
            engine: it.engine,
            engine_full: it.engine_full,
            create_query: it.create_table_query,
            in_replicated_database: self.in_replicated_database,
            ..Table::default()
        };
        Ok(listed(session, &condition).await?.into_iter().map(table).collect())
    }

    pub(crate) fn alter_instead(&self, other: &Self) -> Result<Option<String>> {
        let table = self.sibling(&self.table) + &self.on_cluster();
        Ok(alter_instead(&table, &self.definition.shape()?, &other.definition.shape()?))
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

/// Database and name of each table that TABLE or DATABASE.TABLE can mean. A Distributed table stands for its local table.
pub(crate) async fn locate(
    session: &Session,
    database: Option<&str>,
    name: &str,
) -> Result<Vec<(String, String)>> {
    let within = database.map_or("!= 'system'".to_owned(), |database| format!("= {}", literal(database)));
    let condition =
        format!("database {within} AND (name = {0} OR concat(database, '.', name) = {0})", literal(name));
    let found = listed(session, &condition).await?;
    let local = |table: &ListedTable| table.destination().filter(|_| table.engine.is_distributed());
    let names = found.iter().map(|table| local(table).unwrap_or_else(|| table.full_name()));
    Ok(names.map(|TableName { database, table }| (database, table)).collect())
}
