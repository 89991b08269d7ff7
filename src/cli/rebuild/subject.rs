//! Finds the table that the command line means, with its rebuilds and publications.

use super::Args;
use crate::api::{ClusterPublication, TableRebuild};
use crate::author::Session;
use crate::cli::failure::Stop;
use crate::cli::printed::shell_word;
use crate::cli::publish::Place;
use crate::cli::submit::Kube;
use crate::cli::target::{Table, Wanted, qualified, split};
use crate::cli::{clusters, named};
use crate::loader::{Target, locate};
use kube::ResourceExt;
use kube::api::{ListParams, Patch, PatchParams};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::sync::OnceLock;
use tokio::signal::unix::SignalKind;

/// The table that the command works on. Every step of the command gets it.
pub(super) struct Subject<'a> {
    pub args: &'a Args,
    pub kube: Kube,
    pub table: Table,
    /// The table's running rebuild, or else its newest.
    pub latest: Option<TableRebuild>,
    /// All rebuilds of the namespace.
    pub rebuilds: Vec<TableRebuild>,
    pub publications: Vec<ClusterPublication>,
    /// The risks in `status.error`, once the operator has refused the rebuild.
    pub offered_risks: OnceLock<Vec<String>>,
}

impl<'a> Subject<'a> {
    pub(super) async fn find(args: &'a Args) -> Result<Self, Stop> {
        let mut kube = Kube::connect(&args.access, args.namespace.as_ref()).await?;
        let rebuilds = match kube.api::<TableRebuild>().list(&ListParams::default()).await {
            Ok(list) => list.items,
            // The Keeper record has all that a lift needs.
            Err(_) if args.needs_no_object() => Vec::new(),
            Err(kube::Error::Api(status)) if status.code == 404 => {
                let why = "the TableRebuild CRD is not installed; see docs/operations/upgrade.md";
                return Err(Stop::Refused(why.to_owned()));
            }
            Err(error) => return Err(error.into()),
        };
        let mut publications = match named::all(kube.client(), Some(kube.namespace())).await {
            Err(_) if args.needs_no_object() => Vec::new(),
            all => all?,
        };
        let table = table(args, &kube, &Table::all(&publications, &rebuilds)).await?;
        publications.retain(|object| Table::of(object) == table);
        let latest = table.latest_rebuild(&rebuilds).cloned();
        // A terminal that closes at the question means no. Without a terminal, `nohup` keeps its effect.
        kube.catch_signals(std::io::stdin().is_terminal().then(SignalKind::hangup))?;
        Ok(Self { args, kube, table, latest, rebuilds, publications, offered_risks: OnceLock::new() })
    }

    /// Reads the object again, and gives None if it is gone.
    pub(super) async fn again(&self, object: &TableRebuild) -> Result<Option<TableRebuild>, Stop> {
        let now = self.kube.api::<TableRebuild>().get_opt(&object.name_any()).await?;
        Ok(now.filter(|now| now.uid() == object.uid()))
    }

    /// Changes these fields of the spec, unless another object has got the name.
    pub(super) async fn patch(&self, object: &TableRebuild, fields: &Value) -> Result<TableRebuild, Stop> {
        let patch = Patch::Merge(json!({"metadata": {"uid": object.uid()}, "spec": fields}));
        // The API server would otherwise drop a field that the installed CRD lacks.
        let strict = PatchParams::default().validation_strict();
        Ok(self.kube.api().patch(&object.name_any(), &strict, &patch).await?)
    }

    /// Reads a table of the target's database, on the servers that the operator publishes on.
    pub(super) async fn read(&self, session: &Session, table: &str) -> Result<Target, Stop> {
        let (client, namespace) = (self.kube.client(), self.kube.namespace());
        let place =
            Place { client, namespace, cluster: &self.table.cluster_ref(), database: &self.table.database };
        place.read(&self.args.connection, session, table).await
    }

    /// Gives the command that finds this rebuild again.
    pub(super) fn command(&self) -> String {
        command("rebuild", &self.table, self.kube.namespace())
    }
}

pub(super) fn command(name: &str, table: &Table, namespace: &str) -> String {
    format!("publication-operator {name} {} -n {namespace}", shell_word(&table.name()))
}

/// Looks among the tables that the namespace's objects name, and then asks ClickHouse if there is a login.
async fn table(args: &Args, kube: &Kube, known: &BTreeSet<Table>) -> Result<Table, Stop> {
    let (name, namespace) = (&args.target, kube.namespace());
    let cluster = args.cluster.as_ref().map(|cluster| qualified(cluster, namespace));
    let wanted = Wanted { name, database: args.database.as_deref(), cluster };
    if let Some(table) = wanted.only(known.iter().filter(|it| wanted.matches(it)).cloned().collect())? {
        return Ok(table);
    }
    let starts_without_login = args.has_change() && !args.connection.has_login();
    let names = match args.connection.session_for("the candidate is created") {
        _ if starts_without_login => vec![split(name, wanted.database).map_err(Stop::Refused)?],
        Ok(session) if !args.needs_no_object() => locate(&session, wanted.database, name).await?,
        Err(stop) if args.has_change() => return Err(stop),
        _ => Vec::from_iter(wanted.as_written()),
    };
    // The namespace's only cluster is no guess if a login says what servers are meant, or if nothing is started.
    let used = BTreeSet::from_iter(known.iter().map(|it| &it.cluster));
    let usual = used.first().copied().filter(|_| used.len() == 1 && !starts_without_login);
    let mut tables = BTreeSet::new();
    for (database, target) in names {
        let cluster = match &wanted.cluster {
            Some(cluster) => cluster.clone(),
            None => clusters::for_author(kube.client(), namespace, &database, Some(&target))
                .await
                .or_else(|stop| usual.cloned().ok_or(stop))?,
        };
        tables.insert(Table { cluster, database, target });
    }
    wanted.only(tables)?.ok_or_else(|| {
        Stop::Refused(format!(
            "found no table {name}. Check the spelling of DATABASE.TABLE, the namespace ({namespace}) and your ClickHouse user's grants"
        ))
    })
}
