//! The new database. It creates the schema and the working tables, gives these their names, and looks into the tables that they replace.

use super::endpoint::{Endpoint, Objects};
use super::lock::{ImportLock, kill};
use super::reach::Reached;
use super::report::{Report, State, TableReport};
use super::rules::names;
use super::rules::plan::{Creation, Sql};
use super::rules::writers::Inlets;
use super::shards::Pace;
use super::{Result, each_statement, quiet};
use crate::author::Error::Refused;
use crate::author::{Reach, Session};
use crate::loader::{Candidate, PLAIN_COLUMNS, Route, Target, setting_to_allow};
use publication_protocol::sql::quoting::identifier;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::rc::Rc;

pub(crate) struct Destination {
    pub(super) endpoint: Rc<Endpoint>,
    /// It has one server of each shard.
    pub(super) shards: Vec<Rc<Endpoint>>,
    pub(super) pace: Pace,
    /// It is a table that does not exist, and so describes only the servers.
    pub(super) servers: Target,
    pub(super) lock: ImportLock,
}

impl Destination {
    pub(crate) async fn connect(
        session: Session,
        servers: Target,
        database: &str,
        shard_urls: &[String],
        pace: Pace,
    ) -> Result<Self> {
        let reach = Reach {
            cluster: Some(servers.cluster.clone()),
            cluster_option: "--clickhouse-cluster",
            limits: pace.limits(),
            ..Reach::default()
        };
        let endpoint = Rc::new(Endpoint::connect(session, reach, database, "--url").await?);
        if !endpoint.has_database(&endpoint.all).await? {
            return Err(Refused(format!(
                "the new cluster has no database {database} on some server, or your login has no grant on it. Run CREATE DATABASE IF NOT EXISTS {}{}",
                identifier(database),
                servers.on_cluster()
            )));
        }
        let (reachable, mut shards) = (Reached::new(&endpoint, shard_urls, "--shard-url").await?, Vec::new());
        for replicas in endpoint.shards() {
            shards.push(reachable.one_of(replicas).await?);
        }
        Ok(Self { endpoint, shards, pace, servers, lock: ImportLock::new(database) })
    }

    pub(crate) fn cluster(&self) -> &str {
        &self.servers.cluster
    }

    /// Shows other runs that this one is alive, until it is dropped.
    pub(crate) async fn hold(&self) -> Infallible {
        self.lock.hold(&self.endpoint).await
    }

    /// Call it while [`Self::hold`] runs, and before anything is changed.
    pub(crate) async fn take_turn(&self, tell: &dyn Fn(&str)) -> Result<()> {
        self.lock.take(&self.shards, tell).await
    }

    /// Ends this run's queries, which would otherwise outlive the command.
    pub(crate) async fn stop(&self) {
        let own = self.lock.of_own();
        futures::future::join_all(self.shards.iter().map(|server| kill(server, &own))).await;
    }

    /// Makes working tables of an import's candidates again, apart from those that a publication may still take.
    /// It drops the slice tables of earlier runs.
    pub(crate) async fn take_back_candidates(&self, submitted: &BTreeSet<String>) -> Result<()> {
        let objects = self.endpoint.objects().await?;
        let batches = objects
            .everywhere()
            .map(|it| &it.name)
            .filter(|it| names::is_slice(it) || (names::is_batch(it) && !submitted.contains(*it)));
        each_statement(BTreeSet::from_iter(batches), async |batch| self.drop_table(batch).await).await?;
        // A replica that has swapped has its old table under that name.
        let is_swapped = |name: &str| {
            objects.everywhere().any(|it| it.name == name && names::of_candidate(name, &it.uuid).is_none())
        };
        let free = objects.everywhere().filter(|it| !submitted.contains(&it.name) && !is_swapped(&it.name));
        let free = BTreeSet::from_iter(
            free.filter_map(|it| Some((&it.name, names::of_candidate(&it.name, &it.uuid)?))),
        );
        let taken_back = each_statement(free, async |(candidate, table)| {
            objects.check_is_even(&self.endpoint.database, candidate)?;
            match objects.get(&names::working(table)) {
                Some(_) => self.drop_table(candidate).await,
                None => self.rename(candidate, &names::working(table)).await,
            }
        });
        taken_back.await.map(drop)
    }

