//! What a person does about a finding, where the page of its code alone would say too much, too little, or harm. None
//! of them asks for a table to be dropped that readers may use.

pub const DATABASE: &str = "Create the database on every replica with the same engine, `Atomic` or `Replicated`, or create a new object with the correct `spec.database`.";

pub(crate) const LAZY_DATABASE: &str = "Publish in a database without lazy_load_tables. RENAME TABLE moves a table between two Atomic databases.";

pub(crate) const DISTRIBUTED_TARGET: &str = "Create a new object whose target is the local table in the message, with a candidate named after it. The Distributed table then reads the new rows.";

/// B-7: a view, for example.
pub const TARGET_KIND: &str = "Create a new object (specs are immutable) whose target is a Replicated*MergeTree table or does not exist yet.";

pub const TARGET_MISSING: &str = "Restore the target on that replica with the same UUID and Keeper path as on the others. First finish or revert any half-done swap (docs/operations/recovery.md). Do not drop the table on any replica: readers use it.";

pub const WITHOUT_DATABASE: &str = "Write spec.target and spec.candidate without the database, which is in spec.database, and create the object again.";

pub const TARGET_DIFFERS: &str = "If a replica missed a swap, run EXCHANGE TABLES on that replica alone, with the table that has the right Keeper path (docs/operations/replicas.md). If an ALTER ran on one replica, undo it. Do not drop the table on any replica: readers use it.";

/// P-3: the UUIDs of target and candidate are crossed between shards.
pub const TARGET_UUIDS: &str = "Finish or revert the swap on the shards that differ (`repair` in docs/operations/recovery.md). Do not drop the table on any replica: readers use it.";

/// B-7: the target belongs to a materialized view.
pub(crate) const INNER_TABLE: &str = "Publish partitions of it instead. Or stop the writers of the view's source, copy its rows into a table of your own, create the view again with TO that table, and use that table as the target.";

/// N-9: the swap is done, and a dictionary has not followed it.
pub const STALE_DICTIONARY: &str = "Remove the cause, which last_exception in system.dictionaries names, or run the statement yourself. The operator keeps trying, and succeeds once the dictionary has reloaded. Deleting this object ends the wait, and leaves the new rows live.";

/// B-7: the candidate has the target's earlier structure.
pub(crate) const TARGET_ALTERED: &str = "Delete this publication, drop its candidate, and run `publish` again with a query that fits the new structure.";

/// Not even by an exchange.
pub const TARGET_PATH: &str = "ClickHouse refuses to rename this table, so no publication can replace it. Publish to another target whose Keeper path uses `{uuid}`, and move readers to it.";

/// Under the candidate's name may be what was published before.
pub const CANDIDATE_DIFFERS: &str = "Build a candidate under a new name with one CREATE TABLE … ON CLUSTER. If an earlier publication of these tables stopped halfway, finish or revert it first (docs/operations/recovery.md).";

/// B-7: some servers have the candidate, and others do not.
pub(crate) const CANDIDATE_ON_SOME: &str =
    "Create the candidate with one `CREATE TABLE … ON CLUSTER`, with `{uuid}` in its Keeper path.";

pub(crate) const CANDIDATE_IS_TARGET: &str =
    "Create a new object whose `spec.candidate` is the table that you built to replace the target.";

pub(crate) const REPLICA_NAME: &str =
    "Give every replica its own `{replica}` macro, then build a candidate under a new name.";

/// B-7: of target or candidate.
pub(crate) const DEFINITION: &str = "Check SHOW CREATE TABLE on that replica. If the definition is valid, upgrade the operator: this version cannot parse it.";

/// B-7: of target or candidate.
pub(crate) const NO_UUID: &str =
    "Build the table in an `Atomic` database. Other database engines give their tables no UUID.";

/// B-7: of target or candidate.
pub const NOT_STARTED: &str = "Check that replica's log to see why the table did not start replicating. The operator continues once the table is in system.replicas.";

pub(crate) const UNREPLICATED_CANDIDATE: &str = "Build a candidate under a new name with a Replicated*MergeTree engine. A plain MergeTree engine is allowed only in a shard of one replica.";

