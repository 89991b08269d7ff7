//! Y-16: what a survey adds for a candidate that the rebuild has created, and that its author has therefore not seen.

use crate::driver::rebuild::request::Request;
use crate::observation::rebuild::{Both, Table};
use crate::rebuild::Risk;
use crate::rebuild::mapping::Mapping;
use crate::rebuild::redesign::difference::{alter_instead, difference};
use crate::rebuild::redesign::shape_of;
use crate::rebuild::redesign::ttl::expires_sooner;
use crate::record::rebuild::Variant;
use crate::sql::quoting::identifier;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;

pub(super) fn changes(request: &Request, tables: Both<&Table>) -> Result<Vec<String>, Finding> {
    let (old, new) = (shape_of(&tables.old.create_query)?, shape_of(&tables.new.create_query)?);
    let Names { database, target, cluster, .. } = &request.names;
    let mut table = format!("{}.{}", identifier(database), identifier(target));
    if !tables.old.in_replicated_database {
        table += &format!(" ON CLUSTER {}", identifier(cluster));
    }
    let mut lines = difference(&old, &new);
    if request.variant == Variant::Plain && request.expressions.is_empty() {
        lines.extend(alter_instead(&table, &old, &new));
    }
    Ok(lines)
}

pub(super) fn check_ttl(request: &Request, mapping: &Mapping) -> Result<(), Finding> {
    if request.accepted.contains(&Risk::LostHistory)
        || !expires_sooner(&mapping.old, &mapping.new, &request.expressions)
    {
        return Ok(());
    }
    let message = "definition: its TTL may delete rows that the target keeps; add LostHistory to spec.accept if you mean that";
    Err(Rule::Y16.blocks(ErrorCode::RowCountMismatch, message))
}
