//! `publication-operator grants`: the statements that give the operator's user what admission checks, for the platform
//! to run on every replica. Reads the PublicationCluster and its Secret's user name; ClickHouse is not asked.

pub use super::grant_statement::{Reason, Statement};

use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::grant_statement::{NO_PREFIXES, drop_repeated_engines, grant, on_each, on_engines, reason};
use super::inspect::At;
use super::output::{Format, put, render};
use super::request_grants;
use super::shared::SharedOptions;
use crate::api::PublicationCluster;
use crate::cluster_access::credentials::{check_user_as_caller, user_as_caller};
use crate::cluster_access::{no_cluster, scope, scopes};
use crate::presentation::text::wrapped;
use clap::Args as ClapArgs;
use kube::{Api, Client};
use publication_protocol::admission::preflight::rights::{DatabaseScope, Grantee, Right, statements};
use publication_protocol::authority::control_table::CONTROL_TABLE_NAME;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::rule::Rule;
use serde::Serialize;
use std::process::ExitCode;

const WIDTH: usize = 110;
/// What precedes `MergeTree` in the engines that a rebuild supports.
const FAMILIES: [&str; 6] = ["", "Replacing", "Summing", "Aggregating", "Collapsing", "VersionedCollapsing"];

/// Arguments.
#[derive(Debug, ClapArgs)]
pub(crate) struct Args {
    #[command(flatten)]
    at: At,
    /// ClickHouse user to grant to. Defaults to the user in the cluster's Secret, which you must be allowed to read.
    #[arg(long)]
    user: Option<String>,
    /// Also print the grants that TablePlacement needs.
    #[arg(long)]
    placement: bool,
    /// Also print the grants that publications of partitions need.
    #[arg(long)]
    partitions: bool,
    /// Also print the grants with which rollups follow a publication. They are those of --partitions, --backfill and --rebuild-creates.
    #[arg(long)]
    rollups: bool,
    /// Also print the grants that a backfill needs to change a view, or if a view reads a dictionary.
    #[arg(long)]
    backfill: bool,
    /// Also print the grants for a rebalance, or for a backfill whose view writes to a Distributed table.
    #[arg(long)]
    rebalance: bool,
    /// Also print the grants that `replicate` needs. They include those of --rebuild-creates.
    #[arg(long)]
    replicate: bool,
    /// Also let each rebuildUser create the new table, which a rebuild without a candidate needs.
    #[arg(long)]
    rebuild_creates: bool,
    /// Also give the authors' role of each sqlRequests entry the grants that dbt needs.
    #[arg(long)]
    dbt: bool,
    /// Output format. `table` prints SQL.
    #[arg(output_option())]
    output: Format,
}

/// All of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Namespace and name of the PublicationCluster.
    pub cluster: String,
    /// The operator's user.
    pub user: String,
    /// In this order, on every replica.
    pub statements: Vec<Statement>,
}

/// Rights on everything that admission does not demand of every server.
const NOT_ALWAYS_NEEDED: [(&str, Rule, &str); 3] = [
    (
        "SYSTEM RELOAD DICTIONARY",
        Rule::N9,
        "the operator reloads the dictionaries that read a published table; without it, a publication waits until they have reloaded",
    ),
    (
        "SHOW COLUMNS",
        Rule::B9,
        "without it newer servers, such as 26.11, hide the definitions of views and tables that may use the target",
    ),
    (
        "SYSTEM FLUSH LOGS",
        Rule::X6,
        "the logs show the deletions from a table without replication, and the writers of a table that is rebuilt",
    ),
];

/// From the object alone.
pub fn report(name: String, object: &PublicationCluster, user: String) -> Report {
    let control_table =
        TableName { database: object.spec.control_database.clone(), table: CONTROL_TABLE_NAME.to_owned() };
    let databases = scopes(object);
    let to = Grantee { user: Some(&user), databases: &databases, control_table: &control_table };
    let why = |right: Right| Reason { right: right.access(), rule: right.rule(), why: right.why() };
    let statements = statements(&Right::ALL, &to)
        .into_iter()
        .map(|statement| Statement {
            sql: statement.sql,
            rights: statement.rights.into_iter().map(why).collect(),
            note: statement.prefix.then_some(NO_PREFIXES),
        })
        .chain(
            NOT_ALWAYS_NEEDED
                .map(|(right, rule, why)| grant(&[reason(right, rule, why)], "*.*", Some(&user))),
        )
        .collect();
    Report { cluster: name, user, statements }
}

