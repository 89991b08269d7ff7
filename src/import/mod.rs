//! Moves a database from another cluster, and proves it. It runs as the author, and only reads the source.
//!
//! Rows go into a *working table* beside each new table, so no view fires and nobody sees half a table. These tables are the only
//! state. A *pass* notes each partition's parts on both sides, its *mark*. It then compares the partitions whose marks have changed,
//! and copies those that differ. In the end each working table becomes a candidate, which the command publishes.
//!
//! `rules/` decides. Of the files that ask servers, `endpoint` is what `source` and `destination` share, `survey` refuses before anything
//! changes, `table` copies and compares, `quiet` waits for the source's last rows, and `lock` keeps two runs apart. `expiry`, `policies`
//! and `settings` serve the survey.

mod destination;
mod endpoint;
mod expiry;
mod lock;
mod policies;
mod progress;
mod quiet;
mod report;
mod rules;
mod settings;
mod source;
mod survey;
mod table;

pub(crate) use destination::Destination;
pub(crate) use progress::Progress;
pub(crate) use report::{Ending, Report, State, TableReport};
pub(crate) use rules::address::Host;
pub(crate) use rules::risk::Risk;
pub(crate) use rules::schema::Scope;
pub(crate) use source::Origin;

use crate::author::Error::{self, Refused};
use crate::diff::Pair;
use crate::loader::Target;
use futures::{StreamExt, TryStreamExt};
use rules::names;
use rules::object::Object;
use rules::schema::Creation;
use source::Source;
use std::collections::BTreeSet;
use std::time::Duration;
use table::{Mode, Shared, Table};

type Result<T> = std::result::Result<T, Error>;

/// Small tables mostly wait for Keeper, and a table whose engine merges rows is copied by one thread.
const TABLES_AT_ONCE: usize = 4;
/// Whatever is on its way after the first wait comes from a writer that went on, so a later look waits only briefly.
const LOOK_WAIT: Duration = Duration::from_secs(5);

/// Works on several items at once, and stops at the first error.
pub(crate) async fn each<T, U, E>(
    items: impl IntoIterator<Item = T>,
    work: impl AsyncFn(T) -> std::result::Result<U, E>,
) -> std::result::Result<Vec<U>, E> {
    futures::stream::iter(items).map(|item| work(item)).buffer_unordered(TABLES_AT_ONCE).try_collect().await
}

/// What the user has asked for.
pub(crate) struct ImportOptions {
    pub origin: Origin,
    pub scope: Scope,
    pub accepted: Vec<Risk>,
    /// A message may quote rows.
    pub with_values: bool,
}

/// A working table that has a candidate's name.
#[derive(Debug)]
pub(crate) struct Ready {
    pub table: String,
    pub candidate: String,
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
    tables: Vec<Table>,
}

impl<'a> Import<'a> {
    pub(crate) async fn connect(
        options: ImportOptions,
        destination: &'a Destination,
        progress: &'a Progress,
    ) -> Result<Self> {
        let ImportOptions { origin, scope, accepted, with_values } = options;
        let source = Source::connect(origin, &destination.endpoint).await?;
        let shared = Shared { source, destination, progress, with_values, is_quiet: false };
        Ok(Self { shared, scope, accepted, surveyed: Vec::new(), creations: Vec::new(), tables: Vec::new() })
    }

