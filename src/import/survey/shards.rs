//! Finds out what each shard of the source has, and refuses what one definition on the new cluster cannot repeat.

use super::Found;
use crate::author::Error::Refused;
use crate::author::Server;
use crate::import::endpoint::Objects;
use crate::import::rules::fit::differences;
use crate::import::rules::object::Object;
use crate::import::rules::plan::Plan;
use crate::import::rules::schema::Schema;
use crate::import::source::keeper_path;
use crate::import::table::{ShardCopy, Table};
use crate::import::{Import, Result};
use publication_protocol::sql::outer::split;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::column::Column;
use std::collections::{BTreeMap, BTreeSet};

impl Import<'_> {
    /// Gives the Keeper path of a table in each shard that has it replicated.
    fn paths<'f>(&self, name: &str, found: &'f Found) -> Vec<&'f str> {
        let servers = self.shared.source.shards.iter().map(|it| it.old.server().id);
        servers.filter_map(|server| keeper_path(&found.old, &found.replicas, server, name)).collect()
    }

    /// Gives the tables that have one Keeper path in all of several shards.
    pub(super) fn unsharded(&self, found: &Found) -> BTreeSet<String> {
        let (all, count) = (&found.old.own, self.shared.source.shards.len());
        let is_unsharded = |table: &&Object| {
            let paths = self.paths(&table.name, found);
            paths.len() == count && paths.iter().all(|it| *it == paths[0])
        };
        all.iter().filter(|_| count > 1).filter(is_unsharded).map(|it| it.store(all).name.clone()).collect()
    }

    /// Gives each appending view with the shards in which only the source has it.
    pub(super) fn appending(&self, objects: &[Object], found: &Found) -> BTreeMap<String, BTreeSet<u32>> {
        let lacking = |view: &Object| {
            let counts = self.holders(&view.name, found).into_iter();
            BTreeSet::from_iter(counts.filter(|it| it.old > 0 && it.new == 0).map(|it| it.shard))
        };
        let views = objects.iter().filter(|it| it.appends()).map(|it| (it.name.clone(), lacking(it)));
        views.filter(|(_, shards)| !shards.is_empty()).collect()
    }

    fn holders(&self, name: &str, found: &Found) -> Vec<Holders> {
        let count = |objects: &Objects, servers: &[Server]| {
            servers.iter().filter(|server| objects.on(server.id).iter().any(|it| it.name == name)).count()
        };
        let shards =
            self.shared.source.endpoint.shards().into_iter().zip(self.shared.destination.endpoint.shards());
        let each = shards.map(|(old, new)| Holders {
            shard: old[0].shard,
            old: count(&found.old, old),
            new: count(&found.present, new),
        });
        each.collect()
    }

    pub(super) fn copies(&self, name: &str, schema: &Schema<'_>, found: &Found) -> Vec<ShardCopy> {
        let each = self.shared.source.shards.iter().enumerate().map(|(at, shard)| {
            let all = found.old.on(shard.old.server().id);
            ShardCopy::new(at, all.iter().find(|it| it.name == name).map(|it| it.store(all).clone()))
        });
        let is_unsharded = found.old.store(name).is_some_and(|it| schema.unsharded.contains(&it.name));
        each.take(if is_unsharded { 1 } else { usize::MAX }).collect()
    }

    pub(super) async fn other_shards(
        &self,
        schema: &Schema<'_>,
        plan: &Plan<'_>,
        found: &Found,
    ) -> Result<Vec<String>> {
        let wanted =
            Vec::from_iter(schema.objects.iter().filter(|it| self.scope.includes(it) && !it.is_detached));
        let views = wanted.iter().filter(|it| it.appends());
        let mut refusals = Vec::from_iter(views.filter_map(|it| self.other_appends(it, schema, found)));
        for table in plan.copied.iter().filter(|_| schema.is_sharded) {
            let (name, paths) = (&table.name, self.paths(&table.name, found));
            let why = match schema.unsharded.contains(&table.store(schema.objects).name) {
                true if schema.in_replicated_database => {
                    "all shards of the source, which a Replicated database cannot do. Use an Atomic one, or"
                }
                false if BTreeSet::from_iter(&paths).len() < paths.len() => {
                    "some shards of the source, but not over all. Give each shard its own Keeper path there, or"
                }
                _ => continue,
            };
            refusals.push(format!("{name} is replicated over {why} pass --skip {name}"));
        }
        let source = &self.shared.source;
        for shard in source.shards.iter().filter(|it| it.number != source.own_shard().number) {
            let (all, columns) = (found.old.on(shard.old.server().id), shard.old.columns().await?);
            let (here, there) = (source.endpoint.server().id, shard.old.server().id);
            let [here, there] = [here, there].map(|it| source.endpoint.address_of(it));
            for object in wanted.iter().filter(|it| !it.appends()) {
                let name = &object.name;
                let is_alike = match all.iter().find(|it| it.name == *name) {
                    Some(other) => {
                        let [own, store] = [object.store(schema.objects), other.store(all)];
                        let sides = [
                            (own, &found.old_columns.stored(&own.name)[..]),
                            (store, &columns.stored(&store.name)[..]),
                        ];
                        let has_same_rows = !plan.copied.iter().any(|it| it.name == *name)
                            || (own.is_log() == store.is_log() && is_like(sides[0], sides[1]));
                        has_same_rows && (!object.is_materialized_view() || query(object) == query(other))
                    }
                    // On the new cluster, the view would also take that shard's inserts.
                    None => {
                        !object.is_materialized_view()
                            || !all
                                .iter()
                                .any(|it| object.tables_used().iter().any(|used| used.table == it.name))
                    }
                };
                refusals.extend((!is_alike).then(|| {
                    format!(
                        "{name} is defined otherwise on {there} than on {here}, or only on one of them, and the new cluster gets one definition. \
                         Make them the same on the source, or pass --skip {name}"
                    )
                }));
            }
        }
        Ok(refusals)
    }

    /// Each server that has such a view appends its rows, so a new shard must not have it more often than the source's.
    fn other_appends(&self, view: &Object, schema: &Schema<'_>, found: &Found) -> Option<String> {
        let (name, holders) = (&view.name, self.holders(&view.name, found));
        let on_each = schema
            .namesake(name)
            .unwrap_or(view)
            .refreshable()?
            .runs_on_each_replica(schema.in_replicated_database);
        if schema.in_replicated_database
            && let Some(Holders { shard, .. }) = holders.iter().find(|it| it.old == 0)
        {
            return Some(format!(
                "{name} does not append in shard {shard} of the source, but would in every shard of a Replicated database. Use an Atomic one, or pass --skip {name}"
            ));
        }
        let Holders { shard, old, new } = holders.iter().find(|it| on_each && it.new > it.old)?;
        Some(format!(
            "{name} exists on {new} new server(s) of shard {shard}, and on {old} of the source's. Each of them appends its rows, so they would be stored more often. \
             Drop it on the new cluster, and the import creates it where it belongs"
        ))
    }
}