/// SQL, with what each right is for as comments.
pub fn table(report: &Report) -> String {
    let head = format!(
        "{}: grants for the operator's user. Run them on every replica, or once if users are replicated.",
        report.cluster
    );
    let mut out = wrapped("-- ", &head, WIDTH);
    for statement in &report.statements {
        out.push('\n');
        for reason in &statement.rights {
            let line = format!("{} ({}): {}", reason.right, reason.rule, reason.why);
            out.push_str(&wrapped("-- ", &line, WIDTH));
        }
        if let Some(note) = statement.note {
            out.push_str(&wrapped("-- ", note, WIDTH));
        }
        out.push_str(&format!("{};\n", statement.sql));
    }
    out
}

/// Prints; nothing is sent to ClickHouse.
pub(super) fn main(args: &Args) -> ExitCode {
    let told = block_on(async {
        let report = gather(args).await?;
        put(&render(&report, args.output, table)?)?;
        Ok::<_, Failure>(())
    });
    told.map_or_else(|error| could_not_tell(&error), |()| ExitCode::SUCCESS)
}

async fn gather(args: &Args) -> Result<Report, Failure> {
    let at = args.at.completed(None).await?;
    let (client, namespace) = at.access.connect(at.home().as_ref()).await?;
    let api: Api<PublicationCluster> = Api::namespaced(client.clone(), &namespace);
    let object = api.get_opt(at.name()).await?;
    let object = object.ok_or_else(|| no_cluster(&namespace, at.name()).message)?;
    let user = match &args.user {
        Some(user) => user.clone(),
        None => user_as_caller(&client, &object)
            .await
            .map_err(|finding| format!("{} (or pass the user name with --user)", finding.message))?,
    };
    let mut report = report(format!("{namespace}/{}", at.name()), &object, user);
    if args.partitions || args.rollups {
        report.statements.extend(for_partitions(&object, &report.user));
    }
    report.statements.extend(for_following(&report.user));
    report.statements.extend(for_other_users(&client, &object, &report.user).await);
    let extras = Extras {
        backfill: args.backfill || args.rollups,
        rebalance: args.rebalance,
        replicate: args.replicate,
        creates: args.rebuild_creates || args.replicate || args.rollups,
    };
    if extras.backfill || extras.rebalance || extras.creates {
        report.statements.extend(for_each_rebuild_user(&client, &object, &report.user, extras).await?);
    }
    report.statements.extend(super::workload::for_object(&object, &report.user));
    if args.placement {
        report.statements.extend(for_placement(&object, &report.user));
    }
    let requests = for_requests(&object, &report.user, args.dbt);
    if args.dbt && requests.is_empty() {
        return Err("--dbt: no entry of spec.access has sqlRequests; add it, or leave the option out".into());
    }
    report.statements.extend(requests);
    drop_repeated_engines(&mut report.statements);
    Ok(report)
}

fn for_requests(object: &PublicationCluster, user: &str, dbt: bool) -> Vec<Statement> {
    let entries = request_grants::entries(object);
    entries.flat_map(|(entry, table, _)| request_grants::of(entry, &table, user, dbt)).collect()
}

fn for_placement(object: &PublicationCluster, user: &str) -> Vec<Statement> {
    let rights = [
        reason(
            "SYSTEM SYNC REPLICA",
            Rule::V2,
            "the operator waits until a new replica has fetched the data",
        ),
        reason("SYSTEM DROP REPLICA", Rule::V2, "the operator takes a lost or rebuilt replica out of Keeper"),
    ];
    let placed = FAMILIES.iter().chain(&["Graphite"]).map(|family| format!("Replicated{family}MergeTree"));
    let engines = Vec::from_iter(["Null".to_owned()].into_iter().chain(placed).map(|name| identifier(&name)));
    let why =
        "the operator creates replicas and guard tables; needed where table_engines_require_grant is on";
    let mut all = on_each(&scopes(object), Some(user), &rights);
    all.push(on_engines(&engines, Some(user), Rule::V2, why));
    all
}

