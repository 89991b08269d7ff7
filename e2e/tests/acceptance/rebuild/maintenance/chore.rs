//! The everyday statements of an administrator.

use super::tables::{Definition, Engine, Shape, Tables, Variant};
use crate::rebuild::bed::USER;
use crate::rebuild::trial::Trial;
use crate::stage::SOON;
use Verb::*;
use publication_e2e::cluster::Lane;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Error, Result};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Verb {
    ReattachPartition,
    ReattachPart,
    AttachFrom,
    ReplacePartition,
    DropPartition,
    DropPart,
    Truncate,
    Update,
    LightweightUpdate,
    Delete,
    LightweightDelete,
    DeleteByPatch,
    Optimize,
    OptimizePartition,
    OptimizeFinal,
    Deduplicate,
    DeduplicateBy,
    Cleanup,
    RowPolicy,
    Insert,
}

/// A verb that few tables allow, or that is hard to notice, is listed more than once.
pub const ON_THE_SOURCE: &[Verb] = &[
    ReattachPartition,
    ReattachPart,
    AttachFrom,
    ReplacePartition,
    DropPartition,
    DropPart,
    DropPart,
    Truncate,
    Update,
    LightweightUpdate,
    LightweightUpdate,
    LightweightUpdate,
    Delete,
    LightweightDelete,
    DeleteByPatch,
    DeleteByPatch,
    Optimize,
    OptimizePartition,
    OptimizeFinal,
    Deduplicate,
    DeduplicateBy,
    Cleanup,
    Cleanup,
    Cleanup,
    Cleanup,
    RowPolicy,
    RowPolicy,
];
pub const ON_THE_CANDIDATE: &[Verb] = &[
    Insert,
    Insert,
    Update,
    LightweightUpdate,
    Delete,
    LightweightDelete,
    DropPart,
    DropPartition,
    Truncate,
];

const SUPPORT_IS_DISABLED: i32 = 344;
const PATCHES: &str = "SETTINGS allow_experimental_lightweight_update = 1";

#[derive(Clone, Copy, Debug)]
pub struct Chore {
    pub verb: Verb,
    pub on_candidate: bool,
    /// It chooses the server, the part and the rows.
    pub pick: u64,
}

impl Chore {
    pub fn is_possible(&self, tables: &Tables, lane: Lane) -> bool {
        let engine = self.definition(tables).engine;
        // Of a backfill's merging candidate, only the sums are compared.
        let is_compared = !(self.on_candidate && tables.variant == Variant::Backfill && engine.replaces());
        // No view follows such a change, so the backfill may have the rows from before it or from after it.
        let has_two_results = !tables.has_compared_source()
            && (self.removes_ids() || matches!(self.verb, Update | LightweightUpdate));
        // The rebalance rightly fails if a key has lost a cancelling row, or has it after a later state.
        let breaks_keys = tables.shape == Shape::SplitKey
            && (self.removes_ids() || matches!(self.verb, ReattachPart | ReattachPartition));
        is_compared
            && !breaks_keys
            && !has_two_results
            && match self.verb {
                LightweightUpdate | DeleteByPatch => {
                    tables.has_block_columns && !engine.sums() && lane != Lane::V24_8
                }
                Cleanup => engine == Engine::WithTombstones,
                _ => true,
            }
    }

    pub fn removes_ids(&self) -> bool {
        let removing =
            [ReplacePartition, DropPartition, DropPart, Truncate, Delete, LightweightDelete, DeleteByPatch];
        !self.on_candidate && removing.contains(&self.verb)
    }

    fn definition<'a>(&self, tables: &'a Tables) -> &'a Definition {
        if self.on_candidate { &tables.new } else { &tables.old }
    }

    /// Runs the statement. What it detaches or hides stays so until [`Begun::finish`].
    pub async fn begin<'a>(self, trial: &'a Trial<'a>, tables: &'a Tables) -> Result<Begun<'a>> {
        let suffix = if self.on_candidate { "__pub_new" } else { tables.source_suffix() };
        let mut begun = Begun {
            trial,
            chore: self,
            definition: self.definition(tables),
            member: self.pick as usize % trial.stage.env.cluster.members.len(),
            table: format!("{{table}}{suffix}"),
            detached: None,
        };
        begun.run().await?;
        Ok(begun)
    }
}

pub struct Begun<'a> {
    trial: &'a Trial<'a>,
    chore: Chore,
    definition: &'a Definition,
    member: usize,
    table: String,
    detached: Option<String>,
}

