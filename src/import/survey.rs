//! Finds, without changing anything, what an import would do and whatever would make it fail.

use super::endpoint::Objects;
use super::report::{Report, State};
use super::rules::drift::Drift;
use super::rules::fit::{Column, differences, lookups};
use super::rules::names;
use super::rules::object::Object;
use super::rules::risk::Risk;
use super::rules::schema::{Creation, Schema};
use super::rules::writers::{how_to_stop, inlets};
use super::table::{Mode, Table};
use super::{Import, Result, each, expiry, policies, quiet, settings};
use crate::author::Error::Refused;
use crate::diff::Readable;
use crate::presentation::text::size;
use publication_protocol::rebuild::candidate::redesign::deduplication::PLAIN_WINDOW;
use publication_protocol::sql::lexer::has_name;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::secrets::Masked;
use publication_protocol::types::identity::Names;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The merges of the new parts need room too.
const ROOM_FACTOR: f64 = 1.2;

impl Import<'_> {
    /// Gives the report an error for each refusal. `published` are the digests of the sources from which tables were published.
    pub(crate) async fn survey(&mut self, published: &BTreeSet<String>, report: &mut Report) -> Result<()> {
        let (source, new) = (&self.shared.source, &self.shared.destination.endpoint);
        let (old, present) = (source.endpoint.objects().await?, new.objects().await?);
        let mut objects = old.own.clone();
        if self.scope.table.is_none() {
            source.endpoint.site.check_sees_all_of(&source.endpoint.database).await?;
            objects.extend(source.detached(&old).await?);
        }
        let columns = [source.endpoint.columns().await?, new.columns().await?];
        let schema = self.schema(&objects, &columns[0], &present).await?;
        let plan = schema.plan(&self.scope);
        let is_moved =
            |it: &&Object| self.scope.includes(it) || plan.by_hand.iter().any(|left| left.name == it.name);
        let moved = Vec::from_iter(objects.iter().filter(is_moved));
        report
            .errors
            .extend(schema.other_meanings(&moved, &settings::differences(&source.endpoint, new).await?));
        if !self.accepted.contains(&Risk::ChangedColumns) {
            let defaults = plan.copied.iter().flat_map(|it| schema.other_defaults(&it.name, &columns[1]));
            report.errors.extend(self.confirmed(defaults).await?);
        }
        if !self.accepted.contains(&Risk::ExposedRows) {
            report.errors.extend(policies::missing(&source.endpoint, new, &moved).await?);
        }
        report.errors.extend(plan.refusals);
        report.errors.extend(self.confirmed(plan.redefined).await?);
        report.errors.extend(source.separate_copies(&old, &self.scope).await?);
        report.warnings.extend(source.warning().into_iter().chain(plan.warnings));
        report.by_hand = plan.by_hand;
        for creation in &plan.creations {
            present.check_is_even(&new.database, creation.name())?;
        }
        for object in plan.copied {
            present.check_is_even(&new.database, &object.name)?;
            let [own, other] = columns
                .each_ref()
                .map(|all| Vec::from_iter(all.iter().filter(|it| it.table == object.name && it.is_stored())));
            let new_table = present.get(&object.name).map(|it| (it, &other[..]));
            match self
                .misfit((&object, &own), new_table)
                .or_else(|| self.early_lookup(&own, new_table?, &old, &present))
            {
                Some(why) => report.errors.push(why),
                None => {
                    let has_rows =
                        present.everywhere().any(|it| it.name == object.name && it.stored_rows > 0);
                    let copy = if has_rows { object.name.clone() } else { names::working(&object.name) };
                    self.tables.push(Table::new(
                        object,
                        own.iter().map(|it| it.name.clone()).collect(),
                        copy,
                    ));
                }
            }
        }
        // This also shows whether the logins may see what `--finish` has to wait for.
        let looks = [
            ("the source", quiet::pending(&source.endpoint, &self.names()).await),
            ("the new cluster", quiet::writes(new, &[]).await),
        ];
        for (side, look) in looks {
            match look {
                Err(Refused(why)) => report.errors.push(format!("cannot see {side}'s writers: {why}")),
                look => drop(look?),
            }
        }
        let writers =
            inlets(&old.own, &source.endpoint.database, &self.names()).into_iter().filter_map(how_to_stop);
        report.warnings.extend(writers.map(|it| format!("{it} when you stop the writers")));
        report.errors.extend(self.unreadable(&present).await?);
        report.errors.extend(self.lost_history(&columns[0]).await?);
        report.errors.extend(self.occupied(published).await?);
        report.errors.extend(self.lack_of_room(&present, &plan.creations).await?);
        let left = present.own.iter().filter_map(|it| names::of_working(&it.name));
        let left = left.filter(|name| {
            self.scope.table.is_none() && self.tables.iter().all(|it| it.name() != name || it.is_live())
        });
        report.warnings.extend(left.filter(|_| report.errors.is_empty()).map(|name| {
            format!(
                "{} is left from an earlier run. `import {}.{name} --cancel` drops it",
                names::working(name),
                new.database
            )
        }));
        (self.surveyed, self.creations) = (old.own, plan.creations);
        Ok(())
    }

    async fn schema<'s>(
        &'s self,
        objects: &'s [Object],
        columns: &'s [Column],
        present: &'s Objects,
    ) -> Result<Schema<'s>> {
        let (source, destination) = (&self.shared.source, self.shared.destination);
        let window = format!(
            "SELECT value AS name FROM (SELECT value FROM system.merge_tree_settings WHERE name = '{PLAIN_WINDOW}')"
        );
        Ok(Schema {
            objects,
            columns,
            table_functions: source.endpoint.names("SELECT name FROM system.table_functions").await?,
            usual_window: source.endpoint.names(&window).await?.pop_first().unwrap_or_else(|| "0".to_owned()),
            old_database: &source.endpoint.database,
            database: &destination.endpoint.database,
            present: &present.own,
            on_cluster: destination.servers.on_cluster(),
            replicates: destination.servers.replicates_new_tables(destination.endpoint.session()).await,
            in_replicated_database: destination.servers.in_replicated_database,
            address: &source.address,
            user: source.endpoint.session().user(),
        })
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
        source: (&Object, &[&Column]),
        present: Option<(&Object, &[&Column])>,
    ) -> Option<String> {
        let (name, database) = (&source.0.name, &self.shared.destination.endpoint.database);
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
                 The same ALTER of {} keeps what was copied",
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
        let awaits_rows =
            |it: &Object| self.scope.fills(it) && old.get(&it.name).is_some_and(|own| own.stored_rows > 0);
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
    async fn unreadable(&mut self, present: &Objects) -> Result<Vec<String>> {
        let (source, destination) = (&self.shared.source.endpoint, self.shared.destination);
        let checked = each(&mut self.tables, async |table| {
            let checked = async {
                Readable::open(&source.site, &source.name(table.name())).await?;
                if present.get(table.name()).is_some() {
                    table.target = Some(destination.target(table.name()).await.map_err(|error| match error {
                        Refused(why) if !table.is_live() => Refused(format!(
                            "{} is empty on the new cluster, so drop it there, and the import creates it. As it is, it cannot be used: {why}",
                            table.name()
                        )),
                        other => other,
                    })?);
                }
                Ok(())
            };
            match checked.await {
                Err(Refused(why)) => Ok(Some((table.name().clone(), why))),
                checked => checked.map(|()| None),
            }
        });
        let refusals = BTreeMap::from_iter(checked.await?.into_iter().flatten());
        self.tables.retain(|it| !refusals.contains_key(it.name()));
        Ok(refusals.into_values().collect())
    }

    /// Counts each table's expired rows, and gives a refusal for what only the new table would delete.
    async fn lost_history(&mut self, columns: &[Column]) -> Result<Vec<String>> {
        let source = &self.shared.source.endpoint;
        let refusals = each(&mut self.tables, async |table| {
            let own = Vec::from_iter(columns.iter().filter(|it| it.table == *table.name()));
            match expiry::expired(source, &table.source, &own).await {
                Err(Refused(why)) => Ok(vec![format!(
                    "cannot tell whether the TTLs of {} were materialized: {why}\nIf they were not, the new table deletes rows or values \
                     that the source keeps. Remove that cause, or pass --accept LostHistory",
                    table.name()
                )]),
                expired => expired.map(|expired| {
                    table.report.expired_rows = expired.rows;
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
        new.fetched(&new.own, self.tables.iter().map(|it| &it.copy), Duration::MAX).await?;
        let mode = |table: &Table| match published.contains(&table.source_digest()) {
            _ if !table.is_live() => None,
            true => Some(Mode::CheckPublished),
            false => Some(Mode::Check),
        };
        let differing = self.pass(mode).await?;
        let mut refusals = Vec::new();
        for table in self.tables.iter_mut().filter(|it| it.is_live()) {
            let name = table.name().clone();
            if !differing.contains(&name) {
                table.report.state = State::AlreadyThere;
            } else if self.scope.replaced.contains(&name) {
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

    async fn lack_of_room(&self, present: &Objects, creations: &[Creation]) -> Result<Vec<String>> {
        #[derive(Deserialize)]
        struct Policy {
            name: String,
            free_bytes: f64,
        }
        let select = "SELECT policy_name AS name, sum(toFloat64(unreserved_space)) AS free_bytes \
             FROM (SELECT DISTINCT policy_name, arrayJoin(disks) AS disk FROM system.storage_policies) AS policies \
             JOIN (SELECT name AS disk, unreserved_space FROM system.disks) AS disks USING (disk) GROUP BY policy_name";
        let new = &self.shared.destination.endpoint;
        let servers = new
            .all
            .ask::<Policy>(select)
            .await
            .map_err(|error| error.within("cannot read the new servers' disks"))?;
        let (mut needed, mut refusals) = (BTreeMap::<&str, u64>::new(), BTreeSet::new());
        for Table { source, copy, .. } in self.tables.iter().filter(|it| !it.is_live()) {
            let names_policy = ["storage_policy", "disk"].iter().any(|it| has_name(&source.engine_full, it));
            let policy = present
                .get(&source.name)
                .or(names_policy.then_some(source))
                .map_or("default", |it| &it.storage_policy);
            let is_created = creations.iter().any(|it| it.name() == source.name);
            if is_created && servers.values().any(|all| all.iter().all(|it| it.name != policy)) {
                let name = &source.name;
                refusals.insert(format!(
                    "{name} has the storage policy or disk {policy}, which the new servers lack. Create the table there yourself, with one that they have"
                ));
            }
            *needed.entry(policy).or_default() +=
                source.stored_bytes.saturating_sub(present.get(copy).map_or(0, |it| it.stored_bytes));
        }
        for (server, Policy { name, free_bytes }) in
            servers.iter().flat_map(|(id, all)| all.iter().map(move |it| (*id, it)))
        {
            let bytes = needed.get(name.as_str()).map_or(0.0, |it| *it as f64 * ROOM_FACTOR);
            if bytes > *free_bytes {
                refusals.insert(format!(
                    "the import needs {} on the disks of the storage policy {name}, but {} has {} free. Enlarge them, or leave tables out with --skip",
                    size(bytes as i64),
                    new.address_of(server),
                    size(*free_bytes as i64)
                ));
            }
        }
        Ok(refusals.into_iter().collect())
    }
}
