//! `rebalance DATABASE` moves every table whose rows are not on their shards, and says which shard can be removed (Y-14).

use super::shards::{Decision, Spread};
use super::{Args, Batch, Step};
use crate::api::RebuildRisk;
use crate::cli::doctor::shards::{Emptied, emptied};
use crate::cli::exit::REFUSED;
use crate::cli::failure::{Failure, Stop};
use crate::cli::inspect::Cluster;
use crate::cli::output::{note, tell};
use crate::cli::target::reference;
use crate::presentation::text::{columns, size};
use publication_protocol::rebuild::variants::rebalance::MIXED_READS;
use publication_protocol::sql::quoting::literal;
use publication_protocol::types::text::amount;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The one document of `-o json`.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    database: String,
    tables: Vec<TableReport>,
    servers: Vec<ServerReport>,
    shards: Vec<ShardReport>,
    /// The risks that the refusals name.
    risks: BTreeSet<String>,
}

#[derive(Serialize)]
struct TableReport {
    name: String,
    state: State,
    reason: String,
    rows: u64,
    bytes: u64,
    /// The command for this table alone, if that can help.
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
enum State {
    Moves,
    Moved,
    Stays,
    Skipped,
    Refused,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ServerReport {
    server: String,
    shard: u32,
    /// For the new tables, while the old ones are retained.
    needed_bytes: u64,
    free_bytes: Option<u64>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ShardReport {
    shard: u32,
    weight: u64,
    /// It leaves out the tables that every shard has whole.
    rows: u64,
    can_be_removed: bool,
    /// For a shard with the weight 0, it says what is still there.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
}

/// A bare name means a table if there is one, as it does for the other commands.
pub(in crate::cli::rebuild) async fn is_database(args: &Args) -> Result<bool, Stop> {
    #[derive(Deserialize)]
    struct Found {
        is_database: bool,
    }
    if args.database.is_some()
        || args.target.contains('.')
        || !args.connection.has_login()
        || args.needs_a_rebuild()
    {
        return Ok(args.database.is_none() && args.target.ends_with(".*"));
    }
    let name = literal(&args.target);
    let select = format!(
        "SELECT toBool({name} IN (SELECT name FROM system.databases) AND {name} NOT IN \
         (SELECT name FROM system.tables WHERE name = {name} AND database != 'system')) AS is_database"
    );
    let found = args.connection.session_for("the table is found")?.rows::<Found>(&select, &[]).await?;
    Ok(found.iter().any(|it| it.is_database))
}

/// The exit code is 0 if every table has moved that had to.
pub(in crate::cli::rebuild) async fn rebalance(mut args: Args) -> Result<u8, Stop> {
    args.rebalance = true;
    let mut batch = Batch::open(args, "rebalance").await?;
    // The one question stands for this risk.
    if !batch.args.accept.contains(&RebuildRisk::MixedReads) {
        if batch.is_confirmed && !batch.is_dry_run {
            return Err(Stop::Refused(format!("{MIXED_READS}. With --yes, also pass --accept MixedReads")));
        }
        batch.args.accept.push(RebuildRisk::MixedReads);
    }
    let (session, servers) = batch.servers().await?;
    let mut spread = Spread::read(session, &servers.cluster, &batch.database).await?;
    batch.kube.catch_signals(None)?;
    let mut report = plan(&mut batch, &spread).await?;
    let objection = report.objection(batch.args.retain.is_some());
    let mut code = if objection.is_some() { REFUSED } else { 0 };
    let runs = objection.is_none() && !batch.is_dry_run && report.named(State::Moves).next().is_some();
    if runs {
        note(&format!("\n{}", report.plan()));
        let question = format!("While a table switches, {MIXED_READS}.\nType yes to move these tables: ");
        batch.consent(&question, "Pass --yes and --accept MixedReads to move them").await?;
        code = run(&mut batch, &mut report).await?;
        spread.list().await?;
    }
    report.shards = shards(&batch, &spread).await;
    let last_line =
        objection.or_else(|| batch.is_dry_run.then(|| "Dry run: nothing was changed.".to_owned()));
    tell(&report, batch.args.output, |it| {
        let plan = if runs { String::new() } else { it.plan() };
        format!("\n{plan}{}{}", it.result(), last_line.unwrap_or_default())
    })?;
    Ok(code)
}

async fn plan(batch: &mut Batch, spread: &Spread) -> Result<Report, Stop> {
    if let Some(unknown) =
        batch.args.skip.iter().find(|name| spread.tables.iter().all(|it| it.name != **name))
    {
        return Err(Stop::Refused(format!(
            "--skip: {} has no table {unknown} that keeps rows",
            batch.database
        )));
    }
    let mut report = Report { database: batch.database.clone(), ..Report::default() };
    for stored in &spread.tables {
        let (name, size) = (stored.name.clone(), stored.size());
        let (state, reason) = if batch.args.skip.contains(&name) {
            (State::Skipped, "--skip names it".to_owned())
        } else {
            match batch.kube.unless_interrupted(async { Ok(spread.decide(stored).await) }).await? {
                Decision::Moves(how) => (State::Moves, how),
                Decision::Stays(why) => (State::Stays, why.to_owned()),
                Decision::Refused(why) => (State::Refused, why),
            }
        };
        let mut table =
            TableReport { name, state, reason, rows: size.rows, bytes: size.bytes, command: None };
        if state == State::Moves && stored.is_view() {
            table.refuse("it is a view without TO".to_owned(), batch.command_for_view(&table.name));
        } else if state == State::Moves
            && let Step::Refused(refusal) = batch.preview(&table.name).await?
        {
            table.refuse(refusal.why, refusal.command);
            report.risks.extend(refusal.risks);
        }
        report.tables.push(table);
    }
    let (bytes, free) = (report.named(State::Moves).map(|it| it.bytes).sum(), spread.free_bytes().await);
    report.servers = Vec::from_iter(spread.servers().iter().map(|server| ServerReport {
        server: server.address.clone(),
        shard: server.shard,
        needed_bytes: spread.share_of(bytes, spread.weights.get(&server.shard).copied().unwrap_or(0)),
        free_bytes: free.get(&server.id).copied(),
    }));
    Ok(report)
}

/// Moves the tables, and gives the exit code. One that fails does not keep the others from moving.
async fn run(batch: &mut Batch, report: &mut Report) -> Result<u8, Stop> {
    let mut code = 0;
    for table in report.tables.iter_mut().filter(|it| it.state == State::Moves) {
        match batch.rebuild(&table.name).await? {
            Step::Done | Step::Needless => table.state = State::Moved,
            Step::Refused(refusal) => {
                table.refuse(refusal.why, refusal.command);
                code = REFUSED;
            }
            Step::Stopped(code) => return Ok(code),
        }
    }
    Ok(code)
}

async fn shards(batch: &Batch, spread: &Spread) -> Vec<ShardReport> {
    let found =
        if spread.weights.values().any(|it| *it == 0) { read_emptied(batch).await } else { Ok(Vec::new()) };
    let sharded = || spread.tables.iter().filter(|it| !it.is_whole_everywhere());
    Vec::from_iter(spread.weights.iter().map(|(&shard, &weight)| {
        let own = found.iter().flatten().find(|it| it.shard == shard);
        let unknown = found.as_ref().err().filter(|_| weight == 0).map(|why| {
            format!(
                "cannot tell whether shard {shard} is empty, which `doctor` tells the platform team: {why}"
            )
        });
        ShardReport {
            shard,
            weight,
            rows: sharded().map(|it| it.rows_on(shard)).sum(),
            can_be_removed: own.is_some_and(|it| it.obstacles.is_empty()),
            message: own.map(|it| format!("{}. {}", it.message(), it.remedy())).or(unknown),
        }
    }))
}

/// Only the operator's user is known to see every database.
async fn read_emptied(batch: &Batch) -> Result<Vec<Emptied>, Failure> {
    let named = reference(&batch.cluster);
    let cluster = Cluster::connect(
        batch.kube.client().clone(),
        named.namespace_or(batch.kube.namespace()),
        &named.name,
    )
    .await?;
    Ok(emptied(&cluster.connection).await.map_err(|why| why.message)?)
}

impl TableReport {
    fn refuse(&mut self, why: String, command: String) {
        (self.state, self.reason, self.command) = (State::Refused, why, Some(command));
    }
}

impl Report {
    fn named(&self, state: State) -> impl Iterator<Item = &TableReport> {
        self.tables.iter().filter(move |it| it.state == state)
    }

    /// Says why no table may start. With `--retain`, old tables may be gone in time to make room.
    fn objection(&self, has_retention: bool) -> Option<String> {
        let refused = Vec::from_iter(self.named(State::Refused).map(|it| it.name.as_str()));
        if !refused.is_empty() {
            let risks = String::from_iter(self.risks.iter().map(|it| format!(" pass --accept {it},")));
            return Some(format!(
                "Nothing was moved. Fix the causes,{risks} or pass --skip {}",
                refused.join(",")
            ));
        }
        let full = self
            .servers
            .iter()
            .find(|it| !has_retention && it.free_bytes.is_some_and(|free| free < it.needed_bytes))?;
        Some(format!(
            "Nothing was moved, because {} has no room for the new tables beside the old ones. Add disk space, or keep the old tables only briefly with --retain",
            full.server
        ))
    }

    fn plan(&self) -> String {
        let mut tables = vec![["TABLE", "ROWS", "SIZE", "PLAN"].map(String::from)];
        tables.extend(self.tables.iter().map(|it| {
            let plan = if it.state == State::Refused {
                it.state.to_string()
            } else {
                format!("{}: {}", it.state, it.reason)
            };
            [it.name.clone(), it.rows.to_string(), bytes(it.bytes), plan]
        }));
        let mut servers = vec![["SERVER", "SHARD", "NEEDS", "FREE"].map(String::from)];
        servers.extend(self.servers.iter().map(|it| {
            [
                it.server.clone(),
                it.shard.to_string(),
                bytes(it.needed_bytes),
                it.free_bytes.map_or_else(|| "unknown".to_owned(), bytes),
            ]
        }));
        format!("{}\n{}\n", columns("", &tables), columns("", &servers))
    }

    fn result(&self) -> String {
        let moved = self.named(State::Moved).count();
        let mut lines = Vec::from_iter(
            (moved > 0).then(|| format!("Moved {} of {}.", amount(moved, "table"), self.database)),
        );
        for table in self.named(State::Refused) {
            // The preview above has the whole reason.
            lines.push(format!(
                "{} cannot move: {}",
                table.name,
                table.reason.lines().next().unwrap_or_default()
            ));
            lines.extend(table.command.iter().map(|command| format!("  {command}")));
        }
        for shard in &self.shards {
            lines.push(format!(
                "Shard {} has the weight {}, and {} in all tables.",
                shard.shard,
                shard.weight,
                amount(shard.rows, "row")
            ));
        }
        lines.extend(self.shards.iter().flat_map(|it| &it.message).map(|it| format!("Removal: {it}")));
        lines.join("\n") + "\n"
    }
}

/// Object storage reports the largest number as free.
fn bytes(bytes: u64) -> String {
    size(i64::try_from(bytes).unwrap_or(i64::MAX))
}
