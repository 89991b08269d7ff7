//! Which table a command line means, and what the namespace has of it.

use super::{Args, has_ended};
use crate::api::{ExtendedPublication, PublicationCluster, TableRebuild};
use crate::cli::access::stated;
use crate::cli::printed::shell_word;
use crate::cli::publish::Place;
use crate::cli::submit::{Stop, interrupt};
use crate::cli::target::{Table, qualified};
use crate::cli::{Failure, named};
use crate::loader::{Session, Target, locate};
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use std::collections::BTreeSet;
use std::io::IsTerminal;
use tokio::signal::unix::{SignalKind, signal};

/// While it exists, a signal ends only the calls that wait for one.
pub(super) struct Scene<'a> {
    pub args: &'a Args,
    pub client: Client,
    pub namespace: String,
    pub table: Table,
    /// The table's running rebuild, or else its newest.
    pub latest: Option<TableRebuild>,
    pub publications: Vec<ExtendedPublication>,
    pub interrupt: Shared<BoxFuture<'static, ()>>,
}

impl<'a> Scene<'a> {
    pub(super) async fn find(args: &'a Args) -> Result<Self, Stop> {
        let mut config = args.access.config().await?;
        // A hidden resend could be refused after the first request was stored.
        config.default_retry = false;
        let namespace = stated(args.namespace.as_ref()).unwrap_or_else(|| config.default_namespace.clone());
        let client = Client::try_from(config).map_err(Failure::from)?;
        let api = Api::<TableRebuild>::namespaced(client.clone(), &namespace);
        let rebuilds = match api.list(&ListParams::default()).await {
            Ok(list) => list.items,
            // The Keeper record has all that a lift needs.
            Err(_) if args.lift => Vec::new(),
            Err(kube::Error::Api(status)) if status.code == 404 => {
                let why = "the TableRebuild CRD is not installed; see docs/operations/upgrade.md";
                return Err(Stop::Refused(why.to_owned()));
            }
            Err(error) => return Err(error.into()),
        };
        let mut publications = match named::all(&client, Some(&namespace)).await {
            Err(_) if args.lift => Vec::new(),
            all => all?,
        };
        let of = |object: &TableRebuild| Table::of(&crate::cluster_access::rebuild::publication(object));
        let known = rebuilds.iter().map(of).chain(publications.iter().map(|it| Table::of(it))).collect();
        let table = table(args, &client, &namespace, known).await?;
        publications.retain(|object| Table::of(object) == table);
        let own = rebuilds.into_iter().filter(|object| of(object) == table);
        let latest = own.max_by_key(|object| (!has_ended(object), object.creation_timestamp()));
        let mut interrupt = interrupt().map_err(Failure::from)?;
        // A terminal that closes at the question means no. Without one, `nohup` keeps its effect.
        if std::io::stdin().is_terminal() {
            let mut hangup = signal(SignalKind::hangup()).map_err(Failure::from)?;
            interrupt = futures::future::select(interrupt, async move { hangup.recv().await }.boxed())
                .map(drop)
                .boxed();
        }
        Ok(Self { args, client, namespace, table, latest, publications, interrupt: interrupt.shared() })
    }

    pub(super) fn api(&self) -> Api<TableRebuild> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// The object as it is now. None if it is gone.
    pub(super) async fn again(&self, object: &TableRebuild) -> Result<Option<TableRebuild>, Stop> {
        Ok(self.api().get_opt(&object.name_any()).await?.filter(|now| now.uid() == object.uid()))
    }

    /// A table of the target's database, on the servers that the operator publishes on.
    pub(super) async fn read(&self, session: &Session, table: &str) -> Result<Target, Stop> {
        let cluster = &self.table.cluster_ref();
        let place = Place {
            client: &self.client,
            namespace: &self.namespace,
            cluster,
            database: &self.table.database,
        };
        place.read(&self.args.connection, session, table).await
    }

    /// The command that finds this rebuild again.
    pub(super) fn command(&self) -> String {
        format!("publication-operator rebuild {} -n {}", shell_word(&self.table.name()), self.namespace)
    }

    pub(super) async fn unless_interrupted<T>(
        &self,
        work: impl Future<Output = Result<T, Stop>>,
    ) -> Result<T, Stop> {
        tokio::select! {
            biased;
            () = self.interrupt.clone() => Err(Stop::Unknown("interrupted by a signal".to_owned())),
            done = work => done,
        }
    }
}

/// `known` are the tables that the namespace's objects name.
async fn table(
    args: &Args,
    client: &Client,
    namespace: &str,
    mut known: BTreeSet<Table>,
) -> Result<Table, Stop> {
    let chosen = args.cluster.as_ref().map(|cluster| qualified(cluster, namespace));
    known.retain(|table| chosen.as_ref().is_none_or(|chosen| *chosen == table.cluster));
    let (database, name) = (args.database.as_deref(), args.target.as_str());
    let called =
        known.iter().filter(|it| it.is_called(name) && database.is_none_or(|given| given == it.database));
    let mut names: BTreeSet<_> = called.map(|it| (it.database.clone(), it.target.clone())).collect();
    if names.is_empty() {
        match args.connection.session_for("the candidate is created") {
            Ok(session) if !args.lift => names.extend(locate(&session, database, name).await?),
            Err(stop) if args.has_change() => return Err(stop),
            _ => {
                let given = database
                    .map(|database| (database, name.strip_prefix(&format!("{database}.")).unwrap_or(name)));
                names.extend(
                    given
                        .or(name.split_once('.'))
                        .map(|(database, name)| (database.to_owned(), name.to_owned())),
                );
            }
        }
    }
    if names.len() > 1 {
        let each: Vec<String> = names.iter().map(|(database, table)| format!("{database}.{table}")).collect();
        return Err(Stop::Refused(format!("{name} can mean {}. Choose with --database", each.join(" or "))));
    }
    let (database, target) = names.pop_first().ok_or_else(|| {
        Stop::Refused(format!(
            "found no table {name}. Write it as DATABASE.TABLE, and check the namespace ({namespace}) and your ClickHouse user's grants"
        ))
    })?;
    let is_same = |it: &Table| it.database == database && it.target == target;
    if known.iter().any(is_same) {
        known.retain(is_same);
    }
    let mut clusters: BTreeSet<String> = known.into_iter().map(|it| it.cluster).chain(chosen).collect();
    if clusters.is_empty()
        && let Ok(all) = Api::<PublicationCluster>::all(client.clone()).list(&ListParams::default()).await
    {
        clusters.extend(
            all.items.iter().map(|it| format!("{}/{}", it.namespace().unwrap_or_default(), it.name_any())),
        );
    }
    match (clusters.pop_first(), clusters.is_empty()) {
        (Some(cluster), true) => Ok(Table { cluster, database, target }),
        _ => Err(Stop::Refused(format!(
            "cannot tell which PublicationCluster has {database}.{target}. Pass --cluster NAMESPACE/NAME"
        ))),
    }
}
