//! Y-12: a backfill copies the rows of the views' sources, each through its view's query.

mod grouping;
pub(crate) mod history;
pub(crate) mod losses;
pub(crate) mod query;

pub(super) use grouping::plain as plain_function;

use super::changes::Partitions;
use super::criteria::Criteria;
use super::expression::reads;
use super::identity::{Scan, Value};
use super::mapping::{Inserted, Mapping, Source};
use super::method::{Method, Unit, check_engines};
use super::side::{Column, Expiry, Family, Side, Structure};
use super::sources::prefix;
use crate::observation::rebuild::Table;
use crate::record::rebuild::{Route, Variant};
use crate::sql::data_type::{Kind, Type};
use crate::sql::parse::{TableName, Token, tokenize};
use crate::sql::quoting::{identifier, literal};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use grouping::Grouping;
use history::History;
use query::{Query, Select};
use std::collections::BTreeSet;

/// The query cache calls them not deterministic, but they read only the row, a setting, or a table's present values.
const STEADY_FUNCTIONS: [&str; 5] = ["arrayjoin", "dict", "joinget", "timezone", "region"];

/// How a backfill computes the target's rows again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recomputation {
    /// Each of these methods has a feed.
    pub(crate) views: Vec<Method>,
    pub history: History,
}

/// The way of a source's rows into the candidate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Feed {
    pub(crate) view: TableName,
    /// How the ids of its partitions begin.
    pub prefix: String,
    pub query: Query,
    /// The source's columns that the query reads, and `*` leaves out.
    pub computed: Vec<String>,
    /// The stored columns of the source on which its result can depend.
    pub inputs: Vec<Column>,
    pub expiry: Vec<Expiry>,
    /// Selects the results that belong to no kept partition.
    pub is_recomputed: String,
    /// Of the query, and of the defaults that it leaves to the candidate. Only a server knows whether they are deterministic.
    pub(crate) functions: BTreeSet<String>,
    /// The time zone of the `rebuildUser` and those of the source's writers.
    pub(crate) zones: BTreeSet<String>,
}

pub(crate) fn refused(view: &TableName, why: impl std::fmt::Display) -> Finding {
    let message = format!("backfill: {}.{}: {why}", view.database, view.table);
    Rule::Y12.blocks(ErrorCode::TargetInvalid, message)
}

/// Before any server runs the query.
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
    /// The columns of its query's result.
    pub(crate) output: Vec<Column>,
    /// As in [`Feed`].
    pub(crate) zones: BTreeSet<String>,
}

/// What all views of one backfill have in common.
#[derive(Debug)]
pub(crate) struct Backfill<'a> {
    pub(crate) kept: &'a Partitions,
    /// The server's aggregate functions, in lower case.
    pub(crate) aggregates: &'a BTreeSet<String>,
    pub(crate) deduplicates: bool,
}

