//! What every case checks at its end: that the source was only read, and that no password was left anywhere.

use crate::stage::{SECRET, Stage};
use publication_e2e::error::Context;
use publication_e2e::{Error, Result, paths};
use tokio::process::Command;

pub async fn check(stage: &Stage<'_>) -> Result<()> {
    // A login may end its own reads, and ask for its own grants.
    let writes = format!(
        "has([user, initial_user], '{}') AND query_kind NOT IN ('Select', 'Describe', 'Show', 'Exists', 'Explain', 'KillQuery', '') \
         AND NOT startsWith(query, 'CHECK GRANT ')",
        stage.reader()
    );
    let logged = format!(
        "SELECT DISTINCT query, exception, Settings FROM system.query_log WHERE position(concat(query, user, initial_user), '{}') > 0",
        stage.old.database
    );
    for server in &stage.old.servers {
        none("statements on the source that are no reads", server.logged(&writes).await?)?;
    }
    for server in stage.old.servers.iter().chain(&stage.new.servers) {
        server.flush_query_log().await?;
        none("passwords in a query log", with_secret(server.sql(&logged).await?.as_bytes()))?;
        // The files have the secrets that system.tables hides.
        let mut search = Command::new("find");
        search.arg(server.spec.dir.join("data/store")).args([
            "-ignore_readdir_race",
            "-maxdepth",
            "3",
            "-name",
            "*.sql",
        ]);
        for file in paths::output(&mut search, None).await?.lines() {
            none("passwords in a definition", with_secret(&std::fs::read(file).unwrap_or_default()))?;
        }
        let log = server.spec.dir.with_extension("log");
        let found = with_secret(&std::fs::read(&log).context("a server's log")?);
        // The server appends, and the next case must not find these lines.
        std::fs::write(&log, "").context("empty a server's log")?;
        none("passwords in a server's log", found)?;
    }
    let objects = stage.cluster.env.control_plane.kubectl(["get", "cpub", "-A", "-o", "yaml"]).await?;
    none("passwords in a publication", with_secret(objects.as_bytes()))
}

fn with_secret(text: &[u8]) -> Vec<String> {
    String::from_utf8_lossy(text).lines().filter(|line| line.contains(SECRET)).map(str::to_owned).collect()
}

fn none(what: &str, found: Vec<String>) -> Result<()> {
    found.into_iter().next().map_or(Ok(()), |first| Err(Error::other(what, first)))
}
