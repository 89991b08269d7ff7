//! The command `certify`, run by an author with the grants of its guide.

mod leftovers;
mod passing;
mod wrong;

use crate::case::{Case, case};
use crate::commands::cli::text;
use crate::kubernetes::authors::Author;
use crate::publish::desk::{Desk, PASSWORD};
use crate::shapes::{ONE_SERVER, TWO_BY_ONE, TWO_BY_TWO};
use crate::stage::{Stage, expect};
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::Context;
use publication_e2e::{Result, paths};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::Stdio;
use tokio::process::{Child, Command};

pub const AREA: &[&[Case]] = &[&[
    case("certify_reports_what_it_holds_for", 2, |s| Box::pin(passing::report(s))).by_default(),
    case("certify_all_on_shards", TWO_BY_TWO, |s| Box::pin(passing::everything(s, &[]))),
    case("certify_all_on_one_server", ONE_SERVER, |s| Box::pin(passing::everything(s, &["rebalance"]))),
    case("certify_all_in_a_replicated_database", TWO_BY_TWO, |s| {
        Box::pin(passing::in_a_replicated_database(s))
    }),
    case("certify_skips_what_is_not_set_up", ONE_SERVER, |s| Box::pin(passing::not_set_up(s))),
    case("certify_skips_a_dictionary_without_a_login", ONE_SERVER, |s| Box::pin(passing::no_default_user(s))),
    case("certify_skips_rebuilds_that_hold_writers", ONE_SERVER, |s| Box::pin(passing::held_writers(s))),
    case("certify_leaves_other_tables_alone", ONE_SERVER, |s| Box::pin(leftovers::other_tables(s))),
    case("certify_leaves_nothing_when_killed", 2, |s| Box::pin(leftovers::killed(s))),
    case("certify_leaves_nothing_when_interrupted", 2, |s| Box::pin(leftovers::interrupted(s))),
    case("certify_leaves_nothing_for_an_alert", ONE_SERVER, |s| Box::pin(leftovers::repeated(s))),
    case("certify_catches_partitions_on_one_shard", TWO_BY_ONE, |s| Box::pin(wrong::partitions(s))),
    case("certify_catches_an_exchange_that_did_not_run", TWO_BY_ONE, |s| Box::pin(wrong::exchange(s))),
    case("certify_catches_a_stale_dictionary", TWO_BY_ONE, |s| Box::pin(wrong::dictionary(s))),
    case("certify_catches_a_blind_check", TWO_BY_ONE, |s| Box::pin(wrong::check(s))),
    case("certify_catches_a_view_that_stops", TWO_BY_ONE, |s| Box::pin(wrong::view(s))),
    case("certify_catches_a_row_lost_in_a_rebuild", TWO_BY_ONE, |s| Box::pin(wrong::rebuild(s))),
]];

/// A table of the user, whose name is almost one of the reserved ones.
const BYSTANDER: &str = "publication_certify_first_of_a_user";

struct Certifier {
    space: String,
    kubeconfig: PathBuf,
    report: PathBuf,
}

impl Certifier {
    /// The author has only the grants for `publish`, and the platform is as the stage has it.
    async fn bare(s: &Stage) -> Result<Self> {
        let Desk { space, kubeconfig, .. } = Desk::new(s).await?;
        let create = format!(
            "CREATE TABLE IF NOT EXISTS {}.{BYSTANDER} (id UInt8) ENGINE = MergeTree ORDER BY id",
            s.database
        );
        s.env.cluster.sql_everywhere(&create).await?;
        let report = s.env.work.write(&format!("{}-report.json", s.database), "")?;
        Ok(Self { space, kubeconfig: kubeconfig.into(), report })
    }

