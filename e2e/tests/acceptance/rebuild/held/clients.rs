//! The Python clients of `clients.py`. Their user has the workload in its settings.

use crate::stage::{Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::writers::FIRST_ID;
use publication_e2e::{Result, paths};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

const USER: &str = "python_writer";

pub struct Clients {
    process: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Clients {
    pub async fn start(s: &Stage) -> Result<Self> {
        for statement in [
            format!("CREATE USER OR REPLACE {USER} SETTINGS workload = 'writers'"),
            format!("GRANT SELECT, INSERT ON {}.* TO {USER}", s.database),
            format!("GRANT CREATE TEMPORARY TABLE ON *.*, TABLE ENGINE ON Memory TO {USER}"),
        ] {
            s.env.cluster.sql_everywhere(&statement).await?;
        }
        let ports = [
            s.env.cluster.members.last().unwrap().http().port().to_string(),
            s.on_first("SELECT tcpPort()").await?,
        ];
        let python =
            paths::existing(paths::root().join(".tools/venv-recipes/bin/python"), "tools/setup test")?;
        let mut command = Command::new(python);
        command.env_clear().args(["-c", include_str!("clients.py"), &s.database, USER]).args(ports);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut process = command.spawn().context("clients.py")?;
        let mut output = BufReader::new(process.stdout.take().unwrap()).lines();
        expect("clients.py", &output.next_line().await.context("clients.py")?.as_deref(), &Some("started"))?;
        Ok(Self { process, output })
    }

    /// No insert has failed, and each of these tables has every row once.
    pub async fn undisturbed(mut self, s: &Stage, tables: &[&str]) -> Result<()> {
        // Waiting closes the standard input.
        expect(
            "the exit code of clients.py",
            &self.process.wait().await.context("clients.py")?.code(),
            &Some(0),
        )?;
        let rows = self.output.next_line().await.context("clients.py")?.unwrap_or_default();
        for table in tables {
            let found = format!("SELECT count(), uniqExact(id) FROM {{db}}.{table} WHERE id < {FIRST_ID}");
            s.everywhere_gives(&found, &format!("{rows}\t{rows}")).await?;
        }
        println!("{rows} inserts from Python got no error");
        Ok(())
    }
}
