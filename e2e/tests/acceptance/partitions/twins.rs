//! The table that keeps the old partitions is a true copy of the target, whatever that has and whatever the operator's profile says.

use super::{AFTER, BEFORE, SOURCE, expect_published, grant, retaining, roll_back, succeeds, until_error};
use crate::looks::{TARGET, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::SHARDED;

const COLUMNS: &str = "id UInt64, value String, at DateTime, small LowCardinality(UInt16), twice UInt8 CODEC(LZ4, LZ4), \
    wide FixedString(300), pairs Nested(a UInt8, b UInt8), INDEX same (id, id) TYPE minmax";
const ENCRYPTED: &str = ", disk = disk(type = encrypted, disk = 'default', path = 'enc/', key_hex = '00112233445566778899aabbccddeeff')";
const AUTHORS_SETTINGS: [(&str, &str); 6] = [
    ("allow_suspicious_low_cardinality_types", "1"),
    ("allow_suspicious_codecs", "1"),
    ("allow_suspicious_fixed_string_types", "1"),
    ("allow_suspicious_indices", "1"),
    ("database_replicated_allow_replicated_engine_arguments", "1"),
    ("flatten_nested", "0"),
];

/// Each member runs the CREATE in a session with these settings, unless the database passes it on.
async fn tables(s: &Stage, engine: &str, settings: &str) -> Result<()> {
    let (cluster, db) = (&s.env.cluster, &s.database);
    for (table, engine, partitions, rows) in
        [(TARGET, engine, [1, 3], ("old", 3)), (SOURCE, SHARDED, [1, 2], ("new", 2))]
    {
        let uuid = if s.replicated { String::new() } else { format!("UUID '{}'", uuid::Uuid::new_v4()) };
        let create = format!(
            "CREATE TABLE {db}.{table} {uuid} ({COLUMNS}) ENGINE = {engine} PARTITION BY intDiv(id, 100) ORDER BY (toDate(at), id) \
             SETTINGS allow_suspicious_indices = 1{settings}"
        );
        for member in cluster.members.iter().take(if s.replicated { 1 } else { usize::MAX }) {
            member.sql_with(&create, &AUTHORS_SETTINGS).await?;
        }
        let (value, rows) = rows;
        let load = format!(
            "INSERT INTO {db}.{table} (id, value) SELECT arrayJoin({partitions:?}) * 100 + number, '{value}' FROM numbers({rows})"
        );
        cluster.sql(0, &load).await?;
    }
    grant(s).await
}

async fn there_and_back(s: &Stage) -> Result<()> {
    let object = succeeds(s, &retaining(s, 4)).await?;
    expect_published(s, AFTER, 1).await?;
    for member in &s.env.cluster.members {
        let described = async |table: &str| {
            let db = &s.database;
            let query = format!(
                "SELECT (SELECT timezoneOf(any(at)) FROM {db}.{table}), storage_policy, \
                 replaceRegexpOne(substring(create_table_query, position(create_table_query, '(')), 'MergeTree[(][^)]*', '') \
                 FROM system.tables WHERE database = '{db}' AND name = '{table}'"
            );
            member.sql(&query).await
        };
        let twin = text(&object["status"]["retained"][0]["table"]);
        expect("the twin", &described(twin).await?, &described(TARGET).await?)?;
    }
    roll_back(s).await?;
    expect_published(s, BEFORE, 1).await
}

// proves: T-5
pub async fn unusual_tables(s: &mut Stage) -> Result<()> {
    let profile = "session_timezone = 'Asia/Tokyo', data_type_default_nullable = 1, flatten_nested = 1";
    s.env.cluster.sql_everywhere(&format!("ALTER USER publisher SETTINGS {profile}")).await?;
    let fixed =
        |s: &Stage| format!("ReplicatedMergeTree('/clickhouse/tables/{}/orders', '{{replica}}')", s.database);
    tables(s, &fixed(s), "").await?;
    there_and_back(s).await?;

    // No SQL can copy this one.
    s.fresh_database().await?;
    tables(s, &fixed(s), ENCRYPTED).await?;
    s.env.publish(&retaining(s, 4)).await?;
    until_error(s, &s.name(), "TARGET_INVALID", "a disk whose secret ClickHouse hides").await?;

    s.replicated_database().await?;
    tables(s, SHARDED, "").await?;
    there_and_back(s).await?;

    // 25.8 refuses every ALTER of a table with an inline disk, so the inserts cannot be delayed.
    if s.lane != publication_e2e::cluster::Lane::V24_8 {
        s.fresh_database().await?;
        tables(s, SHARDED, ENCRYPTED).await?;
        s.env.publish(&retaining(s, 4)).await?;
        let failed = s.env.wait_outcome(SPACE, &s.name(), "Failed", SOON).await?;
        super::says(text(&failed["status"]["error"]["remedy"]), "targetWrites: Allow")?;
        expect_published(s, BEFORE, 1).await?;
        s.platform(|cluster| cluster["spec"]["targetWrites"] = "Allow".into()).await?;
    }
    s.fresh_database().await?;
    tables(s, SHARDED, ENCRYPTED).await?;
    there_and_back(s).await
}