impl Backfill<'_> {
    /// `method` copies the target's own rows, which only the kept partitions need.
    pub(crate) fn extend(&self, method: &mut Method, views: &[View<'_>]) -> Result<(), Finding> {
        self.check_tables(method)?;
        let mut methods = Vec::new();
        for (at, view) in views.iter().enumerate() {
            let source = Side::of(view.source, view.structure, ErrorCode::TargetInvalid)?;
            let own = self.method(view, source, &method.mapping.new, prefix(at));
            methods.push(own.map_err(|why| refused(&view.route.view, why))?);
        }
        method.scans.clear();
        let names = Vec::from_iter(views.iter().map(|it| it.route.view.table.as_str())).join(", ");
        method.warnings =
            vec![format!("the table's present values are replaced by what these views give: {names}")];
        method.warnings.extend(methods.iter().flat_map(|it| it.warnings.clone()).take(1));
        method.warnings.extend(arbitrary(&method.mapping.new));
        if views.iter().any(|it| looks_up(it.text)) {
            method.warnings.push(
                "a JOIN, a subquery or a dictionary gives today's values, also for old rows".to_owned(),
            );
        }
        let history = History::of(&method.mapping, self.kept);
        method.variant = Variant::Backfill(Recomputation { views: methods, history });
        Ok(())
    }

    fn check_tables(&self, method: &Method) -> Result<(), Finding> {
        let new = &method.mapping.new;
        let refuse = |why: &str| Err(Rule::Y12.blocks(ErrorCode::CandidateInvalid, why));
        if new.sign().is_some() {
            return refuse(
                "backfill: which rows collapse depends on the order of their inserts, which the source has not kept; use a ReplacingMergeTree with a version",
            );
        }
        let is_last = |it: &&Column| new.combines(it) && it.data_type.contains("(anyLast");
        if let Some(Column { name, .. }) = new.columns.iter().find(is_last).filter(|_| !self.deduplicates) {
            return refuse(&format!(
                "backfill: column {name} keeps the last inserted value, and the source has not kept that order; use argMax, or add Deduplication to spec.accept"
            ));
        }
        if self.kept.is_empty() {
            return Ok(());
        }
        if !method.keeps_partitions() || !method.scans.is_empty() {
            return refuse(
                "backfill.keepPartitions: the candidate has another partition key, or could merge other rows; change the keys in a separate rebuild",
            );
        }
        check_engines(&method.mapping)
    }

    /// In its mapping, the query's result takes the place of the old table.
    fn method(&self, view: &View<'_>, source: Side, new: &Side, prefix: String) -> Result<Method, String> {
        let tokens = tokenize(view.text).unwrap_or_default();
        let query = Query::around(view.text, &source.name)?;
        let chain = Select::chain(&tokens, &source.name)?;
        let grouping = Grouping::of(&chain, self.aggregates)?;
        let computed = reads(view.text, &source.columns).into_iter().filter(|it| !it.is_ordinary());
        let computed = Vec::from_iter(computed.cloned());
        let expiry = source.expiry.clone();
        let (criteria, inputs) = (Criteria::of_view(&source, new), inputs(view.text, &source));
        let rounded =
            view.output.iter().find(|output| grouping.as_ref().is_some_and(|it| it.rounds(output, &source)));
        let warnings = Vec::from_iter(rounded.map(|Column { name, .. }| {
            format!("a view cuts the fraction off each insert's sum in {name}, and the backfill off larger sums, so it can give more")
        }));
        let mapping = Mapping {
            inserted: inserted(&view.output, new, grouping.as_ref())?,
            old: Side { columns: view.output.clone(), ..source },
            new: new.clone(),
        };
        let unfilled = new.columns.iter().filter(|it| !it.is_alias() && mapping.inserted(&it.name).is_none());
        let defaults =
            unfilled.chain(computed.iter().filter(|it| it.is_alias())).map(|it| it.default.as_str());
        let mut functions = BTreeSet::from_iter(defaults.chain([view.text]).flat_map(query::functions));
        functions.retain(|it| !STEADY_FUNCTIONS.iter().any(|start| it.to_lowercase().starts_with(start)));
        let feed = Feed {
            view: view.route.view.clone(),
            prefix,
            query,
            computed: computed.iter().map(|it| identifier(&it.name)).collect(),
            inputs,
            expiry,
            is_recomputed: self.is_recomputed(&mapping),
            functions,
            zones: view.zones.clone(),
        };
        let mut scans = Vec::new();
        if new.family == Family::Replacing && !self.deduplicates {
            let value = |it: &str| Value { old: mapping.on_old(it), new: it.to_owned() };
            let key = new.identity().iter().map(|it| value(it)).collect();
            scans.push(Scan::Unordered { key, version: value(new.version().map_or("0", |it| it)) });
        }
        Ok(Method {
            mapping,
            unit: Unit::Block,
            scans,
            criteria,
            warnings,
            feed: Some(feed),
            ..Method::default()
        })
    }

    fn is_recomputed(&self, mapping: &Mapping) -> String {
        if self.kept.is_empty() {
            return "1".to_owned();
        }
        let id = mapping.on_old(&mapping.new.partition_id());
        format!("{id} NOT IN ({})", Vec::from_iter(self.kept.iter().map(|it| literal(it))).join(", "))
    }
}

