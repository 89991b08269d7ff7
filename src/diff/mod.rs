//! Tells whether two tables have the same rows. It only reads, and needs nothing but a ClickHouse login.
//!
//! It is a second opinion on a rebuild, so it shares no SQL with that comparison. Each side's servers hash their own rows, and add
//! the hashes up in 65,536 buckets. If all buckets agree, that one read is all. Otherwise a second read lists the hashes in the
//! buckets that differ, and a third fetches the rows that only one side has. A difference counts only if both find it.
//!
//! `rules/` decides and writes the SQL. Of the files that ask servers, `locate` finds a table on them, `side` reads it, and `compare`
//! orders the reads. `partition` compares a copy with its source, for `import`, and `views` a rollup with its views.

mod compare;
mod database;
mod locate;
mod partition;
mod report;
mod rules;
mod side;
mod spool;
mod views;

use crate::author::{Result, Site};
pub(crate) use database::left_out;
pub(crate) use partition::{Comparison, Partitions, Readable, Selection};
pub(crate) use report::{KeysReport, Report, RollupReport, RowReport, SideReport, TableReport, Verdict};
pub(crate) use rules::filter::Filter;
pub(crate) use rules::pair::Pair;
pub(crate) use rules::plan::Options;

use crate::author::Error::{self, Refused};
use database::Contents;
use locate::Located;
use publication_protocol::sql::parse::TableName;
use side::Side;
use std::collections::BTreeSet;

/// What is compared. Only the first two read the left site.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Subject {
    Tables(Pair<TableName>),
    Databases(Pair<String>),
    /// The left side is the old table that this target has retained.
    Retained(TableName),
    ReplicasOfTable(TableName),
    ReplicasOfDatabase(String),
    /// A table is compared with the materialized views that write to it.
    ViewsOfTable(TableName),
    ViewsOfDatabase(String),
}

/// Compares the subject. `tell` gets a table's name and the step that begins, for a display of progress.
pub(crate) async fn run(
    sites: Pair<&Site>,
    subject: &Subject,
    options: &Options,
    tell: &dyn Fn(&str),
) -> Report {
    let mut run = Run { sites, options, tell, report: Report::default(), columns: BTreeSet::new() };
    let stopped = run.subject(subject).await.err();
    let Run { mut report, columns, .. } = run;
    report.could_not_tell.extend(stopped.map(|error| error.to_string()));
    let misspelt = options.ignored_columns.iter().filter(|it| !columns.is_empty() && !columns.contains(*it));
    report.warnings.extend(misspelt.map(|name| format!("--ignore-column: no table has a column {name}")));
    let verdicts = report
        .tables
        .iter()
        .map(|it| it.verdict)
        .chain(report.rollups.iter().map(|it| it.verdict))
        .chain(report.could_not_tell.iter().map(|_| Verdict::CouldNotTell));
    report.verdict = verdicts.max().unwrap_or(Verdict::CouldNotTell);
    report
}

struct Run<'a> {
    sites: Pair<&'a Site>,
    options: &'a Options,
    tell: &'a dyn Fn(&str),
    report: Report,
    /// These are the columns of all tables that were found.
    columns: BTreeSet<String>,
}

impl<'a> Run<'a> {
    async fn subject(&mut self, subject: &Subject) -> Result<()> {
        match subject {
            Subject::Tables(names) => self.tables(names.each()).await,
            Subject::Databases(names) => self.databases(names.each()).await?,
            Subject::Retained(target) => self.retained(target).await?,
            Subject::ReplicasOfTable(name) => self.replicas(name).await,
            Subject::ViewsOfTable(name) => return self.views(&name.database, Some(name)).await,
            Subject::ViewsOfDatabase(database) => return self.views(database, None).await,
            Subject::ReplicasOfDatabase(database) => {
                let contents = database::contents(self.sites.right, database).await?;
                self.report.warnings.extend(left_out(&contents.beside_targets));
                self.report.warnings.extend(database::refreshed(&contents.refreshed));
                for table in self.unskipped(&contents.stores, &[&contents])? {
                    self.replicas(&TableName { database: database.clone(), table }).await;
                }
                self.report.not_compared = contents.others;
            }
        }
        if self.report.tables.is_empty() {
            Err(Refused("there is no table that stores rows".to_owned()))
        } else {
            Ok(())
        }
    }

    /// Compares one rollup, or else all of the database.
    async fn views(&mut self, database: &str, only: Option<&TableName>) -> Result<()> {
        let site = self.sites.right;
        let graph = views::Graph::read(site, database).await?;
        let mut names = Vec::from_iter(only.map(|name| graph.stored_in(name)));
        if only.is_none() {
            let rollups = graph.writers.keys().filter(|name| name.database == database);
            let rollups = BTreeSet::from_iter(rollups.map(|name| name.table.clone()));
            let unskipped = self.unskipped(&rollups, &[&database::contents(site, database).await?])?;
            names.extend(
                unskipped.into_iter().map(|table| TableName { database: database.to_owned(), table }),
            );
        }
        for name in &names {
            (self.tell)(&format!("{}: running its views", named(name).table));
            self.report.rollups.push(views::compare(site, &graph, name, self.options).await);
        }
        if names.is_empty() {
            return Err(Refused(format!("no materialized view writes to a table of {database} on inserts")));
        }
        Ok(())
    }

