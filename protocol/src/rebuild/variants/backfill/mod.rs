//! Checks and plans a backfill, which recomputes the target table of materialized views. It reads the rows of each view's source table,
//! and passes them through the view's query (Y-12).
//!
//! [`Backfill::extend`] is the entry point. It gives each view a copy method of its own, or refuses the view.

mod columns;
mod finalized;
mod grouping;
mod history;
mod origins;
mod overflow;
mod select;
mod source;
#[cfg(test)]
mod tests;
mod values;

pub(crate) use finalized::tie;
pub(crate) use history::depends_on_the_split;
pub(crate) use values::{check_dimensions, has_lookup};

use crate::observation::rebuild::Table;
use crate::rebuild::candidate::mapping::{Inserted, Mapping, Source};
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunks::sources::prefix;
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::comparison::criteria::Criteria;
use crate::rebuild::comparison::identity::{Scan, Value};
use crate::rebuild::method::feed::{Feed, Merged, Split};
use crate::rebuild::method::history::{Difference, History};
use crate::rebuild::method::input::{Input, Recomputation};
use crate::rebuild::method::sharding::Sharding;
use crate::rebuild::method::{Method, check_engines};
use crate::rebuild::table::expression::{bare, is_steady, reads};
use crate::rebuild::table::query::{self, Query};
use crate::rebuild::table::side::{Family, Side, Structure};
use crate::record::rebuild::{Destination, Route};
use crate::sql::parse::{TableName, tokenize};
use crate::sql::quoting::{identifier, literal};
use crate::sql::table::column::Column;
use crate::sql::varying::is_clock;
use crate::sql::walk;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use grouping::Grouping;
use select::Select;
use source::Reading;
use std::collections::BTreeSet;

const ALSO_UNGUARDED: &str = "With LostHistory, nothing checks for history that only the target has. List such partitions in spec.backfill.keepPartitions (--keep-partitions).";
const REGROUPED: &str = "the backfill groups larger batches than your inserts, so the table gets fewer rows; aggregate them again when you read";

impl Feed {
    /// Gives the error for a total that has overflowed its type, in the view's query or in a summed column of the new table.
    pub(crate) fn overflow(&self) -> Finding {
        let columns =
            BTreeSet::from_iter(self.splits.keys().chain(self.narrow_sums.iter().map(|it| &it.column)));
        let mut why = format!(
            "a total overflows its type; use 64 bits, or a Decimal of 38 digits, in the view and in the new table (--definition) for the totals among: {}",
            Vec::from_iter(columns.into_iter().cloned()).join(", ")
        );
        if !self.signed_sums.is_empty() {
            why += &format!(
                "; signed amounts can use only half the range of {}, so put toUInt64() around them in the view if none is negative",
                self.signed_sums.join(", ")
            );
        }
        self.refused(why)
    }

    pub(crate) fn refused(&self, why: String) -> Finding {
        refused(&self.view, why)
    }
}

pub(crate) fn refused(view: &TableName, why: impl std::fmt::Display) -> Finding {
    let message = format!("backfill: {}.{}: {why}", view.database, view.table);
    Rule::Y12.blocks(ErrorCode::TargetInvalid, message)
}

/// Puts all refusals into one message, which has the code of the first.
pub(crate) fn all_at_once(mut refusals: Vec<Finding>) -> Result<(), Finding> {
    let [first, _, ..] = &refusals[..] else { return refusals.pop().map_or(Ok(()), Err) };
    let each = (1..)
        .zip(&refusals)
        .map(|(at, it): (usize, _)| format!(" ({at}) {}", it.message.trim_start_matches("backfill: ")));
    let message = format!("backfill: refused for {} reasons:{}", refusals.len(), String::from_iter(each));
    let all =
        Finding::block(first.code, first.rule, message).remedied(refusals.iter().find_map(|it| it.remedy));
    Err(Finding { risks: refusals.iter().flat_map(|it| it.risks.clone()).collect(), ..all })
}