    pub(crate) fn to_create(&self) -> Vec<String> {
        self.creations.iter().map(|it| it.name().to_owned()).collect()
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
            report.created.push(creation.name().to_owned());
        }
        let objects = destination.endpoint.objects().await?;
        let prepare = async |table: &mut Table| {
            let target = match table.target.take() {
                Some(target) => target,
                None => destination.target(table.name()).await?,
            };
            destination.prepare_working_table(table.name(), &target, &objects).await?;
            table.target = Some(target);
            Ok::<_, Error>(())
        };
        each(self.tables.iter_mut().filter(|it| !it.is_live()), prepare).await?;
        // An earlier run may have written to another replica.
        destination
            .endpoint
            .fetched(&destination.endpoint.own, self.tables.iter().map(|it| &it.copy), Duration::MAX)
            .await
            .map(drop)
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
        let new = &self.shared.destination.endpoint;
        new.fetched(&new.all, self.tables.iter().map(|it| &it.copy), Duration::MAX).await.map(drop)
    }

    /// Call it when the writers have stopped. It waits for their last rows, and copies them.
    pub(crate) async fn copy_the_rest(&mut self, limit: Duration, tell: &dyn Fn(&str)) -> Result<()> {
        quiet::wait(&self.shared.source.endpoint, &self.names(), limit, tell).await?;
        self.shared.is_quiet = true;
        self.tables.iter_mut().for_each(Table::begin_pause);
        self.catch_up().await?;
        self.replicate().await
    }

    /// Gives each working table a name under which it can be published, unless neither it nor its target has rows.
    pub(crate) async fn name_candidates(&mut self) -> Result<()> {
        let destination = self.shared.destination;
        self.pass(|_| None).await?;
        let (objects, replaced) = (destination.endpoint.objects().await?, &self.scope.replaced);
        let names =
            BTreeSet::from_iter(self.tables.iter().filter(|it| !it.is_live()).map(|it| it.name().clone()));
        let inlets = objects.inlets(&destination.endpoint.database, &names);
        if let Some(write) = quiet::writes(&destination.endpoint, &inlets).await?.pop_first() {
            return Err(Refused(format!(
                "on the new cluster, {write}. Nothing was published. Stop what writes there, and run the command again"
            )));
        }
        let has_rows = |name: &str| objects.everywhere().any(|it| it.name == name && it.stored_rows > 0);
        let working = Vec::from_iter(self.tables.iter_mut().filter(|it| !it.is_live()));
        if let Some(name) =
            working.iter().map(|it| it.name()).find(|name| has_rows(name) && !replaced.contains(name))
        {
            return Err(Refused(format!(
                "{name} has got rows on the new cluster during the import. Stop what writes there, and run the command again with --replace {name} or --skip {name}"
            )));
        }
        let rename = async |table: &mut Table| {
            let uuid = objects.get(&table.copy).map_or("", |it| &it.uuid);
            let candidate = names::candidate(table.name(), uuid, rand::random());
            destination.rename(&table.copy, &candidate).await?;
            table.copy = candidate;
            Ok(())
        };
        each(working.into_iter().filter(|it| has_rows(it.name()) || has_rows(&it.copy)), rename)
            .await
            .map(drop)
    }

    /// Gives the candidates as the last pass has seen them.
    pub(crate) fn candidates(&self) -> Vec<Ready> {
        let named = self.tables.iter().filter(|it| !it.is_live() && it.copy != names::working(it.name()));
        Vec::from_iter(named.map(|table| Ready {
            table: table.name().clone(),
            candidate: table.copy.clone(),
            rows: table.marks.right.rows(),
            is_exact: table.keeps_rows(),
            replaces: self.scope.replaced.contains(table.name()),
            structure: table.target.as_ref().and_then(Target::structure),
            source_digest: table.source_digest(),
        }))
    }

    /// Undoes [`Self::name_candidates`]. Call it only while no publication names them.
    pub(crate) async fn take_back_candidates(&mut self) -> Result<()> {
        let destination = self.shared.destination;
        let named = self.tables.iter_mut().filter(|it| !it.is_live() && it.copy != names::working(it.name()));
        let rename = async |table: &mut Table| {
            let candidate = std::mem::replace(&mut table.copy, names::working(&table.source.name));
            destination.rename(&candidate, &table.copy).await
        };
        each(named, rename).await.map(drop)
    }

    pub(crate) fn note_published(&mut self, name: &str) {
        for table in self.tables.iter_mut().filter(|it| it.name() == name) {
            (table.copy, table.report.state) = (name.to_owned(), State::Published);
        }
    }

    /// Gives the tables that are no longer known to equal the source. It copies nothing.
    pub(crate) async fn look(&mut self) -> Result<BTreeSet<String>> {
        let (source, destination) = (&self.shared.source, self.shared.destination);
        quiet::wait(&source.endpoint, &self.names(), LOOK_WAIT, &|_| {}).await?;
        if let Some(why) = source.separate_copies(&source.endpoint.objects().await?, &self.scope).await?.pop()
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

    /// Drops the working tables that had nothing to publish.
    pub(crate) async fn clean_up(&mut self) -> Result<()> {
        let destination = self.shared.destination;
        let drop_table = async |table: &mut Table| {
            table.report.state = State::AlreadyThere;
            destination.drop_table(&table.copy).await
        };
        each(self.tables.iter_mut().filter(|it| it.copy == names::working(it.name())), drop_table)
            .await
            .map(drop)
    }

    fn names(&self) -> BTreeSet<String> {
        self.tables.iter().map(|it| it.name().clone()).collect()
    }

    /// Reads the marks of all tables, and works on those that get a mode. Gives the ones among them that are not equal now.
    async fn pass(&mut self, mode: impl Fn(&Table) -> Option<Mode>) -> Result<BTreeSet<String>> {
        let shared = &self.shared;
        let is_open =
            |name: &str| self.tables.iter().any(|it| it.name() == name && it.may_get_late_blocks(shared));
        let sources = Vec::from_iter(self.tables.iter().map(Table::name));
        let copies = Vec::from_iter(self.tables.iter().map(|it| &it.copy));
        let (mut sources, mut copies) = futures::try_join!(
            shared.source.endpoint.marks(&sources, None, is_open),
            shared.destination.endpoint.marks(&copies, None, |_| false)
        )?;
        let mut work = Vec::new();
        for table in &mut self.tables {
            let marks = Pair { left: sources.remove(table.name()), right: copies.remove(&table.copy) };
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
        let lacks = |all: &[Object], object: &Object| {
            all.iter().all(|it| it.name != object.name || !it.is_like(object))
        };
        let new = now.iter().filter(|it| self.scope.includes(it) && lacks(&self.surveyed, it));
        let changed = new.chain(self.tables.iter().map(|it| &it.source).filter(|it| lacks(&now, it)));
        let changed = Vec::from_iter(BTreeSet::from_iter(changed.map(|it| it.name.as_str())));
        if changed.is_empty() {
            return Ok(());
        }
        Err(Refused(format!(
            "the schema of the source has changed during the import, in {}. Run the command again, which keeps what it can of the copy",
            changed.join(", ")
        )))
    }
}
