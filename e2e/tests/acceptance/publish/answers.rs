//! An answer with HTTP 200 that is no success is never taken for one, by the command or by the operator.

use super::desk::{Desk, ends, loads, rows};
use super::meaning::{no_candidate, on_every_replica, sql};
use crate::case::{Case, case};
use crate::shapes::ONE_SERVER;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, PUBLISHER};
use publication_e2e::error::Context;
use publication_e2e::proxy::{Disguise, Fault, FaultProxy, Rule, StatementKind};
use serde_json::json;

pub const CASES: &[Case] = &[
    case("whole_answers_in_publish", ONE_SERVER, |s| Box::pin(of_the_command(s))),
    case("whole_answers_in_the_operator", ONE_SERVER, |s| Box::pin(of_the_operator(s))),
];

const PROGRESS: [(&str, &str); 3] = [
    ("send_progress_in_http_headers", "1"),
    ("http_headers_progress_interval_ms", "20"),
    ("interactive_delay", "1000"),
];

async fn of_the_command(s: &mut Stage) -> Result<()> {
    s.merge_tree("orders", COLUMNS, "", "ORDER BY id").await?;
    sql(s, &["INSERT INTO orders VALUES (7, 'old')"]).await?;
    let (desk, proxy) = (Desk::new(s).await?, FaultProxy::start(0, s.env.cluster.member(0)?.http()).await?);
    let (url, query) = (proxy.url(), rows(5));
    // An empty candidate would be published.
    let args = ["--url", &url, "--query", &query, "--min-rows", "0"];
    for disguise in Disguise::ALL {
        for statement in ["DESCRIBE", "CREATE TABLE", "INSERT INTO"] {
            if disguise == Disguise::RowsMissing && statement != "DESCRIBE" {
                continue;
            }
            let rule = proxy.rule(Rule::new(Fault::Disguised(disguise)).containing(statement).lasting());
            desk.run(s, &args, 3, "error: ").await.context(format!("{disguise:?} at {statement}"))?;
            rule.remove();
        }
    }

    desk.profile(s, &PROGRESS).await?;
    let load = desk.start(s, &["--query", super::ENDLESS])?;
    loads(s, 1).await?;
    s.on_first("KILL QUERY WHERE query_kind = 'Insert' AND current_database = '{db}' SYNC").await?;
    ends(load, 3, "QUERY_WAS_CANCELLED").await?;
    let as_json = "SELECT nothing AS id, '' AS value SETTINGS http_write_exception_in_output_format = 1";
    desk.run(s, &["--query", as_json], 1, "the query: Code: 47.").await?;
    no_candidate(s).await?;
    on_every_replica(s, "SELECT id FROM orders", "7").await?;

    let like_an_error =
        "'Code: 60. DB::Exception: x. (UNKNOWN_TABLE) (version 25.8.2.1 (official build))\\n'";
    sql(s, &[&format!("ALTER TABLE orders MODIFY COMMENT {like_an_error}")]).await?;
    desk.run(s, &["--query", &format!("SELECT 1 AS id, {like_an_error} AS value")], 0, "Succeeded").await?;
    on_every_replica(s, &format!("SELECT value = {like_an_error} FROM orders"), "1").await
}

/// Each kind of statement of a rebuild meets each disguise once.
async fn of_the_operator(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let progress =
        Vec::from_iter(PROGRESS.iter().map(|(name, value)| format!("{name} = {value}"))).join(", ");
    s.env.cluster.sql_everywhere(&format!("ALTER USER {PUBLISHER} SETTINGS {progress}")).await?;
    s.events().await?;
    let content = "SELECT count(), sum(cityHash64(id, at)) FROM {db}.events";
    let before = s.on_first(content).await?;
    let mut rules = Vec::new();
    for disguise in Disguise::ALL {
        let rule = |kind| Rule::new(Fault::Disguised(disguise)).kind(kind).containing(&s.database);
        rules.push(s.env.rule(rule(StatementKind::Select).containing("__our_"))?);
        if [Disguise::Page, Disguise::TaggedError].contains(&disguise) {
            rules.push(
                s.env.rule(rule(StatementKind::Insert).containing("events__pub_").containing("_part"))?,
            );
            rules.push(s.env.rule(rule(StatementKind::Alter))?);
        }
    }
    s.rebuild(json!({})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    expect("faults that did not strike", &rules.iter().filter(|rule| rule.hits() == 0).count(), &0)?;
    s.everywhere_gives(content, &before).await?;
    s.unmarked().await?;
    s.env.cluster.sql_everywhere(&format!("ALTER USER {PUBLISHER} SETTINGS NONE")).await
}
