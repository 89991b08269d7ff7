//! Servers that answer as if all were well, and do something else. The operator's proxies imitate them, and `certify` reads the real ones.

use super::{Certifier, says, with_result};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Hook, Rewriter, Rule, Statement, StatementKind};
use serde_json::{Value, json};
use std::sync::Arc;

const NOTHING: &str = "SELECT 1 FORMAT Null";

struct Rewrite(fn(&Statement) -> Option<String>);

impl Rewriter for Rewrite {
    fn rewrite(&self, statement: &Statement) -> Option<String> {
        self.0(statement)
    }
}

/// Runs the feature after one that the fault does not reach. Exactly this feature must fail, with wrong rows on these servers.
async fn is_caught(s: &mut Stage, feature: &str, members: &[usize]) -> Result<Value> {
    let certifier = Certifier::new(s, |_| {}).await?;
    // The operator waits without end for partitions that were never replaced.
    let timeout = if feature == "partitions" { "20s" } else { "2m" };
    let report = certifier.run(s, &["--only", "first", "--only", feature, "--timeout", timeout], 1).await?;
    let results = (with_result(&report, "Passed"), with_result(&report, "Failed"));
    expect("what has passed, and what has failed", &results, &(vec!["first"], vec![feature]))?;
    let differences = report["features"][1]["differences"].as_array().unwrap();
    let named = Vec::from_iter(differences.iter().filter_map(|it| it.get("server").cloned()));
    let address = |at: &usize| {
        let spec = &s.env.cluster.members[*at].spec;
        json!(format!("{}:{}", spec.host, spec.tcp_port))
    };
    expect("the servers that it names", &named, &members.iter().map(address).collect())?;
    if report["leftovers"] == json!([]) {
        certifier.has_left_nothing(s).await?;
    } else {
        s.spoilt = true;
    }
    Ok(report)
}

/// Once the second server has run the operator's EXCHANGE, it runs what `more` makes of the two tables' names.
fn after_the_exchange(s: &Stage, more: fn(&str, &str) -> String) -> Result<()> {
    let server = s.env.cluster.member(1)?.client();
    let hook = Hook::new(move |statement: Statement| {
        let server = server.clone();
        async move {
            let words = Vec::from_iter(statement.text.split_whitespace());
            let mut tables = [words[2], words[4]].map(|name| name.replace('`', ""));
            tables.sort_by_key(String::len);
            let uuid =
                format!("SELECT uuid FROM system.tables WHERE concat(database, '.', name) = '{}'", tables[0]);
            let old = server.sql(&uuid).await?;
            Ok(async move {
                eventually(SOON, "the EXCHANGE has run", || async {
                    Ok(Seen::when(server.sql(&uuid).await? != old, "not yet"))
                })
                .await?;
                server.sql(&more(&tables[0], &tables[1])).await.map(drop)
            })
        }
    });
    s.env.rule(Rule::new(Fault::Around(hook)).kind(StatementKind::Exchange)).map(drop)
}

pub async fn partitions(s: &mut Stage) -> Result<()> {
    let ignored = Arc::new(Rewrite(|it| {
        (it.kind == StatementKind::Alter && it.text.contains("_partitions` REPLACE PARTITION"))
            .then(|| NOTHING.to_owned())
    }));
    s.env.proxies[1].rewrite_with(&ignored);
    says(&is_caught(s, "partitions", &[1]).await?, "partitions", "40 missing")
}

/// The DDL queue says that the server has run the statement, but its tables are as before.
pub async fn exchange(s: &mut Stage) -> Result<()> {
    after_the_exchange(s, |target, candidate| format!("EXCHANGE TABLES {target} AND {candidate}"))?;
    says(&is_caught(s, "second", &[1]).await?, "second", "200 missing")
}

pub async fn dictionary(s: &mut Stage) -> Result<()> {
    let ignored =
        Arc::new(Rewrite(|it| it.text.starts_with("SYSTEM RELOAD DICTIONARY").then(|| NOTHING.to_owned())));
    s.env.proxies[0].rewrite_with(&ignored);
    is_caught(s, "dictionary", &[0]).await.map(drop)
}

/// The query for duplicates always finds none, so the candidate is published.
pub async fn check(s: &mut Stage) -> Result<()> {
    let blind = Arc::new(Rewrite(|it| {
        const FOUND: &str = "sum(__publication_copies) - count()";
        it.text.contains(FOUND).then(|| it.text.replace(FOUND, "0"))
    }));
    s.env.proxies.iter().for_each(|proxy| proxy.rewrite_with(&blind));
    says(&is_caught(s, "check", &[0, 1]).await?, "check", "a refusal with CHECK_FAILED")
}

/// A materialized view does not follow its source's name to the new table.
pub async fn view(s: &mut Stage) -> Result<()> {
    after_the_exchange(s, |target, _| format!("DROP VIEW {target}_reader"))?;
    is_caught(s, "materialized-view", &[1]).await.map(drop)
}

pub async fn rebuild(s: &mut Stage) -> Result<()> {
    after_the_exchange(s, |target, _| {
        format!("ALTER TABLE {target} DELETE WHERE id = 7 SETTINGS mutations_sync = 1")
    })?;
    says(&is_caught(s, "rebuild", &[1]).await?, "rebuild", "1 missing, such as (7, 1007)")
}
