//! Of the rows with one key, a table that merges them must keep the one that came last.

use super::desk::Desk;
use super::meaning::on_every_replica;
use crate::stage::Stage;
use publication_e2e::Result;

/// 168 updates follow 50,000 rows. ClickHouse sorts such nearly sorted rows in a way that is not stable.
const ROWS: &str = "SELECT if(number < 50000, number, toUInt64(number - 50000) * 7919 % 50000) AS id, toString(id % 97) AS account, \
                    toUInt8(number >= 50000) AS updated FROM numbers(50168) ORDER BY number";
const COLUMNS: &str = "id UInt64, account UInt64, updated UInt8";
/// Each with its further columns, and its keys.
const TABLES: [(&str, &str, &str); 3] = [
    ("plain", "", "ORDER BY (account, id)"),
    (
        "computed",
        ", twice UInt64 ALIAS account * 2, `the team` UInt32 MATERIALIZED twice + 1",
        "ORDER BY (`the team`, id)",
    ),
    ("partitioned", "", "PARTITION BY (account % 3, account > 50) ORDER BY (intHash32(account), id)"),
];

pub async fn later_row(s: &mut Stage) -> Result<()> {
    let mut desk = Desk::new(s).await?;
    s.env.cluster.sql_everywhere("GRANT TABLE ENGINE ON ReplicatedReplacingMergeTree TO author").await?;
    let lines = Vec::from_iter(s.env.cluster.rows(0, ROWS).await?.iter().map(|row| row.join(",")));
    let csv = format!("id,account,updated\n{}\n", lines.join("\n"));
    let file = s.env.work.write(&format!("{}.csv", s.database), csv)?.display().to_string();
    let spilled = format!(
        "WITH history AS ({ROWS}) SELECT * FROM history SETTINGS max_bytes_before_external_sort = 100000, max_block_size = 5000"
    );
    for (table, further, keys) in TABLES {
        s.merge_tree(table, &format!("{COLUMNS}{further}"), "Replacing", keys).await?;
        let all = format!("({COLUMNS}) ENGINE = Distributed(main, {}, {table}, account)", s.database);
        s.env.cluster.create_table(&s.database, &format!("{table}_all"), &all).await?;
        desk.target = table.to_owned();
        for source in [["--query", ROWS], ["--file", &file], ["--query", &spilled]] {
            desk.run(s, &source, 0, "Succeeded").await?;
            on_every_replica(s, &format!("SELECT count(), sum(updated) FROM {table}_all FINAL"), "50000 168")
                .await?;
        }
    }
    desk.run(s, &["--query", &format!("{ROWS} SETTINGS offset = 1")], 1, "Use LIMIT or OFFSET").await?;

    desk.target = "created".to_owned();
    let design = ["--engine", "ReplacingMergeTree", "--order-by", "account, id"];
    let sharding = if s.env.cluster.members.len() > 2 { &["--sharding-key", "id"][..] } else { &[] };
    desk.run(s, &[&["--query", ROWS][..], &design, sharding].concat(), 0, "Succeeded").await?;
    let all = format!("SELECT count(), sum(updated) FROM cluster(main, {}.created) FINAL", s.database);
    on_every_replica(s, &all, "50000 168").await
}