/// T: on the databases that the operator may publish in.
pub fn for_partitions(object: &PublicationCluster, user: &str) -> Vec<Statement> {
    let rights = [
        reason("ALTER DELETE", Rule::T3, "REPLACE PARTITION needs it on the table that changes"),
        reason(
            "ALTER SETTINGS",
            Rule::T6,
            "a table setting makes the inserts wait while partitions are replaced",
        ),
        reason(
            "SYSTEM SYNC REPLICA",
            Rule::T4,
            "the operator waits until every replica has the new partitions",
        ),
    ];
    let why = "old partitions are kept in a table with the target's engine; needed where table_engines_require_grant is on";
    [on_each(&scopes(object), Some(user), &rights), merge_tree_engines(Some(user), Rule::T5, why)].concat()
}

/// what a server that joins needs.
pub(super) fn for_following(user: &str) -> Vec<Statement> {
    engines(
        &["ReplicatedMergeTree"],
        user,
        Rule::X3,
        "the operator adds tables on a server that has just joined",
    )
}

fn engines(names: &[&str], user: &str, rule: Rule, why: &'static str) -> Vec<Statement> {
    let on = |engine: &&str| Statement {
        note: Some("only if table_engines_require_grant is on; name the engines of your targets"),
        ..on_engines(&[engine.to_string()], Some(user), rule, why)
    };
    names.iter().map(on).collect()
}

/// R-3, Y-1: what each `checkUser` and `rebuildUser` needs in the databases of its access entry, and what the operator needs there
/// for a rebuild. A user whose Secret cannot be read is shown as `<user>`.
async fn for_other_users(client: &Client, object: &PublicationCluster, operator: &str) -> Vec<Statement> {
    let checks = [reason(
        "SELECT",
        Rule::R3,
        "the checkUser runs the authors' SQL checks; grant it nothing that they may not read",
    )];
    let mut all = Vec::new();
    for entry in &object.spec.access {
        let databases: Vec<_> = entry.databases.iter().filter_map(scope).collect();
        if let Some(login) = &entry.check_user {
            let user = check_user_as_caller(client, object, &login.secret_ref.name).await.ok();
            all.extend(on_each(&databases, user.as_deref(), &checks));
        }
        if let Some(login) = &entry.rebuild_user {
            let user = check_user_as_caller(client, object, &login.secret_ref.name).await.ok();
            all.extend(for_copy_and_pause(&databases, user.as_deref(), operator));
        }
    }
    all
}

/// Everything that rebuilds of every variant need in all databases of the object.
pub(super) fn for_rebuilds(object: &PublicationCluster, user: &str, operator: &str) -> Vec<Statement> {
    for_rebuilds_with(
        object,
        user,
        operator,
        Extras { backfill: true, rebalance: true, replicate: true, creates: true },
    )
}

/// What the command adds to [`report`] for a `rebuildUser`, with these of its options.
pub fn for_rebuilds_with(
    object: &PublicationCluster,
    user: &str,
    operator: &str,
    extras: Extras,
) -> Vec<Statement> {
    let databases = scopes(object);
    let mut all = for_copy_and_pause(&databases, Some(user), operator);
    if extras.backfill || extras.rebalance || extras.creates {
        all.extend(for_extras(&databases, Some(user), operator, extras));
    }
    all
}

