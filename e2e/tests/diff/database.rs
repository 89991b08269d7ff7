//! A case's database, its login of the same name, and the command that runs with that login. `$db` stands for the name.

use crate::expected::{Expected, Outcome};
use publication_e2e::cluster::Client;
use publication_e2e::error::Context;
use publication_e2e::proxy::FaultProxy;
use publication_e2e::{Result, paths};
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};

pub const WITHIN: Duration = Duration::from_secs(180);

/// These are the documented grants.
const GRANTS: [&str; 9] = [
    "SELECT ON $db.*",
    "REMOTE ON *.*",
    "SELECT ON system.clusters",
    "SELECT ON system.replicas",
    "SELECT ON system.parts",
    "SELECT ON system.parts_columns",
    "SELECT ON system.processes",
    "SELECT ON system.row_policies",
    "SHOW ROW POLICIES ON *.*",
];

/// Only the statements of the tests get these. The command's login does not.
const SETTINGS: [(&str, &str); 6] = [
    ("allow_experimental_variant_type", "1"),
    ("allow_experimental_dynamic_type", "1"),
    ("allow_experimental_json_type", "1"),
    ("allow_suspicious_low_cardinality_types", "1"),
    ("optimize_on_insert", "0"),
    ("async_insert", "0"),
];

#[derive(Clone)]
pub struct Database {
    pub name: String,
    pub password: String,
    pub servers: Vec<Client>,
    pub version: (u32, u32),
    /// The command gets no other variable.
    variables: BTreeMap<&'static str, String>,
}

impl Database {
    pub async fn create(servers: Vec<Client>) -> Result<Self> {
        let name = format!("shop_{:08x}", rand::random::<u32>());
        let password = format!("secret{:016x}", rand::random::<u64>());
        let variables = BTreeMap::from([
            ("CLICKHOUSE_URL", format!("http://{}", servers[0].http())),
            ("CLICKHOUSE_USER", name.clone()),
            ("CLICKHOUSE_PASSWORD", password.clone()),
        ]);
        let version = version(&servers[0].sql("SELECT version()").await?)?;
        let this = Self { name, password, servers, version, variables };
        this.everywhere(&format!(
            "CREATE DATABASE $db;
            CREATE USER $db IDENTIFIED BY '{}' SETTINGS readonly = 2;
            GRANT {} TO $db",
            this.password,
            GRANTS.join(", ")
        ))
        .await?;
        Ok(this)
    }

    /// A case's further databases are named `$db_…`.
    pub async fn remove(&self) -> Result<()> {
        for server in &self.servers {
            let own = self.fill("SELECT name FROM system.databases WHERE startsWith(name, '$db')");
            for name in server.rows(&own).await?.concat() {
                let name = name.replace('\\', "\\\\").replace('`', "\\`");
                server.sql(&format!("DROP DATABASE `{name}` SYNC")).await?;
            }
            // The in-process engine has only a role of that name.
            if !server.sql(&self.fill("SELECT name FROM system.users WHERE name = '$db'")).await?.is_empty() {
                server.sql(&self.fill("DROP USER $db")).await?;
            }
        }
        Ok(())
    }

    pub fn fill(&self, text: &str) -> String {
        text.replace("$db", &self.name)
    }

    /// Runs the statements on the first server, and gives the last one's answer.
    pub async fn sql(&self, statements: &str) -> Result<String> {
        self.sql_on(0, statements).await
    }

    /// A statement ends with `;` at the end of a line.
    pub async fn sql_on(&self, server: usize, statements: &str) -> Result<String> {
        let mut answer = String::new();
        for statement in self.fill(statements).trim().split(";\n") {
            let statement = statement.trim();
            let mut settings = SETTINGS.to_vec();
            if !statement.starts_with("CREATE DATABASE") {
                settings.push(("database", &self.name));
            }
            let begin = String::from_iter(statement.chars().take(300));
            answer = self.servers[server].sql_with(statement, &settings).await.context(begin)?;
        }
        Ok(answer.trim_end().to_owned())
    }

    pub async fn everywhere(&self, statements: &str) -> Result<()> {
        for server in 0..self.servers.len() {
            self.sql_on(server, statements).await?;
        }
        Ok(())
    }

    pub async fn number(&self, query: &str) -> Result<u64> {
        self.sql(query).await?.parse().context(query)
    }

    /// Aggregates the login's queries in the first server's query log.
    pub async fn logged(&self, aggregate: &str, condition: &str) -> Result<u64> {
        self.servers[0].flush_query_log().await?;
        let own = "user = '$db' AND type != 'QueryStart'";
        self.number(&format!("SELECT {aggregate} FROM system.query_log WHERE {own} AND ({condition})")).await
    }

    /// The same database, for commands that get this variable.
    pub fn with(&self, variable: &'static str, value: impl Into<String>) -> Self {
        let mut changed = self.clone();
        changed.variables.insert(variable, value.into());
        changed
    }

    /// The same database, for commands that go through a new proxy.
    pub async fn behind_proxy(&self) -> Result<(Self, FaultProxy)> {
        let proxy = FaultProxy::start(0, self.servers[0].http()).await?;
        Ok((self.with("CLICKHOUSE_URL", proxy.url()), proxy))
    }

    pub fn start(&self, line: &str) -> Result<Child> {
        let mut command = Command::new(paths::operator()?);
        command.arg("diff").args(words(&self.fill(line))).env_clear().envs(&self.variables);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.kill_on_drop(true).spawn().context("start diff")
    }

    pub async fn run(&self, line: &str) -> Result<Outcome> {
        Outcome::of(line, self.start(line)?).await
    }

    /// `expected` has the fields of a step in a case file.
    pub async fn diff(&self, line: &str, expected: Value) -> Result<()> {
        let expected: Expected = serde_json::from_str(&self.fill(&expected.to_string())).context(line)?;
        expected.check(self, line).await
    }
}

/// Reads `25.8` or `25.8.2.1`.
pub fn version(text: &str) -> Result<(u32, u32)> {
    let mut numbers = text.trim().split('.').map_while(|number| number.parse().ok());
    numbers.next().zip(numbers.next()).context(format!("the version {text}"))
}

/// Splits at blanks, except between double quotes.
fn words(line: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for (index, piece) in line.split('"').enumerate() {
        if index % 2 == 1 {
            words.push(piece);
        } else {
            words.extend(piece.split_whitespace());
        }
    }
    words
}