/// So many servers of one shard have an object.
struct Holders {
    shard: u32,
    old: usize,
    new: usize,
}

type Defined<'a> = (&'a Object, &'a [&'a Column]);

fn is_like(one: Defined<'_>, other: Defined<'_>) -> bool {
    match one.0.is_log() {
        true => one
            .1
            .iter()
            .map(|it| (&it.name, &it.data_type))
            .eq(other.1.iter().map(|it| (&it.name, &it.data_type))),
        false => one.1.len() == other.1.len() && differences(one, other).is_empty(),
    }
}

/// Gives where a view writes to, and what. Its inner table may have another Keeper path in each shard.
fn query(view: &Object) -> (Option<TableName>, Vec<&str>) {
    (view.destination(), split(&view.create_table_query, |word| word == "AS").into_iter().skip(1).collect())
}

/// Fails if the new table has the rows of several shards together and the source's has not, or the reverse.
pub(super) fn check_replication(table: &Table, shards: usize) -> Result<()> {
    let is_sharded = table.copies.len() > 1;
    if shards == 1 || table.target.as_ref().is_none_or(|it| it.sharded_on().is_some() == is_sharded) {
        return Ok(());
    }
    let [old, new] = if is_sharded {
        ["within each shard", "over all shards"]
    } else {
        ["over all shards", "within each shard"]
    };
    Err(Refused(format!(
        "{0} is replicated {old} on the source, but {new} on the new cluster. Drop it there, and the import creates it. Or pass --skip {0}",
        table.name
    )))
}