    async fn databases(&mut self, databases: Pair<&String>) -> Result<()> {
        let contents = self
            .sites
            .zip(databases)
            .at_once(async |(site, name)| database::contents(site, name).await)
            .await?;
        self.report
            .warnings
            .extend(left_out(&(&contents.left.beside_targets | &contents.right.beside_targets)));
        let refreshed = &contents.left.refreshed | &contents.right.refreshed;
        self.report.warnings.extend(database::refreshed(&refreshed));
        let stores = &(&contents.left.stores | &contents.right.stores) - &refreshed;
        for table in &self.unskipped(&stores, &contents.both())? {
            let names =
                databases.map(|database| TableName { database: database.clone(), table: table.clone() });
            let has = contents.each().map(|it| it.stores.contains(table) || it.others.contains_key(table));
            if has.left && has.right {
                self.tables(names.each()).await;
            } else {
                self.one_is_missing(
                    names.each().zip(has).map(|(name, has)| SideReport { missing: !has, ..named(name) }),
                );
            }
        }
        self.report.not_compared = contents
            .left
            .others
            .into_iter()
            .chain(contents.right.others)
            .filter(|(name, _)| !stores.contains(name))
            .collect();
        Ok(())
    }

    /// Fails if `--skip` names what no side has, because the table that was meant would then be compared.
    fn unskipped(&self, stores: &BTreeSet<String>, sides: &[&Contents]) -> Result<BTreeSet<String>> {
        let has = |side: &&Contents, name: &String| {
            side.stores.contains(name) || side.others.contains_key(name) || side.refreshed.contains(name)
        };
        let skipped = &self.options.skipped_tables;
        match skipped.iter().find(|name| !sides.iter().any(|side| has(side, name))) {
            Some(name) => Err(Refused(format!("--skip: there is no table {name}"))),
            None => Ok(stores - skipped),
        }
    }

    async fn retained(&mut self, target: &TableName) -> Result<()> {
        let live = self.whole(self.sites.right, target).await?;
        let old = self
            .whole(self.sites.right, &database::retained(self.sites.right, &live.table.name).await?)
            .await?;
        let sides = Pair { left: old, right: live };
        // Nothing in ClickHouse marks the partitions that a publication has retained. They have the definition of their target.
        if self.options.filter.is_none()
            && !self.options.allows_new_rows
            && sides.left.table.is_like(&sides.right.table)
        {
            let ids = async |side: &Side<'_>| {
                let partitions = side.partitions().await.unwrap_or_default().into_values().flatten();
                Ok::<_, Error>(BTreeSet::from_iter(
                    partitions.map(|it| it.partition_id).filter(|it| !it.starts_with("patch-")),
                ))
            };
            let Pair { left, right } = sides.each().at_once(ids).await?;
            if !left.is_superset(&right) {
                let (old, live) = (sides.left.table.shown(), sides.right.table.shown());
                return Err(Refused(format!(
                    "{old} has only {} of the {} partitions of {live}, so it may be retained partitions and not a whole table. \
                     Select them with --where, or name both tables to compare all rows",
                    left.intersection(&right).count(),
                    right.len()
                )));
            }
        }
        self.sides(sides).await;
        Ok(())
    }

    async fn tables(&mut self, names: Pair<&TableName>) {
        match self.sites.zip(names).at_once(async |(site, name)| self.whole(site, name).await).await {
            Ok(sides) => self.sides(sides).await,
            Err(unknown) => self.cannot_tell(names, &unknown),
        }
    }

    async fn replicas(&mut self, name: &TableName) {
        let pairs = async { found(self.sites.right, name).await?.replicas().await }.await;
        for pair in pairs.unwrap_or_else(|unknown| {
            self.cannot_tell(Pair { left: name, right: name }, &unknown);
            Vec::new()
        }) {
            match pair {
                Pair { left: Ok(left), right: Ok(right) } => self.sides(Pair { left, right }).await,
                pair => self.one_is_missing(pair.map(|side| match side {
                    Ok(side) => compare::described(&side),
                    Err(address) => SideReport { missing: true, servers: vec![address], ..named(name) },
                })),
            }
        }
    }

    async fn whole(&self, site: &'a Site, name: &TableName) -> Result<Side<'a>> {
        found(site, name).await?.whole().await
    }

    async fn sides(&mut self, sides: Pair<Side<'a>>) {
        for side in sides.both() {
            self.columns.extend(side.table.columns.iter().map(|it| it.name.clone()));
            if side.cluster.policies.is_none() {
                self.warn(format!("your login may not list the row policies of {}. It needs SHOW ROW POLICIES and SELECT on system.row_policies", side.cluster.session.label()));
            }
        }
        let (name, tell) = (sides.right.table.shown(), self.tell);
        self.report
            .tables
            .push(compare::compare(sides, self.options, &|step| tell(&format!("{name}: {step}"))).await);
    }

    fn warn(&mut self, warning: String) {
        if !self.report.warnings.contains(&warning) {
            self.report.warnings.push(warning);
        }
    }

    fn one_is_missing(&mut self, sides: Pair<SideReport>) {
        self.report.tables.push(TableReport { verdict: Verdict::Different, ..TableReport::of(sides) });
    }

    fn cannot_tell(&mut self, names: Pair<&TableName>, unknown: &Error) {
        let mut report = TableReport::of(names.map(named));
        report.cannot_tell(unknown);
        self.report.tables.push(report);
    }
}

async fn found<'a>(site: &'a Site, name: &TableName) -> Result<Located<'a>> {
    let missing = || {
        Refused(format!(
            "{} does not exist on {}, or your login may not see it",
            named(name).table,
            site.label()
        ))
    };
    Located::find(site, name).await?.ok_or_else(missing)
}

fn named(name: &TableName) -> SideReport {
    SideReport { table: format!("{}.{}", name.database, name.table), ..SideReport::default() }
}
