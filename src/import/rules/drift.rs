//! Finds what the new cluster defines otherwise than the source, as after a migration between two runs. The copied rows do not show it.

use super::fit::Column;
use super::object::Object;
use super::schema::{Schema, Scope};
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::quoting::{identifier, literal};

/// Two statements whose texts differ. Versions of ClickHouse print brackets differently, so the new server must print both to compare them.
#[derive(Debug)]
pub(in crate::import) struct Drift {
    pub source: String,
    pub new: String,
    /// It is shown if they still differ then.
    pub message: String,
}

impl Schema<'_> {
    /// Gives a refusal if the new cluster has this view, dictionary or table without rows with another definition.
    pub(super) fn redefined(&self, object: &Object) -> Option<Drift> {
        let (name, database) = (&object.name, self.database);
        let present = self.present.iter().find(|it| it.name == *name)?;
        let message = format!(
            "{database}.{name} is defined otherwise than on the source. Drop it on the new cluster, and the import creates it. \
             Or keep it with --skip {name}"
        );
        self.drift(&meaning(object), meaning(present), message)
    }

    /// Gives a refusal for each materialized view that would feed an imported table only on the new cluster.
    pub(super) fn surplus_views(&self, scope: &Scope) -> Vec<String> {
        let is_new = |view: &&Object| {
            view.is_materialized_view() && self.objects.iter().all(|it| it.name != view.name)
        };
        let refusal = |view: &Object| {
            let (name, (to, _)) = (&view.name, view.leads_to()?);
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
    pub(in crate::import) fn other_defaults(&self, table: &str, new: &[Column]) -> Vec<Drift> {
        let select = |Column { default_kind, default_expression, .. }: &Column| {
            format!("SELECT {}, {default_expression}", literal(default_kind))
        };
        let drift = |own: &Column| {
            let (name, database) = (&own.name, self.database);
            let namesake = new.iter().find(|it| it.table == table && it.name == *name)?;
            let clause = match own.default_kind.as_str() {
                "" => format!("REMOVE {}", namesake.default_kind),
                kind => format!("{kind} {}", self.moved(&own.default_expression)),
            };
            let message = format!(
                "{table}.{name} has another default than on the source, so later rows would get other values. Give it the source's with \
                 this statement, or pass --accept ChangedColumns:\n  ALTER TABLE {}.{}{} MODIFY COLUMN {} {clause}",
                identifier(database),
                identifier(table),
                self.on_cluster,
                identifier(name)
            );
            self.drift(&select(own), select(namesake), message)
        };
        self.columns.iter().filter(|it| it.table == table).filter_map(drift).collect()
    }

    fn drift(&self, source: &str, new: String, message: String) -> Option<Drift> {
        let source = self.moved(source);
        (source != new).then_some(Drift { source, new, message })
    }
}

/// Gives a statement to compare. Of a view it has only the query and the TO table, because the server derives the columns and the definer.
fn meaning(object: &Object) -> String {
    match object.leads_to() {
        _ if !object.engine.is_view() => object.create_table_query.clone(),
        Some((to, _)) => format!(
            "CREATE VIEW {}.{} AS {}",
            identifier(&to.database),
            identifier(&to.table),
            object.as_select
        ),
        None => object.as_select.clone(),
    }
}
