//! what `retain` and `restore` change in a plan.

use super::assemble::Seen;
use super::report::StatementView;
use crate::clickhouse::sql;
use publication_protocol::admission::Terms;
use publication_protocol::database::is_replicated;
use publication_protocol::identity::{Action, Names};
use publication_protocol::planned_statements;
use publication_protocol::sqltext::{Ddl, Statement, TableName};

/// What the statements of a plan depend on beside the target.
pub(super) struct Keeping {
    terms: Terms,
    names: Option<Names>,
    /// P-6: statements carry no `ON CLUSTER`.
    replicated: bool,
    /// The names of a rollback whose table still has another name, and that name.
    renames: Option<(Names, String)>,
}

impl Keeping {
    /// For a rollback, `seen.names` has the table's present name and `seen.tables` the candidate name of the manifest.
    pub(super) fn of(seen: &Seen, mut terms: Terms, in_set: bool) -> Self {
        // T-5: a table of a set always gets a twin.
        if in_set && terms.partitions.apply() {
            terms.retention.seconds.get_or_insert(0);
        }
        let renames = seen.names.as_ref().zip(seen.tables.as_ref()).and_then(|(names, [.., candidate])| {
            let wanted = Names { candidate: candidate.clone(), ..names.clone() };
            (wanted != *names).then(|| (wanted, names.candidate.clone()))
        });
        let replicated = seen.answer.as_ref().is_some_and(is_replicated);
        Self { terms, names: seen.names.clone(), replicated, renames }
    }

    /// Corrects the statements of a publication that drops the old table.
    pub(super) fn restate(&self, statements: &mut Vec<StatementView>) {
        if let Some((names, retired)) = self.renames.as_ref().filter(|_| !statements.is_empty()) {
            let table = |name: &String| TableName { database: names.database.clone(), table: name.clone() };
            let ddl = Ddl::Rename { from: table(retired), to: table(&names.candidate) };
            let publish = planned_statements(names, statements.len() > 1).into_iter();
            let all = std::iter::once(("restore", Statement { ddl, cluster: names.cluster.clone() }))
                .chain(publish.map(|(action, statement)| (action.as_str(), statement)));
            let view = |(step, statement): (&'static str, Statement)| {
                let statement = if self.replicated { statement.without_cluster() } else { statement };
                Some(StatementView { step, sql: sql::statement(&statement)?.text().to_owned() })
            };
            *statements = all.filter_map(view).collect();
        }
        let names = self.renames.as_ref().map(|(names, _)| names).or(self.names.as_ref());
        if let Some(names) = names.filter(|_| self.terms.partitions.apply()) {
            return super::partitions::restate(names, &self.terms, statements);
        }
        let retains = self.terms.retention.seconds.is_some();
        statements.retain(|statement| !(retains && statement.step == Action::Drop.as_str()));
    }
}
