//! The words that release 0.1.0 stored in Keeper and in a status. They derive from the names of enum variants, so
//! renaming a variant would change them.

use publication_operator::api::{self, ConditionType, StatementResult, Word};
use publication_protocol::driver::diagnose::StuckCause;
use publication_protocol::strategy::exchange::classify::{Cause, Classification, CleanupBlock};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::Action;
use publication_protocol::types::phase::Phase;

/// Later words follow the released ones.
fn check(words: impl IntoIterator<Item = &'static str>, released: &str) {
    let count = released.split(' ').count();
    assert_eq!(words.into_iter().take(count).collect::<Vec<_>>().join(" "), released);
}

#[test]
fn words_of_a_keeper_record() {
    check(
        Phase::ALL.map(Phase::as_str),
        "PREPARED DISPATCHING IN_PROGRESS COMMITTED RETIRE_DISPATCHING RETIRE_PENDING DROP_DISPATCHING \
         DROP_PENDING COMPLETED RELEASED ABANDONED",
    );
    check(
        [Action::Bootstrap, Action::Publish, Action::Retire, Action::Drop].map(Action::as_str),
        "bootstrap publish retire drop",
    );
    check(
        ErrorCode::ALL.iter().map(|code| code.as_str()),
        "SPEC_INVALID REFERENCE_NOT_FOUND CREDENTIALS_INVALID FENCE_LIMIT UNSUPPORTED_TOPOLOGY \
         INCOMPLETE_INVENTORY CAPABILITY_MISSING ENDPOINT_UNAVAILABLE ACCESS_DENIED REFERENCE_DENIED \
         AUTHORITY_UNAVAILABLE AUTHORITY_CONFLICT AUTHORITY_MALFORMED AUTHORITY_LOST CAS_CONFLICT \
         CAS_OUTCOME_UNKNOWN TARGET_INVALID CANDIDATE_INVALID CANDIDATE_NOT_CONVERGED ROW_COUNT_MISMATCH \
         CANDIDATE_NAME_SPENT NAME_TOO_LONG DEPENDENTS_PRESENT IDENTITY_DRIFT SUPERSEDED \
         ADMISSION_DEADLINE PARTIAL_TERMINAL FAILED_UNCHANGED OUTCOME_UNKNOWN CLEANUP_BLOCKED \
         UNSAFE_CLEANUP_IDENTITY VERDICT_STALE INTERNAL_INVARIANT",
    );
    for phase in Phase::ALL {
        assert_eq!(Phase::parse(phase.as_str()), Some(phase));
        assert_eq!(Phase::parse(&phase.as_str().to_lowercase()), None);
    }
}

#[test]
fn words_of_a_status() {
    check(
        ErrorCode::ALL.iter().map(|code| code.reason()),
        "SpecInvalid ReferenceNotFound CredentialsInvalid FenceLimit UnsupportedTopology \
         IncompleteInventory CapabilityMissing EndpointUnavailable AccessDenied ReferenceDenied \
         AuthorityUnavailable AuthorityConflict AuthorityMalformed AuthorityLost CasConflict \
         CasOutcomeUnknown TargetInvalid CandidateInvalid CandidateNotConverged RowCountMismatch \
         CandidateNameSpent NameTooLong DependentsPresent IdentityDrift Superseded AdmissionDeadline \
         PartialTerminal FailedUnchanged OutcomeUnknown CleanupBlocked UnsafeCleanupIdentity \
         VerdictStale InternalInvariant",
    );
    check(
        Classification::EACH.map(Classification::as_str),
        "Ready NotReady Nothing InProgress PartialInProgress PartialTerminal CommittedPendingReceipt \
         Committed FailedUnchanged OutcomeUnknown Cleanup CleanupBlocked",
    );
    check(
        Cause::ALL.map(Cause::as_str),
        "EntryNotFound SeveralEntries EntryChanged QueryChanged ForeignStatement QueueHosts QueueStatus \
         QueueUnreadable MemberUnknown MemberAhead MemberUnobserved InventoryDrift PendingAfterSuccess",
    );
    check(CleanupBlock::OWN.map(CleanupBlock::as_str), "MemberPending UnsafeIdentity DropFailed EpochLimit");
    check([CleanupBlock::Evidence(Cause::MemberAhead).as_str()], "MemberAhead");
    check(
        StuckCause::each().map(|cause| cause.as_str()),
        "MemberUnreachable HostNotLocal KeeperUnreachable MemberReadOnly OlderEntry StatementRunning \
         WorkerStopped NotProgressing",
    );
    check(
        api::Phase::ALL.iter().map(|word| word.as_str()),
        "Prepared Dispatching InProgress Committed RetireDispatching RetirePending DropDispatching \
         DropPending Completed Released Abandoned",
    );
    check(
        StatementResult::ALL.iter().map(|word| word.as_str()),
        "InProgress TerminalSuccess TerminalFailure Unknown",
    );
    check(
        ConditionType::ALL.iter().map(|word| word.as_str()),
        "Admitted CandidateConverged SlotAcquired Dispatched ReplicasCommitted CleanedUp Succeeded Ready \
         Reconciling Stalled FacadeReady Suspended Applied Refused DeletionBlocked RepointingBlocked",
    );
    check(
        Word::ALL.iter().map(|word| word.as_str()),
        "Admitted AdmittedWithWarnings Waiting Converged NotReached Acquired Ended Released \
         ReleasePending Dispatched Committed Unknown Pending Completed ByVerdict Abandoned Published \
         AlreadyPublished Progressing Suspended Stopping Agreed Bootstrapping Unproven LossAccepted \
         LossNotHonoured InUse SpecSuspend Stored",
    );
}
