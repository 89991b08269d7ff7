//! Moves a database from another cluster, and proves it. It runs as the author, and only reads the source.
//!
//! Rows go into a *working table* beside each new table, so no view fires and nobody sees half a table. These tables are the only
//! state. A *pass* notes each partition's parts on both sides, its *mark*. It then compares the partitions whose marks have changed,
//! and copies those that differ. Of a large partition it copies only the new parts, as a *slice*, into a table that lasts for one
//! run. In the end the slices are added, and each working table becomes a candidate, which the command publishes.
//!
//! `rules/` decides. Of the files that ask servers, `endpoint` is what `source` and `destination` share, and `reach` and `shards` pair
//! their shards. `survey/` refuses before anything changes. `rounds` repeats `passes`, in which a `copier` works on one `table` in one
//! shard. `quiet` waits for the source's last rows, and `fetches` for replicas. `inner` makes the candidates of views without TO,
//! `refresh` creates refreshable views, and `lock` keeps two runs apart.

mod copier;
mod destination;
mod endpoint;
mod fetches;
mod inner;
mod insert;
mod lock;
mod passes;
mod progress;
mod quiet;
mod reach;
mod refresh;
mod report;
mod rounds;
mod rules;
mod shards;
mod source;
mod survey;
mod table;

pub(crate) use destination::Destination;
pub(crate) use fetches::Patience;
pub(crate) use progress::Progress;
pub(crate) use report::{Ending, Report, State, TableReport};
pub(crate) use rules::address::Host;
pub(crate) use rules::plan::Scope;
pub(crate) use rules::risk::Risk;
pub(crate) use shards::Pace;
pub(crate) use source::Origin;

use crate::author::Cluster;
use crate::author::Error::{self, Refused, Unavailable};
use crate::loader::Target;
use copier::Mode;
use endpoint::Objects;
use futures::{StreamExt, TryStreamExt};
use rules::names;
use rules::plan::Creation;
use rules::writers::Inlets;
use source::Source;
use std::cell::{Cell, Ref};
use std::collections::BTreeSet;
use std::time::Duration;
use table::{ShardCopy, Shared, Table};

type Result<T> = std::result::Result<T, Error>;

/// Small tables mostly wait for Keeper, and a table whose engine merges rows is copied by one thread.
const TABLES_AT_ONCE: usize = 4;
/// A server answers ON CLUSTER after pauses that are longer than the work, and the API server takes many requests at once.
const STATEMENTS_AT_ONCE: usize = 16;
/// Whatever is on its way after the first wait comes from a writer that went on, so a later look waits only briefly.
const LOOK_WAIT: Duration = Duration::from_secs(5);

/// Works on several items at once, and stops at the first error.
pub(crate) async fn each<T, U, E>(
    items: impl IntoIterator<Item = T>,
    work: impl AsyncFn(T) -> std::result::Result<U, E>,
) -> std::result::Result<Vec<U>, E> {
    futures::stream::iter(items).map(|item| work(item)).buffer_unordered(TABLES_AT_ONCE).try_collect().await
}

/// The same for work that mostly waits.
pub(crate) async fn each_statement<T, U, E>(
    items: impl IntoIterator<Item = T>,
    work: impl AsyncFn(T) -> std::result::Result<U, E>,
) -> std::result::Result<Vec<U>, E> {
    futures::stream::iter(items)
        .map(|item| work(item))
        .buffer_unordered(STATEMENTS_AT_ONCE)
        .try_collect()
        .await
}

/// What the user has asked for.
pub(crate) struct ImportOptions {
    pub origin: Origin,
    pub scope: Scope,
    pub accepted: Vec<Risk>,
    /// A message may quote rows.
    pub with_values: bool,
    pub finishes: bool,
    pub writers_have_stopped: bool,
    /// A partition of at most this size is not cut into slices.
    pub small_bytes: u64,
}

/// A candidate: a working table under another name, or some partitions of one.
#[derive(Debug, Clone)]
pub(crate) struct Ready {
    pub table: String,
    /// It differs from `table` for a view without TO.
    pub target: String,
    pub candidate: String,
    pub partitions: Vec<String>,
    pub empty_partitions: Vec<String>,
    pub rows: u64,
    /// No merge can lower `rows`.
    pub is_exact: bool,
    /// The user lets the rows of the target be replaced.
    pub replaces: bool,
    /// It is the digest of the target's structure.
    pub structure: Option<String>,
    pub source_digest: String,
}

