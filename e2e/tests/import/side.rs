//! A case's database on the servers of the source, or on those of the new cluster.

use publication_e2e::cluster::{CLUSTER, ClickHouseCluster, Client, Member, literal};
use publication_e2e::error::Context;
use publication_e2e::{Error, Result};

#[derive(Clone)]
pub struct Side {
    pub database: String,
    pub servers: Vec<Client>,
    /// Whether a statement needs `ON CLUSTER` to reach every server.
    needs_cluster: bool,
}

impl Side {
    pub fn new(database: &str, cluster: &ClickHouseCluster, needs_cluster: bool) -> Self {
        let servers = cluster.members.iter().map(Member::client).collect();
        Self { database: database.to_owned(), servers, needs_cluster }
    }

    /// Runs the statements as an administrator, and gives the last one's answer. Each ends with `;` at the end of a line.
    ///
    /// `$db` is the database. `$on` and the `$R` of `$RMergeTree` make a table replicated if the side has replicas.
    pub async fn sql(&self, server: usize, statements: &str) -> Result<String> {
        let on = if self.needs_cluster { format!("ON CLUSTER {CLUSTER}") } else { String::new() };
        let replicated = if self.servers.len() > 1 { "Replicated" } else { "" };
        let statements =
            statements.replace("$db", &self.database).replace("$on", &on).replace("$R", replicated);
        let mut answer = String::new();
        for statement in statements.trim().split(";\n").map(str::trim) {
            let settings = [("database", self.database.as_str()), ("optimize_on_insert", "0")];
            let begin = String::from_iter(statement.chars().take(300));
            answer = self.servers[server].sql_with(statement, &settings).await.context(begin)?;
        }
        Ok(answer.trim_end_matches('\n').to_owned())
    }

    pub async fn everywhere(&self, statements: &str) -> Result<()> {
        for server in 0..self.servers.len() {
            self.sql(server, statements).await?;
        }
        Ok(())
    }

    /// Waits until every replica has fetched what the others have.
    pub async fn sync(&self) -> Result<()> {
        for (at, server) in self.servers.iter().enumerate() {
            // The operator may drop an old table at any time.
            let tables =
                self.about("SELECT table FROM system.replicas") + " AND position(table, '__retired_') = 0";
            for table in server.rows(&tables).await?.concat() {
                self.sql(at, &format!("SYSTEM SYNC REPLICA {} LIGHTWEIGHT", quoted(&table))).await?;
            }
        }
        Ok(())
    }

    /// Gives the first server of each shard.
    pub fn firsts(&self) -> Vec<usize> {
        let shard = |at: usize| &self.servers[at].spec.shard;
        (0..self.servers.len()).filter(|at| *at == 0 || shard(*at) != shard(at - 1)).collect()
    }

    /// Limits a query of a system table to the database.
    pub fn about(&self, query: &str) -> String {
        format!("{query} WHERE database = '{}'", self.database)
    }

    /// Every table of every server, with its identity, definition and number of rows.
    pub async fn inventory(&self) -> Result<Vec<String>> {
        let query = self.about("SELECT name, uuid, create_table_query, total_rows FROM system.tables");
        let mut inventory = Vec::new();
        for server in &self.servers {
            inventory.push(server.sql(&format!("{query} ORDER BY name")).await?);
        }
        Ok(inventory)
    }

    /// Gives the name of each MergeTree or Log table and each view without TO, and a query for its rows as they are after all merges.
    pub async fn reads(&self) -> Result<Vec<(String, String)>> {
        self.reads_where("match(engine, 'MergeTree$|Log$') OR (engine = 'MaterializedView' AND match(create_table_query, ' ENGINE = .*MergeTree'))").await
    }

    /// The same for the objects that meet a condition of `system.tables`.
    pub async fn reads_where(&self, condition: &str) -> Result<Vec<(String, String)>> {
        let tables = self.about("SELECT name FROM system.tables");
        let tables = format!("{tables} AND ({condition}) AND NOT startsWith(name, '.')");
        let mut reads = Vec::new();
        for table in self.servers[0].rows(&tables).await? {
            let columns = format!(
                "{} AND table = {} AND default_kind NOT IN ('ALIAS', 'EPHEMERAL') ORDER BY position",
                self.about("SELECT name, type FROM system.columns"),
                literal(&table[0])
            );
            let values = Vec::from_iter(self.servers[0].rows(&columns).await?.iter().map(|column| {
                let function =
                    if column[1].starts_with("AggregateFunction") { "finalizeAggregation" } else { "" };
                format!("{function}({})", quoted(&column[0]))
            }));
            let query = format!("SELECT {} FROM {} SETTINGS final = 1", values.join(", "), quoted(&table[0]));
            reads.push((table[0].clone(), query));
        }
        Ok(reads)
    }

    /// Fails unless every server here gives the rows of the first server of its shard on the other side, in any order.
    pub async fn answers_as(&self, other: &Self, query: &str) -> Result<()> {
        let sorted = |answer: String| {
            let mut rows = Vec::from_iter(answer.lines().map(str::to_owned));
            rows.sort();
            rows
        };
        for server in 0..self.servers.len() {
            let shard = &self.servers[server].spec.shard;
            let first = other.servers.iter().position(|it| it.spec.shard == *shard).unwrap_or(0);
            let theirs = sorted(other.sql(first, query).await?);
            let ours = sorted(self.sql(server, query).await?);
            if ours != theirs {
                let only = |rows: &[String], rest: &[String]| {
                    format!("{:?}", Vec::from_iter(rows.iter().filter(|row| !rest.contains(row)).take(5)))
                };
                let message = format!(
                    "the source has {} rows, and new server {server} has {}; only old: {}; only new: {}",
                    theirs.len(),
                    ours.len(),
                    only(&theirs, &ours),
                    only(&ours, &theirs)
                );
                return Err(Error::other(query, message));
            }
        }
        Ok(())
    }

    /// Drops the database and the login. A case's further databases are named `$db_…`.
    pub async fn remove(&self, login: &str) -> Result<()> {
        let own = format!("SELECT name FROM system.databases WHERE startsWith(name, '{}')", self.database);
        for server in &self.servers {
            for name in server.rows(&own).await?.concat() {
                let unchecked = [("check_table_dependencies", "0")];
                server.sql_with(&format!("DROP DATABASE {} SYNC", quoted(&name)), &unchecked).await?;
            }
            server.sql(&format!("DROP USER {login}")).await?;
        }
        Ok(())
    }
}

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('\\', "\\\\").replace('`', "\\`"))
}
