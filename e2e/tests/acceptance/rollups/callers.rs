//! What the platform must give rollups, and what the commands show of them.

use super::schema::{DAILY, DAYS, HOURLY, Schema, partition, rows};
use super::{command as run, outcome, says, succeeded};
use crate::rebuild::bed::USER;
use crate::stage::{SPACE, Stage};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use serde_json::{Value, json};

// proves: Z-1, N-10
pub async fn without_rights(s: &mut Stage) -> Result<()> {
    let mut schema = Schema::create(s, &[DAILY]).await?;
    s.platform(|_| {}).await?;
    let (publication, loads) = schema.candidate(s, &DAYS[..1], false).await?;
    s.env.publish(&publication).await?;
    says(&outcome(s, Kind::Publication, &publication.name).await?["error"], "`init --rebuilds`")?;

    s.env.cluster.sql_everywhere(&format!("REVOKE CREATE TABLE ON {}.* FROM {USER}", s.database)).await?;
    s.allow_rebuilds(|cluster| cluster["spec"]["accept"]["dependents"] = json!([])).await?;
    let names_the_command =
        |object: &Value| object["status"]["error"].to_string().contains("`grants --rollups`").then_some(());
    s.wait(&publication.name, "a refusal that names the grants", names_the_command).await?;
    schema.matches_its_twin(s).await?;

    s.grant_besides("--rollups").await?;
    succeeded(s, &publication.name).await?;
    schema.loads = loads;
    schema.matches_its_twin(s).await
}

// proves: Z-1, Z-4
pub async fn command(s: &mut Stage) -> Result<()> {
    let mut schema = Schema::create(s, &[HOURLY, DAILY]).await?;
    let (planned, _) = schema.candidate(s, &DAYS[..1], false).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {}.views__part_1", s.database)).await?;
    let file = s.env.control_plane.kubeconfig().with_file_name("night.json");
    std::fs::write(&file, planned.manifest().to_string()).context("the manifest")?;
    let plan = run(s, &["plan", "-f", &file.to_string_lossy()], 0).await?;
    says(&plan, &format!("Rollups {0}.daily follows the publication {0}.hourly follows", s.database))?;

    let (query, id) = (rows(DAYS[1], 7, 0), partition(DAYS[1]));
    let publish = ["publish", "{db}.views", "-n", SPACE, "--partition", &id, "--query", &query];
    let said = run(s, &publish, 0).await?;
    says(&said, &format!("rollup {}.daily: 6 rows computed in 1 partition", s.database))?;
    schema.loads.insert(DAYS[1], 7);
    schema.matches_its_twin(s).await?;
    run(s, &["receipt", "{db}.views", "-n", SPACE], 0).await?;

    // A rollback would undo the correction, and must not stay to do so later.
    s.on_first("INSERT INTO {db}.hourly SELECT min(hour), min(site), 5, 5 FROM {db}.hourly WHERE toDate(hour) = '2026-01-31'").await?;
    let back = ["rollback", "{db}.views", "-n", SPACE];
    let refusal = run(s, &back, 1).await?;
    says(&refusal, "which needs LostHistory")?;
    says(&refusal, "was deleted, so nothing is rolled back")?;
    run(s, &[&back[..], &["--accept", "LostHistory"]].concat(), 0).await?;
    schema.loads.insert(DAYS[1], 0);
    schema.matches_its_twin(s).await
}
