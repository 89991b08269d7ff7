//! Shows the present and the new query of a view in the preview. No status has either (Y-22).

use super::subject::Subject;
use crate::api::{TableRebuildSpec, ViewQuery};
use crate::cli::output::note;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::listed::ListedTable;

pub(super) async fn show(subject: &Subject<'_>, spec: &TableRebuildSpec) {
    for ViewQuery { name, query } in spec.queries() {
        let present = present(subject, name.as_deref()).await;
        let present = present.as_deref().unwrap_or("(your ClickHouse login would show it)");
        note(&format!("Present query:\n  {present}\nNew query:\n  {}", query.trim().replace('\n', "\n  ")));
    }
}

async fn present(subject: &Subject<'_>, name: Option<&str>) -> Option<String> {
    let session = subject.args.connection.session_for("the view is read").ok()?;
    let select =
        format!("SELECT {} FROM system.tables WHERE engine = 'MaterializedView'", ListedTable::FIELDS);
    let table = TableName { database: subject.table.database.clone(), table: subject.table.target.clone() };
    let is_meant = |view: &ListedTable| {
        let TableName { database, table: own } = view.full_name();
        (view.destination().as_ref() == Some(&table) || view.full_name() == table)
            && name.is_none_or(|name| name == own || name == format!("{database}.{own}"))
    };
    Some(session.rows::<ListedTable>(&select, &[]).await.ok()?.into_iter().find(is_meant)?.as_select)
}
