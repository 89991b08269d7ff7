//! Finds, without changing anything, what an import would do and whatever would make it fail.

mod behind;
mod clusters;
mod creatable;
mod expiry;
mod policies;
mod room;
mod rows;
mod settings;
mod shards;

use super::copier::Mode;
use super::endpoint::Objects;
use super::report::{Report, State};
use super::rules::drift::{Drift, OtherWindow};
use super::rules::fit::{Columns, differences, lookups};
use super::rules::names;
use super::rules::object::{Object, Surroundings};
use super::rules::plan::Plan;
use super::rules::risk::Risk;
use super::rules::schema::Schema;
use super::rules::writers::Inlets;
use super::source::Replicas;
use super::table::Table;
use super::{Import, Result, each, quiet};
use crate::author::Error::Refused;
use crate::diff::Readable;
use publication_protocol::admission::preflight::server_settings::Difference;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::secrets::Masked;
use publication_protocol::sql::table::column::Column;
use publication_protocol::types::identity::Names;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A replica of the source that does not get on for this long is stuck.
const STUCK_AFTER: Duration = Duration::from_secs(10);

/// What both databases have when the survey begins.
struct Found {
    old: Objects,
    present: Objects,
    old_columns: Columns,
    new_columns: Columns,
    replicas: Replicas,
}

