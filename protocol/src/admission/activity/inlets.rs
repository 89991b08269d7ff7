//! Follows inserts through forwarding tables and materialized views.

use super::{ReplicaActivity, RunningQuery, destination};
use crate::sql::parse::TableName;
use crate::sql::table::graph::{Graph, may_be, reachable};
use crate::types::identity::is_inner_table;
use std::collections::{BTreeMap, BTreeSet};

/// One table, and every table whose inserts end up in it.
#[derive(Debug, Clone)]
pub(crate) struct Inlets {
    end: TableName,
    pub(crate) graph: Graph,
    tables: BTreeSet<TableName>,
    /// Forwarding tables and views with an unknown destination. Any of them may be a further inlet.
    pub(crate) hidden: BTreeSet<TableName>,
}

impl Inlets {
    /// Of all replicas together: a Distributed table on one replica can feed a view that only another replica has.
    pub(crate) fn of<'a>(end: TableName, replicas: impl IntoIterator<Item = &'a ReplicaActivity>) -> Self {
        let mut graph = Graph::default();
        let mut hidden = BTreeSet::new();
        for its in replicas {
            for (source, view) in &its.triggers {
                graph.add_trigger(source.clone(), view.clone());
            }
            for forwarder in &its.forwarders {
                graph.add_definition(&forwarder.name, &forwarder.clause);
            }
            hidden.extend(its.hidden.iter().cloned());
        }
        Self { tables: graph.inlets([end.clone()]), end, graph, hidden }
    }

    pub(crate) fn tables(&self) -> impl Iterator<Item = &TableName> {
        self.tables.iter()
    }

    pub(crate) fn has(&self, table: &TableName) -> bool {
        self.tables.contains(table)
    }

    pub(crate) fn is_end(&self, table: &TableName) -> bool {
        self.end == *table
    }

    pub(super) fn named(&self, destination: &TableName) -> Option<&TableName> {
        self.tables().find(|table| may_be(destination, table))
    }

    /// The inlet that a statement writes to.
    pub(crate) fn entered_by(&self, query: &RunningQuery) -> Option<&TableName> {
        destination::of_query(query).iter().find_map(|to| self.named(to))
    }

    pub(crate) fn views_of(&self, table: &TableName) -> usize {
        self.graph.routes_from(table).count()
    }

    /// The tables that the views of the end write to. A view without TO stands for its own table.
    pub(crate) fn fed_by_end(&self) -> BTreeSet<TableName> {
        let views = self.graph.routes_from(&self.end);
        let to = |view| self.graph.routes_from(view).find(|to| !is_inner_table(&to.table));
        views.map(|view| to(view).unwrap_or(view).clone()).collect()
    }

    /// The inlets that this one passes its rows to.
    pub(crate) fn after<'a>(&'a self, table: &'a TableName) -> impl Iterator<Item = &'a TableName> {
        self.graph.routes_from(table).filter(|_| !self.is_end(table)).filter_map(|to| self.named(to))
    }

    /// The inlets that rows pass on their way from one of them, up to those that `stop` them.
    pub(crate) fn reached_from<'a>(
        &'a self,
        start: &'a TableName,
        stops: impl Fn(&TableName) -> bool,
    ) -> BTreeSet<&'a TableName> {
        reachable([start], |&table| if stops(table) { Vec::new() } else { self.after(table).collect() })
    }

    /// The longest way from each inlet to the end.
    pub(crate) fn distances(&self) -> BTreeMap<&TableName, usize> {
        let mut all: BTreeMap<&TableName, usize> = self.tables().map(|table| (table, 0)).collect();
        // A cycle would let the distances grow for ever.
        for _ in 0..self.tables.len() {
            let step = |table| self.after(table).map(|next| all[next] + 1).max().unwrap_or(0);
            let next: BTreeMap<&TableName, usize> = self.tables().map(|table| (table, step(table))).collect();
            if std::mem::replace(&mut all, next) == all {
                break;
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::activity::Forwarder;
    use crate::types::identity::ServerUuid;

    fn table(name: &str) -> TableName {
        TableName { database: "db".into(), table: name.into() }
    }

    fn names<'a>(tables: impl IntoIterator<Item = &'a TableName>) -> Vec<&'a str> {
        tables.into_iter().map(|it| it.table.as_str()).collect()
    }

    /// Rows go from `buffer` to `raw`, and through two views to `end`. That has one view with TO, and one without.
    fn inlets() -> Inlets {
        let server = ServerUuid::parse("00000000-0000-0000-0000-000000000001").expect("a UUID");
        let mut its = ReplicaActivity::idle(server);
        for (from, view) in [("raw", "clean"), ("staged", "load"), ("end", "sum"), ("end", "inner")] {
            its.triggers.push((table(from), table(view)));
        }
        for (name, clause) in [
            ("buffer", "Buffer(db, raw, 1)"),
            ("clean", "CREATE MATERIALIZED VIEW db.clean TO db.staged"),
            ("load", "CREATE MATERIALIZED VIEW db.load TO db.end"),
            ("sum", "CREATE MATERIALIZED VIEW db.sum TO db.totals"),
            ("inner", "CREATE MATERIALIZED VIEW db.inner"),
        ] {
            its.forwarders.push(Forwarder { name: table(name), clause: clause.into() });
        }
        Inlets::of(table("end"), [&its])
    }

    #[test]
    fn only_the_views_of_that_table_are_counted() {
        assert_eq!(["totals", "raw", "end"].map(|name| inlets().views_of(&table(name))), [0, 1, 2]);
    }

    #[test]
    fn the_end_feeds_the_tables_of_its_views_and_a_view_without_to_stands_for_its_own() {
        assert_eq!(names(&inlets().fed_by_end()), ["inner", "totals"]);
    }

    #[test]
    fn a_view_fills_everything_after_it_even_beyond_the_end() {
        assert_eq!(
            names(&inlets().graph.filled_by(&table("load"))),
            ["end", "inner", "load", "sum", "totals"]
        );
    }

    #[test]
    fn rows_are_followed_up_to_the_table_that_stops_them_or_to_the_end() {
        let (inlets, start) = (inlets(), table("raw"));
        assert_eq!(names(inlets.reached_from(&start, |it| it.table == "staged")), ["clean", "raw", "staged"]);
        assert_eq!(names(inlets.reached_from(&start, |_| false)), ["clean", "end", "load", "raw", "staged"]);
    }

    #[test]
    fn a_distance_counts_every_step_to_the_end() {
        let inlets = inlets();
        let distances = inlets.distances();
        let way = ["buffer", "raw", "clean", "staged", "load", "end"];
        assert_eq!(way.map(|name| distances[&table(name)]), [5, 4, 3, 2, 1, 0]);
    }
}