    /// Drops the working tables of the database, or that of only this table.
    pub(crate) async fn cancel(&self, only: Option<&str>, report: &mut Report) -> Result<()> {
        let objects = self.endpoint.objects().await?;
        let mut tables =
            BTreeSet::from_iter(objects.everywhere().filter_map(|it| names::of_working(&it.name)));
        tables.retain(|it| only.is_none_or(|only| only == *it));
        each_statement(&tables, async |table| self.drop_table(&names::working(table)).await).await?;
        report.tables = tables
            .into_iter()
            .map(|it| TableReport { state: State::Dropped, ..TableReport::of(it) })
            .collect();
        Ok(())
    }

    /// Gives each old table that has rows on some server with an error, although it was replaced for being empty.
    /// The map leads from the name of an old table to that of its target.
    pub(crate) async fn late_rows(
        &self,
        old_tables: &BTreeMap<String, String>,
    ) -> Result<BTreeMap<String, String>> {
        let select = format!(
            "SELECT DISTINCT table AS name FROM (SELECT table FROM system.parts WHERE active AND rows > 0 AND {})",
            self.endpoint.among(old_tables.keys())
        );
        let with_rows = self.endpoint.names_anywhere(&select).await?;
        let errors = old_tables.iter().filter(|(old, _)| with_rows.contains(*old)).map(|(name, table)| {
            let (old, kept) = (self.servers.sibling(name), self.servers.sibling(&format!("{table}_late")));
            let on_cluster = self.servers.on_cluster();
            let error = format!(
                "{table} got rows on the new cluster just before it was published. They are only in its old table. \
                 Stop what writes there, keep the rows or drop them with one of these statements, and run the command again:\n  \
                 RENAME TABLE {old} TO {kept}{on_cluster}\n  DROP TABLE {old}{on_cluster}"
            );
            (name.clone(), error)
        });
        Ok(errors.collect())
    }

    /// Drops the old tables that are still empty, and that no write can still reach. Gives an error for each of the others.
    pub(crate) async fn drop_old_tables(&self, old_tables: &BTreeMap<String, String>) -> Result<Vec<String>> {
        let objects = self.endpoint.objects().await?;
        let names = BTreeSet::from_iter(objects.everywhere().map(|it| &it.name));
        let mut present = old_tables.clone();
        present.retain(|old, _| names.contains(old));
        let inlets =
            |tables: BTreeSet<String>| Inlets::of(objects.everywhere(), &self.endpoint.database, &tables);
        // Only an INSERT that began before the swap can still reach an old table. If none runs now, the next look is final.
        let writes = quiet::writes(&self.endpoint, &inlets(present.values().cloned().collect())).await?;
        let mut errors = self.late_rows(&present).await?;
        for (old, table) in present.iter().filter(|_| !writes.is_empty()) {
            let own = inlets(BTreeSet::from([table.clone()]));
            if let Some(write) =
                writes.iter().find(|write| own.objects.iter().any(|it| it.name == write.inlet))
            {
                let error = format!(
                    "{table} was published, but on the new cluster {}. That write may fail, or go to the old table {old}, which is kept. \
                     Stop what writes there, and run the command again",
                    write.what
                );
                errors.insert(old.clone(), error);
            }
        }
        each_statement(present.keys().filter(|old| !errors.contains_key(*old)), async |old| {
            self.drop_table(old).await
        })
        .await?;
        Ok(errors.into_values().collect())
    }

    pub(super) async fn target(&self, table: &str) -> Result<Target> {
        Target::read(self.endpoint.session(), Some(&self.servers.cluster), &self.endpoint.database, table)
            .await
    }

