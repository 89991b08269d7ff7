//! The steps from which each feature is made: create a table, load a candidate, ask the operator, and read every replica.

use super::objects::{Kind, NAME_PREFIX, Object, Objects};
use super::rules::feature::Feature;
use super::rules::rows::{Load, MARK, OLD, Placed, Row, SHARDING_KEY};
use super::rules::status::Status;
use super::rules::verdict::{Difference, Step, Verdict};
use super::servers::Servers;
use crate::loader::{Candidate, Design, Field, Query, Route, Target};
use crate::wait::Wait;
use publication_protocol::sql::quoting::literal;
use publication_protocol::types::identity::CANDIDATE_INFIX;
use serde_json::{Value, json};
use std::cell::OnceCell;
use std::time::{Duration, Instant};

pub(super) const POLL_MS: u64 = 200;
/// The operator writes a first status within this time, if it runs.
const FIRST_STATUS: Duration = Duration::from_secs(60);
/// A replica fetches an inserted row within this time.
const REPLICATION: Duration = Duration::from_secs(30);

/// A MergeTree with the key `id`. The loader makes it replicated as the cluster needs.
pub(super) const USUAL: Design<'_> =
    Design { order_by: Some("id"), partition_by: None, engine: None, sharding_key: None };

/// What all features of a run share.
pub(crate) struct Bench {
    pub servers: Servers,
    pub objects: Objects,
    /// The operator has this long for each publication or rebuild.
    pub timeout: Duration,
    /// Why no further feature is tried. Only a wait ends by it, because a CREATE that was cut off could arrive after the DROP.
    pub halted: OnceCell<&'static str>,
}

impl Bench {
    pub(super) fn goes_on(&self) -> Step {
        self.halted.get().map_or(Ok(()), |why| Err(Verdict::unknown(*why)))
    }

    pub(super) async fn pause(&self) -> Step {
        Wait::every_ms(POLL_MS).pause().await;
        self.goes_on()
    }
}

pub(super) struct Trial<'a> {
    pub bench: &'a Bench,
    pub servers: &'a Servers,
    pub feature: Feature,
    pub target: String,
    /// It gets the id of a publication that has succeeded, whose receipt has the operator's version.
    pub operation: &'a OnceCell<String>,
}

