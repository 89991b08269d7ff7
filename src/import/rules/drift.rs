//! Finds what the new cluster defines otherwise than the source, as after a migration between two runs. The copied rows do not show it.

use super::fit::{Columns, further_elements};
use super::mention::on_cluster;
use super::names;
use super::object::Object;
use super::plan::Scope;
use super::risk::Risk;
use super::schema::Schema;
use publication_protocol::rebuild::candidate::redesign::deduplication::{ServerWindows, Windows};
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::lexer::outer_parts;
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::column::{Column, DefaultKind};
use std::collections::BTreeSet;

/// Two statements whose texts differ. Versions of ClickHouse print brackets differently, so the new server must print both to compare them.
#[derive(Debug)]
pub(in crate::import) struct Drift {
    pub source: String,
    pub new: String,
    /// It is shown if they still differ then.
    pub message: String,
}

/// The new table would drop other repeated inserts than the source does.
pub(in crate::import) struct OtherWindow {
    /// It follows the table's name in an ALTER that gives it the source's window.
    pub alteration: String,
    /// It is set if the new table states its window, which the import then leaves alone.
    pub risk: Option<Risk>,
}

impl Schema<'_> {
    /// Gives a refusal if the new cluster has this view, dictionary or table without rows with another definition.
    pub(super) fn redefined(&self, object: &Object) -> Option<Drift> {
        let (name, database) = (&object.name, self.database);
        let present = self.namesake(name)?;
        let message = format!(
            "{database}.{name} is defined otherwise than on the source. Drop it on the new cluster, and the import creates it. \
             Or keep it with --skip {name}"
        );
        self.drift(&meaning(object), on_cluster(&meaning(present), &self.new_clusters, self.cluster), message)
    }

    /// Gives a refusal for each materialized view that would feed an imported table only on the new cluster.
    pub(super) fn surplus_views(&self, scope: &Scope) -> Vec<String> {
        let is_new = |view: &&Object| {
            view.is_materialized_view() && self.objects.iter().all(|it| it.name != view.name)
        };
        let refusal = |view: &Object| {
            let (name, to) = (&view.name, view.destination()?);
            let is_imported = self.objects.iter().any(|it| it.name == to.table && scope.includes(it));
            (to.database == self.database && is_imported).then(|| {
                format!(
                    "the source lacks the view {name}, which feeds {} on the new cluster. Drop it there, or keep it with --skip {name}",
                    to.table
                )
            })
        };
        self.present.iter().filter(is_new).filter(|it| scope.includes(it)).filter_map(refusal).collect()
    }

    /// Gives a refusal for each column that the source fills otherwise. `new` are the columns of the new database.
    pub(in crate::import) fn other_defaults(&self, object: &Object, new: &Columns) -> Vec<Drift> {
        let Some(present) = self.namesake(&object.name).map(|it| it.store(self.present)) else {
            return Vec::new();
        };
        let select = |column: &Column| {
            let expression = if column.default.is_empty() { "NULL" } else { &column.default };
            // The types of stored columns are compared with the rest of the table.
            let data_type = if column.is_stored() { "" } else { &column.data_type };
            format!("SELECT {}, {}, {expression}", literal(&column.kind.to_string()), literal(data_type))
        };
        let drift = |own: &Column| {
            let (name, table) = (identifier(&own.name), &object.name);
            let namesake = new.of(&present.name).iter().find(|it| it.name == own.name);
            let declared = format!("{name} {} {} {}", own.data_type, own.kind, self.moved(&own.default));
            let (what, command) = match namesake {
                None if own.is_stored() => return None,
                None => (
                    "is missing on the new cluster, so queries that name it would fail",
                    format!("ADD COLUMN {declared}"),
                ),
                Some(namesake) => (
                    "has another default than on the source, so later rows would get other values",
                    match own.kind {
                        DefaultKind::None => format!("MODIFY COLUMN {name} REMOVE {}", namesake.kind),
                        _ => format!("MODIFY COLUMN {declared}"),
                    },
                ),
            };
            let message = format!(
                "{table}.{} {what}. Give it the source's definition with this statement, or pass --accept ChangedColumns:\n  {}",
                own.name,
                self.alter(&present.name, &command)
            );
            self.drift(&select(own), namesake.map_or_else(|| "SELECT 0".to_owned(), select), message)
        };
        self.columns.of(&object.store(self.objects).name).iter().filter_map(drift).collect()
    }

    pub(in crate::import) fn alter(&self, table: &str, command: &str) -> String {
        format!(
            "ALTER TABLE {}.{}{} {command}",
            identifier(self.database),
            identifier(table),
            self.on_cluster
        )
    }

    /// Gives a warning for each index, projection or constraint that only one side has in this form. None changes a stored row.
    pub(in crate::import) fn other_elements(&self, object: &Object) -> Vec<Drift> {
        let Some(present) = self.namesake(&object.name) else { return Vec::new() };
        let [old, new] = [object.store(self.objects), present.store(self.present)].map(further_elements);
        let label = |element: &str| outer_parts(element).get(1).map(|name| element[..name.end].to_owned());
        let labels = BTreeSet::from_iter(old.iter().chain(&new).filter_map(|it| label(it)));
        let drift = |name: String| {
            let [old, new] = [&old, &new].map(|all| all.iter().find(|it| label(it).as_ref() == Some(&name)));
            let what = match (old, new) {
                (Some(_), Some(_)) => "is defined otherwise on the new cluster",
                (Some(_), None) => "is only on the source",
                (None, _) => "is only on the new cluster",
            };
            let [old, new] = [old, new]
                .map(|it| format!("CREATE TABLE t (a UInt8, {})", it.map_or("b UInt8", String::as_str)));
            self.drift(&old, new, format!("the {name} of {} {what}, and stays so", object.name))
        };
        labels.into_iter().filter_map(drift).collect()
    }

    /// `present` is the table that has the object's rows on the new cluster, whose servers have these defaults.
    pub(in crate::import) fn other_window(
        &self,
        object: &Object,
        present: &Object,
        defaults: &ServerWindows,
    ) -> Option<OtherWindow> {
        let [old, new] = [object.store(self.objects), present].map(|it| Windows::of_engine(&it.engine_full));
        let is_on = old.is_on_for_inserts(&self.windows);
        (is_on != new.is_on_for_inserts(defaults)).then(|| OtherWindow {
            alteration: format!("MODIFY SETTING {}", new.settings_like(&old, &self.windows)),
            risk: (new.is_stated() && !names::is_created(&present.uuid)).then_some(if is_on {
                Risk::RepeatedInserts
            } else {
                Risk::Deduplication
            }),
        })
    }

    fn drift(&self, source: &str, new: String, message: String) -> Option<Drift> {
        let source = self.moved(source);
        (source != new).then_some(Drift { source, new, message })
    }
}

/// Gives a statement to compare. Of a view it has only the query, the TO table and the kind of refresh, because the server derives the columns and the definer.
fn meaning(object: &Object) -> String {
    if !object.engine.is_view() {
        return object.create_table_query.clone();
    }
    let refresh = match object.refreshable() {
        None => "plain",
        Some(refresh) if refresh.is_incremental => "increments",
        Some(refresh) if refresh.appends => "appends",
        Some(_) => "replaces",
    };
    let head = match object.destination() {
        Some(to) => {
            format!("MATERIALIZED VIEW {refresh} TO {}.{}", identifier(&to.database), identifier(&to.table))
        }
        None => format!("VIEW {refresh}"),
    };
    format!("CREATE {head} AS {}", object.as_select)
}
