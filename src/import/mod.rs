//! Moves a database from another cluster, and proves it. It runs as the author, and only reads the source.
//!
//! Rows go into a *working table* beside each new table, so no view fires and nobody sees half a table. These tables are the only
//! state. A *pass* notes each partition's parts on both sides, its *mark*. It then compares the partitions whose marks have changed,
//! and copies those that differ. In the end each working table becomes a candidate, which the command publishes.
//!
//! `rules/` decides. Of the files that ask servers, `endpoint` is what `source` and `destination` share, `survey/` refuses before anything
//! changes, and `table` copies and compares. `quiet` waits for the source's last rows, and `fetches` for replicas. `inner` makes the
//! candidates of views without TO, `refresh` creates refreshable views, and `lock` keeps two runs apart.

mod destination;
mod endpoint;
mod fetches;
mod inner;
mod lock;
mod progress;
mod quiet;
mod refresh;
mod report;
mod rules;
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
pub(crate) use source::Origin;

use crate::author::Cluster;
use crate::author::Error::{self, Refused, Unavailable};
use crate::diff::Pair;
use crate::loader::Target;
use futures::{StreamExt, TryStreamExt};
use rules::names;
use rules::object::Object;
use rules::plan::Creation;
use source::Source;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use table::{Mode, Shared, Table};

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
    surveyed: Vec<Object>,
    creations: Vec<Creation>,
    /// These statements give tables of the new cluster the source's deduplication.
    alterations: Vec<String>,
    /// These are created when all is published.
    last: Vec<Creation>,
    /// These objects of either side store rows that the import leaves as they are.
    left_out: BTreeSet<String>,
    tables: Vec<Table>,
}

impl<'a> Import<'a> {
    pub(crate) async fn connect(
        options: ImportOptions,
        destination: &'a Destination,
        progress: &'a Progress,
        patience: Patience<'a>,
    ) -> Result<Self> {
        let ImportOptions { origin, scope, accepted, with_values } = options;
        let source = Source::connect(origin, &destination.endpoint).await?;
        let shared = Shared { source, destination, progress, patience, with_values, is_quiet: false };
        Ok(Self {
            shared,
            scope,
            accepted,
            surveyed: Vec::new(),
            creations: Vec::new(),
            alterations: Vec::new(),
            last: Vec::new(),
            left_out: BTreeSet::new(),
            tables: Vec::new(),
        })
    }

    pub(crate) fn to_create(&self) -> Vec<String> {
        let last = self.last.iter().filter(|it| !it.is_again);
        self.creations.iter().chain(last).map(|it| it.name.clone()).collect()
    }

    pub(crate) fn left_out(&self) -> &BTreeSet<String> {
        &self.left_out
    }

    pub(crate) fn reports(&self) -> impl Iterator<Item = &TableReport> {
        self.tables.iter().map(|it| &it.report)
    }

