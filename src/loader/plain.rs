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

#[derive(Debug)]
pub(crate) struct Listing {
    /// The plain MergeTree tables that any server has, apart from the operator's own.
    pub plain: Vec<PlainTable>,
    /// The tables, views and dictionaries that some server lacks.
    pub uneven: BTreeSet<String>,
}

#[derive(Deserialize)]
struct Listed {
    name: String,
    uuid: String,
    engine: String,
}

impl Target {
    /// Lists this table's database on all servers.
    pub(crate) async fn listing(&self, session: &Session) -> Result<Listing> {
        let sql = format!(
            "SELECT name, uuid, engine FROM clusterAllReplicas({}, system.tables) WHERE database = {}",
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
        let is_uneven = |name: &&String| {
            !is_derived(name)
                && !name.starts_with(".inner")
                && all.iter().filter(|it| it.name == **name).count() < self.replicas.len()
        };
        Ok(Listing {
            plain: Vec::from_iter(BTreeSet::from_iter(plain)),
            uneven: all.iter().map(|it| &it.name).filter(is_uneven).cloned().collect(),
        })
    }
}