pub(crate) const PARTLY_SHARED: &str = "Give every shard its own `{shard}` macro. A table needs one Keeper path for each shard, or one path for all of them.";

pub(crate) const PATH_WITH_SHARD: &str = "Build a candidate under a new name with `{shard}` in its Keeper path. To change how a table is spread over the shards, publish to a new target.";

pub(crate) const PATH_WITHOUT_SHARD: &str = "Build a replicated candidate under a new name without `{shard}` in its Keeper path. To change how a table is spread over the shards, publish to a new target.";

pub(crate) const SHARD_ROWS: &str = "Load the missing rows into each shard, for example through a Distributed table over the candidate. If the expectation is wrong, create a new object: `rows` is the sum over all shards.";

pub(crate) const EMPTY_SHARD: &str = "Load that shard's rows, for example through a Distributed table over the candidate. If the shard is meant to be empty, create a new object with `rows.allowEmptyShards: true`.";

pub(crate) const UNREPLICATED_TARGET: &str = "Each replica may have rows that the others lack, and the publication drops them all. If that is intended, set `accept.unreplicatedTargets: true` in the PublicationCluster. To keep them, run `replicate` first.";

/// B-8: Keeper keeps the count, and it only grows.
pub(crate) const LOST_PARTS: &str =
    "Build the candidate again under a new name. lost_part_count never goes down, so waiting does not help.";

/// B-8: a replica has no room for a part that it fetches.
pub(crate) const FULL_DISK: &str = "Free disk space on that replica. It then fetches the parts by itself.";

/// B-8: a replication queue fails for any other reason.
pub(crate) const FAILING_QUEUE: &str =
    "Read last_exception in system.replication_queue on that replica, and fix its cause.";

/// Of target or candidate.
pub const EXTRA_REPLICA: &str = "Find out which server has the extra replica. If it is joining the cluster, add it to remote_servers on every replica. If it is gone for good, run SYSTEM DROP REPLICA. Do not drop the table.";

/// N-4: of the published table.
pub const KEPT_UNTIL_HEALTHY: &str = "Readers have the new table. Restore that replica's Keeper session, or run SYSTEM RESTORE REPLICA. If a part was lost, rename the old table ON CLUSTER to a name of your own: the publication then finishes and leaves that table to you.";

pub(crate) const CANDIDATE_WRITER: &str = "Wait for the load to end. To deliver waiting rows now, run SYSTEM FLUSH ASYNC INSERT QUEUE, SYSTEM FLUSH DISTRIBUTED, or OPTIMIZE TABLE for a Buffer table, on that replica.";

pub(crate) const TARGET_WRITER: &str = "If those rows matter, pause the writers until the publication has succeeded, and make sure that the candidate has their rows.";

pub(crate) const VIEW_KEPT: &str = "No action is needed: the view reads the new table after the publication.";

pub(crate) const DDL_PROFILE: &str = "Set allow_ddl = 1, allow_distributed_ddl = 1 and readonly = 0 in the settings profile of the operator's user, on every replica.";

pub const DROP_LIMIT: &str = "Raise `max_table_size_to_drop` on that replica, in the server configuration or in the profile of the operator's user. Or set retain, and drop the old table yourself.";

pub const VERSIONS: &str = "Finish the ClickHouse upgrade. Different versions can print the same table definition differently (J-5).";

pub(crate) const SERVER_LACKS: &str = "Run a tested ClickHouse version (24.8 to 26.11) on every replica.";

pub const BETWEEN_REPLICAS: &str = "Grant REMOTE ON *.* to the operator's user. If it already has that grant, set the same `<secret>` for the cluster in remote_servers on every replica, so that replicas query each other as this user, or give the `<user>` in remote_servers read access.";

/// B-2: a profile that is read-only or bounds a setting.
pub const PROFILE: &str = "Let the operator's user change settings: its profile needs `readonly` = 0 and no constraint on the settings that the operator sends.";

pub(crate) const CLUSTER_NAME: &str = "Use the PublicationCluster for the cluster name in the message. A set of servers can be used under only one cluster name. If the cluster was renamed, keep its old name in remote_servers beside the new one.";

