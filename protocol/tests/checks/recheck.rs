//! D-1: the content version is read again while the record is held.

use crate::support::build;
use publication_protocol::admission::checks::{CheckTerms, ContentAnswer, recheck};
use publication_protocol::admission::revalidation::Revalidation;
use publication_protocol::observation::failure::ReadFailure;

// proves: R-2, D-1
#[test]
fn a_candidate_that_is_gone_releases_the_record_and_a_silent_replica_does_not() {
    let after = |failure| {
        let mut answer = ContentAnswer::default();
        answer.failures.push(("h1".into(), failure));
        recheck(&build::prepared(2, true), None, &CheckTerms::default(), &answer)
    };
    assert!(matches!(after(ReadFailure::NoTable), Revalidation::Changed(_)));
    assert!(matches!(after(ReadFailure::Unavailable), Revalidation::Unreadable(_)));
}
