//! What a person does about a finding, where the page of its code alone would say too much, too little, or harm. None
//! of them asks for a table to be dropped that readers may use.

/// B-3.
pub const DATABASE: &str =
    "Create the database as `Atomic` on every member, or correct `spec.database` in a new object.";

/// B-7: a view, a Distributed table, a MergeTree of one server.
pub const TARGET_KIND: &str = "Name a target that is a Replicated*MergeTree table, or one that does not exist yet, in a new object: specs are immutable.";

/// K27.
pub const TARGET_MISSING: &str = "Bring the target back on that member, with the UUID and the path that the others have; what stopped halfway is finished or reverted first (docs/operations/recovery.md). Remove it nowhere: readers use it.";

/// K27.
pub const TARGET_DIFFERS: &str = "Make the members one again: finish or revert by hand what stopped halfway (docs/operations/recovery.md, PARTIAL_TERMINAL), or undo what was altered on one member. Remove the table nowhere: readers use it.";

/// K27: replicas that were created one by one are no mixed state, and an exchange on one of them would make one.
pub const TARGET_UUIDS: &str = "Publish to another target, whose table is created `ON CLUSTER`, and let readers follow: the replicas of this one were created one by one, each with a UUID of its own. Nothing stopped halfway.";

/// K04: not even by an exchange.
pub const TARGET_PATH: &str = "The server refuses every rename of this table, so no publication can replace it: publish to another target whose path is by `{uuid}`, and let readers follow.";

/// K27: under the candidate's name may be what was published before.
pub const CANDIDATE_DIFFERS: &str = "Build a candidate under a fresh name with one CREATE TABLE … ON CLUSTER. If an earlier publication of these names stopped halfway, finish or revert that first (docs/operations/recovery.md).";

/// B-7.
pub const CANDIDATE_IS_TARGET: &str =
    "Name as `spec.candidate`, in a new object, the table that was built to replace the target.";

/// B-7.
pub const REPLICA_NAME: &str =
    "Give every member a `{replica}` macro of its own, then build a candidate under a fresh name.";

/// B-7: of target or candidate.
pub const DEFINITION: &str = "Read the CREATE of the table on that member; if nothing is wrong with it, upgrade the operator, which is too old for it.";

/// B-7: of target or candidate.
pub const NO_UUID: &str = "Build the table in an `Atomic` database: another engine gives its tables no UUID.";

/// B-7: of target or candidate.
pub const NOT_STARTED: &str = "See in that member's log why the table did not start as a replica; it is looked at again once system.replicas has it.";

/// B-8: Keeper keeps the count, and it only grows.
pub const LOST_PARTS: &str =
    "Build the candidate anew, under a fresh name: waiting never brings the count of lost parts down.";

/// K08: of target or candidate.
pub const EXTRA_REPLICA: &str = "Find out whose replica that is: a member to come belongs into remote_servers everywhere; of a server that is gone for good, SYSTEM DROP REPLICA clears Keeper. The table itself stays.";

/// N-4: of the published table.
pub const KEPT_UNTIL_HEALTHY: &str = "Readers have the new table. Restore that replica's Keeper session, or run SYSTEM RESTORE REPLICA. After a lost part, rename the old table to a private name, ON CLUSTER: the publication then ends, and that table is yours.";

/// N-2.
pub(crate) const CANDIDATE_WRITER: &str = "Wait for the load to end. To deliver waiting rows now, run SYSTEM FLUSH ASYNC INSERT QUEUE, SYSTEM FLUSH DISTRIBUTED, or OPTIMIZE TABLE for a Buffer table, on that replica.";

/// N-3.
pub(crate) const TARGET_WRITER: &str = "If those rows matter, pause the writers until the publication has succeeded, and make sure that the candidate has their rows.";

/// N-5.
pub(crate) const VIEW_KEPT: &str = "Nothing: the view reads the new table after the publication.";

/// B-4.
pub(crate) const DDL_PROFILE: &str = "Set allow_ddl = 1, allow_distributed_ddl = 1 and readonly = 0 in the settings profile of the operator's user, on every replica.";

/// K21.
pub const DROP_LIMIT: &str = "Raise `max_table_size_to_drop` on that member, in its configuration or in the profile of the operator's user.";

/// B-4.
pub const VERSIONS: &str = "Finish the upgrade: two versions may print one table in two ways (J-5).";

/// B-4.
pub const SERVER_LACKS: &str = "Run a tested server line (24.8 to 26.9) on every member.";

/// B-2.
pub const BETWEEN_MEMBERS: &str = "Grant REMOTE ON *.* to the operator's user. If it has it: set one `<secret>` for the cluster in remote_servers of every member, so that they ask each other as this user, or give the `<user>` there the rights to read.";

/// B-2: a profile that is read-only or bounds a setting.
pub const PROFILE: &str = "Let the user's profile change settings: `readonly` 0, and no constraint on the settings that reads send.";

/// B-5.
pub const CLUSTER_NAME: &str = "Publish through the PublicationCluster of the cluster name that the message gives: servers are published to under one name only.";

/// C-8: one's own operation.
pub const UNDER_WAY: &str =
    "Nothing: it goes on by itself. Its own status, and `publication-operator inspect`, say how far it is.";

/// J-4.
pub const REBOUND: &str = "If a member was replaced, added or removed for good, record the verdict `Rebound` (docs/operations/recovery.md); otherwise put `spec.members` and remote_servers back.";

/// B-1.
pub const SAME_VIEW: &str =
    "Give every member the same remote_servers for this cluster, and reload its configuration.";

/// K07.
pub const IS_LOCAL: &str = "Let every member have exactly one row of the cluster with a host name and port of its own, so that is_local is 1 for that one.";

/// B-2.
pub const MEMBER_MISSING: &str = "Bring that member back, or list its endpoint in `spec.members`; one that is gone for good is taken out of remote_servers everywhere.";

/// B-1.
pub const INTERNAL_REPLICATION: &str =
    "Set internal_replication to true for the shard, in remote_servers of every member.";

/// B-5: a server answers, but cannot reach Keeper.
pub const KEEPER_OUTAGE: &str = "Check that Keeper has a quorum and that the server can reach it. The operator continues by itself when Keeper is back.";

/// B-5: its rows are records of publications.
pub const FACADE_KEPT: &str = "Keep the table until it is known that no PublicationCluster uses it: its rows are the records of publications. `publication-operator doctor` shows what each member has.";

/// B-5: another member has this cluster's records. Whether that table has those of somebody else, only people know.
pub const FACADE_FOREIGN: &str = "See whether another PublicationCluster, or a publication, shows that table's root as its facadeRoot: then it holds that one's records. If none does, remove the table on the member that the message names, and on no other: with its last table the records go (docs/operations/recovery.md, AUTHORITY_LOST).";

/// B-5.
pub const FACADE_SCHEMA: &str =
    "Run the operator version that made the table, or upgrade this one. Never alter the table by hand.";

/// B-5: what is wrong with a cluster is told and mended there.
pub const SEE_CLUSTER: &str = "Have the platform mend the PublicationCluster: `publication-operator doctor` says what is wrong with it and what to do.";

/// D-1.
pub const EXCHANGED_BY_HAND: &str = "If the target is right as it is, delete this object. If the table under the candidate's name is to be published all the same, create a new object for it.";

/// G-3.
pub const PATH_BELOW: &str = "Build the candidate with a path of its own, best by `{uuid}`, and never below another table's. A table that lives there already has to move first: create it anew under a path of its own.";
