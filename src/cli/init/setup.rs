//! From the servers' answers to everything that `init` prints.

use super::choice::{choose, size};
use super::replicas::{Replica, Search, discovery, is_short};
use super::{Args, Given, clickhouse_name};
use crate::api::PublicationCluster;
use crate::cli::access::stated;
use crate::cli::installer::Installer;
use crate::cli::request_grants::role;
use crate::cli::workload;
use crate::clickhouse::catalog::probe::ServerProbe;
use crate::clickhouse::catalog::survey::{KnownCluster, Survey, Surveyor};
use crate::clickhouse::workload::scheduler;
use crate::cluster_access::examination::{Capability, inventory_of, missing_capabilities};
use crate::presentation::note::Level;
use publication_protocol::observation::inventory::{accept_internal_replication_off, row_name};
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::finding::Severity;
use publication_protocol::types::limits::REPLICAS_MAX;
use serde_json::json;
use std::collections::BTreeSet;

const CONTROL_DATABASE: &str = "publication";
/// The limit of one `access` entry in the schema.
const DATABASES_MAX: usize = 64;

/// What is printed.
pub(super) struct Setup<'a> {
    pub(super) args: &'a Args,
    pub(super) namespace: Option<String>,
    pub(super) cluster: KnownCluster,
    pub(super) replicas: Vec<Replica>,
    /// The endpoint and the template, if one gives every replica's address.
    pub(super) discovery: Option<(String, String)>,
    pub(super) control_database: String,
    pub(super) databases: Vec<String>,
    /// Those of the control database and `databases` that the SQL creates.
    pub(super) new_databases: Vec<String>,
    /// The statements that create what `--hold-writers` needs, and the servers lack.
    pub(super) new_workloads: Vec<String>,
    pub(super) users_replicated: bool,
    pub(super) internal_replication_off: bool,
    /// How to set `keeper_map_path_prefix`, unless a KeeperMap table proves that it is set.
    pub(super) keeper_map: Option<String>,
    /// The fields that grants and the operator's checks depend on.
    pub(super) object: PublicationCluster,
    /// What follows an empty line in a note is configuration to copy.
    pub(super) notes: Vec<(Level, String)>,
}

/// Reads the server of `--url`.
pub(super) async fn survey(given: &Given) -> Result<Survey, String> {
    let connection = given.login.connect(&given.endpoint, "", "")?;
    let surveyor = Surveyor { connection: &connection, endpoint: &given.endpoint.endpoint };
    surveyor.survey().await.map_err(|why| given.login.unanswered(&given.endpoint, why))
}

pub(super) async fn gather<'a>(args: &'a Args, given: &Given, survey: &Survey) -> Result<Setup<'a>, String> {
    let connection = given.login.connect(&given.endpoint, "", "")?;
    let surveyor = Surveyor { connection: &connection, endpoint: &given.endpoint.endpoint };
    let cluster = choose(&survey.clusters, args.cluster_name())?;
    if cluster.rows.len() > REPLICAS_MAX {
        return Err(format!(
            "the cluster has {}; at most {REPLICAS_MAX} servers are supported",
            size(cluster)
        ));
    }
    let ports = surveyor.http_ports(&cluster.name, given.endpoint.tls).await;
    let domain = args.domain.as_deref();
    let search = Search { given, cluster, control_database: CONTROL_DATABASE, domain, ports: &ports };
    // Through a load balancer this may fail, and then only the replicas' own answers count.
    let first = search.ask(&given.endpoint).await?.ok();
    let control_database = control_database(args, first.as_ref())?;
    let replicas = Search { control_database: &control_database, ..search }.replicas().await?;
    let databases = databases(args, survey, &control_database)?;
    let missing = databases.iter().filter(|name| !survey.databases.contains(name));
    let access: Vec<_> = databases.iter().map(|name| json!({ "name": name })).collect();
    let spec = json!({
        "clusterName": cluster.name, "controlDatabase": control_database, "members": [],
        "auth": {"secretRef": {"name": args.secret}}, "access": [{"databases": access}],
    });
    let spec = serde_json::from_value(spec).map_err(|error| error.to_string())?;
    let mut setup = Setup {
        args,
        namespace: stated(args.namespace.as_ref()),
        cluster: cluster.clone(),
        discovery: discovery(&given.endpoint, &replicas),
        replicas,
        new_databases: std::iter::once(&control_database).chain(missing).cloned().collect(),
        control_database,
        databases,
        new_workloads: Vec::new(),
        users_replicated: survey.marks.users_replicated,
        internal_replication_off: writes_each_replica(cluster),
        keeper_map: (!survey.has_keeper_map_table).then(|| Installer::of(&survey.marks).keeper_map()),
        object: PublicationCluster::new(&args.name, spec),
        notes: Vec::new(),
    };
    setup.judge_replicas();
    setup.judge_settings(survey);
    setup.plan_the_workload(given).await?;
    setup.notes.sort_by_key(|(level, _)| *level);
    Ok(setup)
}

