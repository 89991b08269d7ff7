//! Compares single partitions of a table with those of its copy, in one read of each side.
//!
//! The copy will take further inserts, so this also compares what FINAL does not show: deleted keys, cancelling rows, and the
//! insides of aggregate states.

use super::compare::{CLOCK_SECONDS, EXPIRY_SECONDS};
use super::report::{TableReport, Verdict};
use super::rules::buckets::Total;
use super::rules::pair::Pair;
use super::rules::pairing::Balances;
use super::rules::plan::{Options, Plan, Way};
use super::rules::sql::{Queries, Select};
use super::side::Side;
use super::{Result, Subject, found};
use crate::author::Error::Refused;
use crate::author::Site;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::class::EngineClass;

/// The answer to [`Queries::total`] has this many words before those of the unsure columns, and one after them.
const FIXED_WORDS: usize = 6;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Comparison {
    Equal,
    /// All that can be told is equal. These columns seem to differ, but another order of merges would explain that.
    /// The list is empty if only the rounding of floats differs, what states hold beyond their results, or rows that expire
    /// within the hour.
    EqualExcept {
        columns: Vec<String>,
    },
    Different,
}

/// The rows of one comparison.
pub(crate) struct Selection<'a> {
    pub partition_id: &'a str,
    /// It is a condition on `_part`, if the copy has only some parts of the table.
    pub left_parts: Option<String>,
}

/// A table, which is the left side, and its copy. The copy may have further columns.
pub(crate) struct Partitions<'a> {
    sides: Pair<Side<'a>>,
}

impl<'a> Partitions<'a> {
    /// Fails unless the logins see all rows and columns.
    pub(crate) async fn open(sites: Pair<&'a Site>, names: Pair<&TableName>) -> Result<Self> {
        let sides = sites.zip(names).at_once(async |(site, name)| Readable::open(site, name).await).await?;
        Ok(Self { sides: sides.map(|it| it.0) })
    }

    /// Gives the same for another copy, which has the definition, the database and the server of this one.
    pub(crate) fn with_copy(&self, table: &str) -> Self {
        let mut sides = self.sides.clone();
        (sides.right.table.name.table, sides.right.stored_as) = (table.to_owned(), [table.to_owned()].into());
        Self { sides }
    }

    /// A table without parts is compared whole, whatever the id.
    pub(crate) async fn compare(&self, rows: &Selection<'_>) -> Result<Comparison> {
        let plan = self.plan(rows)?;
        let unsure = Vec::from_iter(plan.columns.iter().filter(|it| it.way == Way::Unsure));
        let read = async |(side, queries): (&Side<'_>, Queries<'_>)| {
            row(side, queries.total(now_seconds(side) + CLOCK_SECONDS), FIXED_WORDS + unsure.len() + 1).await
        };
        let words = self.queries(&plan).at_once(read).await?;
        let totals = words.each().map(|words| {
            let [_server, _bucket, rows, _expired, hashes, floats] =
                words.first_chunk().copied().unwrap_or_default();
            Total { rows, hashes, floats: f64::from_bits(floats) }
        });
        if !totals.left.agrees_with(&totals.right) || !self.hide_the_same(&plan).await? {
            return Ok(Comparison::Different);
        }
        let Pair { left, right } = words.each().map(|it| &it[FIXED_WORDS..]);
        let differing = unsure.iter().zip(left.iter().zip(right)).filter(|(_, (left, right))| left != right);
        let differing = Vec::from_iter(differing.map(|(column, _)| column.name.clone()));
        Ok(if left == right { Comparison::Equal } else { Comparison::EqualExcept { columns: differing } })
    }

