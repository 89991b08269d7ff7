//! One URL and one login: which clusters its server is in, and how far the login's running reads have come.

use super::Error::{self, Refused};
use super::Result;
use super::Session;
use super::cluster::{Cluster, SERVER};
use super::policies::hides_tables;
use super::settings::{FIRST, Limits, RECENT};
use super::topology::{Replica, choose};
use publication_protocol::sql::quoting::{identifier, literal};
use serde::Deserialize;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};
use tokio::sync::OnceCell;

/// It is empty until the servers of a cluster have answered.
type Survey = OnceCell<Rc<Cluster>>;

/// An older server lacks functions and columns that every read needs.
const OLDEST: [u32; 2] = [23, 6];

/// Which servers a site reads, as the user has asked.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reach {
    pub cluster: Option<String>,
    /// Only the server of the URL is read.
    pub is_local: bool,
    pub limits: Limits,
    /// It is the option that names the cluster, for messages.
    pub cluster_option: &'static str,
    /// It ends the advice to use that option.
    pub instead: &'static str,
}

#[derive(Clone, Deserialize)]
struct Login {
    server: u64,
    version: String,
    now_seconds: u64,
    roles: Vec<String>,
}

pub(crate) struct Site {
    session: Rc<Session>,
    pub(crate) reach: Reach,
    login: Login,
    replicas: Vec<Replica>,
    clusters: RefCell<BTreeMap<Option<String>, Rc<Survey>>>,
    /// The id of each long read begins with it.
    pub(crate) tag: String,
    begun: Instant,
}

impl Site {
    pub(crate) async fn connect(session: Session, reach: Reach) -> Result<Self> {
        let unknown = unknown_settings(&session).await?;
        let session = session.without_settings(unknown);
        let login = format!(
            "SELECT {SERVER} AS server, version() AS version, toUInt32(now()) AS now_seconds, enabledRoles() AS roles SETTINGS {FIRST}"
        );
        let login = match session.rows::<Login>(&login, &[]).await {
            Ok(mut rows) => {
                rows.pop().ok_or_else(|| Refused(format!("{} gave an empty answer", session.label())))?
            }
            Err(Refused(_))
                if lines(&session, "SELECT getSetting('readonly')").await == Ok(vec!["1".to_owned()]) =>
            {
                return Err(Refused(format!(
                    "your login on {} has readonly = 1, which forbids the settings that make a read complete. It needs readonly = 2",
                    session.label()
                )));
            }
            Err(error) => return Err(error),
        };
        let mut replicas = Vec::new();
        if !reach.is_local {
            let sql = format!(
                "SELECT cluster, shard_num AS shard, replica_num AS replica, concat(host_name, ':', toString(port)) AS address, \
                 toBool(is_local) AS is_local, toBool(database_shard_name != '') AS of_database FROM system.clusters \
                 ORDER BY cluster, shard, replica SETTINGS {FIRST}"
            );
            let unlisted = |error: Error| {
                error.within("cannot tell whether there are other shards, which --local would ignore")
            };
            replicas = session.rows(&sql, &[]).await.map_err(unlisted)?;
        }
        let tag = format!("diff-{:016x}", rand::random::<u64>());
        Ok(Self {
            session: Rc::new(session),
            reach,
            login,
            replicas,
            clusters: RefCell::default(),
            tag,
            begun: Instant::now(),
        })
    }

    /// Gives the same login for only the server of the URL.
    pub(crate) fn alone(&self) -> Self {
        Self {
            session: Rc::clone(&self.session),
            reach: Reach { is_local: true, ..self.reach.clone() },
            login: self.login.clone(),
            replicas: Vec::new(),
            clusters: RefCell::default(),
            tag: self.tag.clone(),
            begun: self.begun,
        }
    }

    /// It is that of the server of the URL.
    pub(crate) fn version(&self) -> Vec<u32> {
        numbers(&self.login.version)
    }

    /// It is the server's time at the start.
    pub(crate) fn now_seconds(&self) -> u64 {
        self.login.now_seconds
    }

    pub(crate) fn age(&self) -> Duration {
        self.begun.elapsed()
    }

    pub(crate) fn session(&self) -> &Session {
        &self.session
    }

    pub(crate) fn label(&self) -> &str {
        self.session.label()
    }