/// B-5: servers have one control table, so an existing one decides.
fn control_database(args: &Args, server: Option<&ServerProbe>) -> Result<String, String> {
    let existing =
        server.and_then(|server| server.control_tables.first()).map(|control_table| &control_table.database);
    match (&args.control_database, existing) {
        (Some(named), Some(existing)) if named != existing => Err(format!(
            "--control-database: this server already has a control table in {existing:?}; leave the option out"
        )),
        (named, existing) => {
            Ok(existing.or(named.as_ref()).map_or(CONTROL_DATABASE, String::as_str).to_owned())
        }
    }
}

fn databases(args: &Args, survey: &Survey, control: &str) -> Result<Vec<String>, String> {
    if let Some(name) = args.databases.iter().find(|name| [control, "system"].contains(&name.as_str())) {
        return Err(format!(
            "--database: authors must not publish to {name}; name a database for their tables"
        ));
    }
    let found = if args.databases.is_empty() { &survey.databases } else { &args.databases };
    let usable = found.iter().filter(|name| *name != control && clickhouse_name(name).is_ok());
    let names: BTreeSet<String> = usable.cloned().collect();
    if !(1..=DATABASES_MAX).contains(&names.len()) {
        let count = names.len();
        return Err(format!(
            "there are {count} databases to publish to; name 1 to {DATABASES_MAX} with --database"
        ));
    }
    Ok(names.into_iter().collect())
}

/// P-7: whether the cluster needs `accept.internalReplicationOff`.
fn writes_each_replica(cluster: &KnownCluster) -> bool {
    let mut shards = cluster.rows.chunk_by(|a, b| a.shard == b.shard);
    !cluster.of_database && shards.any(|rows| rows.len() > 1 && rows[0].internal_replication == Some(false))
}