impl Begun<'_> {
    async fn run(&mut self) -> Result<()> {
        let (table, Chore { verb, pick, .. }) = (&self.table, self.chore);
        let engine = self.definition.engine;
        let rows = format!("id % 5 = {}", pick % 5);
        let foreign_rows = engine.rows(&Vec::from_iter((0..12).map(|at| ((pick + 1000) * 1000 + at, 1, 1))));
        let statement = match verb {
            ReattachPart => {
                self.detached = self.remove_part("DETACH").await?;
                return Ok(());
            }
            DropPart => return self.remove_part("DROP").await.map(drop),
            RowPolicy => {
                let policy =
                    format!("CREATE ROW POLICY hiding ON {table} USING id % 2 = {} TO {USER}", pick % 2);
                return self.trial.sql_everywhere(&policy).await;
            }
            ReattachPartition | DropPartition | OptimizePartition | AttachFrom | ReplacePartition => {
                let Some(id) = self.choose("partition_id").await? else { return Ok(()) };
                let partition = format!("PARTITION ID '{id}'");
                match verb {
                    ReattachPartition => {
                        format!("ALTER TABLE {table} DETACH {}", self.detached.insert(partition))
                    }
                    DropPartition => format!("ALTER TABLE {table} DROP {partition}"),
                    OptimizePartition => format!("OPTIMIZE TABLE {table} {partition} FINAL"),
                    AttachFrom => format!(
                        "ALTER TABLE {table} ATTACH {partition} FROM {}",
                        self.spare(&foreign_rows).await?
                    ),
                    _ => {
                        let corrected = format!("SELECT * REPLACE (amount + 100 AS amount) FROM {table}");
                        let merged = if engine == Engine::Plain { "" } else { " FINAL" };
                        format!(
                            "ALTER TABLE {table} REPLACE {partition} FROM {}",
                            self.spare(&(corrected + merged)).await?
                        )
                    }
                }
            }
            Truncate => format!("TRUNCATE TABLE {table}"),
            Update => format!("ALTER TABLE {table} UPDATE amount = amount + 1000 WHERE {rows}"),
            LightweightUpdate => format!("UPDATE {table} SET amount = amount + 2000 WHERE {rows} {PATCHES}"),
            Delete => format!("ALTER TABLE {table} DELETE WHERE {rows}"),
            LightweightDelete => format!("DELETE FROM {table} WHERE {rows}"),
            DeleteByPatch => format!(
                "DELETE FROM {table} WHERE {rows} {PATCHES}, lightweight_delete_mode = 'lightweight_update_force'"
            ),
            Optimize => format!("OPTIMIZE TABLE {table}"),
            OptimizeFinal => format!("OPTIMIZE TABLE {table} FINAL"),
            Deduplicate => format!("OPTIMIZE TABLE {table} FINAL DEDUPLICATE"),
            DeduplicateBy => {
                let more = if engine.collapses() { ", revision, sign" } else { "" };
                format!("OPTIMIZE TABLE {table} FINAL DEDUPLICATE BY id, account, day, expires{more}")
            }
            Cleanup => format!("OPTIMIZE TABLE {table} FINAL CLEANUP"),
            Insert => format!("INSERT INTO {table} {foreign_rows}"),
        };
        self.send(&statement).await
    }

    pub async fn finish(self) -> Result<()> {
        let table = &self.table;
        if self.chore.verb == RowPolicy {
            return self.trial.sql_everywhere(&format!("DROP ROW POLICY hiding ON {table}")).await;
        }
        let Some(detached) = &self.detached else { return Ok(()) };
        self.send(&format!("ALTER TABLE {table} ATTACH {detached}")).await?;
        // A replica that had merged other parts fetches the attached ones, and keeps its own detached.
        let tidy =
            format!("ALTER TABLE {table} DROP DETACHED PARTITION ALL SETTINGS allow_drop_detached = 1");
        self.trial.sync(table).await?;
        self.trial.sql_everywhere(&tidy).await
    }

    /// Returns when every replica has run the statement.
    async fn send(&self, statement: &str) -> Result<()> {
        let send = async |statement: &str| {
            self.trial.sql_with(self.member, statement, &[("alter_sync", "2")]).await.map(drop)
        };
        match send(statement).await {
            Err(Error::Sql { code: Some(SUPPORT_IS_DISABLED), message, .. })
                if message.contains("APPLY PATCHES") =>
            {
                send(&format!("ALTER TABLE {} APPLY PATCHES", self.table)).await?;
                send(statement).await
            }
            sent => sent,
        }
    }

    /// Chooses again if a merge takes the part first.
    async fn remove_part(&self, verb: &str) -> Result<Option<String>> {
        eventually(SOON, &format!("{verb} PART"), || async {
            let part = self.choose("name").await?.map(|name| format!("PART '{name}'"));
            if let Some(part) = &part {
                self.send(&format!("ALTER TABLE {} {verb} {part}", self.table)).await?;
            }
            Ok(Seen::Done(part))
        })
        .await
    }

    /// This column of one of the table's parts, unless the table is empty.
    async fn choose(&self, column: &str) -> Result<Option<String>> {
        self.trial.sync(&self.table).await?;
        let query = format!(
            "SELECT {column} FROM system.parts WHERE database || '.' || table = '{}' AND active AND rows > 0 \
             AND NOT startsWith(name, 'patch') ORDER BY name",
            self.table
        );
        let parts = self.trial.sql_on(self.member, &query).await?;
        Ok(parts.lines().cycle().nth(self.chore.pick as usize / 10).map(str::to_owned))
    }

    /// A table with these rows. They are merged, so that they can have block numbers of their own.
    async fn spare(&self, rows: &str) -> Result<&'static str> {
        const SPARE: &str = "{table}_spare";
        let Definition { engine, keys } = self.definition;
        self.send(&format!(
            "CREATE OR REPLACE TABLE {SPARE} ({}) ENGINE = {} {keys}",
            engine.columns(),
            engine.sql()
        ))
        .await?;
        self.send(&format!("INSERT INTO {SPARE} {rows}")).await?;
        self.send(&format!("OPTIMIZE TABLE {SPARE} FINAL")).await?;
        Ok(SPARE)
    }
}
