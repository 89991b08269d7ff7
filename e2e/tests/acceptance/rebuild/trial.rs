//! The rebuild of one table, beside others in the same database.

use super::bed::{LONG, USER};
use crate::stage::{SPACE, Stage, expect};
use futures::StreamExt;
use publication_e2e::kubernetes::Kind;
use publication_e2e::proxy::{Fault, Installed, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};
use uuid::Uuid;

/// One copies while the other switches. More would only poll for their turn to pause.
const AT_ONCE: usize = 2;
const ONLY_COMPARISON: &str = "clickhouse.dpone.dev/test-only-comparison";
pub const SMALL_THRESHOLDS: &str = "clickhouse.dpone.dev/test-small-thresholds";
const SETTINGS: &[(&str, &str)] = &[
    ("insert_deduplicate", "0"),
    ("async_insert", "0"),
    ("mutations_sync", "2"),
    ("do_not_merge_across_partitions_select_final", "1"),
];

#[derive(Clone, Copy, Debug)]
pub struct Table<'a> {
    pub columns: &'a str,
    /// Without `Replicated`, such as `ReplacingMergeTree(version)`.
    pub engine: &'a str,
    pub keys: &'a str,
}

#[derive(Clone)]
pub struct Trial<'a> {
    pub stage: &'a Stage,
    pub target: String,
    pub candidate: String,
    object: String,
}

impl<'a> Trial<'a> {
    pub fn new(stage: &'a Stage, name: &str) -> Self {
        // Tables and statements are found by this name, so it must not be part of another.
        let target = format!("the_{name}_table");
        let object = format!("{}-{}", stage.database, name.replace('_', "-"));
        Self { stage, candidate: format!("{target}__pub_new"), target, object }
    }

    pub async fn create(&self, old: Table<'_>, new: Table<'_>) -> Result<()> {
        self.create_beside("", old).await?;
        self.create_beside("__pub_new", new).await
    }

    /// A table with the target's name and this suffix.
    pub async fn create_beside(
        &self,
        suffix: &str,
        Table { columns, engine, keys }: Table<'_>,
    ) -> Result<()> {
        let engine =
            if self.stage.env.cluster.members.len() == 1 { engine.to_owned() } else { replicated(engine) };
        if self.stage.replicated {
            let (table, engine) = (format!("{}{suffix}", self.target), engine.split('(').next().unwrap());
            let definition = format!("({columns}) ENGINE = {engine} {keys}");
            return self.stage.env.cluster.create_table(&self.stage.database, &table, &definition).await;
        }
        let table = format!("{{table}}{suffix} UUID '{}'", Uuid::new_v4());
        self.sql_everywhere(&format!("CREATE TABLE {table} ({columns}) ENGINE = {engine} {keys}")).await
    }

    /// Not `ON CLUSTER`, because the other rebuilds wait for an idle DDL queue.
    pub async fn sql_everywhere(&self, statement: &str) -> Result<()> {
        for member in 0..self.stage.env.cluster.members.len() {
            self.sql_on(member, statement).await?;
        }
        Ok(())
    }

    /// `{table}` stands for the target, and `{db}` for its database.
    pub async fn sql_on(&self, member: usize, statement: &str) -> Result<String> {
        self.sql_with(member, statement, &[]).await
    }

    pub async fn sql_with(&self, member: usize, statement: &str, more: &[(&str, &str)]) -> Result<String> {
        let database = &self.stage.database;
        let statement =
            statement.replace("{table}", &format!("{database}.{}", self.target)).replace("{db}", database);
        self.stage.env.cluster.member(member)?.sql_with(&statement, &[SETTINGS, more].concat()).await
    }

    pub async fn sql(&self, statement: &str) -> Result<String> {
        self.sql_on(0, statement).await
    }

    /// Waits until each replica has fetched the parts of this table, if that is replicated.
    pub async fn sync(&self, table: &str) -> Result<()> {
        if self.stage.env.cluster.members.len() == 1 {
            return Ok(());
        }
        match self.sql_everywhere(&format!("SYSTEM SYNC REPLICA {table} LIGHTWEIGHT")).await {
            Err(Error::Sql { message, .. }) if message.contains("is not replicated") => Ok(()),
            synced => synced,
        }
    }

