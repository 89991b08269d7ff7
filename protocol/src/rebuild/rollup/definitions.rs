//! Builds a [`Rollup`] from what any login can read of the tables and views, for `diff --views`.

use super::{Rollup, on_source};
use crate::observation::rebuild::{Both, Table};
use crate::rebuild::method::{Method, Terms};
use crate::rebuild::table::expression::{bind, reads};
use crate::rebuild::table::query;
use crate::rebuild::table::side::{Expiry, Structure, may_keep_bools};
use crate::rebuild::variants::backfill::{Backfill, View, all_at_once, check_text, refused};
use crate::record::rebuild::Route;
use crate::sql::data_type::{Kind, Type};
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::sql::quoting::{identifier, literal};
use crate::sql::table::column::Column;
use crate::sql::table::listed::ListedTable;
use crate::sql::table::view;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use std::collections::{BTreeMap, BTreeSet};

/// A table that stores rows.
#[derive(Debug, Clone)]
pub struct Stored {
    /// Queries read it by this name, which for an inner table is that of its view.
    pub name: TableName,
    pub listed: ListedTable,
    pub columns: Vec<Column>,
}

/// A materialized view that writes to the rollup.
#[derive(Debug, Clone)]
pub struct Writer {
    pub view: TableName,
    pub query: String,
    pub source: Stored,
    /// The columns of the query's result.
    pub output: Vec<Column>,
}

impl Writer {
    /// Gives the source and the query of a view, unless its text shows that it must not run again.
    pub fn read(listed: &ListedTable, rollup: &TableName) -> Result<(TableName, String), Finding> {
        let (name, create) = (listed.full_name(), &listed.create_table_query);
        let unclear = || refused(&name, "its query does not show which table fires it");
        let query = query::text_of(create).ok_or_else(unclear)?;
        let route =
            Route { view: name.clone(), source: view::source(create).ok_or_else(unclear)?, through: None };
        check_text(&route, query, rollup)?;
        Ok((route.source, query.to_owned()))
    }
}

impl Stored {
    fn parsed(&self, version: &str) -> (Table, Structure) {
        let ListedTable { uuid, engine, engine_full, create_table_query, sorting_key, partition_key, .. } =
            self.listed.clone();
        let table = Table {
            name: self.name.clone(),
            uuid,
            keeper_path: engine.is_replicated().then(|| "/".to_owned()),
            engine,
            engine_full,
            create_query: create_table_query,
            ..Table::default()
        };
        let may_keep_bools = may_keep_bools(version);
        (table, Structure { columns: self.columns.clone(), sorting_key, partition_key, may_keep_bools })
    }
}

impl Rollup {
    /// `aggregates` are the server's aggregate functions, in lower case. It fails if a second run of a view cannot give the stored rows.
    pub fn of_definitions(
        table: &Stored,
        writers: &[Writer],
        aggregates: &BTreeSet<String>,
        version: &str,
    ) -> Result<Self, Finding> {
        let (own, structure) = table.parsed(version);
        let terms =
            Terms { dropped: &[], expressions: &BTreeMap::new(), deduplicates: true, runs_views: true };
        let structures = Both { old: structure.clone(), new: structure };
        let mut method = Method::of(Both { old: &own, new: &own }, &structures, terms)?;
        let sources = Vec::from_iter(writers.iter().map(|writer| writer.source.parsed(version)));
        let route = |writer: &Writer| Route {
            view: writer.view.clone(),
            source: writer.source.name.clone(),
            through: None,
        };
        let routes = Vec::from_iter(writers.iter().map(route));
        let views =
            writers.iter().zip(&routes).zip(&sources).map(|((writer, route), (source, structure))| View {
                route,
                text: &writer.query,
                source,
                structure,
                output: writer.output.clone(),
                through: None,
                zones: BTreeSet::new(),
            });
        let joined = |writer: &Writer| {
            Vec::from_iter(
                query::tables(&writer.query).into_iter().filter(|name| *name != writer.source.name),
            )
        };
        let mut backfill = Backfill {
            kept: &BTreeSet::new(),
            aggregates,
            accepted: &[Risk::LostHistory, Risk::RecomputedValues, Risk::Deduplication].into(),
            lookups: &Vec::from_iter(writers.iter().flat_map(joined)),
            replaced: method.mapping.old.stored_columns().iter().map(|column| column.name.clone()).collect(),
            refusals: Vec::new(),
        };
        backfill.extend(&mut method, &Vec::from_iter(views));
        all_at_once(backfill.refusals)?;
        let mut rollup = Self::of(method);
        rollup.question.expired_in_source =
            rollup.method.feeds().flat_map(|(view, _)| expiry_by_key(view)).collect();
        Ok(rollup)
    }

    /// Whether a source's TTL deletes rows, and no key of the rollup shows which keys that concerns.
    pub fn has_hidden_history(&self) -> bool {
        self.method.feeds().any(|(view, feed)| expiry_by_key(view).len() < feed.expiry.len())
    }

    /// Whether a view reads a dictionary or a further table, which may have changed since the inserts.
    pub fn looks_up(&self) -> bool {
        self.method.feeds().any(|(_, feed)| feed.looks_up)
    }
}

/// Rewrites the TTLs of a view's source for a row of the rollup. That needs a time in the rollup's keys which begins a period of the
/// time that the TTL reads, as `toDate(at)` does. The first rows of that period are gone when its beginning has expired.
fn expiry_by_key(view: &Method) -> Vec<Expiry> {
    let (table, Some(feed)) = (&view.mapping.new, view.feed()) else { return Vec::new() };
    let is_time =
        |column: &&Column| matches!(Type::parse(&column.data_type).kind(), Kind::Date | Kind::DateTime);
    let rewritten = |rule: &Expiry| {
        let [time] = reads(&rule.at, &feed.inputs)[..] else { return None };
        table.columns.iter().filter(is_time).filter(|key| table.has_in_keys(key)).find_map(|key| {
            let key = identifier(&key.name);
            let origin = on_source(view, &key).filter(|origin| reads(origin, &feed.inputs) == [time])?;
            let start = vec![(time.name.as_str(), format!("CAST({key}, {})", literal(&time.data_type)))];
            Some(Expiry {
                at: bind(&rule.at, start.clone()),
                condition: format!("{} = {key}", bind(&origin, start)),
            })
        })
    };
    feed.expiry.iter().filter(|rule| rule.condition == "1").filter_map(rewritten).collect()
}