/// Refuses a view for what the text of its query shows, such as a table function. Call this before any server runs the query.
pub(crate) fn check_text(route: &Route, text: &str, target: &TableName) -> Result<(), Finding> {
    let why = query::objection(&tokenize(text).unwrap_or_default(), target);
    why.map_or(Ok(()), |why| Err(refused(&route.view, why)))
}

/// One view, as the servers show it.
#[derive(Debug)]
pub(crate) struct View<'a> {
    pub(crate) route: &'a Route,
    pub(crate) text: &'a str,
    pub(crate) source: &'a Table,
    pub(crate) structure: &'a Structure,
    /// The columns of the result of the view's query.
    pub(crate) output: Vec<Column>,
    /// The columns and the sharding of the Distributed table through which the view writes, if there is one.
    pub(crate) through: Option<(&'a [Column], Sharding)>,
    /// The time zones of the `rebuildUser` and of the clients that insert into the source.
    pub(crate) zones: BTreeSet<String>,
}

/// What all views of one backfill have in common.
#[derive(Debug)]
pub(crate) struct Backfill<'a> {
    pub(crate) kept: &'a Partitions,
    /// The server's aggregate functions, in lower case.
    pub(crate) aggregates: &'a BTreeSet<String>,
    pub(crate) accepted: &'a BTreeSet<Risk>,
    /// The tables that any view reads besides its own source.
    pub(crate) lookups: &'a [TableName],
    /// The target's columns whose stored values the backfill replaces. It is empty if the target has no rows outside of `kept`.
    pub(crate) replaced: Vec<String>,
    pub(crate) refusals: Vec<Finding>,
}