pub(crate) struct Import<'a> {
    shared: Shared<'a>,
    scope: Scope,
    accepted: Vec<Risk>,
    /// It is the source's database as the survey found it.
    surveyed: Objects,
    creations: Vec<Creation>,
    /// These statements give tables of the new cluster the source's deduplication.
    alterations: Vec<String>,
    /// These are created when all is published.
    last: Vec<Creation>,
    /// These objects of either side store rows that the import leaves as they are.
    left_out: BTreeSet<String>,
    tables: Vec<Table>,
    finishes: bool,
    /// It is how long the last pass that copied took.
    last_round: Duration,
}

impl<'a> Import<'a> {
    pub(crate) async fn connect(
        options: ImportOptions,
        destination: &'a Destination,
        progress: &'a Progress,
        patience: Patience<'a>,
    ) -> Result<Self> {
        let ImportOptions {
            origin,
            scope,
            accepted,
            with_values,
            finishes,
            writers_have_stopped,
            small_bytes,
        } = options;
        let shared = Shared {
            source: Source::connect(origin, &destination.shards, destination.pace).await?,
            destination,
            progress,
            patience,
            with_values,
            small_bytes,
            expects_writes: !writers_have_stopped,
            is_quiet: false,
            read_bytes: Cell::new(0),
        };
        Ok(Self {
            shared,
            scope,
            accepted,
            surveyed: Objects::default(),
            creations: Vec::new(),
            alterations: Vec::new(),
            last: Vec::new(),
            left_out: BTreeSet::new(),
            tables: Vec::new(),
            finishes,
            last_round: Duration::ZERO,
        })
    }

    pub(crate) fn to_create(&self) -> Vec<String> {
        let last = self.last.iter().filter(|it| !it.is_again);
        self.creations.iter().chain(last).map(|it| it.name.clone()).collect()
    }

    pub(crate) fn left_out(&self) -> &BTreeSet<String> {
        &self.left_out
    }