/// The columns that the query names, or all if it reads some without their names.
fn inputs(text: &str, source: &Side) -> Vec<Column> {
    let selects_all = |pair: &[Token]| {
        let begins_an_item = matches!(pair[0], Token::Symbol('(' | ',' | '.'))
            || pair[0].is_word("SELECT")
            || pair[0].is_word("DISTINCT");
        pair[0].is_word("COLUMNS") || (begins_an_item && pair[1] == Token::Symbol('*'))
    };
    let named = reads(text, &source.columns);
    let reads_all = named.iter().any(|it| it.is_alias())
        || tokenize(&text.replace("count(*)", "")).unwrap_or_default().windows(2).any(selects_all);
    source.stored_columns().into_iter().filter(|it| reads_all || named.contains(it)).cloned().collect()
}

/// A view fills the columns that have the names of its results.
fn inserted(output: &[Column], new: &Side, grouping: Option<&Grouping<'_>>) -> Result<Vec<Inserted>, String> {
    if grouping.is_some() && !new.merges_rows() {
        return Err("it groups the rows of each insert, and a MergeTree does not merge the groups; make it a SummingMergeTree or an AggregatingMergeTree with --engine or --definition".into());
    }
    let mut all = Vec::new();
    for column in new.columns.iter().filter(|it| !it.is_alias()) {
        let name = &column.name;
        let Some(given) = output.iter().find(|it| it.name == *name) else {
            if grouping.is_some() && new.combines(column) && !["", "0"].contains(&column.default.as_str()) {
                return Err(format!(
                    "merges combine the default of column {name} once for each insert; compute it in the view"
                ));
            }
            continue;
        };
        if column.is_ephemeral() {
            return Err(format!(
                "servers differ in whether a view fills the EPHEMERAL column {name}; select the stored columns"
            ));
        }
        let mut unfilled = new
            .columns
            .iter()
            .filter(|it| it.is_stored() && output.iter().all(|given| given.name != it.name));
        if has_another_zone(given, column)
            && unfilled.any(|it| reads(&it.default, &new.columns).contains(&column))
        {
            return Err(format!(
                "a default of the table reads {name}, which the view gives in another time zone, and only the view's own inserts would follow that; CAST it to {} in the view",
                column.data_type
            ));
        }
        if let Some(why) = grouping.and_then(|it| it.objection(new, column, given)) {
            return Err(format!(
                "its result depends on how rows are split into inserts: column {name} {why}"
            ));
        }
        let is_repeatable = grouping.is_none_or(|it| it.is_repeatable(given));
        all.push(Inserted { column: column.clone(), source: Source::Output { is_repeatable } });
    }
    if all.is_empty() {
        return Err("it fills no column; name its results with AS".into());
    }
    Ok(all)
}

fn has_another_zone(one: &Column, other: &Column) -> bool {
    let [one, other] = [one, other].map(|it| Type::parse(&it.data_type));
    one.kind() == Kind::DateTime && one.name == other.name && one.zone() != other.zone()
}

/// A warning about the columns in which a merge keeps the value of any of its rows.
fn arbitrary(table: &Side) -> Option<String> {
    let is_arbitrary = |it: &&Column| {
        it.is_stored() && !table.combines(it) && !table.follows_from(&identifier(&it.name), &table.identity())
    };
    let names =
        Vec::from_iter(table.columns.iter().filter(is_arbitrary).map(|it| it.name.as_str())).join(", ");
    let combines = matches!(table.family, Family::Summing | Family::Aggregating);
    (combines && !names.is_empty()).then(|| format!("merges keep any one value of a key's rows in these columns, so the backfill may keep another: {names}"))
}

/// Whether a query reads more than its source.
fn looks_up(text: &str) -> bool {
    let tokens = tokenize(text).unwrap_or_default();
    let joins = tokens.windows(2).any(|it| it[1].is_word("JOIN") && !it[0].is_word("ARRAY"));
    let has_subquery = tokens.iter().filter(|it| it.is_word("FROM")).count() > 1;
    joins
        || has_subquery
        || query::functions(text).iter().any(|it| it.starts_with("dict") || it.starts_with("joinGet"))
}
