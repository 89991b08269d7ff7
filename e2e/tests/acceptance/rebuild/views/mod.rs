//! Y-22, Y-23: a materialized view gets a new query, or a table of its own, while clients insert.

mod judge;
mod queries;
mod tables;

use super::bed::{OLD, SERVER_DOWN};
use crate::case::{Case, case};
use crate::shapes::{ONE_SERVER, TWO_BY_ONE};
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::kubernetes::Kind;
use publication_e2e::writers::{EVENTS, Writer, Writers, events};
use serde_json::{Value, json};
use std::time::Duration;

pub const CASES: &[Case] = &[
    case("views_change_and_undo", 2, |s| Box::pin(queries::and_back(s))),
    case("views_refuse_bad_queries", ONE_SERVER, |s| Box::pin(queries::refusals(s))),
    case("views_need_the_rights_of_their_writers", ONE_SERVER, |s| Box::pin(queries::rights(s))),
    case("views_keep_their_history", ONE_SERVER, |s| Box::pin(queries::history(s))),
    case("views_change_through_a_distributed_table", TWO_BY_ONE, |s| {
        Box::pin(queries::through_distributed(s))
    }),
    case("views_change_without_their_object", 2, |s| Box::pin(queries::lifted(s))),
    case("views_without_to_get_a_table", 2, |s| Box::pin(tables::with_history(s))),
    case("views_without_to_keep_their_definer", ONE_SERVER, |s| Box::pin(tables::definer(s))),
    case("views_without_to_are_refused", ONE_SERVER, |s| Box::pin(tables::refusals(s))),
    case("views_without_to_of_a_null_table", ONE_SERVER, |s| Box::pin(tables::of_a_null_table(s))),
    case("views_without_to_notice_a_late_delete", ONE_SERVER, |s| Box::pin(tables::late_delete(s))),
    case("views_without_to_are_rebalanced", TWO_BY_ONE, |s| Box::pin(tables::rebalanced(s))),
    case("views_without_to_of_applications", ONE_SERVER, |s| Box::pin(tables::of_applications(s))).long(),
    case("views_match_their_query_on_one_server", ONE_SERVER, |s| Box::pin(judge::seeds(s, 0))),
    case("views_match_their_query_on_replicas", 2, |s| Box::pin(judge::seeds(s, 1))),
    case("views_match_their_query_on_shards", TWO_BY_ONE, |s| Box::pin(judge::seeds(s, 2))),
    case("views_match_their_query_in_a_replicated_database", 2, |s| Box::pin(judge::seeds(s, 3))),
];

/// One form of the rollup `daily` over `events`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Form {
    name: &'static str,
    columns: &'static str,
    engine: &'static str,
    keys: &'static str,
    /// What its view has before and after `FROM events`.
    query: (&'static str, &'static str),
    /// Gives one row for each key, from the rollup or from the query's result.
    finished: &'static str,
}

const PLAIN: Form = Form {
    name: "plain",
    columns: "day Date, hits UInt64",
    engine: "Summing",
    keys: "PARTITION BY toYYYYMM(day) ORDER BY day",
    query: ("toDate(at) AS day, count() AS hits", "GROUP BY day"),
    finished: "day, sum(hits)",
};
const FILTERED: Form =
    Form { name: "filter", query: (PLAIN.query.0, "WHERE user_id % 3 != 0 GROUP BY day"), ..PLAIN };
const WITH_COHORT: Form = Form {
    name: "dimension",
    columns: "day Date, cohort UInt8, hits UInt64",
    keys: "PARTITION BY toYYYYMM(day) ORDER BY (day, cohort)",
    query: ("toDate(at) AS day, toUInt8(user_id % 4) AS cohort, count() AS hits", "GROUP BY day, cohort"),
    finished: "day, cohort, sum(hits)",
    ..PLAIN
};
const WITH_USERS: Form = Form {
    name: "aggregate",
    columns: "day Date, hits SimpleAggregateFunction(sum, UInt64), users AggregateFunction(uniqExact, UInt32)",
    engine: "Aggregating",
    query: ("toDate(at) AS day, count() AS hits, uniqExactState(user_id) AS users", "GROUP BY day"),
    finished: "day, sum(hits), uniqExactMerge(users)",
    ..PLAIN
};
const BY_COHORT: Form = Form {
    name: "key",
    columns: "cohort UInt8, hits UInt64",
    keys: "ORDER BY cohort",
    query: ("toUInt8(user_id % 4) AS cohort, count() AS hits", "GROUP BY cohort"),
    finished: "cohort, sum(hits)",
    ..PLAIN
};

impl Form {
    /// As migrations have it, without a database.
    fn select(&self) -> String {
        format!("SELECT {} FROM events {}", self.query.0, self.query.1)
    }

    fn select_in_database(&self) -> String {
        self.select().replace("FROM events", "FROM {db}.events")
    }

    fn definition(&self) -> String {
        format!("({}) ENGINE = {}MergeTree {}", self.columns, self.engine, self.keys)
    }