impl Setup<'_> {
    pub(super) fn exit_code(&self) -> u8 {
        match self.notes.first() {
            Some((Level::Block, _)) => 1,
            Some((Level::Unknown, _)) => 2,
            _ => 0,
        }
    }

    /// What the operator's own probe would refuse, as far as the replicas answered.
    fn judge_replicas(&mut self) {
        let mut servers = Vec::new();
        for replica in &self.replicas {
            match &replica.server {
                Ok(server) => servers.push(server.clone()),
                Err(why) => {
                    let first = if self.args.apply { "" } else { "apply the manifest and " };
                    let note = format!(
                        "The endpoint of {} is not verified. {why}. If only pods can reach it, {first}the operator will verify it.",
                        row_name(&self.cluster.rows, &replica.row)
                    );
                    self.notes.push((Level::Unknown, note));
                }
            }
        }
        if servers.len() == self.replicas.len() {
            servers.iter_mut().for_each(|server| accept_internal_replication_off(&mut server.view));
            self.notes
                .extend(inventory_of(&self.object, &servers).err().map(|it| (Level::Block, it.message)));
        }
        for server in &servers {
            // The SQL creates the control database.
            let to_come = server.control_database_engine.is_none();
            let missing = missing_capabilities(&self.object, std::slice::from_ref(server)).into_iter();
            let missing = missing.filter(|(what, _)| !(to_come && *what == Capability::ControlDatabase));
            let level = |severity| if severity == Severity::Warn { Level::Warn } else { Level::Block };
            self.notes.extend(missing.map(|(_, finding)| (level(finding.severity), finding.message)));
        }
        if let Some(replica) = self.replicas.iter().find(|replica| is_short(&replica.address.host)) {
            let note = format!(
                "Kubernetes resolves a name such as {} only in ClickHouse's own namespace. If the operator runs in another, pass --domain NAMESPACE.svc.",
                replica.address.host
            );
            self.notes.push((Level::Warn, note));
        }
    }

    async fn plan_the_workload(&mut self, given: &Given) -> Result<(), String> {
        let Some(name) = &self.args.hold_writers else { return Ok(()) };
        let answering = self.replicas.iter().filter(|it| it.server.is_ok()).map(|it| &it.address);
        let mut servers = Vec::new();
        for address in answering.chain([&given.endpoint]) {
            let found = scheduler(&given.login.connect(address, "", "")?, &address.endpoint).await;
            servers.push(found.map_err(|why| given.login.unanswered(address, why))?);
        }
        let on = format!(" ON CLUSTER {}", identifier(&self.cluster.name));
        match workload::missing(&servers, name, &on) {
            Ok(statements) => {
                self.new_workloads = statements;
                let on = if self.users_replicated { "" } else { &on };
                let note = format!(
                    "Only the users in the workload {name} wait for a switch, with all their queries. Put each writer into it, and let it connect again:\n\nALTER USER <writer>{on} MODIFY SETTING workload = '{name}'"
                );
                self.notes.push((Level::Warn, note));
            }
            Err(why) => self.notes.push((Level::Block, why)),
        }
        Ok(())
    }

    fn judge_settings(&mut self, survey: &Survey) {
        let installer = Installer::of(&survey.marks);
        if !survey.has_keeper {
            let note = "The server has no <zookeeper> section. The operator needs ClickHouse Keeper or ZooKeeper, even for one server.";
            self.notes.push((Level::Block, note.to_owned()));
        }
        if !survey.may_grant {
            let note = format!(
                "The user {} cannot run the SQL, because it may not grant.",
                self.args.connection.user()
            );
            self.notes.push((Level::Warn, format!("{note} {}", installer.grant_option())));
        }
        for name in ["shard", "replica"].into_iter().filter(|name| !survey.marks.macros.contains_key(*name)) {
            let note = format!("The server has no macro {{{name}}}, which replicated tables usually need.");
            self.notes.push((Level::Warn, note));
        }
        if self.internal_replication_off {
            let note = "internal_replication is off, and the manifest accepts that. An INSERT through a Distributed table then writes each row to every replica, which can duplicate rows. Load candidates into the local tables.";
            self.notes.push((Level::Warn, note.to_owned()));
        }
        if self.internal_replication_off && self.args.rebuilds {
            let note =
                "A rebalance needs internal_replication. Turn it on in remote_servers before you start one.";
            self.notes.push((Level::Warn, note.to_owned()));
        }
        if let Some(table) = &self.args.sql_requests {
            let note = format!(
                "Grant the role {} to each author. Turn on table_engines_require_grant on every server, or an author who learns the Keeper path of a request table or of the control table can write to it.",
                role(table)
            );
            self.notes.push((Level::Warn, note));
        }
        // The plan of `--apply` lists the databases.
        if self.args.databases.is_empty() && !self.args.apply {
            let note = "Authors may replace tables in every database that exists now. Pass --database to allow fewer.";
            self.notes.push((Level::Warn, note.to_owned()));
        }
    }
}
