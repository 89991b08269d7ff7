//! Plays `traps.yaml`, the inputs on which a simpler rule gives a wrong rollup. `TRAPS=a,b` plays only those.

use super::{allow, delete, has_no_candidates, outcome, says};
use crate::looks::text;
use crate::stage::{SPACE, Stage, expect};
use futures::StreamExt;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, Publication};
use publication_e2e::{Error, Result, paths};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const FILE: &str = "e2e/tests/acceptance/rollups/traps.yaml";
const SOURCE: &str =
    "(at DateTime('UTC'), k UInt32, v Int64) ENGINE = MergeTree PARTITION BY toDate(at) ORDER BY k";

/// In its SQL, `$` stands before the name of each table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Trap {
    /// The definition of `$src`, and of each candidate of it that has none of its own.
    source: Option<String>,
    before: Vec<String>,
    publish: Vec<Table>,
    #[serde(default)]
    accept: Vec<String>,
    /// The words of the refusal, after which `rows` must have what it had before.
    blocked: Option<String>,
    /// A query, and its rows on one line.
    rows: (String, String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    target: Option<String>,
    definition: Option<String>,
    #[serde(default)]
    partitions: Vec<String>,
    /// The rest of an INSERT. Without it, the candidate is empty.
    rows: Option<String>,
}

// proves: Z-1, Z-3, Z-4
pub async fn all(s: &mut Stage) -> Result<()> {
    let text_of_file = std::fs::read_to_string(paths::root().join(FILE)).context(FILE)?;
    let mut traps: BTreeMap<String, Trap> = serde_yaml::from_str(&text_of_file).context(FILE)?;
    if let Ok(names) = std::env::var("TRAPS") {
        traps.retain(|name, _| names.split(',').any(|wanted| wanted == name));
    }
    allow(s).await?;
    let stage = &*s;
    let each = traps.iter().enumerate().map(|(at, (name, trap))| async move {
        play(stage, &format!("t{at}"), trap).await.err().map(|error| format!("{name}: {error}"))
    });
    let failures: Vec<_> = futures::stream::iter(each).buffer_unordered(4).collect().await;
    let failures = Vec::from_iter(failures.into_iter().flatten());
    if !failures.is_empty() {
        return Err(Error::other("traps", failures.join("\n\n")));
    }
    has_no_candidates(s).await
}

async fn play(s: &Stage, prefix: &str, trap: &Trap) -> Result<()> {
    let sql = async |statement: &str| {
        let statement = statement
            .replace("{password}", s.env.cluster.member(0)?.login().1)
            .replace('@', prefix)
            .replace('$', &format!("{{db}}.{prefix}_"));
        Ok::<_, Error>(Vec::from_iter(s.on_first(&statement).await?.split_whitespace()).join(" "))
    };
    let source = trap.source.as_deref().unwrap_or(SOURCE);
    sql(&format!("CREATE TABLE $src {source}")).await?;
    for statement in &trap.before {
        sql(statement).await?;
    }
    s.next_second().await?;
    let (name, mut tables) = (format!("{}-{prefix}", s.database), Vec::new());
    for Table { target, definition, partitions, rows } in &trap.publish {
        let target = target.as_deref().unwrap_or("src");
        let candidate = format!("{target}__{}_1", if partitions.is_empty() { "pub" } else { "part" });
        sql(&format!("CREATE TABLE ${candidate} {}", definition.clone().unwrap_or(format!("AS ${target}"))))
            .await?;
        let mut spec =
            json!({"partitions": partitions, "accept": trap.accept, "emptyPartitions": partitions});
        if let Some(rows) = rows {
            sql(&format!("INSERT INTO ${candidate} {rows}")).await?;
            spec["emptyPartitions"] = json!([]);
        }
        spec.as_object_mut().unwrap().retain(|_, list| *list != json!([]));
        let table = Publication::new(SPACE, &name, &s.database, &format!("{prefix}_{target}"), 0);
        tables.push(Publication {
            rows: json!({"min": 0, "allowEmptyShards": true}),
            ..table.candidate(&format!("{prefix}_{candidate}")).with(spec)
        });
    }
    let (kind, manifest): (_, Value) = match tables.as_slice() {
        [table] => (Kind::Publication, table.manifest()),
        tables => (Kind::Set, manifests::set(&name, tables)),
    };
    s.env.apply(&manifest).await?;
    let status = outcome(s, kind, &name).await?;
    let wanted = if trap.blocked.is_some() { "Blocked" } else { "Succeeded" };
    expect(&format!("the outcome with {}", status["error"]), &text(&status["outcome"]), &wanted)?;
    if let Some(words) = &trap.blocked {
        says(&status["error"], words)?;
        delete(s, kind, &name).await?;
    }
    expect(&trap.rows.0, &sql(&trap.rows.0).await?, &trap.rows.1)
}
