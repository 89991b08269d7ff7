//! Compares two sides in at most three reads of each: the buckets, the hashes in the buckets that differ, and the rows with those hashes.
//!
//! Floats, aggregate states and TTLs can make right tables differ. So if such tables do, they are compared once more with allowances,
//! which can only tell a certain difference from a doubtful one.

use super::Result;
use super::report::{RowReport, SideReport, TableReport, Verdict};
use super::rules::buckets::{Buckets, Hashed, LISTED_MAX, Selection};
use super::rules::pair::Pair;
use super::rules::pairing::{Balances, Difference, Groups, Pairing};
use super::rules::plan::{Options, Plan, Way};
use super::rules::sql::{Queries, Select};
use super::side::{Partition, Side};
use super::spool::{Listing, Spool};
use crate::author::Error::Refused;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// A row that both TTLs expire within this time is no certain difference, because it may go between two reads.
pub(super) const EXPIRY_SECONDS: u64 = 3_600;
/// The clocks of two servers may differ by this much.
pub(super) const CLOCK_SECONDS: u64 = 10;
const NARROW: &str = "Compare rows that no longer change, with --where";

/// Gives the report of two tables, or of one table on two replicas.
pub(super) async fn compare(
    mut sides: Pair<Side<'_>>,
    options: &Options,
    tell: &dyn Fn(&str),
) -> TableReport {
    let prepared = futures::try_join!(
        sides.left.prepare(options.without_final),
        sides.right.prepare(options.without_final)
    );
    let tables = sides.each().map(|it| &it.table);
    let plan =
        prepared.and_then(|_| Plan::of(tables, options, sides.right.site.now_seconds()).map_err(Refused));
    let plan = match plan {
        Ok(plan) => plan,
        Err(unknown) => {
            let mut report = TableReport::of(sides.each().map(described));
            report.cannot_tell(&unknown);
            return report;
        }
    };
    let Some(strict) = plan.strict() else { return by_plan(&sides, &plan, options, tell).await.0 };
    let (first, differs) =
        by_plan(&sides, &strict, &Options { shown_rows: 0, ..options.clone() }, tell).await;
    if !differs {
        return first;
    }
    let (mut report, differs) = by_plan(&sides, &plan, options, tell).await;
    if !differs {
        doubts(&plan, &first).into_iter().for_each(|why| report.cannot_tell(&Refused(why)));
    }
    report
}

/// Also tells whether it has found rows that differ, or too many that may.
async fn by_plan(
    sides: &Pair<Side<'_>>,
    plan: &Plan<'_>,
    options: &Options,
    tell: &dyn Fn(&str),
) -> (TableReport, bool) {
    let mut report = TableReport::of(sides.each().map(described));
    let now = sides.each().map(|it| it.site.now_seconds() + it.site.age().as_secs());
    let begun_seconds = now.left.max(now.right);
    let closer = Comparison { sides, plan, options, tell, begun_seconds, report: &mut report }.run().await;
    if let Err(unknown) = &closer {
        report.cannot_tell(unknown);
    }
    (report, matches!(closer, Ok(Closer::Different | Closer::Unfinished)))
}

/// Says what may explain the differences in the report of the strict plan. It gives at least one cause.
fn doubts(plan: &Plan<'_>, strict: &TableReport) -> Vec<String> {
    let is_unpaired = strict.changed == 0 || strict.only_left + strict.only_right > 0;
    let names = |is_rounded: bool| {
        let suspects = plan.columns.iter().filter(|it| {
            it.has_allowance()
                && matches!(it.way, Way::Rounded(_)) == is_rounded
                && (is_unpaired || strict.changed_columns.contains_key(&it.name))
        });
        Some(Vec::from_iter(suspects.map(|it| it.name.as_str())).join(", ")).filter(|it| !it.is_empty())
    };
    let mut doubts = Vec::new();
    doubts.extend(names(true).map(|names| format!(
        "these sums or averages of floats may differ, but rounding could explain their results: {names}. --allow-rounding accepts that, unless an average has another number of rows"
    )));
    doubts.extend(names(false).map(|names| format!(
        "these aggregate states have equal results, but may hold other values: {names}. --ignore-column leaves one out"
    )));
    if plan.expired(0).is_some() && (is_unpaired || doubts.is_empty()) {
        doubts.push(
            "rows that both TTLs expire within the hour may differ. Leave them out with --where".to_owned(),
        );
    }
    if doubts.is_empty() {
        doubts.push(format!("rows differed at first, but not in a later read. {NARROW}"));
    }
    doubts
}