    /// The answer of each replica, once it has fetched the target's parts.
    pub async fn read_everywhere(&self, query: &str) -> Result<Vec<String>> {
        self.sync("{table}").await?;
        let mut answers = Vec::new();
        for member in 0..self.stage.env.cluster.members.len() {
            answers.push(self.sql_on(member, query).await?);
        }
        Ok(answers)
    }

    /// On every replica, `read` gives the rows that the query `wanted` gives, in any order.
    pub async fn has_rows(&self, read: &str, wanted: &str) -> Result<()> {
        let wanted = self.sql(wanted).await?;
        for (member, found) in self.read_everywhere(read).await?.iter().enumerate() {
            same_rows(member, found.lines(), wanted.lines())?;
        }
        Ok(())
    }

    /// The UUID and the definition of a table on each replica, without its name.
    pub async fn definitions(&self, table: &str) -> Result<Vec<String>> {
        let query = format!(
            "SELECT uuid, substring(create_table_query, position(create_table_query, '(')) \
             FROM system.tables WHERE database = '{{db}}' AND name = '{table}'"
        );
        let members = 0..self.stage.env.cluster.members.len();
        futures::future::try_join_all(members.map(|member| self.sql_on(member, &query))).await
    }

    /// The target has these [`Self::definitions`], and no staging table is left.
    pub async fn ends_as(&self, definitions: &[String]) -> Result<()> {
        expect("the target's definition", &self.definitions(&self.target).await?.as_slice(), &definitions)?;
        for member in 0..self.stage.env.cluster.members.len() {
            let mut staging = self.tables_on(member).await?;
            staging.retain(|name| name.starts_with(&self.candidate) && *name != self.candidate);
            expect("staging tables", &staging, &Vec::new())?;
        }
        Ok(())
    }

    async fn tables_on(&self, member: usize) -> Result<Vec<String>> {
        let query = format!(
            "SELECT name FROM system.tables WHERE database = '{{db}}' AND startsWith(name, '{}')",
            self.target
        );
        Ok(self.sql_on(member, &query).await?.lines().map(str::to_owned).collect())
    }

    /// Starts a rebuild with these further fields. It waits for [`Self::switch`].
    pub async fn start(&self, spec: Value) -> Result<()> {
        self.start_with_only(with_manual_cutover(spec)).await
    }

    /// Like [`Self::start`], but only the comparison of the two tables can notice a change.
    /// The case must call [`Stage::use_test_build`] first. [`is_of_test_build`] shows that it took effect.
    pub async fn start_in_test_build(&self, spec: Value) -> Result<()> {
        self.start_annotated(ONLY_COMPARISON, spec).await
    }

    /// Like [`Self::start`], with an annotation that only the test build obeys.
    pub async fn start_annotated(&self, annotation: &str, spec: Value) -> Result<()> {
        let mut object = self.manifest(with_manual_cutover(spec));
        object["metadata"]["annotations"] = json!({annotation: "true"});
        self.stage.env.apply(&object).await
    }

    pub async fn start_with_only(&self, spec: Value) -> Result<()> {
        self.stage.env.apply(&self.manifest(spec)).await
    }

    fn manifest(&self, mut spec: Value) -> Value {
        spec["target"] = json!(self.target);
        spec["candidate"] = json!(self.candidate);
        self.stage.rebuild_manifest(&self.object, &spec)
    }

    pub async fn change(&self, spec: Value) -> Result<()> {
        self.stage
            .env
            .control_plane
            .merge_patch(Kind::Rebuild, SPACE, &self.object, &json!({ "spec": spec }))
            .await
    }

    /// See [`Stage::wake_rebuild`].
    pub async fn wake(&self) -> Result<()> {
        self.stage.wake_rebuild(&self.object).await
    }

    /// The status, as soon as it passes the test or has any outcome.
    pub async fn wait(&self, what: &str, test: impl Fn(&Value) -> bool + Sync) -> Result<Value> {
        let found = |object: &Value| {
            let status = &object["status"];
            let is_current = status["observedGeneration"] == object["metadata"]["generation"];
            (status["outcome"].is_string() || is_current && test(status)).then(|| status.clone())
        };
        self.stage.env.control_plane.wait_for(Kind::Rebuild, SPACE, &self.object, LONG, what, found).await
    }

