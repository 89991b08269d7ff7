//! Statements that go to one server, without `ON CLUSTER`. In an `Atomic` database they leave no queue entry.

use super::marks::Mark;
use super::parse::TableName;
use crate::types::identity::TableUuid;

/// The engine of a guard, which stores nothing.
pub(crate) const GUARD_ENGINE: &str = "Null";

/// A statement for one server.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Local {
    /// `RENAME TABLE from TO to, …`. The server stops at the first pair that fails, and keeps the earlier ones.
    Rename(Vec<(TableName, TableName)>),
    /// `EXCHANGE TABLES first AND second`
    Exchange(TableName, TableName),
    /// `CREATE TABLE guard (…) ENGINE = Null`. A RENAME that begins with a guard runs at most once, and not after its DROP.
    CreateGuard(TableName),
    /// `DROP TABLE IF EXISTS guard`
    DropGuard(TableName),
    /// V-2: `CREATE TABLE name UUID '…' definition`. The definition begins with the column list.
    CreateReplica(TableName, TableUuid, String),
    /// V-3: `DROP TABLE IF EXISTS name SYNC`, which also takes a replica out of Keeper at once.
    DropSync(TableName),
    /// V-2: `SYSTEM DROP REPLICA 'replica' FROM TABLE name`. The server refuses it for an active replica.
    DropReplica(String, TableName),
    /// `ALTER TABLE table REPLACE PARTITION ID 'id' FROM from, …`. The server stops at the first that fails.
    ReplacePartitions {
        /// The table that changes.
        table: TableName,
        /// The table that is read.
        from: TableName,
        /// Their ids.
        partitions: Vec<String>,
    },
    /// `CREATE TABLE table UUID 'uuid' AS of ENGINE = engine`
    CreateTwin {
        /// The new table.
        table: TableName,
        /// The table whose structure it gets.
        of: TableName,
        /// None lets the server choose.
        uuid: Option<TableUuid>,
        /// The engine clause, as the server has printed it but for the Keeper path. If it is empty, the server copies the clause.
        engine: String,
    },
    /// `DROP TABLE IF EXISTS twin`, whatever its size. The target still has all its parts.
    DropTwin(TableName),
    /// T-6: `ALTER TABLE table MODIFY SETTING … RESET SETTING …`, with each value as SQL. A setting without one is reset.
    Settings(TableName, Vec<(Mark, Option<String>)>),
}
