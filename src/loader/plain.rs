//! Lists the tables of a database that the replicas do not share, for `replicate DATABASE`.

use super::Target;
use crate::author::{Error, Result, Session};
use crate::clickhouse::rebuild::listed_tables;
use publication_protocol::rebuild::variants::replicate::separate::{self, Listed, Separate};
use publication_protocol::types::identity::is_beside_target;
use std::collections::BTreeMap;

#[derive(Debug)]
pub(crate) struct Listing {
    pub separate: Vec<Separate>,
    /// The tables, views and dictionaries that some server lacks.
    pub uneven: Vec<String>,
}

impl Target {
    /// Lists this table's database on all servers.
    pub(crate) async fn listing(&self, session: &Session) -> Result<Listing> {
        let sql = listed_tables(&self.cluster, Some(&self.database)).everywhere(&self.cluster);
        let all: Vec<Listed> = session.rows(sql.text(), &[("skip_unavailable_shards", "0")]).await?;
        let mut servers_with: BTreeMap<&str, usize> = BTreeMap::new();
        for table in all.iter().map(|copy| &copy.table).filter(|table| table.database == self.database) {
            *servers_with.entry(&table.name).or_default() += 1;
        }
        if servers_with.is_empty() {
            return Err(Error::Refused(format!(
                "the database {} does not exist, or your user sees no table in it. Write a table as DATABASE.TABLE",
                self.database
            )));
        }
        let uneven = servers_with.iter().filter(|(name, servers)| {
            let is_ours = is_beside_target(name, |target| servers_with.contains_key(target));
            let is_internal = is_ours || name.starts_with(".inner") || name.starts_with(".tmp");
            !is_internal && **servers < self.replicas.len()
        });
        let mut separate = separate::among(&all);
        separate.retain(|it| it.name.database == self.database);
        Ok(Listing { separate, uneven: uneven.map(|(name, _)| (*name).to_owned()).collect() })
    }
}