    pub(crate) fn into_reports(self) -> Vec<TableReport> {
        self.tables.into_iter().map(|it| it.report).collect()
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
            table.live = objects.store(table.name()).map_or(table.name(), |it| &it.name).clone();
            let target = match table.target.take().filter(|_| self.alterations.is_empty()) {
                Some(target) => target,
                None => destination.target(&table.live).await?,
            };
            destination.prepare_working_table(table.name(), &target, &objects).await?;
            table.target = Some(target);
            Ok::<_, Error>(())
        };
        each(self.tables.iter_mut().filter(|it| !it.is_live()), prepare).await?;
        // An earlier run may have written to another replica.
        self.fetched(&destination.endpoint.own).await
    }

    /// Makes one pass that copies. A partition that is written to meanwhile is left for the next.
    pub(crate) async fn catch_up(&mut self) -> Result<()> {
        self.check_schema().await?;
        let passed = self.pass(|it| Some(if it.is_live() { Mode::Check } else { Mode::Copy })).await;
        // A migration explains most errors better than they do themselves.
        self.check_schema().await?;
        let differing = passed?;
        self.tables.iter_mut().filter(|it| !it.is_live()).for_each(|it| it.report.state = State::Copied);
        match self.tables.iter().find(|it| it.is_live() && differing.contains(it.name())).map(Table::name) {
            Some(name) => Err(Refused(format!(
                "{name} had the source's rows at the start, but one of them has changed. Run the command again with --replace {name} or --skip {name}"
            ))),
            None => Ok(()),
        }
    }

    /// Waits until every new replica has fetched the copies.
    pub(crate) async fn replicate(&self) -> Result<()> {
        self.fetched(&self.shared.destination.endpoint.all).await
    }

    async fn fetched(&self, servers: &Cluster) -> Result<()> {
        let copies = self
            .tables
            .iter()
            .flat_map(|it| it.batches.iter().map(|batch| &batch.candidate).chain([&it.copy]));
        let behind = self.shared.destination.endpoint.fetched(servers, copies, self.shared.patience).await?;
        behind.map_or(Ok(()), |why| {
            Err(Unavailable(format!("on the new cluster, {why}. Remove that cause, and run the command again, which keeps the copy")))
        })
    }

    /// Call it before the writers stop. It waits for what they would have to wait for, and fails if that is stuck.
    pub(crate) async fn await_source(&self) -> Result<()> {
        let (source, patience) = (&self.shared.source.endpoint, self.shared.patience);
        if let Some(why) = quiet::stuck(source, &self.names(), patience).await?.pop() {
            return Err(Refused(why));
        }
        quiet::await_mutations(source, &self.names(), patience).await
    }

    /// Call it when the writers have stopped. It waits for their last rows, and copies them.
    pub(crate) async fn copy_the_rest(&mut self) -> Result<()> {
        quiet::wait(&self.shared.source.endpoint, &self.names(), self.shared.patience).await?;
        self.shared.is_quiet = true;
        self.tables.iter_mut().for_each(Table::begin_pause);
        self.catch_up().await?;
        self.replicate().await
    }

    /// Makes candidates of each working table, unless neither it nor its target has rows.
    pub(crate) async fn name_candidates(&mut self) -> Result<()> {
        self.pass(|_| None).await?;
        let (shared, replaced) = (&self.shared, &self.scope.replaced);
        let (destination, new) = (shared.destination, &shared.destination.endpoint);
        let mut working = Vec::from_iter(self.tables.iter_mut().filter(|it| !it.is_live()));
        // The operator refuses a write that is newer than a candidate, so these come before the look for earlier ones.
        let link =
            async |table: &mut &mut Table| table.link_batches(shared, replaced.contains(table.name())).await;
        each(working.iter_mut().filter(|it| it.is_inner()), link).await?;
        let objects = new.objects().await?;
        let inlets = objects.inlets(&new.database, &working.iter().map(|it| it.name().clone()).collect());
        if let Some(write) = quiet::writes(new, &inlets).await?.first() {
            return Err(Refused(format!(
                "on the new cluster, {}. Nothing was published. Stop what writes there, and run the command again",
                write.what
            )));
        }
        for table in working.iter().filter(|it| objects.has_rows(it.name()) && !replaced.contains(it.name()))
        {
            if !table.has_only_published_rows(shared).await? {
                let name = table.name();
                return Err(Refused(format!(
                    "{name} has got rows on the new cluster during the import. Stop what writes there, and run the command again with --replace {name} or --skip {name}"
                )));
            }
        }
        let rename = async |table: &mut Table| {
            let uuid = objects.get(&table.copy).map_or("", |it| &it.uuid);
            let candidate = names::candidate(table.name(), uuid, rand::random());
            destination.rename(&table.copy, &candidate).await?;
            table.copy = candidate;
            Ok(())
        };
        working.retain(|it| !it.is_inner() && (objects.has_rows(it.name()) || objects.has_rows(&it.copy)));
        each_statement(working, rename).await.map(drop)
    }

    /// Gives the candidates as the last pass has seen them.
    pub(crate) fn candidates(&self) -> Vec<Ready> {
        let named = self.tables.iter().filter(|it| !it.is_live() && it.copy != names::working(it.name()));
        let whole = named.map(|table| Ready {
            table: table.name().clone(),
            target: table.live.clone(),
            candidate: table.copy.clone(),
            partitions: Vec::new(),
            empty_partitions: Vec::new(),
            rows: table.marks.right.rows(),
            is_exact: table.keeps_rows(),
            replaces: self.scope.replaced.contains(table.name()),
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
        let named = self.tables.iter_mut().filter(|it| !it.is_live() && it.copy != names::working(it.name()));
        let rename = async |table: &mut Table| {
            let working = names::working(table.name());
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
            table.report.state = State::Published;
        }
    }

    /// Gives the tables that are no longer known to equal the source. It copies nothing.
    pub(crate) async fn look(&mut self) -> Result<BTreeSet<String>> {
        let (source, destination) = (&self.shared.source, self.shared.destination);
        quiet::wait(&source.endpoint, &self.names(), self.shared.patience.at_most(LOOK_WAIT)).await?;
        let (objects, names) = (source.endpoint.objects().await?, self.names());
        if let Some(why) = source
            .separate_copies(&objects, |it| names.contains(&it.name) && self.scope.includes(it))
            .await?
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

    /// Drops the working tables that were not published themselves.
    pub(crate) async fn clean_up(&mut self) -> Result<()> {
        let destination = self.shared.destination;
        let drop_table = async |table: &mut Table| {
            if table.report.state != State::Published {
                table.report.state = State::AlreadyThere;
            }
            destination.drop_table(&table.copy).await
        };
        each_statement(self.tables.iter_mut().filter(|it| it.copy == names::working(it.name())), drop_table)
            .await
            .map(drop)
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
        self.tables.iter().flat_map(|it| [it.name().clone(), it.source.name.clone()]).collect()
    }

    /// Reads the marks of all tables, and works on those that get a mode. Gives the ones among them that are not equal now.
    async fn pass(&mut self, mode: impl Fn(&Table) -> Option<Mode>) -> Result<BTreeSet<String>> {
        let shared = &self.shared;
        let open = self.tables.iter().filter(|it| it.may_get_late_blocks(shared));
        let open = BTreeSet::from_iter(open.map(|it| it.source.name.as_str()));
        let (mut sources, mut copies) = futures::try_join!(
            shared
                .source
                .endpoint
                .marks(self.tables.iter().map(|it| &it.source.name), |name| open.contains(name)),
            shared.destination.endpoint.marks(self.tables.iter().map(|it| &it.copy), |_| false)
        )?;
        let mut work = Vec::new();
        for table in &mut self.tables {
            let left = match table.source.is_log() {
                true => Some(table.source_marks(shared).await?),
                false => sources.remove(&table.source.name),
            };
            let marks = Pair { left, right: copies.remove(&table.copy) };
            let open = table.open(marks.map(Option::unwrap_or_default));
            work.extend(mode(table).map(|mode| (table, open, mode)));
        }
        shared.progress.begin(
            work.iter().map(|(table, open, _)| (table.name().clone(), open.iter().map(|it| it.rows).sum())),
        );
        let settled = each(work, async |(table, open, mode)| {
            let is_equal = table.settle(shared, open, mode).await?;
            shared.progress.advance(table.name(), u64::MAX / 2);
            Ok::<_, Error>((!is_equal).then(|| table.name().clone()))
        });
        Ok(settled.await?.into_iter().flatten().collect())
    }

    /// Fails if the source has another schema than in the survey. A queue or a view may vanish, because that is how it is stopped.
    async fn check_schema(&self) -> Result<()> {
        let now = self.shared.source.endpoint.objects().await?.own;
        let [now, surveyed] =
            [&now, &self.surveyed].map(|all| BTreeMap::from_iter(all.iter().map(|it| (&it.name, it))));
        // A refresh gives its table another UUID, so that counts only for the tables that are copied.
        let is_like = |one: &Object, other: &Object| {
            one.create_table_query == other.create_table_query
                || one.without_settings() == other.without_settings()
        };
        let new = now.values().filter(|it| {
            self.scope.includes(it) && !surveyed.get(&it.name).is_some_and(|was| is_like(was, it))
        });
        let gone = self.tables.iter().filter(|Table { source, .. }| {
            !now.get(&source.name).is_some_and(|it| it.uuid == source.uuid && is_like(it, source))
        });
        let changed = Vec::from_iter(BTreeSet::from_iter(
            new.map(|it| &it.name).chain(gone.map(Table::name)).map(String::as_str),
        ));
        if changed.is_empty() {
            return Ok(());
        }
        Err(Refused(format!(
            "the schema of the source has changed during the import, in {}. Run the command again, which keeps what it can of the copy",
            changed.join(", ")
        )))
    }
}