    pub(super) async fn create(&self, creation: &Creation) -> Result<()> {
        let Creation { name, sql, is_again } = creation;
        let (shown, on_cluster) = (self.servers.sibling(name), self.servers.on_cluster());
        if *is_again {
            let drop = match sql {
                Sql::Table { .. } => {
                    self.drop_table(&names::working(name)).await?;
                    format!("DROP TABLE IF EMPTY {shown}{on_cluster}")
                }
                _ => format!("DROP VIEW IF EXISTS {shown}{on_cluster}"),
            };
            // What depends on it finds its successor by the name.
            let settings = [("check_table_dependencies", "0"), ("max_table_size_to_drop", "0")];
            let dropped = self.endpoint.session().execute(&drop, &settings).await;
            dropped.map_err(|error| error.within(&format!("cannot drop {name} to create it again")))?;
        }
        let (created, statement) = match sql {
            Sql::Table { definition, uuid } => {
                let table = Candidate::new(self.endpoint.session(), &self.servers, &Route::Local, name)
                    .imported_as(uuid);
                (
                    table.create_as(definition, true).await,
                    &format!("CREATE TABLE {shown}{on_cluster} {definition}"),
                )
            }
            Sql::OnShards { statement, shards } => {
                let servers = self
                    .shards
                    .iter()
                    .filter(|it| it.shard_of(it.server().id).is_some_and(|it| shards.contains(&it)));
                let created =
                    each_statement(servers, async |server| execute_allowing(server, statement).await).await;
                (created.map(drop).map_err(|error| error.within(&format!("cannot create {name}"))), statement)
            }
            Sql::Statement(statement) | Sql::Refresh { statement, .. } => {
                let created = execute_allowing(&self.endpoint, statement).await;
                (created.map_err(|error| error.within(&format!("cannot create {name}"))), statement)
            }
        };
        created.map_err(|error| match error {
            Refused(why) => Refused(format!(
                "{why}\nRemove that cause or create it yourself, and run the command again. Or pass --skip {name}. The statement was:\n{statement}"
            )),
            passing => passing,
        })
    }

    /// Leaves a working table that is a true copy of the target, and otherwise creates one.
    pub(super) async fn prepare_working_table(
        &self,
        table: &str,
        target: &Target,
        objects: &Objects,
    ) -> Result<()> {
        let working = names::working(table);
        if objects.everywhere().any(|it| it.name == working) {
            objects.check_is_even(&self.endpoint.database, &working)?;
            if target.is_copied_by(self.endpoint.session(), &working).await? {
                return Ok(());
            }
            self.drop_table(&working).await?;
        }
        Candidate::new(self.endpoint.session(), target, &Route::Local, &working).create().await
    }

    pub(super) async fn rename(&self, from: &str, to: &str) -> Result<()> {
        let sql = format!(
            "RENAME TABLE {} TO {}{}",
            self.servers.sibling(from),
            self.servers.sibling(to),
            self.servers.on_cluster()
        );
        self.endpoint
            .session()
            .execute(&sql, &[])
            .await
            .map_err(|error| error.within(&format!("cannot rename {from}")))
    }

    pub(super) async fn drop_table(&self, table: &str) -> Result<()> {
        Candidate::new(self.endpoint.session(), &self.servers, &Route::Local, table).drop_table(table).await
    }
}

/// Runs a CREATE, with whatever settings the server demands for its types.
async fn execute_allowing(server: &Endpoint, statement: &str) -> Result<()> {
    let mut allowed = Vec::<String>::new();
    loop {
        // A DateTime without a time zone takes that of the session which creates it.
        let mut settings = [PLAIN_COLUMNS, &[("session_timezone", "")]].concat();
        settings.extend(allowed.iter().map(|it| (it.as_str(), "1")));
        let Err(error) = server.session().execute(statement, &settings).await else {
            return Ok(());
        };
        match setting_to_allow(&error).filter(|name| allowed.iter().all(|it| it != name)) {
            Some(name) => allowed.push(name.to_owned()),
            None => return Err(error),
        }
    }
}