    /// The fields of a TableRebuild that give a table of the form `old` this one.
    fn change_from(&self, old: &Self) -> Value {
        let names = |form: &Self| {
            Vec::from_iter(["day", "cohort", "users"].into_iter().filter(|name| form.columns.contains(name)))
        };
        let dropped = Vec::from_iter(names(old).into_iter().filter(|name| !names(self).contains(name)));
        json!({"definition": {"sql": self.definition()}, "dropColumns": dropped, "backfill": {"views": [{"query": self.select()}]}})
    }

    /// On every server, the table and its view `daily_view` have what this query gives over all rows of `events` there.
    async fn is_live(&self, s: &Stage) -> Result<()> {
        let digest = |rows: &str| {
            format!(
                "(SELECT (count(), sum(cityHash64(*))) FROM (SELECT {} FROM {rows} GROUP BY ALL))",
                self.finished
            )
        };
        let truth = digest(&format!("({})", self.select_in_database()));
        let equal =
            format!("SELECT {} = {truth}, {} = {truth}", digest("{db}.daily"), digest("{db}.daily_view"));
        s.everywhere_gives(&equal, "1\t1").await?;
        let others = "SELECT name FROM system.tables WHERE database = '{db}' AND (engine = 'MaterializedView' OR name LIKE '.inner%')";
        s.everywhere_gives(others, "daily_view").await?;
        let query = "SELECT as_select FROM system.tables WHERE database = '{db}' AND name = 'daily_view'";
        s.everywhere_gives(query, &s.on_first(query).await?).await?;
        s.unmarked().await
    }
}

/// Sets the platform up as `init --rebuilds` does, and creates `events`.
async fn source(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rollups").await?;
    s.merge_tree("events", EVENTS, "", OLD).await
}

async fn fill(s: &Stage) -> Result<()> {
    for shard in s.env.cluster.shards() {
        s.env.cluster.sql(shard[0], &format!("INSERT INTO {}.events {}", s.database, events(2_000))).await?;
    }
    Ok(())
}

/// Creates `events`, `daily` and `daily_view`, with rows.
async fn with_to(s: &mut Stage) -> Result<()> {
    source(s).await?;
    s.merge_tree("daily", PLAIN.columns, PLAIN.engine, PLAIN.keys).await?;
    s.create(
        "MATERIALIZED VIEW",
        "daily_view",
        &format!("TO {{db}}.daily AS {}", PLAIN.select_in_database()),
    )
    .await?;
    fill(s).await
}

/// The same with a view that has an inner table. `security` comes before its query.
async fn without_to(s: &mut Stage, security: &str) -> Result<()> {
    source(s).await?;
    let engine = match s.env.cluster.members.len() {
        1 => "SummingMergeTree",
        _ => "ReplicatedSummingMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')",
    };
    let view = format!(
        "ENGINE = {engine} {} {security} AS ({}) COMMENT 'for the board'",
        PLAIN.keys,
        PLAIN.select_in_database()
    );
    s.create("MATERIALIZED VIEW", "daily_view", &view).await?;
    fill(s).await
}

async fn distributed(s: &Stage, name: &str, over: &str, key: &str) -> Result<()> {
    s.create(
        "TABLE",
        name,
        &format!("AS {{db}}.{over} ENGINE = Distributed('main', '{{db}}', '{over}', {key})"),
    )
    .await
}

/// A direct and an asynchronous writer on each server. They do not repeat an insert that a server has broken off.
async fn writers(s: &Stage, table: &str, pace_ms: u64) -> Result<Writers> {
    const WAYS: [&[(&str, &str)]; 2] = [&[], &[("async_insert", "1"), ("wait_for_async_insert", "1")]];
    let each = s.env.cluster.members.iter().flat_map(|member| {
        WAYS.map(|settings| Writer {
            client: member.client(),
            table: format!("{}.{table}", s.database),
            settings,
        })
    });
    let mut writers = Writers::start(each.collect(), Duration::from_millis(pace_ms));
    writers.expected_errors = SERVER_DOWN;
    writers.all_get_in().await?;
    Ok(writers)
}

/// Applies a TableRebuild of `daily` with these further fields.
async fn apply(s: &Stage, name: &str, more: Value) -> Result<()> {
    let mut spec = json!({"target": "daily", "candidate": null});
    spec.as_object_mut().unwrap().extend(more.as_object().cloned().unwrap_or_default());
    s.rebuild_as(name, spec).await
}

/// The rebuild gets this outcome, and its status has these words.
async fn ends(s: &Stage, name: &str, outcome: &str, words: &str) -> Result<Value> {
    let status = s.rebuild_status(name, "an outcome", |status| status["outcome"].is_string()).await?;
    let found = (status["outcome"].as_str(), status.to_string().contains(words));
    expect(&format!("the outcome, and {words:?} in {status}"), &found, &(Some(outcome), true))?;
    Ok(status)
}

async fn delete(s: &Stage, name: &str) -> Result<()> {
    s.env.control_plane.delete(Kind::Rebuild, SPACE, name).await?;
    s.env.control_plane.wait_gone(Kind::Rebuild, SPACE, name, super::bed::LONG).await
}