    /// Unlike [`Self::wait`], it waits while the rebuild is blocked, and fails if that ends without passing the test.
    pub async fn watch(&self, what: &str, mut test: impl FnMut(&Value) -> bool + Send) -> Result<Value> {
        let found = |object: &Value| {
            let status = &object["status"];
            if status["observedGeneration"] == object["metadata"]["generation"] && test(status) {
                return Some(Ok(status.clone()));
            }
            (status["phase"] == "Completed")
                .then(|| Err(Error::other(format!("ended before {what}"), status)))
        };
        self.stage.env.control_plane.wait_for(Kind::Rebuild, SPACE, &self.object, LONG, what, found).await?
    }

    pub async fn caught_up(&self) -> Result<Value> {
        self.wait("caught up", |status| status["phase"] == "CaughtUp").await
    }

    /// Returns once the operator has stopped looking at the tables.
    pub async fn suspend(&self) -> Result<()> {
        self.change(json!({"suspend": true})).await?;
        self.wait("suspended", |status| status["conditions"].to_string().contains("is suspended"))
            .await
            .map(drop)
    }

    pub async fn outcome(&self) -> Result<Value> {
        self.wait("an outcome", |_| false).await
    }

    /// Unlike [`Self::outcome`], it waits while the rebuild is blocked.
    pub async fn ending(&self) -> Result<Value> {
        self.stage.rebuild_status(&self.object, "its end", |status| status["phase"] == "Completed").await
    }

    /// Allows the switch, and waits for any outcome.
    pub async fn switch(&self) -> Result<Value> {
        self.change(json!({"cutover": "Automatic"})).await?;
        self.outcome().await
    }

    /// How a statement that copies a chunk begins, whether into the candidate or into a staging table.
    pub fn chunk_statement(&self) -> String {
        format!("INSERT INTO `{}`.`{}", self.stage.database, self.candidate)
    }

    /// Holds the answer to the `nth` chunk from now on.
    pub fn hold_chunk(&self, nth: usize) -> Result<Installed> {
        let rule = Rule::new(Fault::HoldAnswer).kind(StatementKind::Insert);
        self.stage.env.rule(rule.containing(&self.candidate).containing("'too late'").nth(nth))
    }

    /// Waits until the chunk is held. Gives the status instead if the copy ends before that.
    pub async fn copied_until(&self, held: &Installed) -> Result<Option<Value>> {
        tokio::select! {
            status = self.caught_up() => status.map(Some),
            reached = held.reached(1, LONG * 2) => reached.map(|()| None),
        }
    }

    /// Deletes the object, if there is one, and waits until it is gone.
    pub async fn cancel(&self) -> Result<()> {
        let plane = &self.stage.env.control_plane;
        if plane.object(Kind::Rebuild, SPACE, &self.object).await?.is_some() {
            plane.delete(Kind::Rebuild, SPACE, &self.object).await?;
            plane.wait_gone(Kind::Rebuild, SPACE, &self.object, LONG).await?;
        }
        Ok(())
    }

    /// Removes the object and the tables, which would slow down later trials.
    pub async fn remove(&self) -> Result<()> {
        self.cancel().await?;
        for member in 0..self.stage.env.cluster.members.len() {
            for table in self.tables_on(member).await? {
                self.sql_on(member, &format!("DROP TABLE IF EXISTS {{db}}.`{table}`")).await?;
            }
        }
        Ok(())
    }
}

fn with_manual_cutover(mut spec: Value) -> Value {
    // The test's own inserts have the old columns.
    let accepted = spec["accept"].as_array().cloned().unwrap_or_default();
    spec["accept"] = accepted.into_iter().chain([json!("ChangedColumns")]).collect();
    spec["cutover"] = json!("Manual");
    spec
}

/// The operator has obeyed [`Trial::start_in_test_build`], which a release binary does not.
pub fn is_of_test_build(status: &Value) -> Result<()> {
    warns_of(status, &["test build"])
}

/// The replicated form of an engine, with a Keeper path of the table's own.
pub fn replicated(engine: &str) -> String {
    let keeper = "'/clickhouse/tables/{uuid}/{shard}', '{replica}'";
    match engine.split_once('(') {
        Some((family, arguments)) => format!("Replicated{family}({keeper}, {arguments}"),
        None => format!("Replicated{engine}({keeper})"),
    }
}

