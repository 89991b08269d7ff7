//! Guards the stored values of the columns that a query over the target leaves out. The INSERT computes those again.

use super::session::OWN_MESSAGE;
use super::target::{Column, columns};
use super::{Query, Target};
use crate::author::{Error, Result, Session};
use publication_protocol::sql::lexer::has_name;
use publication_protocol::sql::quoting::{identifier, literal};
use std::collections::BTreeSet;

/// Fails if that would change a value of `source`, which is the target or one of its retained tables. It reads the `listed`
/// partitions, or else all. The rows decide, because even a deterministic expression may be younger than they are.
pub(crate) async fn check_left_out(
    session: &Session,
    target: &Target,
    query: &Query,
    source: &str,
    listed: &BTreeSet<&str>,
) -> Result<()> {
    let is_returned = |column: &Column| query.columns.contains(&column.name);
    let mut left_out = Vec::from_iter(target.columns.iter().filter(|it| it.is_stored() && !is_returned(it)));
    if source != target.table && !left_out.is_empty() {
        let own = columns(session, &target.database, source).await?;
        left_out.retain(|column| own.iter().any(|it| it.name == column.name));
    }
    let (shown, mut guards) = (format!("{}.{source}", target.database), Vec::new());
    for column in left_out {
        let (name, kind, default) = (identifier(&column.name), column.kind, &column.default);
        let cause = format!("the query reads {shown}, but does not return its {kind} column {name}");
        let is_input = |it: &&Column| it.is_ephemeral() && has_name(default, &it.name);
        let inputs = Vec::from_iter(target.columns.iter().filter(is_input));
        if let Some(input) = inputs.iter().find(|input| !is_returned(input)) {
            let input = identifier(&input.name);
            return Err(Error::Refused(format!(
                "{cause}. Its values would be lost, because {input} is not stored. Return {name} or {input}"
            )));
        }
        // A query that returns the inputs asks for new values.
        if inputs.is_empty() {
            let message = literal(&format!(
                "{OWN_MESSAGE}{cause}, whose expression now gives other values than are stored. \
                 Return {name} to keep them, as in SELECT *, {name}. To replace them, return the expression AS {name}{OWN_MESSAGE}"
            ));
            let computed = format!("CAST({default}, {})", literal(&column.data_type));
            guards
                .push(format!("throwIf(toString(tuple({name})) != toString(tuple({computed})), {message})"));
        }
    }
    if guards.is_empty() {
        return Ok(());
    }
    let table = match target.sharded_on() {
        Some(cluster) => format!("cluster({})", [cluster, &target.database, source].map(literal).join(", ")),
        None => target.sibling(source),
    };
    let sql = format!(
        "SELECT sum({}) FROM {table} WHERE {} FORMAT Null",
        guards.join(" + "),
        super::content::among("_partition_id", listed)
    );
    // Like a load, it may take any time, and its errors may quote rows.
    let compared = session.insert(&sql, &[("database", &target.database)], false).await;
    compared.map_err(|error| error.within("a column that the query leaves out may lose its values"))
}
