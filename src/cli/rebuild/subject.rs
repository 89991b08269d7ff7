//! Finds the table that the command line means, with its rebuilds and publications.

use super::{Args, has_ended};
use crate::api::{ExtendedPublication, PublicationCluster, TableRebuild};
use crate::cli::named;
use crate::cli::printed::shell_word;
use crate::cli::publish::Place;
use crate::cli::submit::{Kube, Stop};
use crate::cli::target::{Table, Wanted, qualified};
use crate::loader::{Session, Target, locate};
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::IsTerminal;
use tokio::signal::unix::SignalKind;

/// The table that the command works on. Every step of the command gets it.
pub(super) struct Subject<'a> {
    pub args: &'a Args,
    pub kube: Kube,
    pub table: Table,
    /// The table's running rebuild, or else its newest.
    pub latest: Option<TableRebuild>,
    pub publications: Vec<ExtendedPublication>,
}

impl<'a> Subject<'a> {
    pub(super) async fn find(args: &'a Args) -> Result<Self, Stop> {
        let mut kube = Kube::connect(&args.access, args.namespace.as_ref()).await?;
        let rebuilds = match kube.api::<TableRebuild>().list(&ListParams::default()).await {
            Ok(list) => list.items,
            // The Keeper record has all that a lift needs.
            Err(_) if args.lift => Vec::new(),
            Err(kube::Error::Api(status)) if status.code == 404 => {
                let why = "the TableRebuild CRD is not installed; see docs/operations/upgrade.md";
                return Err(Stop::Refused(why.to_owned()));
            }
            Err(error) => return Err(error.into()),
        };
        let mut publications = match named::all(kube.client(), Some(kube.namespace())).await {
            Err(_) if args.lift => Vec::new(),
            all => all?,
        };
        let of = |object: &TableRebuild| Table::of(&crate::cluster_access::rebuild::publication(object));
        let known = rebuilds.iter().map(of).chain(publications.iter().map(|it| Table::of(it))).collect();
        let table = table(args, &kube, &known).await?;
        publications.retain(|object| Table::of(object) == table);
        let own = rebuilds.into_iter().filter(|object| of(object) == table);
        let latest = own.max_by_key(|object| (!has_ended(object), object.creation_timestamp()));
        // A terminal that closes at the question means no. Without a terminal, `nohup` keeps its effect.
        kube.catch_signals(std::io::stdin().is_terminal().then(SignalKind::hangup))?;
        Ok(Self { args, kube, table, latest, publications })
    }

    /// Reads the object again, and gives None if it is gone.
    pub(super) async fn again(&self, object: &TableRebuild) -> Result<Option<TableRebuild>, Stop> {
        let now = self.kube.api::<TableRebuild>().get_opt(&object.name_any()).await?;
        Ok(now.filter(|now| now.uid() == object.uid()))
    }

    /// Changes these fields of the spec, unless another object has got the name.
    pub(super) async fn patch(&self, object: &TableRebuild, fields: &Value) -> Result<TableRebuild, Stop> {
        let patch = Patch::Merge(json!({"metadata": {"uid": object.uid()}, "spec": fields}));
        // The API server would otherwise drop a field that an older CRD lacks.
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
        format!(
            "publication-operator rebuild {} -n {}",
            shell_word(&self.table.name()),
            self.kube.namespace()
        )
    }
}

/// Looks among the tables that the namespace's objects name, and then asks ClickHouse.
async fn table(args: &Args, kube: &Kube, known: &BTreeSet<Table>) -> Result<Table, Stop> {
    let (name, namespace) = (&args.target, kube.namespace());
    let cluster = args.cluster.as_ref().map(|cluster| qualified(cluster, namespace));
    let wanted = Wanted { name, database: args.database.as_deref(), cluster };
    if let Some(table) = wanted.only(known.iter().filter(|it| wanted.matches(it)).cloned().collect())? {
        return Ok(table);
    }
    let names = match args.connection.session_for("the candidate is created") {
        Ok(session) if !args.lift => locate(&session, wanted.database, name).await?,
        Err(stop) if args.has_change() => return Err(stop),
        _ => Vec::from_iter(wanted.as_written()),
    };
    let mut tables = BTreeSet::new();
    for (database, target) in names {
        let cluster = match &wanted.cluster {
            Some(cluster) => cluster.clone(),
            None => infer_cluster(kube, known, &database, &target).await?,
        };
        tables.insert(Table { cluster, database, target });
    }
    wanted.only(tables)?.ok_or_else(|| {
        Stop::Refused(format!(
            "found no table {name}. Write it as DATABASE.TABLE, and check the namespace ({namespace}) and your ClickHouse user's grants"
        ))
    })
}

/// Takes the cluster of the table's own objects, or else that of the namespace's objects, or else the only one that exists.
async fn infer_cluster(
    kube: &Kube,
    known: &BTreeSet<Table>,
    database: &str,
    target: &str,
) -> Result<String, Stop> {
    let own = known.iter().filter(|it| it.database == database && it.target == target);
    let mut clusters = BTreeSet::from_iter(own.map(|it| it.cluster.clone()));
    if clusters.is_empty() {
        clusters.extend(known.iter().map(|it| it.cluster.clone()));
    }
    if clusters.is_empty()
        && let Ok(all) =
            Api::<PublicationCluster>::all(kube.client().clone()).list(&ListParams::default()).await
    {
        clusters
            .extend(all.iter().map(|it| format!("{}/{}", it.namespace().unwrap_or_default(), it.name_any())));
    }
    clusters.pop_first().filter(|_| clusters.is_empty()).ok_or_else(|| {
        Stop::Refused(format!(
            "cannot tell which PublicationCluster has {database}.{target}. Pass --cluster NAMESPACE/NAME"
        ))
    })
}