pub(super) fn described(side: &Side<'_>) -> SideReport {
    let servers = side.servers.iter().map(|it| it.address.clone()).collect();
    SideReport { table: side.table.shown(), servers, ..SideReport::default() }
}

struct Comparison<'a> {
    sides: &'a Pair<Side<'a>>,
    plan: &'a Plan<'a>,
    options: &'a Options,
    tell: &'a dyn Fn(&str),
    /// It is the later of the two servers' times.
    begun_seconds: u64,
    report: &'a mut TableReport,
}

/// What a closer look at the differing buckets has shown.
#[derive(PartialEq, Eq)]
enum Closer {
    Different,
    /// All that differs is allowed: new rows, the rounding of floats, or signs that came out of turn.
    Equal,
    /// The rows changed between the reads, and no difference was there twice.
    Vanished,
    /// No difference was confirmed, but not all were examined.
    Unfinished,
}

type Partitions = Option<BTreeMap<u64, Vec<Partition>>>;

impl Comparison<'_> {
    async fn run(mut self) -> Result<Closer> {
        let Pair { left, right } = self.sides;
        if left.table.name == right.table.name
            && left.servers.iter().map(|it| it.id).eq(right.servers.iter().map(|it| it.id))
        {
            return Err(Refused("both sides are one and the same table".to_owned()));
        }
        self.report.key.clone_from(&self.plan.key);
        (self.report.left.own_columns, self.report.right.own_columns) =
            (self.plan.only_on.left.clone(), self.plan.only_on.right.clone());
        if self.plan.only_on != Pair::default() {
            self.report.differs();
        }
        if !self.plan.hidden.is_empty() {
            let names = self.plan.hidden.join(", ");
            self.report.cannot_tell(&Refused(format!(
                "your login may not read these columns: {names}. Grant SELECT on them, or use --ignore-column"
            )));
        }
        self.report.key_is_unique =
            !self.options.key.is_empty() || self.plan.tables.both().iter().any(|it| it.is_final());
        self.queries()
            .at_once(async |(side, queries)| side.check_shards_agree(queries.count()).await)
            .await?;
        let before = self.partitions().await?;
        let mut buckets = self.buckets().await?;
        for (side, read) in [&mut self.report.left, &mut self.report.right].into_iter().zip(buckets.both()) {
            (side.rows, side.rows_expiring) = (Some(read.rows()), read.expiring);
        }
        let selection = Selection::of(&buckets, self.options.allows_new_rows);
        let mut closer =
            if selection.is_empty() { Closer::Equal } else { self.look_closer(&buckets, &selection).await? };
        let after = self.partitions().await?;
        (self.report.left.written, self.report.right.written) =
            (is_written(&before.left, &after.left), is_written(&before.right, &after.right));
        // A row that changes gets another hash, and so can take a difference to a bucket that was equal.
        if closer == Closer::Vanished && !self.only_gained_rows(&before, &after) {
            buckets = self.buckets().await?;
            if !Selection::of(&buckets, false).is_empty() {
                return Err(Refused(format!(
                    "other rows differ in each read, so the tables or their values keep changing. {NARROW}"
                )));
            }
            closer = Closer::Equal;
        }
        self.conclude(&closer, &buckets, &selection);
        if self.report.verdict == Verdict::Equal {
            self.check_signs().await?;
        }
        Ok(closer)
    }

    fn conclude(&mut self, closer: &Closer, buckets: &Pair<Buckets>, selection: &Selection) {
        let unsteady = self
            .plan
            .tables
            .both()
            .into_iter()
            .find_map(|it| Some(format!("{} {}", it.shown(), it.unsteady?)));
        match (closer, unsteady) {
            (Closer::Different, None) => self.report.differs(),
            (Closer::Different, Some(why)) => {
                self.report.cannot_tell(&Refused(format!("rows differ, but {why}. {NARROW}")));
            }
            (Closer::Unfinished, _) if self.options.allows_new_rows && selection.is_partial => {
                self.report.cannot_tell(&Refused(format!(
                    "the new rows are spread among more than {} million others. Leave them out with --where",
                    LISTED_MAX / 1_000_000
                )));
            }
            (Closer::Unfinished, _) => {
                self.report.cannot_tell(&Refused(format!("too many rows seemed to differ for a closer look, and the examined ones did not. {NARROW}")));
            }
            (Closer::Equal | Closer::Vanished, _) => {}
        }
        // Each of these sums also covers the exact columns, so it differs whenever they do.
        let unsure = self.plan.columns.iter().filter(|it| it.way == Way::Unsure);
        let unsure = unsure.zip(buckets.left.unsure.iter().zip(&buckets.right.unsure));
        let names =
            Vec::from_iter(unsure.filter(|(_, (left, right))| left != right).map(|(it, _)| it.name.as_str()));
        if !names.is_empty() {
            self.report.cannot_tell(&Refused(format!(
                "these columns may differ, but their values depend on the order of merges or on the time of the read: {}. --ignore-column leaves one out",
                names.join(", ")
            )));
        }
        if self.options.allows_new_rows && !self.report.at_least && *closer != Closer::Unfinished {
            self.report.new_rows = (buckets.right.rows() + self.report.only_left)
                .saturating_sub(buckets.left.rows() + self.report.only_right);
        }
        if self.options.filter.is_some() && buckets.both().iter().all(|it| it.rows() + it.expiring == 0) {
            self.report.notes.push("No row of either side meets --where.".to_owned());
        }
        let has = |name: &&String| {
            self.plan.tables.both().iter().any(|it| it.columns.iter().any(|column| column.name == **name))
        };
        self.report.ignored_columns = self.options.ignored_columns.iter().filter(has).cloned().collect();
        let behind = self.sides.both().into_iter().filter(|it| it.is_behind).flat_map(|it| &it.servers);
        self.report.notes.extend(
            behind.map(|it| {
                format!("{} is behind or read-only. See system.replication_queue there.", it.address)
            }),
        );
        let zones = Vec::from_iter(
            self.sides
                .both()
                .into_iter()
                .flat_map(|it| &it.servers)
                .map(|it| it.zone.trim_start_matches("Etc/")),
        );
        if self.report.verdict != Verdict::Equal
            && self.options.filter.is_some()
            && zones.iter().any(|it| *it != zones[0])
        {
            let example = "toDateTime('2026-01-01 00:00:00', 'UTC')";
            self.report.notes.push(format!("The servers differ in their time zone. Give each function in --where that makes a time its zone, as in {example}."));
        }
    }

    fn queries(&self) -> Pair<(&Side<'_>, Queries<'_>)> {
        // A later read must not meet rows that have expired since the first.
        let step = EXPIRY_SECONDS / 2;
        let now_seconds =
            self.sides.right.site.now_seconds() + self.sides.right.site.age().as_secs() / step * step;
        let expired_at_seconds = if self.plan.is_strict {
            self.begun_seconds + CLOCK_SECONDS
        } else {
            now_seconds + EXPIRY_SECONDS
        };
        self.sides.each().zip(Queries::of(self.plan, expired_at_seconds))
    }

    async fn partitions(&self) -> Result<Pair<Partitions>> {
        self.sides.each().at_once(async |side| Ok(side.partitions().await)).await
    }

    async fn buckets(&self) -> Result<Pair<Buckets>> {
        (self.tell)("comparing");
        let unsure = self.plan.columns.iter().filter(|it| it.way == Way::Unsure).count();
        self.queries()
            .at_once(async |(side, queries)| {
                let mut buckets = Buckets::new(unsure);
                let width = buckets.words();
                let add = |words: &[u64]| {
                    buckets.add(words);
                    Ok(())
                };
                side.words(queries.buckets(), width, add).await?;
                side.check_was_read(&buckets.servers, queries.count()).await?;
                Ok(buckets)
            })
            .await
    }

    async fn look_closer(&mut self, buckets: &Pair<Buckets>, selection: &Selection) -> Result<Closer> {
        if selection.buckets.is_empty() {
            return Ok(Closer::Unfinished);
        }
        let (listing, mut has_moved) = self.hashes(buckets, selection).await?;
        let is_partial = selection.is_partial || listing.is_partial;
        let mut keys = Vec::from_iter(listing.found.iter().map(|it| it.key));
        keys.dedup();
        let seeks_partners = !self.plan.key.is_empty() && (is_partial || self.options.allows_new_rows);
        let groups = self.groups(&listing, if seeks_partners { &keys } else { &[] }).await?;
        let compared = Vec::from_iter(self.plan.columns.iter().filter(|it| it.way != Way::Unsure));
        let rounded = Vec::from_iter((0..compared.len()).filter(|at| compared[*at].way != Way::Exact));
        let Pairing { mut differences, has_vanished, .. } = Pairing::of(&listing.found, &groups, &rounded);
        has_moved |= has_vanished;
        if !differences.is_empty() && self.are_balanced(&keys, &mut differences).await? {
            return Ok(Closer::Equal);
        }
        if differences.is_empty() {
            return Ok(if is_partial {
                Closer::Unfinished
            } else if has_moved {
                Closer::Vanished
            } else {
                Closer::Equal
            });
        }
        self.report.at_least = is_partial;
        self.report.columns = compared.iter().map(|it| it.name.clone()).collect();
        self.count(&differences);
        self.show(&differences);
        Ok(Closer::Different)
    }

    /// Also tells whether the rows of these buckets are others than in the first read.
    async fn hashes(&self, buckets: &Pair<Buckets>, selection: &Selection) -> Result<(Listing, bool)> {
        (self.tell)("finding the rows that differ");
        let no_room = |error: std::io::Error| {
            Refused(format!("cannot use a temporary file: {error}. Set TMPDIR to a folder with room"))
        };
        let spool = RefCell::new(Spool::for_rows(selection.rows).map_err(no_room)?);
        let read = async |((side, queries), is_left): ((&Side<'_>, Queries<'_>), bool)| {
            side.words(queries.hashes(&selection.buckets), Hashed::WORDS, |words| {
                spool.borrow_mut().add(is_left, Hashed::of(words))
            })
            .await
        };
        self.queries().zip(Pair { left: true, right: false }).at_once(read).await?;
        let spool = spool.into_inner();
        let moved = spool
            .totals
            .zip(buckets.each())
            .map(|(now, before)| !now.agrees_with(&before.total(&selection.buckets)));
        let has_moved = moved.left || (moved.right && !self.options.allows_new_rows);
        Ok((spool.compare(self.options.allows_new_rows).map_err(no_room)?, has_moved))
    }

    async fn groups(&self, listing: &Listing, keys: &[u64]) -> Result<Pair<Groups>> {
        if listing.found.is_empty() {
            return Ok(Pair::default());
        }
        (self.tell)("reading the rows that differ");
        let rows = Vec::from_iter(listing.found.iter().map(|it| it.row));
        self.queries()
            .at_once(async |(side, queries)| {
                let mut groups = Groups::default();
                side.rows(queries.groups(&rows, keys, self.options.shown_rows > 0), |group| {
                    groups.add(group);
                })
                .await?;
                Ok(groups)
            })
            .await
    }

    /// What FINAL shows of signs that come out of turn depends on where the inserts were cut, but their sums do not.
    /// Takes away the differences of the keys whose sums are equal, and tells whether those of all keys are.
    async fn are_balanced(&mut self, keys: &[u64], differences: &mut Vec<Difference<'_>>) -> Result<bool> {
        let Some(signs) = self.plan.signs() else { return Ok(false) };
        let keys = if self.plan.pairs_by_merged_key() { keys } else { &[] };
        let Pair { left, right } = self.balances(|queries| queries.balances(signs, keys, true)).await?;
        let before = differences.len();
        differences.retain(|it| left != right && (keys.is_empty() || left.of(it.key) != right.of(it.key)));
        if differences.len() < before {
            self.report.notes.push("Some keys have signs out of turn, so FINAL shows other rows for them. Their sums of signs and of signed rows are equal.".to_owned());
        }
        Ok(left == right)
    }

    /// FINAL hides a state that was inserted twice and a cancelling row without its state, but `sum(sign)` counts both.
    async fn check_signs(&self) -> Result<()> {
        let Some(signs) = self.plan.signs() else { return Ok(()) };
        let stored = self.balances(|queries| queries.balances(signs, &[], false)).await?;
        let Pair { left, right } = &stored;
        if left == right {
            return Ok(());
        }
        if self.options.allows_new_rows {
            // A new row adds as much to the stored signs as to those that FINAL shows.
            let shown = self
                .balances(|queries| Select { is_final: true, ..queries.balances(signs, &[], false) })
                .await?;
            let hidden = stored.zip(shown).map(|(stored, shown)| stored.beyond(&shown));
            if hidden.left == hidden.right {
                return Ok(());
            }
            return Err(Refused(format!(
                "FINAL shows the same old rows, but the new ones do not explain the sums of signs. A row may be stored twice, which --no-final shows. {NARROW}"
            )));
        }
        Err(Refused(format!(
            "FINAL shows the same rows, but some keys have other sums of signs, which a merge may change. The sums of all signs are {} and {}. --no-final shows the stored rows",
            left.of(0).0.cast_signed(),
            right.of(0).0.cast_signed()
        )))
    }

    async fn balances(&self, select: impl Fn(Queries<'_>) -> Select) -> Result<Pair<Balances>> {
        (self.tell)("adding up the signs");
        let read = async |(side, queries): (&Side<'_>, Queries<'_>)| {
            let (select, mut balances) = (select(queries), Balances::default());
            let add = |words: &[u64]| {
                balances.add(words);
                Ok(())
            };
            side.words(select, Balances::WORDS, add).await?;
            Ok(balances)
        };
        self.queries().at_once(read).await
    }

    /// Whether rows can only have been inserted, so that each kept its hash.
    fn only_gained_rows(&self, before: &Pair<Partitions>, after: &Pair<Partitions>) -> bool {
        let last_mutations = |partitions: &Partitions| {
            let changed = |it: &&Partition| it.last_mutation > 0 || it.partition_id.starts_with("patch-");
            let all = partitions.as_ref()?.values().flatten().filter(changed);
            Some(Vec::from_iter(all.map(|it| {
                (
                    it.partition_id.clone(),
                    if it.last_mutation > 0 { it.last_mutation as i64 } else { it.last_block },
                )
            })))
        };
        let each = self.sides.each().zip(before.each().zip(after.each())).map(|(side, (before, after))| {
            let is_plain = side.table.is_plain && !side.skips_servers;
            is_plain && before.is_some() && last_mutations(before) == last_mutations(after)
        });
        each.left && each.right
    }

    fn count(&mut self, differences: &[Difference<'_>]) {
        for Difference { rows, count, columns, .. } in differences {
            *match (rows.left, rows.right) {
                (Some(_), Some(_)) => &mut self.report.changed,
                (Some(_), None) => &mut self.report.only_left,
                (None, _) => &mut self.report.only_right,
            } += count;
            for at in columns {
                *self.report.changed_columns.entry(self.report.columns[*at].clone()).or_default() += count;
            }
        }
    }

    /// The rows with the lowest keys are shown, and each kind of difference gets its turn.
    fn show(&mut self, differences: &[Difference<'_>]) {
        let names = &self.report.columns;
        let values = |difference: &Difference<'_>| {
            difference.rows.map(|row| {
                let texts: Vec<String> = serde_json::from_str(&row?.values).ok()?;
                Some(BTreeMap::from_iter(names.iter().cloned().zip(texts)))
            })
        };
        let order = |difference: &Difference<'_>| {
            let Pair { left, right } = values(difference);
            let (row, key) = (
                left.or(right).unwrap_or_default(),
                if self.plan.key.is_empty() { &names[..names.len().min(1)] } else { &self.plan.key },
            );
            Vec::from_iter(
                key.iter()
                    .filter_map(|name| row.get(name))
                    .map(|text| (text.parse::<i128>().ok(), text.clone())),
            )
        };
        let mut sorted = Vec::from_iter(differences);
        sorted.sort_by_cached_key(|it| order(it));
        let mut taken = BTreeMap::<_, usize>::new();
        let mut turns = Vec::from_iter(sorted.into_iter().map(|it| {
            let kind = (it.rows.right.is_some(), it.rows.left.is_some());
            (*taken.entry(kind).and_modify(|turn| *turn += 1).or_default(), kind, it)
        }));
        turns.sort_by_key(|(turn, kind, _)| (*turn, *kind));
        turns.truncate(self.options.shown_rows);
        turns.sort_by_key(|(_, kind, _)| *kind);
        let rows = turns.into_iter().map(|(_, _, difference)| {
            let Pair { left, right } = values(difference);
            let changed_columns = difference.columns.iter().map(|at| names[*at].clone()).collect();
            RowReport { left, right, changed_columns, times: difference.count }
        });
        self.report.rows = rows.collect();
    }
}

fn is_written(before: &Partitions, after: &Partitions) -> bool {
    before.is_some() && after.is_some() && before != after
}
