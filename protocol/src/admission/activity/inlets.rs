//! Follows inserts through forwarding tables and materialized views.

use super::{ReplicaActivity, RunningQuery, destination};
use crate::sql::parse::TableName;
use std::collections::{BTreeMap, BTreeSet};

/// One table, and every table whose inserts end up in it.
#[derive(Debug, Clone)]
pub(crate) struct Inlets {
    end: TableName,
    /// Rows inserted into the first table reach the second.
    routes: BTreeSet<(TableName, TableName)>,
    tables: BTreeSet<TableName>,
    /// Forwarding tables and views with an unknown destination. Any of them may be a further inlet.
    pub(crate) hidden: BTreeSet<TableName>,
}

impl Inlets {
    /// Of all replicas together: a Distributed table on one replica can feed a view that only another replica has.
    pub(crate) fn of<'a>(end: TableName, replicas: impl IntoIterator<Item = &'a ReplicaActivity>) -> Self {
        let mut routes = BTreeSet::new();
        let mut hidden = BTreeSet::new();
        for its in replicas {
            routes.extend(its.triggers.iter().cloned());
            routes.extend(
                its.forwarders.iter().filter_map(|f| Some((f.name.clone(), destination::of_forwarder(f)?))),
            );
            hidden.extend(its.hidden.iter().cloned());
        }
        let (mut tables, mut open) = (BTreeSet::new(), vec![&end]);
        while let Some(next) = open.pop() {
            if tables.insert(next.clone()) {
                open.extend(routes.iter().filter(|(_, to)| may_be(to, next)).map(|(from, _)| from));
            }
        }
        Self { end, routes, tables, hidden }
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
        self.routes.iter().filter(|(from, _)| from == table).count()
    }

    /// The tables that the views of the end write to. A view without TO stands for its own table.
    pub(crate) fn fed_by_end(&self) -> BTreeSet<TableName> {
        let views = self.routes.iter().filter(|(from, _)| self.is_end(from)).map(|(_, view)| view);
        views
            .map(|view| self.routes.iter().find(|(from, _)| from == view).map_or(view, |(_, to)| to).clone())
            .collect()
    }

    /// The inlets that this one passes its rows to.
    pub(crate) fn after<'a>(&'a self, table: &'a TableName) -> impl Iterator<Item = &'a TableName> {
        let leaving = self.routes.iter().filter(move |(from, _)| from == table && !self.is_end(table));
        leaving.filter_map(|(_, to)| self.named(to))
    }

    /// The tables and views that any table passes its rows to. A destination without a database is looked for in that table's.
    pub(crate) fn next_after<'a>(&'a self, table: &'a TableName) -> impl Iterator<Item = TableName> + 'a {
        self.routes.iter().filter(move |(from, _)| from == table).map(|(from, to)| {
            let database = if to.database.is_empty() { &from.database } else { &to.database };
            TableName { database: database.clone(), table: to.table.clone() }
        })
    }

    /// Any table or view, with all that its rows reach.
    pub(crate) fn filled_by(&self, start: &TableName) -> BTreeSet<TableName> {
        let (mut found, mut open) = (BTreeSet::new(), vec![start.clone()]);
        while let Some(next) = open.pop() {
            if found.insert(next.clone()) {
                open.extend(self.next_after(&next));
            }
        }
        found
    }

    /// The inlets that rows pass on their way from one of them, up to those that `stop` them.
    pub(crate) fn reached_from<'a>(
        &'a self,
        start: &'a TableName,
        stops: impl Fn(&TableName) -> bool,
    ) -> BTreeSet<&'a TableName> {
        let (mut found, mut open) = (BTreeSet::new(), vec![start]);
        while let Some(next) = open.pop() {
            if found.insert(next) && !stops(next) {
                open.extend(self.after(next));
            }
        }
        found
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

fn may_be(destination: &TableName, table: &TableName) -> bool {
    destination.table == table.table
        && (destination.database.is_empty() || destination.database == table.database)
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
        assert_eq!(names(&inlets().filled_by(&table("load"))), ["end", "inner", "load", "sum", "totals"]);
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
