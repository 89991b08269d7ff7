//! docs/errors/ and docs/operations/troubleshooting.md, executed: each command as it stands there, with the names of a case. Those of
//! docs/operations/recovery.md are run by the cases that need them (`recovery/page.rs`).

use crate::case::{Case, case};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::manifests::PLATFORM;
use publication_e2e::{Error, Result, paths};
use serde_json::json;

pub const CASES: &[Case] = &[case("commands_of_the_error_pages", 2, |s| Box::pin(every_command(s)))];

/// What cannot be run on this test bed, by its beginning.
const ELSEWHERE: &[(&str, &str)] = &[
    ("publication-operator repair ", "no swap is interrupted here; the cases of repair run it"),
    ("publication-operator approve ", "nothing waits for approval here; the cases of approval run it"),
    ("kubectl logs ", "no pod runs without a node"),
    ("curl ", "the members speak plain HTTP, and curl need not be there"),
];

/// A digit of digests that YAML takes for text.
const DIGEST: &str = "a";

/// A command of a page: for a shell, or a statement for a member.
struct Command {
    page: String,
    text: String,
}

impl Command {
    fn is_for_a_shell(&self) -> bool {
        ["kubectl ", "publication-operator ", "curl "].iter().any(|program| self.text.starts_with(program))
    }
}

/// The fenced blocks of a page, cut where a command begins.
fn commands_of(page: &str, text: &str) -> Vec<Command> {
    const BEGIN: [&str; 9] = [
        "kubectl ",
        "publication-operator ",
        "curl ",
        "SELECT ",
        "SHOW ",
        "SYSTEM ",
        "CREATE ",
        "RENAME ",
        "ALTER ",
    ];
    let mut found: Vec<Command> = Vec::new();
    let (mut fenced, mut document) = (false, false);
    for line in text.lines() {
        if line.starts_with("```") {
            (fenced, document) = (!fenced, false);
        } else if fenced {
            if !document && BEGIN.iter().any(|word| line.starts_with(word)) {
                found.push(Command { page: page.to_owned(), text: line.to_owned() });
            } else if let Some(command) = found.last_mut() {
                command.text += &format!("\n{line}");
            }
            document |= line.contains("<<'EOF'");
        }
    }
    found
}

fn commands() -> Result<Vec<Command>> {
    let docs = paths::root().join("docs");
    let mut pages = vec![docs.join("operations/troubleshooting.md")];
    for entry in std::fs::read_dir(docs.join("errors")).context("docs/errors")? {
        pages.push(entry.context("docs/errors")?.path());
    }
    pages.sort();
    let mut found = Vec::new();
    for page in pages {
        let name = page.file_name().unwrap_or_default().to_string_lossy().into_owned();
        found.extend(commands_of(&name, &std::fs::read_to_string(&page).context(name.clone())?));
    }
    // These take away the name or the object that others ask for.
    found.sort_by_key(|command| ["RENAME ", "kubectl replace "].map(|start| command.text.starts_with(start)));
    Ok(found)
}

impl Stage {
    /// The pages' names are examples, as in docs/operations/recovery.md.
    fn with_own_names(&self, text: &str, verdict: &str) -> String {
        let digest = DIGEST.repeat(64);
        let known = [
            ("(…)", "(id UInt64, value String)"),
            ("ORDER BY …", "ORDER BY id"),
            ("orders__pub_20261130", "orders__pub_2"),
            ("shop.orders", &format!("{}.orders", self.database)),
            ("database: shop", &format!("database: {}", self.database)),
            ("database = 'shop'", &format!("database = '{}'", self.database)),
            ("NAMESPACE-OF-THE-PUBLICATIONCLUSTER", PLATFORM),
            ("NAMESPACE", SPACE),
            ("ID-OF-THE-SLOT", &digest),
            ("FENCED-NAME", "orders__pub_1"),
            ("DIGEST", &digest),
            ("pubv NAME", &format!("pubv {verdict}")),
            (" NAME", &format!(" {}", self.name())),
        ];
        known.iter().fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
    }

    async fn run_command(&self, command: &Command, verdict: &str) -> Result<()> {
        let text = self.with_own_names(&command.text, verdict);
        if !command.is_for_a_shell() {
            return self.env.cluster.sql(0, &text).await.map(|_| ());
        }
        let dir = self.env.work.path().display();
        let password = self.env.cluster.publisher_password();
        self.shell(&format!("cd '{dir}'; PASSWORD='{password}'\n{text}")).await.map(|_| ())
    }
}

/// On a publication that succeeded: what is asked is answered, and what is changed is taken.
async fn every_command(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    let file = s.env.work.path().join("publication.yaml");
    std::fs::write(&file, s.publication(5).manifest().to_string()).context("publication.yaml")?;
    let object = json!({"status": {"operationId": "0".repeat(64)}});
    let verdict = crate::recovery::verdicts::spec(s, &object, "Committed", &"0".repeat(64));
    let made =
        s.env.control_plane.create(publication_e2e::kubernetes::Kind::Verdict, PLATFORM, verdict).await?;
    let verdict = made["metadata"]["name"].as_str().context("a verdict")?.to_owned();
    // The query log exists from its first flush on.
    s.env.cluster.sql(0, "SYSTEM FLUSH LOGS").await?;
    let (mut ran, mut wrong, mut left) = (0, Vec::new(), Vec::new());
    for command in commands()? {
        if let Some((begin, _)) = ELSEWHERE.iter().find(|(begin, _)| command.text.starts_with(begin)) {
            left.push(*begin);
            continue;
        }
        ran += 1;
        let mut run = s.run_command(&command, &verdict).await;
        if run.is_ok() && command.text.starts_with("kubectl patch pubc") {
            // Commands that come later ask for a cluster that was examined as it is.
            run = s.examined().await;
        }
        if let Err(error) = run {
            wrong.push(format!("{}: {}\n{error}", command.page, command.text));
        }
    }
    // A page told the platform to accept views: the next case on this stage must not find that.
    s.platform(|_| ()).await?;
    s.next().await?;
    let cluster = s.env.wait_cluster_ready(SOON).await?;
    expect("what is still accepted", &cluster["spec"]["accept"]["dependents"].get(0), &None)?;
    if !wrong.is_empty() {
        return Err(Error::other("commands of the pages", wrong.join("\n\n")));
    }
    left.sort_unstable();
    left.dedup();
    expect("commands that cannot be run here", &left.len(), &ELSEWHERE.len())?;
    expect("commands", &(ran > 40), &true)
}
