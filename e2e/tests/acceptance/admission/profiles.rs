//! The operator's user with the settings profiles and grants that real platforms give their users.

use crate::admission::busy::{held_by, says, succeeded};
use crate::case::{Case, case};
use crate::commands::cli::{run_until, text};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::evidence::authority_mutations;
use publication_e2e::manifests::{CLUSTER_OBJECT, CONTROL_DATABASE, PLATFORM};

pub const CASES: &[Case] = &[
    case("profile_that_forbids_ddl", 2, |s| Box::pin(forbids_ddl(s))),
    case("profile_that_changes_query_results", 2, |s| Box::pin(changes_results(s))).dropping(),
    case("profile_with_four_concurrent_queries", 2, |s| Box::pin(four_queries(s))),
    case("profile_grant_inside_a_revoke", 2, |s| Box::pin(grant_inside_a_revoke(s))),
    case("profile_grants_on_prefixes", 2, |s| Box::pin(grants_on_prefixes(s))),
];

async fn doctor(s: &Stage, code: i32) -> Result<String> {
    let args = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "-o", "json"];
    let output = run_until(s.env.control_plane.kubeconfig(), &args, "", code).await?;
    expect(&format!("exit code of\n{}", text(&output)), &output.status.code(), &Some(code))?;
    Ok(text(&output))
}

fn profile(settings: &str) -> String {
    format!("ALTER USER {PUBLISHER} SETTINGS {settings}")
}

async fn publishes(s: &Stage, rows: u64) -> Result<()> {
    doctor(s, 0).await?;
    s.env.publish(&s.publication(rows)).await?;
    succeeded(s).await?;
    s.published(rows).await
}

// proves: B-4
async fn forbids_ddl(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    for setting in ["allow_distributed_ddl = 0", "allow_ddl = 0", "readonly = 2"] {
        s.env.cluster.sql(1, &profile(setting)).await?;
        s.env.publish(&s.publication(5)).await?;
        held_by(s, "ACCESS_DENIED", setting).await?;
        says(&doctor(s, 1).await?, &[setting])?;
    }
    expect("writes to the control table", &authority_mutations(&s.env.records()).len(), &0)?;
    s.env.cluster.sql(1, &profile("NONE")).await?;
    succeeded(s).await?;
    s.published(5).await
}

/// The candidate has five rows: three under FINAL, and six with the deleted one.
// proves: B-2, B-8
async fn changes_results(s: &mut Stage) -> Result<()> {
    const MANY: &str = "limit = 3, offset = 1, extremes = 1, final = 1, apply_deleted_mask = 0, \
        additional_result_filter = '0', additional_table_filters = '{\\'system.tables\\':\\'0\\'}', \
        aggregate_functions_null_for_empty = 1, output_format_binary_encode_types_in_binary_format = 1, \
        prefer_column_name_to_alias = 1, transform_null_in = 1, join_use_nulls = 1, cast_keep_nullable = 1, \
        force_primary_key = 1, force_index_by_date = 1, force_optimize_projection = 1, \
        implicit_transaction = 1, ignore_drop_queries_probability = 1";
    const AFTER_24_8: &str = "show_create_query_identifier_quoting_rule = 'always', \
        show_create_query_identifier_quoting_style = 'DoubleQuotes', enforce_strict_identifier_format = 1";
    let known = "SELECT count() FROM system.settings WHERE name = 'enforce_strict_identifier_format'";
    let newer = (s.env.cluster.sql(0, known).await?.trim() == "1").then_some(AFTER_24_8);
    for settings in [MANY, "compatibility = '23.3'"].into_iter().chain(newer) {
        s.fresh_database().await?;
        let cluster = &s.env.cluster;
        cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
        let (table, on) = (format!("{}.orders__pub_1", s.database), &cluster.spec.cluster);
        for statement in [
            format!(
                "CREATE TABLE {table} ON CLUSTER {on} (id UInt64) ENGINE = ReplicatedReplacingMergeTree ORDER BY id"
            ),
            format!(
                "INSERT INTO {table} SETTINGS optimize_on_insert = 0 VALUES (1), (1), (2), (2), (3), (4)"
            ),
            format!("DELETE FROM {table} WHERE id = 4"),
        ] {
            cluster.sql(0, &statement).await?;
        }
        cluster.sql_everywhere(&profile(settings)).await?;
        publishes(s, 5).await?;
    }
    Ok(())
}

