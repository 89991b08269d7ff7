//! Lists the tables of a database that are not replicated, for `replicate DATABASE`.

use super::{Error, Result, Session, Target};
use publication_protocol::sql::quoting::literal;
use publication_protocol::types::identity::is_derived;
use serde::Deserialize;
use std::collections::BTreeSet;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PlainTable {
    /// For the inner table of a materialized view without TO, this is the name of that view.
    pub name: String,
    pub is_inner: bool,
}

#[derive(Deserialize)]
struct Listed {
    name: String,
    uuid: String,
    engine: String,
}

impl Target {
    /// The plain MergeTree tables that any server has in this table's database, apart from the operator's own.
    pub(crate) async fn plain_tables(&self, session: &Session) -> Result<Vec<PlainTable>> {
        let sql = format!(
            "SELECT DISTINCT name, uuid, engine FROM clusterAllReplicas({}, system.tables) WHERE database = {}",
            literal(&self.cluster),
            literal(&self.database)
        );
        let all: Vec<Listed> = session.rows(&sql, &[("skip_unavailable_shards", "0")]).await?;
        if all.is_empty() {
            return Err(Error::Refused(format!(
                "the database {} does not exist, or your user sees no table in it. Write a table as DATABASE.TABLE",
                self.database
            )));
        }
        let is_plain =
            |it: &&Listed| it.engine.ends_with("MergeTree") && !it.engine.starts_with("Replicated");
        let plain = all.iter().filter(is_plain).filter(|it| !is_derived(&it.name)).map(|table| {
            let is_its_view = |view: &&Listed| {
                table.name == format!(".inner_id.{}", view.uuid)
                    || table.name == format!(".inner.{}", view.name)
            };
            let view = all.iter().find(is_its_view);
            PlainTable { name: view.unwrap_or(table).name.clone(), is_inner: view.is_some() }
        });
        Ok(Vec::from_iter(BTreeSet::from_iter(plain)))
    }
}