impl Trial<'_> {
    pub(super) fn placed(&self, load: &Load) -> Placed {
        Placed::by_key(&self.servers.all, load.rows())
    }

    pub(super) async fn read(&self, table: &str) -> Step<Target> {
        let Servers { session, cluster, database, .. } = self.servers;
        Ok(Target::read(session, Some(cluster), database, table).await?)
    }

    /// Defines a table that does not exist, as `publish --order-by` does.
    pub(super) async fn designed(&self, table: &str, design: Design<'_>) -> Step<Target> {
        let mut target = self.read(table).await?;
        if !target.is_missing() {
            return Err(Verdict::unknown(format!("{table} exists already")));
        }
        let fields = ["id", MARK].map(|name| Field { name: name.to_owned(), r#type: "UInt64".to_owned() });
        design.apply(&self.servers.session, &mut target, &fields).await?;
        Ok(target)
    }

    pub(super) async fn create(&self, table: &str, design: Design<'_>) -> Step {
        let target = self.designed(table, design).await?;
        Ok(Candidate::new(&self.servers.session, &target, &Route::Local, table).create().await?)
    }

    /// Each server gets a part of its shard's rows.
    pub(super) async fn insert(&self, table: &str, rows: &Placed) -> Step {
        for server in &self.servers.all {
            self.servers.insert(server, table, &rows.share(server, &self.servers.all)).await?;
        }
        Ok(())
    }

    /// Creates a table that has the old rows on every replica.
    pub(super) async fn live(&self, table: &str, design: Design<'_>) -> Step {
        self.create(table, design).await?;
        self.insert(table, &self.placed(&OLD)).await?;
        self.gets(table, &self.placed(&OLD)).await
    }

    /// Creates and loads a candidate as `publish --query` does, and gives the fields of its publication.
    pub(super) async fn load(&self, target: &Target, table: &str, infix: &str, load: &Load) -> Step<Value> {
        let (session, name) = (&self.servers.session, fresh_name(table, infix));
        let route = Route::find(session, target, None, Some(SHARDING_KEY)).await?;
        let query = Query::check(session, target, &load.query()).await?;
        let candidate = Candidate::new(session, target, &route, &name);
        candidate.create().await?;
        candidate.load(&query, None, true).await?;
        let rows = json!({"exact": load.count(), "allowEmptyShards": true});
        Ok(json!({"database": self.servers.database, "target": table, "candidate": name, "rows": rows}))
    }

    /// The same for the whole of a table that exists.
    pub(super) async fn candidate(&self, table: &str, load: &Load) -> Step<Value> {
        self.load(&self.read(table).await?, table, CANDIDATE_INFIX, load).await
    }

    /// The cleanup drops a retained table itself. It must outlast the feature, so that the operator is not dropping it just then.
    pub(super) fn retention(&self) -> Value {
        json!({"seconds": self.bench.timeout.as_secs() * 4})
    }

    /// Without `retain`, the old table is dropped, whatever the platform's default is.
    pub(super) async fn submit(&self, kind: Kind, mut spec: Value) -> Step<Object> {
        self.bench.goes_on()?;
        if spec["retain"].is_null() {
            spec["retain"] = json!({"seconds": 0});
        }
        let name = format!("{NAME_PREFIX}{}-{:08x}", self.feature, rand::random::<u32>());
        self.bench.objects.create(kind, &name, spec).await
    }

    /// Waits until the object has ended, its status is as `wanted`, or its time is up.
    pub(super) async fn follow(&self, object: &Object, wanted: impl Fn(&Status) -> bool) -> Step<Status> {
        let (begun, timeout) = (Instant::now(), self.bench.timeout);
        loop {
            match object.status().await? {
                Some(status) if status.has_ended() || wanted(&status) || begun.elapsed() > timeout => {
                    return Ok(status);
                }
                None if begun.elapsed() > FIRST_STATUS.min(timeout) => {
                    self.bench
                        .halted
                        .get_or_init(|| "the operator is stopped or busy, or does not watch this namespace");
                }
                _ => {}
            }
            self.bench.pause().await?;
        }
    }

    /// Publishes the target. `Succeeded` promises the rows on every replica, so they are read only once.
    pub(super) async fn publish(&self, spec: Value, rows: &Placed) -> Step<Status> {
        let status = self.follow(&self.submit(Kind::ClusterPublication, spec).await?, |_| false).await?;
        both(status.succeeded(), self.has(&self.target, rows)).await?;
        if let Some(operation) = &status.operation_id {
            self.operation.get_or_init(|| operation.clone());
        }
        Ok(status)
    }

    /// Fails unless every replica has exactly the rows of its shard.
    pub(super) async fn has(&self, table: &str, rows: &Placed) -> Step {
        self.gives(table, &self.servers.table(table), rows).await
    }

    /// The same for a query over the table.
    pub(super) async fn gives(&self, table: &str, source: &str, rows: &Placed) -> Step {
        match self.servers.ask::<Row>("(id, certify_value)", source).await {
            Ok(each) => Verdict::unless_any(
                each.iter().filter_map(|(server, found)| rows.compare(table, server, found)).collect(),
            ),
            Err(error) => {
                // If some server lacks the table, that says more than the error.
                self.is_defined(table, "name", table).await?;
                Err(error.into())
            }
        }
    }

    /// Waits until every replica has the rows of its shard, some of which were just inserted on another.
    pub(super) async fn gets(&self, table: &str, rows: &Placed) -> Step {
        self.soon(async || self.has(table, rows).await).await
    }

    pub(super) async fn soon(&self, holds: impl AsyncFn() -> Step) -> Step {
        let begun = Instant::now();
        loop {
            match holds().await {
                Err(Verdict::Failed { .. }) if begun.elapsed() < REPLICATION => self.bench.pause().await?,
                judged => return judged,
            }
        }
    }

    /// Fails unless this column of `system.tables` has this value on every server.
    pub(super) async fn is_defined(&self, table: &str, column: &str, value: &str) -> Step {
        let each = self.servers.ask_tables::<String>(column, &format!("name = {}", literal(table))).await?;
        let differences =
            each.into_iter().filter(|(_, found)| *found != [value]).map(|(server, mut found)| Difference {
                server: Some(server.address.clone()),
                expected: format!("the {column} {value}"),
                found: found.pop().unwrap_or_else(|| format!("no table {table}")),
            });
        Verdict::unless_any(differences.collect())
    }
}

pub(super) fn fresh_name(table: &str, infix: &str) -> String {
    format!("{table}{infix}{:016x}", rand::random::<u64>())
}

/// Passes if both the operator's status and the servers are as expected. A failure has the differences of both.
pub(super) async fn both(status: Step, servers: impl Future<Output = Step>) -> Step {
    match status {
        Ok(()) => servers.await,
        Err(Verdict::Failed { mut differences }) => {
            if let Err(Verdict::Failed { differences: more }) = servers.await {
                differences.extend(more);
            }
            Err(Verdict::Failed { differences })
        }
        Err(other) => Err(other),
    }
}