fn for_copy_and_pause(databases: &[DatabaseScope], user: Option<&str>, operator: &str) -> Vec<Statement> {
    let copies = [
        reason(
            "SELECT",
            Rule::Y1,
            "the rebuildUser copies and compares rows, and runs the authors' defaults",
        ),
        reason("INSERT", Rule::Y2, "it fills the candidate"),
        reason("ALTER DELETE", Rule::Y3, "it deletes the candidate's rows that have to be copied again"),
        reason(
            "ALTER UPDATE",
            Rule::Y3,
            "it repeats a lightweight DELETE without rewriting the candidate's parts",
        ),
        reason("OPTIMIZE", Rule::Y2, "it starts the candidate's merges when parts pile up"),
    ];
    let pauses = [
        reason("ALTER SETTINGS", Rule::Y4, "a rebuild pauses inserts with a table setting"),
        reason("SYSTEM SYNC REPLICA", Rule::Y2, "it waits until a replica has every block of a range"),
    ];
    [on_each(databases, user, &copies), on_each(databases, Some(operator), &pauses)].concat()
}

/// What a `rebuildUser` may do besides copying rows.
#[derive(Debug, Clone, Copy)]
pub struct Extras {
    pub backfill: bool,
    pub rebalance: bool,
    pub replicate: bool,
    pub creates: bool,
}

async fn for_each_rebuild_user(
    client: &Client,
    object: &PublicationCluster,
    operator: &str,
    extras: Extras,
) -> Result<Vec<Statement>, Failure> {
    let mut all = Vec::new();
    for entry in &object.spec.access {
        let Some(login) = &entry.rebuild_user else { continue };
        let user = check_user_as_caller(client, object, &login.secret_ref.name).await.ok();
        let databases: Vec<_> = entry.databases.iter().filter_map(scope).collect();
        all.extend(for_extras(&databases, user.as_deref(), operator, extras));
    }
    if all.is_empty() {
        let options = if extras.creates { "--rebuild-creates, --rollups" } else { "--backfill, --rebalance" };
        return Err(format!("{options}: no entry of spec.access has a rebuildUser; add one first").into());
    }
    Ok(all)
}

fn for_extras(
    databases: &[DatabaseScope],
    user: Option<&str>,
    operator: &str,
    extras: Extras,
) -> Vec<Statement> {
    let (mut in_databases, mut others) = (Vec::new(), Vec::new());
    if extras.backfill {
        in_databases.push(reason("dictGet", Rule::Y12, "the rebuildUser runs the queries of the views"));
        let changes = [
            reason(
                "ALTER VIEW MODIFY QUERY",
                Rule::Y22,
                "the operator gives a view its new query in the pause",
            ),
            reason("dictGet", Rule::Y22, "that statement needs the rights on all that the query reads"),
        ];
        others.extend(on_each(databases, Some(operator), &changes));
    }
    if extras.rebalance {
        let why = "the rebuildUser sends the inserts that were queued for the old shards";
        in_databases.push(reason("SYSTEM FLUSH DISTRIBUTED", Rule::Y14, why));
        let sends = [
            reason("REMOTE", Rule::Y14, "the rebuildUser sends rows to other shards with cluster()"),
            reason("CREATE TEMPORARY TABLE", Rule::Y14, "an INSERT into a table function needs it"),
        ];
        others.push(grant(&sends, "*.*", user));
    } else if extras.replicate {
        let why = "the rebuildUser compares the copies with clusterAllReplicas()";
        others.push(grant(&[reason("REMOTE", Rule::Y21, why)], "*.*", user));
    }
    if extras.creates {
        in_databases.push(reason("CREATE TABLE", Rule::Y16, "the rebuildUser creates the candidate"));
        let why = "the candidate has one of these engines; needed where table_engines_require_grant is on";
        others.extend(merge_tree_engines(user, Rule::Y16, why));
    }
    [on_each(databases, user, &in_databases), others].concat()
}

/// One statement for the plain engines that the operator creates tables with, and one for the replicated ones.
fn merge_tree_engines(user: Option<&str>, rule: Rule, why: &'static str) -> Vec<Statement> {
    let on = |prefix: &str| {
        on_engines(&FAMILIES.map(|family| format!("{prefix}{family}MergeTree")), user, rule, why)
    };
    vec![on(""), on("Replicated")]
}