    /// Runs the whole of `diff`, which also tells the rounding of floats and signs out of turn from a difference.
    /// Gives the columns that it had to leave out if the partition is equal, and otherwise its report.
    pub(crate) async fn explain(
        &self,
        rows: &Selection<'_>,
        shown_rows: usize,
    ) -> Result<std::result::Result<Vec<String>, TableReport>> {
        let plan = self.plan(rows)?;
        let unsure =
            Vec::from_iter(plan.columns.iter().filter(|it| it.way == Way::Unsure).map(|it| it.name.clone()));
        let ignored_columns = [unsure.clone(), plan.only_on.right.clone()].concat();
        let options = Options { ignored_columns, shown_rows, allows_rounding: true, ..self.options(rows) };
        let subject = Subject::Tables(self.sides.each().map(|it| it.table.name.clone()));
        let mut report = super::run(self.sides.each().map(|it| it.site), &subject, &options, &|_| {}).await;
        let mut report = report.tables.pop().ok_or_else(|| Refused(report.could_not_tell.join(". ")))?;
        if report.verdict == Verdict::Equal && !self.hide_the_same(&plan).await? {
            report.cannot_tell(&Refused("FINAL shows the same rows, but other keys are deleted".to_owned()));
        }
        Ok(if report.verdict == Verdict::Equal { Ok(unsure) } else { Err(report) })
    }

    /// Whether both sides have the same deleted keys and the same sums of signs. Merges change neither.
    async fn hide_the_same(&self, plan: &Plan<'_>) -> Result<bool> {
        let read = async |(side, queries): (&Side<'_>, Queries<'_>)| {
            if let Some(version) = &plan.tables.left.version_of_deletes {
                return side.row_over(&["count()", "sum(__our_version)"], queries.versions(version)).await;
            }
            let Some(signs) = plan.signs() else { return Ok(Vec::new()) };
            // A side without rows gives no sums, and so must one whose rows cancel out.
            let mut sums = Vec::new();
            let keep = |words: &[u64]| {
                sums.extend(words.iter().filter(|_| words[1..] != [0, 0]));
                Ok(())
            };
            side.words(queries.balances(signs, &[], false), Balances::WORDS, keep).await?;
            Ok(sums)
        };
        let Pair { left, right } = self.queries(plan).at_once(read).await?;
        Ok(left == right)
    }

    fn plan(&self, rows: &Selection<'_>) -> Result<Plan<'_>> {
        let tables = self.sides.each().map(|it| &it.table);
        let plan = Plan::of(tables, &self.options(rows), now_seconds(&self.sides.right)).map_err(Refused)?;
        match plan.only_on.left.first() {
            Some(name) => Err(Refused(format!(
                "{} has a new column {name}. Run the command again",
                tables.left.shown()
            ))),
            None => Ok(plan),
        }
    }

    fn options(&self, rows: &Selection<'_>) -> Options {
        let has_parts = self.sides.left.table.class == EngineClass::MergeTree;
        Options {
            partition_id: has_parts.then(|| rows.partition_id.to_owned()),
            left_parts: rows.left_parts.clone(),
            ..Options::default()
        }
    }

    fn queries<'p>(&self, plan: &'p Plan<'p>) -> Pair<(&Side<'a>, Queries<'p>)> {
        self.sides.each().zip(Queries::of(plan, now_seconds(&self.sides.right) + EXPIRY_SECONDS))
    }
}

/// A table of which the login sees all rows and columns.
pub(crate) struct Readable<'a>(Side<'a>);

impl<'a> Readable<'a> {
    pub(crate) async fn open(site: &'a Site, name: &TableName) -> Result<Self> {
        let mut side = found(site, name).await?.whole().await?;
        if !side.table.hidden_columns.is_empty() {
            let (shown, names) = (side.table.shown(), side.table.hidden_columns.join(", "));
            return Err(Refused(format!(
                "your login may not read these columns of {shown}: {names}. Grant SELECT on the whole table"
            )));
        }
        side.prepare(false).await?;
        Ok(Self(side))
    }
}

async fn row(side: &Side<'_>, select: Select, width: usize) -> Result<Vec<u64>> {
    let mut row = Vec::new();
    let keep = |words: &[u64]| {
        row.extend(words);
        Ok(())
    };
    side.words(select, width, keep).await?;
    if row.len() == width {
        Ok(row)
    } else {
        Err(Refused(format!("a read of {} gave no total", side.table.shown())))
    }
}

fn now_seconds(side: &Side<'_>) -> u64 {
    side.site.now_seconds() + side.site.age().as_secs()
}
