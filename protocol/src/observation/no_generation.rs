//! The remedy for a table that cannot be published.

use super::generation::NotAGeneration;
use crate::types::remedies;

/// B-7: what has the name and is no generation.
pub(crate) fn no_generation(target: bool, found: &NotAGeneration) -> Option<&'static str> {
    match found {
        _ if target && found.is_distributed() => Some(remedies::DISTRIBUTED_TARGET),
        NotAGeneration::Engine(_) => target.then_some(remedies::TARGET_KIND),
        NotAGeneration::Unparseable => Some(remedies::DEFINITION),
        NotAGeneration::NoUuid => Some(remedies::NO_UUID),
        NotAGeneration::NotInReplicas => Some(remedies::NOT_STARTED),
    }
}