/// For a control table that is bound to none of the servers that read it.
pub(crate) const CLONE: &str = "If these servers are a clone, delete their PublicationCluster, drop the control table on each of them, and create the PublicationCluster again. If the cluster has moved, stop its old servers and apply a `Rebound` verdict (docs/operations/restores.md).";

/// C-8: one's own operation.
pub const UNDER_WAY: &str = "No action is needed: the publication is running. Its status and `publication-operator inspect` show its progress.";

pub(crate) const REBOUND: &str = "If a replica was permanently replaced, added or removed, apply a `Rebound` verdict (docs/operations/recovery.md). Otherwise restore `spec.members` and remote_servers.";

pub(crate) const SAME_VIEW: &str =
    "Give every replica the same remote_servers for this cluster, and reload its configuration.";

pub(crate) const IS_LOCAL: &str = "Fix the host names and ports in remote_servers so that every replica has exactly one row with is_local = 1 in system.clusters.";

pub(crate) const REPLICA_MISSING: &str = "Restore that replica, or add its endpoint to `spec.members`. If it is gone for good, remove it from remote_servers on every replica.";

pub(crate) const INTERNAL_REPLICATION: &str =
    "Set internal_replication to true for the shard in remote_servers on every replica.";

/// B-5: a server answers, but cannot reach Keeper.
pub(crate) const KEEPER_OUTAGE: &str = "Check that Keeper has a quorum and that the server can reach it. The operator continues by itself when Keeper is back.";

/// B-5: its rows are records of publications.
pub const CONTROL_TABLE_KEPT: &str = "Do not drop the table until you know that no PublicationCluster uses it: its rows are the Keeper records of publications. `publication-operator doctor` shows what each replica has.";

/// B-5: another replica has this cluster's records. Whether that table has those of somebody else, only people know.
pub const CONTROL_TABLE_FOREIGN: &str = "If another PublicationCluster or a publication shows that table's root as its facadeRoot, keep the table. Otherwise drop it only on the replica in the message: dropping the last copy deletes its Keeper records (docs/operations/recovery.md, AUTHORITY_LOST).";

pub const CONTROL_TABLE_SCHEMA: &str = "Run the operator version that created the control table, or upgrade this one. Never alter the table by hand.";

/// B-5: what is wrong with a cluster is told and mended there.
pub const SEE_CLUSTER: &str = "Ask the owner of the PublicationCluster to fix it. `publication-operator doctor` shows what is wrong and what to do.";

pub(crate) const EXCHANGED_BY_HAND: &str = "If the target already has the right data, delete this object. To publish the table that now has the candidate's name, create a new object for it.";

pub(crate) const PATH_BELOW: &str = "Give the candidate its own Keeper path, preferably with `{uuid}`, and never below another table's path. If an existing table is below that path, first recreate it with its own path.";

pub(crate) const EXPIRY_FIRST: &str = "Wait. If this lasts, the ExpiryBlocked condition of the PublicationCluster says why. To go on at once, drop the oldest retained table on every replica yourself.";

pub(crate) const FRESH_NAME: &str = "Create the rollback with another candidate name, and create no table under it. The operator renames the retained table to that name.";

/// a new object would be refused too.
pub(crate) const STALE_CANDIDATE: &str = "Build a new candidate, and drop this one with `prune`. To publish its rows anyway, copy them into the new candidate.";

/// a verdict would let the rollback start.
pub(crate) const ALLOW_UNREACHABLE: &str = "Bring that replica back. To restore the table on the other replicas now, somebody with the verdict role runs `rollback --allow-unreachable` (docs/guides/rollback.md).";

/// no verdict would.
pub(crate) const NEEDS_EVERY_REPLICA: &str = "Bring that replica back, or remove it from the cluster (docs/operations/replicas.md). The rollback then continues.";

/// the other replicas serve the restored table.
pub(crate) const ABSENT_REPLICA: &str = "Bring that replica back, and keep readers away from it until the rollback has succeeded. If it is gone for good, remove it and apply a `Rebound` verdict to this target (docs/operations/replicas.md).";
