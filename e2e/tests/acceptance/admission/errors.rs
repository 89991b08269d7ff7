//! What stands against a publication is said in its status at once, writes nothing, and is not asked in a hot loop.

use crate::case::{Case, case};
use crate::looks::{CANDIDATE, TARGET, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use crate::swap::basics::was_interrupted;
use futures::StreamExt;
use publication_e2e::error::Context;
use publication_e2e::evidence::writes;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{PLATFORM, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

pub const CASES: &[Case] = &[
    case("errors_of_publications", 2, |s| Box::pin(errors_of_publications(s))),
    case("unhealthy_candidate_recovers", 2, |s| Box::pin(unhealthy_candidate_recovers(s))),
];

/// A few periods of the backoff, which begins at a quarter of a second and doubles.
const WINDOW: Duration = Duration::from_secs(8);
/// Passes that one object may have in the window: 0.25 + 0.5 + 1 + 2 + 4 s lie between six.
const PASSES_MAX: u64 = 6;
/// Requests for all objects together in the window; a few dozen are usual.
const REQUESTS_MAX: usize = 400;

/// An object, and what it must show.
pub struct Refused {
    pub name: String,
    pub code: &'static str,
    /// The whole message.
    pub message: String,
}

/// For [`first_error`], before the object is applied.
pub async fn moment(s: &Stage) -> Result<String> {
    s.env.control_plane.version(Kind::Publication, SPACE).await
}

/// The first status that the object ever has, which its first pass writes, is this error; a slow machine may say of a member
/// before that it did not answer.
pub async fn first_error(s: &Stage, since: &str, refused: &Refused) -> Result<()> {
    let name = &refused.name;
    let mut states = s.env.control_plane.watch_since(Kind::Publication, SPACE, name, since).await?;
    let found = tokio::time::timeout(SOON, async {
        while let Some(object) = states.next().await {
            let object = object?;
            let code = &object["status"]["error"]["code"];
            if object["status"]["conditions"].is_array()
                && (code != "ENDPOINT_UNAVAILABLE" || code == refused.code)
            {
                return Ok(object);
            }
        }
        Err(Error::other(name, "the watch ended"))
    });
    let object = found.await.context(format!("{name}: {}", refused.code))??;
    let status = &object["status"];
    let said = text(&status["error"]["code"]);
    if said != refused.code {
        return Err(Error::other(name, format!("said {status}, not {}", refused.code)));
    }
    expect(&format!("{name}: message"), &text(&status["error"]["message"]), &refused.message.as_str())?;
    let ready = condition(&object, "Ready").cloned().unwrap_or_default();
    let reason = text(&ready["reason"]).to_uppercase();
    expect(&format!("{name}: reason of Ready"), &reason, &refused.code.replace('_', ""))
}

/// Everything that a publication could change, besides its own status.
pub async fn traces(s: &Stage) -> Result<(usize, usize, usize)> {
    let records = s.env.records();
    let effects = records.iter().filter(|r| r.statement.kind.is_mutation()).count();
    Ok((s.env.slots().await?.len(), s.env.ddl_entries().await?.len(), effects))
}

/// Some periods of backoff go by: few passes, few requests, no write of an object that has nothing new to say.
pub async fn no_hot_loop(s: &Stage, refused: &[Refused]) -> Result<()> {
    let user = s.env.operator_user();
    let written = || -> Result<usize> {
        let calls = s.env.control_plane.api_calls()?;
        Ok(refused.iter().map(|r| writes(&calls, &user, "clusterpublications", &r.name).len()).sum())
    };
    let before = written()?;
    few_requests(s, refused).await?;
    let mut rewritten = written()? - before;
    let mut interrupted = false;
    for Refused { name, .. } in refused {
        interrupted |= was_interrupted(s, name).await?;
    }
    if rewritten > 0 && interrupted {
        // A busy member missed one look, which is news, and so is the next one. Not twice.
        let before = written()?;
        few_requests(s, refused).await?;
        rewritten = written()? - before;
    }
    expect("writes of unchanged objects", &rewritten, &0)
}

/// As above, also for what has something new to say each time.
pub async fn few_requests(s: &Stage, refused: &[Refused]) -> Result<()> {
    let before = (s.passes().await?, s.env.records().len());
    let start = Instant::now();
    eventually(WINDOW * 2, "some periods of backoff", || async {
        Ok(Seen::when(start.elapsed() > WINDOW, "not over"))
    })
    .await?;
    let passes = s.passes().await? - before.0;
    let most = PASSES_MAX * u64::try_from(refused.len()).unwrap();
    if passes > most {
        return Err(Error::other("hot loop", format!("{passes} passes, at most {most} expected")));
    }
    let requests = s.env.records().len() - before.1;
    if requests > REQUESTS_MAX {
        return Err(Error::other(
            "hot loop",
            format!("{requests} requests, at most {REQUESTS_MAX} expected"),
        ));
    }
    Ok(())
}

/// Stays out of the way of later cases.
pub async fn removed(s: &Stage, refused: &[Refused]) -> Result<()> {
    for Refused { name, .. } in refused {
        s.env.control_plane.delete(Kind::Publication, SPACE, name).await?;
    }
    for Refused { name, .. } in refused {
        s.env.control_plane.wait_gone(Kind::Publication, SPACE, name, SOON).await?;
    }
    Ok(())
}

// proves: A-8, B-3, B-7, B-8, K02
async fn errors_of_publications(s: &mut Stage) -> Result<()> {
    s.platform(|cluster| {
        cluster["spec"]["access"][0]["databases"] = json!([{"prefix": "shop"}, {"prefix": "ddd"}]);
    })
    .await?;
    let mut closed = s.env.publication_cluster();
    closed["metadata"]["name"] = "closed".into();
    // Pairs, no product: its own namespace may publish `shop…`, and everybody `elsewhere`.
    let everybody = json!({"from": "Selector", "selector": {"matchLabels": {}}});
    closed["spec"]["access"] = json!([
        {"databases": [{"prefix": "shop"}]},
        {"namespaces": everybody, "databases": [{"name": "elsewhere"}]},
    ]);
    s.env.apply(&closed).await?;
    let mut refused = Vec::new();
    let mut objects = Vec::new();
    let mut add = |s: &Stage, what: &str, (code, message): (&'static str, &str), change: fn(&mut Value)| {
        let mut publication = s.publication(5);
        publication.name = format!("{}-{what}", s.database);
        let mut object = publication.manifest();
        change(&mut object["spec"]);
        objects.push(object);
        // What holds on both members is said of both.
        let (said, rule) = message.rsplit_once(" (").unwrap_or((message, ""));
        let members = if said.contains("{h}") { 0..2 } else { 0..1 };
        let each: Vec<String> = members.map(|m| said.replace("{h}", &s.member_name(m))).collect();
        let message = format!("{} ({rule}", each.join("; "))
            .replace("{db}", &s.database)
            .replace("{h2}", &s.member_name(1));
        refused.push(Refused { name: publication.name, code, message });
    };
    let nowhere = "clusterRef: PublicationCluster platform/nowhere does not exist (api)";
    add(s, "no-cluster", ("REFERENCE_NOT_FOUND", nowhere), |spec| {
        spec["clusterRef"]["name"] = "nowhere".into();
    });
    let closed = "clusterRef: platform/closed does not let namespace shop publish database {db}; the platform grants it in spec.access (api)";
    add(s, "namespace", ("REFERENCE_DENIED", closed), |spec| spec["clusterRef"]["name"] = "closed".into());
    let private = "clusterRef: platform/analytics does not let namespace shop publish database private; the platform grants it in spec.access (api)";
    add(s, "database", ("REFERENCE_DENIED", private), |spec| spec["database"] = "private".into());
    let no_database = "database: shop_nowhere does not exist on {h}; create it on every replica (B-3)";
    add(s, "no-database", ("TARGET_INVALID", no_database), |spec| spec["database"] = "shop_nowhere".into());
    // Could be created, and its predecessor's new name never dropped.
    let long = "target (under its retired name): the escaped database and table names have 226 bytes, 213 allowed; shorten the name (A-8)";
    add(s, "long-names", ("NAME_TOO_LONG", long), |spec| {
        spec["database"] = "d".repeat(100).into();
        spec["target"] = "c".repeat(100).into();
        spec["candidate"] = format!("{}__pub_1", "c".repeat(100)).into();
    });
    // As many characters as the schema allows, and more bytes than a file system does.
    let bytes = "target: a name must have 1 to 200 bytes and no control characters (A-8)";
    add(s, "many-bytes", ("SPEC_INVALID", bytes), |spec| {
        spec["target"] = "ö".repeat(101).into();
        spec["candidate"] = format!("{}__pub_1", "ö".repeat(101)).into();
    });
    let invocation =
        "invocationId: must have 1 to 256 characters in at most 512 bytes, and no control characters (A-2)";
    add(s, "invocation", ("SPEC_INVALID", invocation), |spec| {
        spec["invocationId"] = "\u{1d11e}".repeat(200).into();
    });
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let missing = "candidate: orders__pub_1 is missing on {h} (B-7)";
    add(s, "no-candidate", ("CANDIDATE_INVALID", missing), |_| ());
    s.fresh_database().await?;
    s.tables(true, 6).await?;
    let rows = "rows: 6 counted on {h}, expected exactly 5 (B-8)";
    add(s, "rows", ("ROW_COUNT_MISMATCH", rows), |_| ());
    s.fresh_database().await?;
    let plain = format!(
        "CREATE TABLE {}.{CANDIDATE} ON CLUSTER main (id UInt64) ENGINE = MergeTree ORDER BY id",
        s.database
    );
    s.env.cluster.sql(0, &plain).await?;
    let kind = "candidate: orders__pub_1 is a MergeTree, not a Replicated*MergeTree table, on {h} (B-7)";
    add(s, "merge-tree", ("CANDIDATE_INVALID", kind), |_| ());
    s.fresh_database().await?;
    s.tables(true, 5).await?;
    s.env.cluster.sql(1, &format!("DROP TABLE {}.{TARGET}", s.database)).await?;
    add(s, "half-a-target", ("TARGET_INVALID", "target: orders is missing on {h2} (B-7)"), |_| ());
    let (before, since) = (traces(s).await?, moment(s).await?);
    for object in &objects {
        s.env.apply(object).await?;
    }
    for refused in &refused {
        first_error(s, &since, refused).await?;
    }
    no_hot_loop(s, &refused).await?;
    expect("slots, entries, effects", &traces(s).await?, &before)?;
    removed(s, &refused).await?;
    s.env.control_plane.delete(Kind::Cluster, PLATFORM, "closed").await
}

// proves: B-8, K25
async fn unhealthy_candidate_recovers(s: &mut Stage) -> Result<()> {
    s.tables(true, 4).await?;
    s.env.cluster.lag(1, &s.database, CANDIDATE).await?;
    let since = moment(s).await?;
    s.env.publish(&s.publication(5)).await?;
    let message = format!("candidate: queue_size = 1 on {} (B-8)", s.member_name(1));
    let refused = Refused { name: s.name(), code: "CANDIDATE_NOT_CONVERGED", message };
    first_error(s, &since, &refused).await?;
    expect("statements with an effect", &s.effects(), &0)?;
    s.env.cluster.catch_up(1, &s.database, CANDIDATE).await?;
    s.env.wait_outcome(SPACE, &refused.name, "Succeeded", SOON).await?;
    s.published(5).await
}