    pub(crate) fn reports(&self) -> Vec<Ref<'_, TableReport>> {
        self.tables.iter().map(|it| it.report.borrow()).collect()
    }

    pub(crate) fn into_reports(self) -> Vec<TableReport> {
        self.tables.into_iter().map(|it| it.report.into_inner()).collect()
    }

    /// Creates what the new database lacks, and then the working tables.
    pub(crate) async fn create(&mut self, report: &mut Report) -> Result<()> {
        let destination = self.shared.destination;
        for creation in &self.creations {
            destination.create(creation).await?;
            report.created.push(creation.name.clone());
        }
        for statement in &self.alterations {
            destination.endpoint.session().execute(statement, &[]).await?;
        }
        let objects = destination.endpoint.objects().await?;
        let prepare = async |table: &mut Table| {
            table.live = objects.store(&table.name).map_or(&table.name, |it| &it.name).clone();
            let target = match table.target.take().filter(|_| self.alterations.is_empty()) {
                Some(target) => target,
                None => destination.target(&table.live).await?,
            };
            destination.prepare_working_table(&table.name, &target, &objects).await?;
            table.target = Some(target);
            Ok::<_, Error>(())
        };
        each(self.tables.iter_mut().filter(|it| !it.is_live()), prepare).await?;
        // An earlier run may have written to another replica.
        self.fetched_by_pullers().await
    }

    /// Waits until every new replica has fetched the copies.
    pub(crate) async fn replicate(&self) -> Result<()> {
        self.fetched(&self.shared.destination.endpoint.all).await
    }

    async fn fetched_by_pullers(&self) -> Result<()> {
        each(&self.shared.destination.shards, async |server| self.fetched(&server.own).await).await.map(drop)
    }

    async fn fetched(&self, servers: &Cluster) -> Result<()> {
        let copies = self.tables.iter().flat_map(|table| {
            let slices = table.copies.iter().flat_map(ShardCopy::slice_tables);
            table.batches.iter().map(|batch| &batch.candidate).chain([&table.copy]).chain(slices)
        });
        let behind = self.shared.destination.endpoint.fetched(servers, copies, self.shared.patience).await?;
        behind.map_or(Ok(()), |why| {
            Err(Unavailable(format!("on the new cluster, {why}. Remove that cause, and run the command again, which keeps the copy")))
        })
    }

    /// Call it before the writers stop. It waits for what they would have to wait for, and fails if that is stuck.
    pub(crate) async fn await_source(&self) -> Result<()> {
        let (source, patience) = (&self.shared.source, self.shared.patience);
        if let Some(why) = quiet::stuck(source, &self.names(), patience).await?.pop() {
            return Err(Refused(why));
        }
        quiet::await_mutations(&source.endpoint, &self.names(), patience).await
    }

    /// Call it when the writers have stopped. It waits for their last rows, and copies them.
    pub(crate) async fn copy_the_rest(&mut self) -> Result<()> {
        quiet::wait(&self.shared.source, &self.names(), self.shared.patience).await?;
        (self.shared.is_quiet, self.shared.expects_writes) = (true, false);
        // Only the partitions that change from now on count for the pause.
        self.tables.iter_mut().for_each(|it| it.report.get_mut().seconds = 0.0);
        self.catch_up().await?;
        if !self.add_slices().await? {
            (self.shared.patience.tell)(
                "Comparing a whole partition, because its slices may not add up to it.",
            );
            self.catch_up().await?;
        }
        self.replicate().await
    }

    /// Ends a run without `--finish`. Only what is in the working tables stays.
    pub(crate) async fn put_away_slices(&self) -> Result<()> {
        self.add_slices().await?;
        each_statement(self.slice_tables(), async |name| self.shared.destination.drop_table(name).await)
            .await
            .map(drop)
    }

    fn slice_tables(&self) -> impl Iterator<Item = &String> {
        self.tables.iter().flat_map(|it| &it.copies).flat_map(ShardCopy::slice_tables)
    }

    /// Makes candidates of each working table, unless neither it nor its target has rows.
    pub(crate) async fn name_candidates(&mut self) -> Result<()> {
        self.pass(|_| None).await?;
        let (shared, replaced) = (&self.shared, &self.scope.replaced);
        let (destination, new) = (shared.destination, &shared.destination.endpoint);
        let mut working = Vec::from_iter(self.tables.iter_mut().filter(|it| !it.is_live()));
        // The operator refuses a write that is newer than a candidate, so these come before the look for earlier ones.
        let link =
            async |table: &mut &mut Table| table.link_batches(shared, replaced.contains(&table.name)).await;
        each(working.iter_mut().filter(|it| it.is_inner()), link).await?;
        let objects = new.objects().await?;
        let inlets = Inlets::of(
            objects.everywhere(),
            &new.database,
            &working.iter().map(|it| it.name.clone()).collect(),
        );
        if let Some(write) = quiet::writes(new, &inlets).await?.first() {
            return Err(Refused(format!(
                "on the new cluster, {}. Nothing was published. Stop what writes there, and run the command again",
                write.what
            )));
        }
        for table in working.iter().filter(|it| objects.has_rows(&it.name) && !replaced.contains(&it.name)) {
            if !table.has_only_published_rows(shared).await? {
                let name = &table.name;
                return Err(Refused(format!(
                    "{name} has got rows on the new cluster during the import. Stop what writes there, and run the command again with --replace {name} or --skip {name}"
                )));
            }
        }
        let rename = async |table: &mut Table| {
            let uuid = objects.get(&table.copy).map_or("", |it| &it.uuid);
            let candidate = names::candidate(&table.name, uuid, rand::random());
            destination.rename(&table.copy, &candidate).await?;
            table.copy = candidate;
            Ok(())
        };
        working.retain(|it| !it.is_inner() && (objects.has_rows(&it.name) || objects.has_rows(&it.copy)));
        each_statement(working, rename).await.map(drop)
    }

    /// Gives the candidates as the last pass has seen them.
    pub(crate) fn candidates(&self) -> Vec<Ready> {
        let named = self.tables.iter().filter(|it| !it.is_live() && it.copy != names::working(&it.name));
        let whole = named.map(|table| Ready {
            table: table.name.clone(),
            target: table.live.clone(),
            candidate: table.copy.clone(),
            partitions: Vec::new(),
            empty_partitions: Vec::new(),
            rows: table.copied_rows(),
            is_exact: table.keeps_rows(),
            replaces: self.scope.replaced.contains(&table.name),
            structure: table.target.as_ref().and_then(Target::structure),
            source_digest: table.source_digest(),
        });
        // These take longest.
        self.tables.iter().flat_map(|it| it.batches.clone()).chain(whole).collect()
    }

    /// Undoes [`Self::name_candidates`]. Call it only while no publication names them.
    pub(crate) async fn take_back_candidates(&mut self) -> Result<()> {
        let destination = self.shared.destination;
        let batches = Vec::from_iter(self.tables.iter_mut().flat_map(|it| std::mem::take(&mut it.batches)));
        each_statement(batches, async |it| destination.drop_table(&it.candidate).await).await?;
        let named = self.tables.iter_mut().filter(|it| !it.is_live() && it.copy != names::working(&it.name));
        let rename = async |table: &mut Table| {
            let working = names::working(&table.name);
            let candidate = std::mem::replace(&mut table.copy, working);
            destination.rename(&candidate, &table.copy).await
        };
        each_statement(named, rename).await.map(drop)
    }

    /// The operator has proved the partitions of an inner table, so later passes still look at its working table.
    pub(crate) fn note_published(&mut self, candidate: &str) {
        for table in &mut self.tables {
            let was_batch = table.batches.extract_if(.., |it| it.candidate == candidate).count() > 0;
            if table.copy == candidate {
                table.copy.clone_from(&table.live);
            } else if !was_batch || !table.batches.is_empty() {
                continue;
            }
            table.report.get_mut().state = State::Published;
        }
    }

    /// Gives the tables that are no longer known to equal the source. It copies nothing.
    pub(crate) async fn look(&mut self) -> Result<BTreeSet<String>> {
        let (source, destination) = (&self.shared.source, self.shared.destination);
        quiet::wait(source, &self.names(), self.shared.patience.at_most(LOOK_WAIT)).await?;
        let ((objects, replicas), names) =
            (futures::try_join!(source.endpoint.objects(), source.replicas())?, self.names());
        if let Some(why) = source
            .separate_copies(&objects, &replicas, |it| names.contains(&it.name) && self.scope.includes(it))
            .pop()
        {
            return Err(Refused(why));
        }
        // An INSERT follows its table through a RENAME, and the operator finds writers by name.
        if let Some(id) = destination
            .lock
            .others(&destination.endpoint)
            .await?
            .into_iter()
            .find(|it| it.ends_with(lock::COPY))
        {
            return Err(Refused(format!(
                "another import writes to the working tables, with the query id {id}. Let only one run"
            )));
        }
        self.replicate().await?;
        let differing = self.pass(|_| Some(Mode::Check)).await;
        self.check_schema().await?;
        differing
    }

    /// Drops the slice tables, and the working tables that were not published themselves. An earlier run may have left one beside a live table.
    pub(crate) async fn clean_up(&self) -> Result<()> {
        let unpublished = self.tables.iter().filter(|it| it.copy == names::working(&it.name));
        for mut report in
            unpublished.map(|it| it.report.borrow_mut()).filter(|it| it.state != State::Published)
        {
            report.state = State::AlreadyThere;
        }
        let objects = self.shared.destination.endpoint.objects().await?;
        let own = BTreeSet::from_iter(self.tables.iter().map(|it| names::working(&it.name)));
        let working = objects.everywhere().map(|it| &it.name).filter(|it| own.contains(*it));
        let names = BTreeSet::from_iter(working.chain(self.slice_tables()));
        each_statement(names, async |name| self.shared.destination.drop_table(name).await).await.map(drop)
    }

    /// Call it after the last look. Creates the views that write by themselves, and what needs them.
    pub(crate) async fn create_the_last(&self, report: &mut Report) -> Result<()> {
        for creation in &self.last {
            let created = refresh::create(self.shared.destination, creation, self.shared.patience).await;
            created.map_err(|error| error.within("the tables were published, but a view is not ready"))?;
            report.created.extend((!creation.is_again).then(|| creation.name.clone()));
        }
        Ok(())
    }

    /// Gives the names of the copied tables and views, and of the source's inner tables.
    fn names(&self) -> BTreeSet<String> {
        let stores = self.tables.iter().flat_map(Table::sources).map(|(_, source)| &source.name);
        self.tables.iter().map(|it| &it.name).chain(stores).cloned().collect()
    }
}