    /// The platform allows every feature, and the author has the grants of the guide.
    async fn new(s: &mut Stage, change: impl FnOnce(&mut Value)) -> Result<Self> {
        s.allow_rebuilds(|cluster| {
            cluster["spec"]["accept"]["dependents"] = json!(["View", "MaterializedView", "Dictionary"]);

            change(cluster);
        })
        .await?;
        for option in ["--rebalance", "--replicate"] {
            s.grant_besides(option).await?;
        }
        crate::partitions::grant(s).await?;
        s.env
            .cluster
            .sql_everywhere(&format!("GRANT SYSTEM RELOAD DICTIONARY ON *.* TO {PUBLISHER}"))
            .await?;
        let certifier = Self::bare(s).await?;
        let guide =
            std::fs::read_to_string(paths::root().join("docs/guides/certify.md")).context("the guide")?;
        for grant in guide.lines().filter(|line| line.starts_with("GRANT ")) {
            s.env.cluster.sql_everywhere(&grant.replace("shop.*", &format!("{}.*", s.database))).await?;
        }
        Ok(certifier)
    }

    /// The same login, with the author's role in another namespace.
    async fn elsewhere(&self, s: &Stage) -> Result<Self> {
        let space = format!("{}-others", s.database);
        s.env.namespace(&space).await?;
        let kubeconfig = Author::new(s, &space).await?.kubeconfig.into();
        Ok(Self { space, kubeconfig, report: self.report.clone() })
    }

    fn command(&self, s: &Stage) -> Result<Command> {
        let mut command = Command::new(paths::operator()?);
        command.args(["certify", &s.database, "-n", &self.space, "--cluster", "platform/analytics"]);
        command.env("KUBECONFIG", &self.kubeconfig).env("CLICKHOUSE_CLUSTER", "main");
        command.env("CLICKHOUSE_URL", format!("http://{}", s.env.cluster.member(0)?.http()));
        command.env("CLICKHOUSE_USER", "author").env("CLICKHOUSE_PASSWORD", PASSWORD);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        Ok(command)
    }

    fn start(&self, s: &Stage, args: &[&str]) -> Result<Child> {
        self.command(s)?
            .args(["--yes", "--report"])
            .arg(&self.report)
            .args(args)
            .spawn()
            .context("start certify")
    }

    /// Expects this exit code, and gives the report.
    async fn ends(&self, child: Child, code: i32) -> Result<Value> {
        let output = child.wait_with_output().await.context("certify")?;
        let (said, report) = (text(&output), std::fs::read_to_string(&self.report).context("the report")?);
        println!("{said}");
        expect(&format!("the exit code of\n{said}"), &output.status.code(), &Some(code))?;
        expect("a password is shown", &(said + &report).contains(PASSWORD), &false)?;
        serde_json::from_str(&report).context("the report")
    }

    async fn run(&self, s: &Stage, args: &[&str], code: i32) -> Result<Value> {
        self.ends(self.start(s, args)?, code).await
    }

    async fn objects(&self, s: &Stage) -> Result<String> {
        let kinds = "clusterpublications,publicationsets,tablerebuilds";
        s.env.control_plane.kubectl(["get", kinds, "-n", &self.space, "-o", "name"]).await
    }

    async fn has_left_nothing(&self, s: &Stage) -> Result<()> {
        for member in &s.env.cluster.members {
            let tables = member.rows(&format!("SHOW TABLES FROM {}", s.database)).await?.concat();
            expect("the tables", &tables, &vec![BYSTANDER.to_owned()])?;
        }
        expect("the objects", &self.objects(s).await?.trim(), &"")
    }
}

/// The names of the features that have this result.
fn with_result<'a>(report: &'a Value, result: &str) -> Vec<&'a str> {
    let features = report["features"].as_array().unwrap().iter();
    features.filter(|it| it["result"] == result).map(|it| it["feature"].as_str().unwrap()).collect()
}

/// Expects these words in the entry of a feature.
fn says(report: &Value, feature: &str, words: &str) -> Result<()> {
    let entry = report["features"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["feature"] == feature)
        .unwrap()
        .to_string();
    expect(&format!("{words:?} in {entry}"), &entry.contains(words), &true)
}