// proves: B-2
async fn four_queries(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.cluster.sql_everywhere(&profile("max_concurrent_queries_for_user = 4")).await?;
    doctor(s, 0).await?;
    // The operator lists such tables, and there are more of them than the user may get rows.
    let (cluster, database) = (&s.env.cluster, &s.database);
    for number in 0..41 {
        let engine = format!("Distributed({}, system, one)", cluster.spec.cluster);
        cluster
            .sql(0, &format!("CREATE TABLE {database}.one_{number} (dummy UInt8) ENGINE = {engine}"))
            .await?;
    }
    cluster.sql_everywhere(&profile("max_concurrent_queries_for_user = 4, max_result_rows = 40")).await?;
    s.env.publish(&s.publication(5)).await?;
    succeeded(s).await?;
    s.published_by_shard(&[5]).await
}

// proves: B-4, K19
async fn grant_inside_a_revoke(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    for statement in [
        format!("GRANT INSERT ON *.* TO {PUBLISHER} WITH GRANT OPTION"),
        format!("REVOKE GRANT OPTION FOR INSERT ON {}.* FROM {PUBLISHER}", s.database),
        format!("REVOKE INSERT ON {CONTROL_DATABASE}.* FROM {PUBLISHER}"),
    ] {
        s.env.cluster.sql_everywhere(&statement).await?;
    }
    let right = format!("INSERT ON {CONTROL_DATABASE}.publication_authority");
    says(&doctor(s, 1).await?, &[&right])?;
    s.env.cluster.sql_everywhere(&format!("GRANT {right} TO {PUBLISHER}")).await?;
    publishes(s, 5).await
}

/// 25.8 has grants on a prefix, and `system.grants` shows them as grants on a name. 24.8 has none.
// proves: B-4
async fn grants_on_prefixes(s: &mut Stage) -> Result<()> {
    const RIGHTS: &str = "INSERT, CREATE TABLE, DROP TABLE";
    s.tables(true, 5).await?;
    s.spoilt = true;
    let (database, cluster) = (&s.database, &s.env.cluster);
    let prefix = &database[..database.len() - 1];
    // The role and the user get a database whose name only begins like the target's.
    for statement in [
        "CREATE ROLE OR REPLACE `on prefixes`".to_owned(),
        format!("GRANT `on prefixes` TO {PUBLISHER}"),
        format!("GRANT {RIGHTS} ON {prefix}.* TO `on prefixes`, {PUBLISHER}"),
        format!("REVOKE {RIGHTS} ON {database}.* FROM {PUBLISHER}"),
    ] {
        cluster.sql_everywhere(&statement).await?;
    }
    s.env.publish(&s.publication(5)).await?;
    lacks(s, &format!("lacks {RIGHTS} ON {database}.orders;")).await?;
    if cluster.sql_everywhere(&format!("GRANT CREATE TABLE ON {prefix}*.* TO `on prefixes`")).await.is_err() {
        return expect("the line without such grants", &s.lane.name(), &"24.8");
    }
    for statement in [
        format!("GRANT DROP TABLE ON {database}.* TO {PUBLISHER}"),
        format!("REVOKE DROP TABLE ON {database}.orders__ret* FROM {PUBLISHER}"),
        format!("GRANT INSERT ON {database}.ord* TO {PUBLISHER}"),
    ] {
        cluster.sql_everywhere(&statement).await?;
    }
    lacks(s, &format!("lacks DROP TABLE ON {database}.orders__retired_*;")).await?;
    cluster.sql_everywhere(&format!("GRANT SELECT, {RIGHTS} ON shop*.* TO {PUBLISHER}")).await?;
    succeeded(s).await?;
    s.published(5).await?;
    let said = doctor(s, 0).await?;
    expect(&format!("a missing grant in {said}"), &said.contains("it lacks"), &false)
}

async fn lacks(s: &Stage, what: &str) -> Result<()> {
    s.wait(&s.name(), what, |object| {
        object["status"]["error"]["message"].as_str()?.contains(what).then_some(())
    })
    .await
}