/// Replaces the settings of the `rebuildUser`. `NONE` removes them.
pub async fn set_profile(s: &Stage, settings: &str) -> Result<()> {
    s.env.cluster.sql_everywhere(&format!("ALTER USER {USER} SETTINGS {settings}")).await
}

pub fn has_outcome(status: &Value, allowed: &[&str]) -> Result<()> {
    if allowed.iter().any(|outcome| status["outcome"] == *outcome) {
        return Ok(());
    }
    let found = format!("found {} with the error {}", status["outcome"], status["error"]);
    Err(Error::other(format!("expected {}", allowed.join(" or ")), found))
}

pub fn error_names(status: &Value, word: &str) -> bool {
    ["message", "remedy"]
        .iter()
        .filter_map(|field| status["error"][field].as_str())
        .chain(status["errorDetails"].as_str())
        .any(|text| text.contains(word))
}

pub fn stops_with(status: &Value, outcome: &str, words: &str) -> Result<()> {
    has_outcome(status, &[outcome])?;
    expect(&format!("{words:?} in {}", status["error"]), &error_names(status, words), &true)
}

/// The warnings of the status have all these words.
pub fn warns_of(status: &Value, words: &[&str]) -> Result<()> {
    let warnings = status["warnings"].to_string();
    let missing = Vec::from_iter(words.iter().filter(|it| !warnings.contains(**it)));
    expect(&format!("the words that the warnings {warnings} lack"), &missing, &Vec::new())
}

/// Compares rows in any order, and shows the first that differ.
pub fn same_rows<T: Ord + std::fmt::Debug>(
    member: usize,
    found: impl Iterator<Item = T>,
    wanted: impl Iterator<Item = T>,
) -> Result<()> {
    let mut surplus = std::collections::BTreeMap::<T, i64>::new();
    found.for_each(|row| *surplus.entry(row).or_default() += 1);
    wanted.for_each(|row| *surplus.entry(row).or_default() -= 1);
    surplus.retain(|_, count| *count != 0);
    if surplus.is_empty() {
        return Ok(());
    }
    let shown: Vec<String> =
        surplus.iter().take(8).map(|(row, count)| format!("{count:+} {row:?}")).collect();
    let what = format!("{} wrong rows on member {member} (+ surplus, - missing)", surplus.len());
    Err(Error::other(what, format!("\n{}", shown.join("\n"))))
}

/// Plays several named trials at a time. Prints each failure at once, and goes on.
pub async fn play_all<T>(
    s: &Stage,
    inputs: impl Iterator<Item = (String, T)>,
    play: impl AsyncFn(&Trial, T) -> Result<()>,
) -> Result<()> {
    let play = &play;
    let trials = inputs.map(|(name, input)| async move {
        let trial = Trial::new(s, &name);
        let report = |error: &Error| eprintln!("\nFAILED {name}: {error}");
        let played = play(&trial, input).await.inspect_err(report);
        let removed = trial.remove().await.inspect_err(report);
        played.and(removed).map_err(|_| name)
    });
    let results: Vec<_> = futures::stream::iter(trials).buffer_unordered(AT_ONCE).collect().await;
    let count = results.len();
    if count == 0 {
        return Err(Error::other("rebuilds", "the selection matches none"));
    }
    let failed: Vec<String> = results.into_iter().filter_map(Result::err).collect();
    expect(&format!("the failures among {count} rebuilds"), &failed, &Vec::new())
}

/// Like [`play_all`], for those of the trials that [`is_selected`] names.
pub async fn play_selected<T>(
    s: &Stage,
    inputs: impl IntoIterator<Item = (&'static str, T)>,
    play: impl AsyncFn(&Trial, T) -> Result<()>,
) -> Result<()> {
    let selected = inputs.into_iter().filter(|(name, _)| is_selected(name));
    play_all(s, selected.map(|(name, input)| (name.to_owned(), input)), play).await
}

/// `REBUILD_ONLY=TEXT` selects the trials that have this text in their name.
pub fn is_selected(name: &str) -> bool {
    name.contains(&std::env::var("REBUILD_ONLY").unwrap_or_default())
}