    /// Gives the cluster of a database's tables. `preferred` is that of a Distributed table.
    pub(crate) async fn cluster(&self, database: &str, preferred: Option<&str>) -> Result<Rc<Cluster>> {
        let option = self.reach.cluster_option;
        let name = match self.reach.cluster.as_deref().filter(|_| !self.reach.is_local) {
            Some(name) if self.replicas.iter().all(|it| it.cluster != name) => {
                return Err(Refused(format!("{option}: {} has no cluster {name}", self.session.label())));
            }
            Some(name) => Some(name),
            None => choose(&self.replicas, database, preferred).map_err(|why| {
                Refused(format!(
                    "{}: {why}. Choose one with {option}{}",
                    self.session.label(),
                    self.reach.instead
                ))
            })?,
        };
        // Both sides of a comparison ask at the same time.
        let known = Rc::clone(self.clusters.borrow_mut().entry(name.map(str::to_owned)).or_default());
        let replicas = Vec::from_iter(self.replicas.iter().filter(|it| Some(it.cluster.as_str()) == name));
        let survey = async || {
            Cluster::survey(Rc::clone(&self.session), &replicas, self.login.server, self.reach.limits)
                .await
                .map(Rc::new)
        };
        known.get_or_try_init(survey).await.cloned()
    }

    /// Fails unless the login sees every table of the database. `system.tables` leaves the others out without a word.
    pub(crate) async fn check_sees_all_of(&self, database: &str) -> Result<()> {
        let hidden = Refused(format!(
            "your login may not see all tables of {database}. Grant SELECT ON {}.*, or name single tables",
            identifier(database)
        ));
        let any_table = format!("EXISTS TABLE {}.{}", identifier(database), identifier(&self.tag));
        let holders =
            String::from_iter(self.login.roles.iter().map(|role| format!(", {}", identifier(role))));
        let grants = lines(&self.session, &format!("SHOW GRANTS FOR CURRENT_USER{holders}")).await?;
        if lines(&self.session, &any_table).await.is_err()
            || grants.iter().any(|line| hides_tables(line, database))
        {
            return Err(hidden);
        }
        Ok(())
    }

    /// Gives the rows that the running reads have read, and about how many they will. It needs a grant on `system.processes`.
    pub(crate) async fn progress(&self) -> Option<(u64, u64)> {
        #[derive(Deserialize)]
        struct Progress {
            read: u64,
            all: u64,
        }
        let sql = format!(
            "SELECT sum(read_rows) AS read, sum(total_rows_approx) AS all FROM system.processes WHERE startsWith(query_id, {}) SETTINGS {FIRST}",
            literal(&self.tag)
        );
        self.session.rows::<Progress>(&sql, &[]).await.ok()?.pop().map(|it| (it.read, it.all))
    }
}

/// Gives the settings that the server is too old for. Fails if it is too old altogether.
async fn unknown_settings(session: &Session) -> Result<Vec<String>> {
    // The login's profile still applies, and it may change what an aggregate gives.
    let each = RECENT.map(|name| {
        format!(", if(isNull((SELECT name FROM system.settings WHERE name = '{name}')), ' {name}', '')")
    });
    let select = format!("SELECT concat(version(){}) SETTINGS use_query_cache = 0", each.concat());
    let too_old = |version: &str| {
        Refused(format!(
            "{} is ClickHouse {version}, which lacks functions that a comparison needs. Upgrade it to 23.8 or later",
            session.label()
        ))
    };
    let answer = match lines(session, &select).await {
        Err(Refused(why)) if why.contains("UNKNOWN_SETTING") => return Err(too_old("23.1 or older")),
        answer => answer?,
    };
    let mut words = answer.iter().take(1).flat_map(|line| line.split(' '));
    match words.next() {
        Some(version) if numbers(version)[..] < OLDEST[..] => Err(too_old(version)),
        _ => Ok(words.map(str::to_owned).collect()),
    }
}

fn numbers(version: &str) -> Vec<u32> {
    version.split('.').map_while(|it| it.parse().ok()).collect()
}

/// Runs a statement without any setting, so that the strictest login may.
async fn lines(session: &Session, sql: &str) -> Result<Vec<String>> {
    let mut body = Vec::new();
    let keep = |bytes: &[u8]| {
        body.extend_from_slice(bytes);
        Ok(())
    };
    let promised = session.download(&format!("{sql} FORMAT TabSeparatedRaw"), &[], keep).await?;
    let lines = Vec::from_iter(String::from_utf8_lossy(&body).lines().map(str::to_owned));
    session.check_count(lines.len(), promised)?;
    Ok(lines)
}