impl Import<'_> {
    /// Gives the report an error for each refusal. `published` are the digests of the sources from which tables were published.
    pub(crate) async fn survey(&mut self, published: &BTreeSet<String>, report: &mut Report) -> Result<()> {
        let (source, new) = (&self.shared.source, &self.shared.destination.endpoint);
        let (old, present, old_columns, new_columns, replicas) = futures::try_join!(
            source.endpoint.objects(),
            new.objects(),
            source.endpoint.columns(),
            new.columns(),
            source.replicas()
        )?;
        let found = Found { old, present, old_columns, new_columns, replicas };
        let mut objects = found.old.with_appending_views();
        if self.scope.table.is_none() {
            source.endpoint.site.check_sees_all_of(&source.endpoint.database).await?;
            objects.extend(source.detached(&found.old).await?);
        }
        if let Some(why) = shared_engine(&objects, "the source")
            .or_else(|| shared_engine(&found.present.own, "the new cluster"))
        {
            return Err(Refused(why));
        }
        let mut namesakes = found.present.with_appending_views();
        // A table that has rows on any replica is not empty.
        for table in &mut namesakes {
            let rows =
                found.present.everywhere().filter(|it| it.name == table.name).map(|it| it.stored_rows).max();
            table.stored_rows = rows.unwrap_or(0);
        }
        let schema = self.schema(&objects, &found, &namesakes).await?;
        let mut plan = schema.plan(&self.scope);
        report.errors.append(&mut plan.refusals);
        report.warnings.extend(source.warning().into_iter().chain(plan.warnings.drain(..)));
        report.errors.extend(self.confirmed(std::mem::take(&mut plan.redefined)).await?);
        self.check_meanings(&schema, &plan, report).await?;
        let (tables, alterations) = self.check_definitions(&schema, &plan, &found, report).await?;
        report
            .errors
            .extend(creatable::refusals(&self.shared, &schema, &plan, !alterations.is_empty()).await?);
        report.errors.extend(rows::refusals(&self.shared, &schema, &plan, &tables).await?);
        report.warnings.extend(behind::warnings(&source.endpoint, &found.old, &self.scope, &tables).await?);
        report.errors.extend(self.other_shards(&schema, &plan, &found).await?);
        let is_wanted = |it: &Object| self.scope.includes(it) && !plan.refreshed.contains(&it.name);
        report.errors.extend(source.separate_copies(&found.old, &found.replicas, is_wanted));

        let is_copied = |name: &str| plan.copied.iter().any(|it| it.name == name);
        let stores =
            [&objects, &namesakes].into_iter().flat_map(|all| all.iter().filter(|it| it.is_compared(all)));
        let left_out = stores
            .map(|it| it.name.clone())
            .filter(|it| !is_copied(it) && !plan.refreshed.contains(it))
            .collect();
        let Plan { creations, last, by_hand, .. } = plan;
        (self.tables, self.alterations, self.creations, self.last) = (tables, alterations, creations, last);
        (self.left_out, report.by_hand) = (left_out, by_hand);

        self.check_writers(&found.old, report).await?;
        report.errors.extend(self.unreadable().await?);
        report.errors.extend(self.lost_history(&found.old_columns).await?);
        report.errors.extend(self.occupied(published).await?);
        report.errors.extend(self.lack_of_room(&found.present).await?);
        let left = found.present.own.iter().filter_map(|it| names::of_working(&it.name));
        let left = left.filter(|name| {
            self.scope.table.is_none() && self.tables.iter().all(|it| it.name != *name || it.is_live())
        });
        report.warnings.extend(left.filter(|_| report.errors.is_empty()).map(|name| {
            format!(
                "{} is left from an earlier run. `import {}.{name} --cancel` drops it",
                names::working(name),
                new.database
            )
        }));
        self.surveyed = found.old;
        Ok(())
    }

    async fn schema<'s>(
        &'s self,
        objects: &'s [Object],
        found: &'s Found,
        present: &'s [Object],
    ) -> Result<Schema<'s>> {
        let (source, destination) = (&self.shared.source, self.shared.destination);
        Ok(Schema {
            objects,
            columns: &found.old_columns,
            surroundings: Surroundings {
                table_functions: source.endpoint.names("SELECT name FROM system.table_functions").await?,
                own_clusters: clusters::own(&source.endpoint, objects).await?,
            },
            windows: source.endpoint.windows().await?,
            table_settings: settings::of_tables(&source.endpoint, &destination.endpoint).await?,
            old_database: &source.endpoint.database,
            database: &destination.endpoint.database,
            present,
            cluster: &destination.servers.cluster,
            new_clusters: clusters::own(&destination.endpoint, present).await?,
            unsharded: self.unsharded(found),
            appending: self.appending(objects, found),
            is_sharded: source.shards.len() > 1,
            on_cluster: destination.servers.on_cluster(),
            replicates: destination.servers.replicates_new_tables(destination.endpoint.session()).await,
            in_replicated_database: destination.servers.in_replicated_database,
            address: &source.own_shard().address,
            user: source.endpoint.session().user(),
        })
    }

    /// Looks for functions and inserts that behave otherwise on the new cluster, and for rows that only the source hides.
    async fn check_meanings(&self, schema: &Schema<'_>, plan: &Plan<'_>, report: &mut Report) -> Result<()> {
        let (source, new) = (&self.shared.source.endpoint, &self.shared.destination.endpoint);
        let is_moved =
            |it: &&Object| self.scope.includes(it) || plan.by_hand.iter().any(|left| left.name == it.name);
        let mut moved = Vec::from_iter(schema.objects.iter().filter(is_moved));
        let settings = settings::of_servers(source, new).await?;
        report.errors.extend(schema.other_meanings(&moved, &Difference::all(&settings.all())));
        report.errors.extend(schema.other_repeats(&plan.copied, &settings, &self.accepted));
        moved.extend(plan.copied.iter().map(|it| it.store(schema.objects)));
        let is_accepted = self.accepted.contains(&Risk::ExposedRows);
        let messages = if is_accepted { &mut report.warnings } else { &mut report.errors };
        messages.extend(policies::missing(source, new, &moved, is_accepted).await?);
        Ok(())
    }

    /// Compares the tables that the new cluster has with the source's. Gives those that can be copied, and the statements that
    /// give them the source's deduplication.
    async fn check_definitions(
        &self,
        schema: &Schema<'_>,
        plan: &Plan<'_>,
        found: &Found,
        report: &mut Report,
    ) -> Result<(Vec<Table>, Vec<String>)> {
        let (new, present) = (&self.shared.destination.endpoint, &found.present);
        let (mut tables, mut alterations, mut altered) = (Vec::new(), Vec::new(), Vec::new());
        // The usual defaults stand in if the login may not read the server's.
        let windows = new.windows().await.unwrap_or_default();
        let created =
            plan.creations.iter().chain(&plan.last).filter(|it| !schema.appending.contains_key(&it.name));
        let created = BTreeSet::from_iter(created.map(|it| &it.name));
        for name in created.iter().copied().chain(plan.copied.iter().map(|it| &it.name)) {
            present.check_is_even(&new.database, name)?;
        }
        for (object, is_copied) in
            plan.copied.iter().map(|it| (*it, true)).chain(plan.refilled.iter().map(|it| (*it, false)))
        {
            let (name, store) = (&object.name, object.store(schema.objects));
            let own = found.old_columns.stored(&store.name);
            let live = present.store(name).filter(|_| !created.contains(name));
            let other = live.map(|it| found.new_columns.stored(&it.name)).unwrap_or_default();
            let new_table = live.map(|it| (it, &other[..]));
            let refusal =
                self.misfit(name, (store, &own), new_table).or_else(|| other_inner_table(name, present));
            if let Some(why) = refusal.or_else(|| self.early_lookup(&own, new_table?, &found.old, present)) {
                report.errors.push(why);
                continue;
            }
            if let Some(live) = live.filter(|_| is_copied) {
                if !self.accepted.contains(&Risk::ChangedColumns) {
                    report
                        .errors
                        .extend(self.confirmed(schema.other_defaults(object, &found.new_columns)).await?);
                }
                report.warnings.extend(self.confirmed(schema.other_elements(object)).await?);
                let working = names::working(name);
                match schema.other_window(object, live, &windows) {
                    Some(OtherWindow { alteration, risk: None }) => {
                        let both = [&live.name].into_iter().chain(present.get(&working).map(|it| &it.name));
                        alterations.extend(both.map(|table| schema.alter(table, &alteration)));
                        altered.push(name.as_str());
                    }
                    Some(OtherWindow { alteration, risk: Some(risk) }) if !self.accepted.contains(&risk) => {
                        report.errors.push(format!(
                            "{name} has other settings for deduplication than on the source, so only one of them drops an insert that equals a recent one. \
                             Give it the source's with this statement, or pass --accept {}:\n  {}",
                            <&str>::from(risk),
                            schema.alter(&live.name, &alteration)
                        ));
                    }
                    _ => {}
                }
            }
            let live = live.map(|it| it.name.clone()).unwrap_or_default();
            let mut table = Table::new(name, store.clone(), &own, live, self.copies(name, schema, found));
            if present.has_rows(name) {
                table.move_to(table.live.clone());
            }
            tables.extend(is_copied.then_some(table));
        }
        report.warnings.extend((!altered.is_empty()).then(|| {
            format!(
                "these tables get the source's window for deduplication, so that they drop the same repeated inserts: {}",
                altered.join(", ")
            )
        }));
        Ok((tables, alterations))
    }

    /// Names what `--finish` will have to wait for, and refuses what is stuck. That also shows whether the logins may see all this.
    async fn check_writers(&self, old: &Objects, report: &mut Report) -> Result<()> {
        let (source, names) = (&self.shared.source.endpoint, self.names());
        let of_source = async {
            source.check_sees_all_tables().await?;
            quiet::pending(source, &names).await?;
            let stuck =
                quiet::stuck(&self.shared.source, &names, self.shared.patience.at_most(STUCK_AFTER)).await?;
            let running =
                if stuck.is_empty() { quiet::mutations(source, &names).await? } else { BTreeSet::new() };
            report
                .warnings
                .extend(running.iter().map(|it| format!("--finish waits for the source's mutation {it}")));
            let outside = source.outside_forwarders().await?;
            let inlets = Inlets::of(old.everywhere().chain(&outside), &source.database, &names);
            let writers =
                BTreeSet::from_iter(inlets.objects.iter().filter_map(|inlet| inlets.how_to_stop(inlet)));
            report.warnings.extend(writers.iter().map(|it| format!("{it}, when you stop the writers")));
            Ok(stuck)
        };
        let new = &self.shared.destination.endpoint;
        let of_new = quiet::writes(new, &Inlets::of([], &new.database, &names)).await.map(|_| Vec::new());
        for (side, look) in [("the source", of_source.await), ("the new cluster", of_new)] {
            match look {
                Err(Refused(why)) => report.errors.push(format!("cannot see {side}'s writers: {why}")),
                look => report.errors.extend(look?),
            }
        }
        Ok(())
    }

    /// Gives the messages of those whose two statements the new server prints differently, or cannot parse.
    async fn confirmed(&self, drifts: impl IntoIterator<Item = Drift>) -> Result<Vec<String>> {
        let printed = async |statement: &str| {
            let masked = Masked::new(statement);
            let select = format!(
                "SELECT name FROM (SELECT formatQuerySingleLineOrNull({}) AS name) WHERE name IS NOT NULL",
                literal(&masked.sql)
            );
            let printed = self.shared.destination.endpoint.names(&select).await;
            printed.map(|printed| Vec::from_iter(printed.iter().map(|it| masked.restore(it))))
        };
        let mut messages = Vec::new();
        for Drift { source, new, message } in drifts {
            let source = printed(&source).await?;
            if source.is_empty() || source != printed(&new).await? {
                messages.push(message);
            }
        }
        Ok(messages)
    }

    fn misfit(
        &self,
        name: &str,
        source: (&Object, &[&Column]),
        present: Option<(&Object, &[&Column])>,
    ) -> Option<String> {
        let database = &self.shared.destination.endpoint.database;
        if let Err(why) = Names::new("any", database, name, &names::candidate(name, &source.0.uuid, 0)) {
            return Some(format!(
                "{name} cannot be published ({why}). Rename it on the source, or pass --skip {name}"
            ));
        }
        let lines = differences(source, present?);
        (!lines.is_empty()).then(|| {
            format!(
                "{database}.{name} is defined otherwise (+) than on the source (-):\n  {}\n\
                 Give it the source's definition, or drop it if it is empty. After the import, `rebuild` can change it. \
                 The same ALTER of {} keeps what was copied. Or leave it as it is with --skip {name}",
                lines.join("\n  "),
                names::working(name)
            )
        })
    }

    /// The copy computes the further columns, and no comparison sees them. So what their defaults read must have its rows by then.
    fn early_lookup(
        &self,
        source: &[&Column],
        new: (&Object, &[&Column]),
        old: &Objects,
        present: &Objects,
    ) -> Option<String> {
        let (name, database) = (&new.0.name, &self.shared.destination.endpoint.database);
        let awaits_rows = |it: &Object| self.scope.fills(it.store(&present.own)) && old.has_rows(&it.name);
        let found = lookups(source, new, database, &present.own);
        let (column, table) =
            found.into_iter().find(|(_, table)| self.scope.fills(new.0) && awaits_rows(table))?;
        Some(format!(
            "{database}.{name} has the further column {}, whose default reads {}, which still lacks the source's rows. \
             Bring that table in first, as with `import {database}.{1} --finish`. Or drop the column, and add it after the import",
            column.name, table.name
        ))
    }

    /// Gives a refusal for each table whose rows the login may not all see, or whose new table is not one on all replicas.
    async fn unreadable(&mut self) -> Result<Vec<String>> {
        let (shards, destination) = (&self.shared.source.shards, self.shared.destination);
        let checked = each(&mut self.tables, async |table| {
            let checked = async {
                for (copy, source) in table.sources() {
                    let old = &shards[copy.shard].old;
                    Readable::open(&old.site, &old.name(&source.name)).await?;
                }
                if !table.live.is_empty() {
                    table.target = Some(destination.target(&table.live).await.map_err(|error| match error {
                        Refused(why) if !table.is_live() => Refused(format!(
                            "{} is empty on the new cluster, so drop it there, and the import creates it. As it is, it cannot be used: {why}",
                            table.name
                        )),
                        other => other,
                    })?);
                }
                shards::check_replication(table, shards.len())
            };
            match checked.await {
                Err(Refused(why)) => Ok(Some((table.name.clone(), why))),
                checked => checked.map(|()| None),
            }
        });
        let refusals = BTreeMap::from_iter(checked.await?.into_iter().flatten());
        self.tables.retain(|it| !refusals.contains_key(&it.name));
        Ok(refusals.into_values().collect())
    }

    /// Counts each table's expired rows, and gives a refusal for what only the new table would delete.
    async fn lost_history(&self, columns: &Columns) -> Result<Vec<String>> {
        let copies = self
            .tables
            .iter()
            .flat_map(|table| table.sources().map(move |(copy, source)| (table, copy, source)));
        let refusals = each(copies, async |(table, copy, source)| {
            let shard = &self.shared.source.shards[copy.shard];
            let _turn = shard.turn().await;
            match expiry::expired(&shard.old, source, columns.of(&table.source.name)).await {
                Err(Refused(why)) => Ok(vec![format!(
                    "cannot tell whether the TTLs of {} were materialized: {why}\nIf they were not, the new table deletes rows or values \
                     that the source keeps. Remove that cause, or pass --accept LostHistory",
                    table.name
                )]),
                expired => expired.map(|expired| {
                    table.report.borrow_mut().expired_rows += expired.rows;
                    expired.refusals
                }),
            }
        });
        let refusals = refusals.await?.concat();
        Ok(if self.accepted.contains(&Risk::LostHistory) { Vec::new() } else { refusals })
    }

    /// Compares the new tables that have rows. One that differs is refused, unless the user lets it be replaced.
    async fn occupied(&mut self, published: &BTreeSet<String>) -> Result<Vec<String>> {
        let new = &self.shared.destination.endpoint;
        self.fetched_by_pullers().await?;
        let mode = |table: &Table| match published.contains(&table.source_digest()) {
            _ if !table.is_live() => None,
            true => Some(Mode::CheckPublished),
            false => Some(Mode::Check),
        };
        let differing = self.pass(mode).await?;
        let mut refusals = Vec::new();
        for table in self.tables.iter_mut().filter(|it| it.is_live()) {
            let name = table.name.clone();
            if !differing.contains(&name) {
                table.report.get_mut().state = State::AlreadyThere;
            } else if self.scope.replaced.contains(&name) || table.published_in_part.is_some() {
                table.move_to(names::working(&name));
            } else {
                refusals.push(format!(
                    "{}.{name} has rows, and they are not those of the source. Keep them with --skip {name}, as for a ledger of migrations. \
                     Or pass --replace {name}, which retains the old table",
                    new.database
                ));
            }
        }
        Ok(refusals)
    }
}

/// ClickHouse Cloud has such engines, whose parts have no block numbers that tell what has changed.
fn shared_engine(objects: &[Object], side: &str) -> Option<String> {
    let table = objects.iter().find(|it| it.engine.starts_with("Shared"))?;
    Some(format!(
        "{} has the engine {} on {side}. An import supports no Shared engine, and so no ClickHouse Cloud. Use BACKUP and RESTORE instead",
        table.name, table.engine
    ))
}

/// A publication needs one name for the table on all replicas, and that of an inner table has its view's UUID.
fn other_inner_table(view: &str, present: &Objects) -> Option<String> {
    let uuids = present.everywhere().filter(|it| it.name == view && it.has_inner_table()).map(|it| &it.uuid);
    (BTreeSet::from_iter(uuids).len() > 1).then(|| {
        format!(
            "{view} was created separately on each new server, so its inner tables have different names. Drop it on all of them, and the import creates it. Or pass --skip {view}"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_engine_is_refused_by_its_name() {
        let mut table = Object::default();
        table.listed.engine = "SharedReplacingMergeTree".to_owned();
        assert!(
            shared_engine(&[table], "the source").unwrap().contains("SharedReplacingMergeTree on the source")
        );
    }
}