impl Backfill<'_> {
    /// Turns `method` into a backfill, with a further method for each view. `method` itself then copies only `keepPartitions` from the
    /// old table. It must not be used if `self.refusals` has entries afterwards.
    pub(crate) fn extend(&mut self, method: &mut Method, views: &[View<'_>]) {
        let mut methods = Vec::new();
        for (at, view) in views.iter().enumerate() {
            match self.method(view, &method.mapping.new, prefix(at)) {
                Ok(own) => methods.push(own),
                Err(why) => self.refusals.push(why),
            }
        }
        overflow::limit_sums(&method.mapping.new, &mut methods);
        // A view between two ReplacingMergeTree tables gets no check for rows with equal keys and versions, so a clash with another
        // view's rows would go unnoticed.
        for (_, feed) in methods.iter().filter(|it| it.mirrors() && views.len() > 1).flat_map(Method::feeds) {
            let why = "another view may give rows with the same key and version, and the order of their inserts is unknown; give it a table of its own";
            self.risks(&feed.view, Risk::Deduplication, why);
        }
        self.check_tables(method, &methods);
        method.scans.retain(|_| !self.kept.is_empty());
        let names = Vec::from_iter(views.iter().map(|it| it.route.view.table.as_str())).join(", ");
        method.warnings =
            vec![format!("the table's present values are replaced by what these views give: {names}")];
        method.warnings.extend(
            BTreeSet::from_iter(methods.iter().flat_map(|it| it.warnings.clone())).into_iter().take(8),
        );
        if !self.kept.is_empty() {
            let ids = Vec::from_iter(self.kept.iter().map(String::as_str)).join(",");
            method
                .warnings
                .push(format!("these partitions keep their rows, and get none of the history: {ids}"));
        }
        let is_repeatable = methods.iter().flat_map(Method::feeds).all(|(_, feed)| feed.is_repeatable);
        let refused = Difference::refused(self.accepted);
        let history = History::of(&method.mapping, &methods, self.kept, refused, is_repeatable);
        method.input = Input::Kept(Recomputation { views: methods, history });
    }

    fn check_tables(&mut self, method: &Method, views: &[Method]) {
        let new = &method.mapping.new;
        let invalid = |why: &str| Rule::Y12.blocks(ErrorCode::CandidateInvalid, why);
        if new.sign().is_some() {
            self.refusals.push(invalid(
                "backfill: the target collapses rows in the order of their inserts, which the source has not kept; give the new table a ReplacingMergeTree with a version (--engine)",
            ));
        }
        let is_last = |it: &&Column| new.combines(it) && it.data_type.contains("(anyLast");
        if let Some(Column { name, .. }) = new.columns.iter().find(is_last)
            && !self.accepted.contains(&Risk::Deduplication)
        {
            let message = format!(
                "backfill: column {name} keeps the last inserted value, and the source has not kept that order; use argMax, or add Deduplication to spec.accept"
            );
            self.refusals.push(invalid(&message).unless_accepted(Risk::Deduplication));
        }
        if self.kept.is_empty() {
            return;
        }
        let mut refuse = |why: &str| self.refusals.push(invalid(why));
        if !method.keeps_partitions() || method.scans.iter().any(|it| !matches!(it, Scan::Overflows { .. })) {
            refuse(
                "backfill.keepPartitions: the candidate has another partition key, or could merge other rows; change the keys in a separate rebuild",
            );
        }
        if new.partition_key.is_empty() {
            refuse(
                "backfill.keepPartitions: the table has no partition key, so it would keep every row and recompute none; keep none, and afterwards copy the rows that you need from the retained table",
            );
        }
        if depends_on_the_split(views, &new.partition_id()) {
            refuse(
                "backfill.keepPartitions: the partition key reads an aggregate or the clock, so a row could count in a kept and in a recomputed partition, or in neither; keep none",
            );
        }
        self.refusals.extend(check_engines(&method.mapping).err());
    }

    /// Refuses the view unless this risk is accepted.
    fn risks(&mut self, view: &TableName, risk: Risk, why: &str) {
        if !self.accepted.contains(&risk) {
            let refusal = refused(view, format!("{why}, or add {risk} to spec.accept")).unless_accepted(risk);
            self.refusals.push(refusal.remedied((risk == Risk::LostHistory).then_some(ALSO_UNGUARDED)));
        }
    }

    /// Builds the copy method for one view. In its column mapping, the result of the view's query takes the place of the old table.
    fn method(&mut self, view: &View<'_>, new: &Side, prefix: String) -> Result<Method, Finding> {
        let (name, tokens) = (&view.route.view, tokenize(view.text).unwrap_or_default());
        let source = &Side::of(view.source, view.structure, ErrorCode::TargetInvalid)?;
        let select = &Select::of_view(&tokens, &source.name).map_err(|why| refused(name, why))?;
        let grouping = &Grouping { select, aggregates: self.aggregates };
        let clock_results = columns::clock_results(&tokens, select);
        let old = Side { columns: view.output.clone(), ..source.clone() };
        let inserted = new.columns.iter().filter(|it| !it.is_alias()).filter_map(|column| {
            let is_repeatable = grouping.is_repeatable(old.column(&column.name)?)
                && !clock_results.contains(&column.name.as_str());
            Some(Inserted { column: column.clone(), source: Source::Output { is_repeatable } })
        });
        let mapping = Mapping { inserted: inserted.collect(), old, new: new.clone() };
        let reading = Reading { source, select, grouping, mapping: &mapping };
        if !reading.is_exact() {
            let why = format!(
                "its source {} is a {}MergeTree, which does not keep the inserted rows that this query needs; let it read a table that does",
                source.name.table, source.family
            );
            self.risks(name, Risk::LostHistory, &why);
        }
        let computed =
            Vec::from_iter(reads(view.text, &source.columns).into_iter().filter(|it| !it.is_ordinary()));
        let splits = new
            .columns
            .iter()
            .map(|it| (it.name.clone(), grouping.split(new, it, mapping.old.column(&it.name))));
        let joins = query::tables(view.text).iter().any(|it| *it != source.name && self.lookups.contains(it));
        let mut feed = Feed {
            view: name.clone(),
            prefix,
            query: Query::around(&overflow::guarded_query(view.text, grouping), &source.name),
            guards: overflow::column_guards(&mapping, grouping),
            narrow_sums: Vec::new(),
            signed_sums: Vec::new(),
            lookups: if joins { self.lookups.to_vec() } else { Vec::new() },
            computed: computed.iter().map(|it| identifier(&it.name)).collect(),
            inputs: columns::inputs(view.text, source),
            expiry: source.expiry.clone(),
            merged: reading.merged(),
            stamped: columns::stamped(&mapping, &clock_results).iter().map(|it| it.name.clone()).collect(),
            splits: splits.filter(|(_, split)| *split != Split::Same).collect(),
            groups_rows: grouping.groups(),
            relates_rows: grouping.relates_rows().is_some(),
            is_recomputed: self.is_recomputed(&mapping),
            functions: functions(view.text, !clock_results.is_empty(), &mapping, &computed),
            zones: view.zones.clone(),
            is_repeatable: true,
            looks_up: joins || values::looks_up(view.text, source),
            origins: origins::origins(select, source, &view.output),
            unordered: values::unordered(&reading),
            has_descending_key: !source.descending.is_empty(),
        };
        let mut replaced = new.stored_columns();
        replaced.retain(|column| self.replaced.contains(&column.name));
        feed.is_repeatable = values::changes(&mapping, &feed, &replaced).is_empty();
        let sharding = view.through.as_ref().map(|(_, it)| it.clone()).filter(|it| it.weights.len() > 1);
        self.refusals.extend(overflow::objection(&tokens, select).map(|why| refused(name, why)));
        self.check_columns(view, &mapping, &feed);
        self.check_the_split(grouping, &mapping, &feed);
        let warnings = self.check_values(view, &reading, &feed);
        Ok(Method {
            unit: Unit::of(source),
            scans: Vec::from_iter(self.check_the_order(&mapping, &feed, sharding.is_some())),
            criteria: Criteria::of_view(source, new),
            warnings,
            destination: sharding.map(Destination::ByKey).unwrap_or_default(),
            mapping,
            input: Input::View(Box::new(feed)),
            ..Method::default()
        })
    }

    fn check_columns(&mut self, view: &View<'_>, mapping: &Mapping, feed: &Feed) {
        let mut all = columns::objections(mapping);
        if let Some((forwarded, sharding)) = &view.through {
            all.extend(columns::forwarding_objection(
                mapping,
                forwarded,
                sharding.key.as_deref().unwrap_or("0"),
            ));
        }
        let is_key = |name: &&String| {
            mapping
                .new
                .column(name)
                .is_some_and(|it| mapping.new.merges_rows() && mapping.new.has_in_keys(it))
        };
        all.extend(feed.stamped.iter().find(is_key).map(|name| {
            format!("key column {name} comes from now() or the like, so old rows of different times would merge; take it from a column of the source")
        }));
        self.refusals.extend(all.into_iter().map(|why| refused(&feed.view, why)));
    }

    fn check_the_split(&mut self, grouping: &Grouping<'_>, mapping: &Mapping, feed: &Feed) {
        let new = &mapping.new;
        // A TTL that reads an aggregate also depends on the batches: a larger batch has an earlier minimum, and all its rows expire
        // with that.
        let in_ttl = Vec::from_iter(
            new.expiry.iter().map(|it| mapping.on_old(&format!("({}, {})", it.at, it.condition))),
        )
        .join(", ");
        let expires_by = |name: &String| {
            reads(&in_ttl, &new.columns)
                .iter()
                .any(|it| it.name == *name && (!new.merges_rows() || new.has_in_keys(it)))
        };
        let changed =
            feed.splits.iter().filter(|(name, split)| **split == Split::Changed || expires_by(name));
        let changed = Vec::from_iter(changed.map(|(name, _)| name.as_str())).join(", ");
        let why = match grouping.relates_rows() {
            Some(why) => format!(
                "{why}, so larger batches than your inserts give other totals; do that when you read the target"
            ),
            None if changed.is_empty() => return,
            None => format!(
                "larger batches than your inserts give other results in column {changed}; store states in an AggregatingMergeTree"
            ),
        };
        self.risks(&feed.view, Risk::OtherBatches, &why);
    }

    /// Asks for a risk before the copy if stored values are bound to change. The comparison finds all other changes (Y-13). Gives
    /// warnings, which also cover the columns and tables that have no values yet.
    fn check_values(&mut self, view: &View<'_>, reading: &Reading<'_>, feed: &Feed) -> Vec<String> {
        let Reading { grouping, source, mapping: Mapping { new, .. }, .. } = reading;
        let mut stamped = feed.stamped.clone();
        stamped.retain(|name| self.replaced.contains(name));
        if !stamped.is_empty() {
            let why = format!(
                "the table has rows whose values would change, because {} {}; list the partitions that have rows in spec.backfill.keepPartitions (--keep-partitions)",
                values::STAMPS,
                stamped.join(", ")
            );
            self.risks(&feed.view, Risk::RecomputedValues, &why);
        }
        let mut warnings = values::changes(reading.mapping, feed, &new.stored_columns());
        for Column { name, .. } in view.output.iter().filter(|it| grouping.rounds(it, source)) {
            let cause = format!(
                "a view cuts the fraction off each insert's sum in {name}, and the backfill off larger sums, so it can give more"
            );
            if self.replaced.contains(name) {
                self.risks(&feed.view, Risk::OtherBatches, &format!("{cause}; store the fraction"));
            }
            warnings.push(cause);
        }
        if feed.groups_rows && !new.merges_rows() {
            warnings.push(REGROUPED.to_owned());
        }
        warnings
    }

    /// Gives the scan that shows whether the order of the inserts decides which row a ReplacingMergeTree keeps.
    fn check_the_order(&mut self, mapping: &Mapping, feed: &Feed, crosses_shards: bool) -> Option<Scan> {
        let new = &mapping.new;
        if new.family != Family::Replacing || self.accepted.contains(&Risk::Deduplication) {
            return None;
        }
        let version = new.version().filter(|it| bare(it).is_none_or(|name| !feed.stamped.contains(&name)));
        let is_maximum =
            version.and_then(|it| feed.splits.get(&bare(it)?)) == Some(&Split::Total("max".into()));
        // The check for equal keys and versions reads one shard, and runs the view over all uncopied rows as one batch. So it misses
        // ties between shards or between batches, and those need an accepted risk.
        if crosses_shards {
            let why = "two shards may send rows with one key and version, and the order of their inserts is unknown; let it write to the local table";
            self.risks(&feed.view, Risk::Deduplication, why);
        } else if !is_maximum && feed.splits.values().any(|it| *it == Split::Changed) {
            let why = "the table keeps the last batch of each key, and the order of the inserts is unknown; use an AggregatingMergeTree";
            self.risks(&feed.view, Risk::Deduplication, why);
        }
        let value = |it: &str| Value { old: mapping.on_old(it), new: it.to_owned() };
        let key = new.identity().iter().map(|it| value(it)).collect();
        (feed.merged != Merged::Mirrored)
            .then(|| Scan::Unordered { key, version: value(version.map_or("0", |it| it)) })
    }

    fn is_recomputed(&self, mapping: &Mapping) -> String {
        if self.kept.is_empty() {
            return "1".to_owned();
        }
        let id = mapping.on_old(&mapping.new.partition_id());
        format!("{id} NOT IN ({})", Vec::from_iter(self.kept.iter().map(|it| literal(it))).join(", "))
    }
}

/// Gives the functions of a view's query, and of the defaults involved, that must be deterministic. `stamps` says that the query reads
/// the clock only to store the time, which is allowed.
fn functions(text: &str, stamps: bool, mapping: &Mapping, computed: &[&Column]) -> BTreeSet<String> {
    let mut all = walk::functions(text);
    all.retain(|it| !(stamps && is_clock(it)));
    for Column { default, .. } in columns::unfilled(mapping) {
        // A default such as `now() - at` would give old rows a false value, and not just the time of the backfill.
        let reads_the_row = !reads(default, &mapping.new.columns).is_empty();
        all.extend(walk::functions(default).into_iter().filter(|it| reads_the_row || !is_clock(it)));
    }
    all.extend(computed.iter().filter(|it| it.is_alias()).flat_map(|it| walk::functions(&it.default)));
    all.retain(|it| !is_steady(it));
    all
}
