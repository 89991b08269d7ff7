//! From what was read to the report. Pure.

use super::report::{Generation, RecordView, ReplicaView, Report, StatementView, Verdict};
use super::shards::{Shards, host};
use crate::api::ErrorStatus;
use crate::clickhouse::sql;
use crate::presentation::audit::AuditView;
use crate::presentation::note::{Level, Named, Note, grouped};
use crate::presentation::pages::remedy;
use publication_protocol::admission::preflight::{PreflightAnswer, Subject, backlog};
use publication_protocol::admission::{Terms, unhealthy};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::driver::{Review, Standing};
use publication_protocol::observation::database::is_replicated;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::{NotAGeneration, TableFact};
use publication_protocol::observation::inventory::ClusterRow;
use publication_protocol::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use publication_protocol::observation::unread::{read_failure, read_failures};
use publication_protocol::record::{Ending, StoredRecord};
use publication_protocol::strategy::planned;
use publication_protocol::strategy::planned::{Planned, Situation};
use publication_protocol::types::cause::FindingCause;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::{Names, RowExpectation};
use publication_protocol::types::rule::Rule;

/// What was read.
#[derive(Debug, Default)]
pub struct Seen {
    /// Namespace and name of the object.
    pub publication: String,
    /// Database, target, candidate as the manifest has them; none = it cannot be read.
    pub tables: Option<[String; 3]>,
    /// As in [`Report::cluster`].
    pub cluster: Option<String>,
    pub names: Option<Names>,
    /// Expected rows.
    pub rows: Option<RowExpectation>,
    /// As in [`Report::operation`].
    pub operation: Option<String>,
    /// The record at every replica.
    pub read: Option<AuthorityRead>,
    /// The replicas, as an admission reads them.
    pub answer: Option<ReplicasAnswer>,
    /// Each replica at its own endpoint, for a caller who read `answer` through one of them.
    pub each: Option<ReplicasAnswer>,
    /// Of which the rest was asked; none = the replicas do not agree on who they are.
    pub subject: Option<Subject>,
    /// What every replica said of it.
    pub facts: Option<PreflightAnswer>,
    /// The judgement.
    pub review: Option<Review>,
    /// What stopped this very operation, as its own status says.
    pub stopped: Option<ErrorStatus>,
    /// What was found beside it.
    pub notes: Vec<Note>,
    /// The statements depend on these, and on whether the table is one of a set.
    pub terms: Terms,
    pub in_set: bool,
    /// The results of the checks.
    pub audit: AuditView,
}

/// What there is to say of a file that no object can be read from.
pub fn unreadable(file: String, findings: &[Finding]) -> Seen {
    let correct = |finding: &Finding| Note {
        remedy: Some(format!("Fix {file} and run plan again. Nothing was created.")),
        ..Note::of(finding, false)
    };
    let notes = findings.iter().map(correct).collect();
    Seen { publication: file, notes, ..Seen::default() }
}

/// Puts everything together.
pub fn assemble(seen: Seen) -> Report {
    let facts = seen.each.as_ref().or(seen.answer.as_ref());
    let shards = facts.map(Shards::of).unwrap_or_default();
    let unread = unread(&seen);
    let resolved = resolved(&seen);
    let standing = seen.review.as_ref().map(|review| review.standing);
    // A replica that is away is waited for; that it is, is said below.
    let stopped = seen.stopped.filter(|error| {
        standing == Some(Standing::UnderWay) && error.code != ErrorCode::EndpointUnavailable.as_str()
    });
    let mut findings = seen.notes;
    findings.extend(stopped.as_ref().map(own));
    let mut add = |finding: &Finding| {
        // H-2: who could not be read is said below, with the replica that it is.
        let unseen = finding.is_about(Rule::H2) && finding.code != ErrorCode::IdentityDrift;
        let goes_on = finding.cause == Some(FindingCause::AlreadyRunning);
        if unseen || (goes_on && stopped.is_some()) || resolved.contains(finding) {
            return;
        }
        let transient = finding.severity == Severity::Wait && unread.contains(finding);
        let note = Note::of(finding, transient);
        if !findings.contains(&note) {
            findings.push(note);
        }
    };
    seen.review.iter().flat_map(|review| &review.findings).for_each(&mut add);
    unread.iter().for_each(&mut add);
    let replicas = facts.map(|answer| replicas(seen.names.as_ref(), answer, &shards)).unwrap_or_default();
    let spent = findings.iter().any(|note| note.is(ErrorCode::CandidateNameSpent));
    for note in findings.iter_mut().filter(|note| spent && note.is(ErrorCode::CandidateInvalid)) {
        // Under the spent name it would be refused again.
        note.remedy = Some(remedy(ErrorCode::CandidateNameSpent));
    }
    findings.extend(older(seen.subject.as_ref(), seen.facts.as_ref()));
    let statements = match (standing, &seen.names, facts) {
        (Some(Standing::Over(_) | Standing::UnderWay), _, _) => Vec::new(),
        (_, Some(names), Some(answer)) => {
            statements(names, seen.tables.as_ref(), &seen.terms, seen.in_set, answer)
        }
        _ => Vec::new(),
    };
    if let (Some(names), Some(answer)) = (&seen.names, facts)
        && !statements.is_empty()
        && target_exists(names, answer) == Some(false)
    {
        findings.push(first_publication(names));
    }
    let named: Vec<Named> = replicas.iter().map(|replica| named(replica, &shards)).collect();
    let findings = grouped(findings, &named);
    let table = |at: usize| seen.tables.as_ref().map(|names| format!("{}.{}", names[0], names[at]));
    Report {
        verdict: verdict(standing, &findings),
        publication: seen.publication,
        cluster: seen.cluster,
        target: table(1),
        candidate: table(2),
        rows: seen.rows.map(rows),
        operation: seen.operation,
        stored: seen.review.as_ref().map(|review| {
            let partial = seen.read.as_ref().is_some_and(|read| !read.failures.is_empty());
            stored(review.standing, review.stored.as_ref(), partial)
        }),
        replicas,
        findings,
        statements,
        shards,
        audit: seen.audit,
    }
}

/// The trouble of the operation itself: it does not go on without somebody.
fn own(error: &ErrorStatus) -> Note {
    let code = ErrorCode::ALL.iter().find(|code| code.as_str() == error.code);
    let message = format!("this publication is blocked: {}", error.message);
    Note {
        code: code.map(|code| code.as_str()),
        remedy: error.remedy.clone().or_else(|| code.map(|code| remedy(*code))),
        ..Note::plain(Level::Block, "api", message)
    }
}

fn verdict(standing: Option<Standing>, findings: &[Note]) -> Verdict {
    let worst = findings.iter().map(|note| note.level).min();
    match (standing, worst) {
        (Some(Standing::Over(Ending::Completed)), _) => Verdict::Done,
        (_, Some(Level::Block)) => Verdict::Blocked,
        (_, Some(Level::Unknown)) => Verdict::Unknown,
        (_, Some(Level::Wait)) => Verdict::Waiting,
        // Nothing was judged: nothing can be promised.
        (None, _) => Verdict::Unknown,
        (Some(_), Some(Level::Warn | Level::Ok) | None) => Verdict::Admissible,
    }
}

/// What failed to answer, as the findings that follow from it.
fn unread(seen: &Seen) -> Vec<Finding> {
    let read = seen.read.iter().flat_map(|read| &read.failures);
    let answers = seen.answer.iter().chain(&seen.each).flat_map(|answer| &answer.failures);
    let mut findings: Vec<Finding> = Vec::new();
    let facts = seen.facts.iter().flat_map(|facts| &facts.failures);
    let facts = facts.map(|failed| (&failed.endpoint, &failed.failure));
    // Rights that preflight lacks are said by its own findings, all at once.
    let facts = facts.filter(|(_, failure)| **failure != ReadFailure::AccessDenied);
    for (endpoint, failure) in read.chain(answers).map(|(e, f)| (e, f)).chain(facts) {
        let finding = read_failure(endpoint, *failure);
        if !findings.contains(&finding) {
            findings.push(finding);
        }
    }
    findings
}

/// What is told in another way: several failures of one read one by one, and, where an endpoint could not answer for all
/// but does for itself, those that do not.
fn resolved(seen: &Seen) -> Vec<Finding> {
    let reads = seen.read.iter().map(|read| &read.failures);
    let reads = reads.chain(seen.answer.iter().map(|answer| &answer.failures));
    let several = reads.filter(|failures| failures.len() > 1);
    let mut resolved: Vec<Finding> = several.filter_map(|failures| read_failures(failures)).collect();
    let (Some(through), Some(each)) = (&seen.answer, &seen.each) else { return resolved };
    if each.failures.is_empty() {
        return resolved;
    }
    let silent = |label: &String| each.failures.iter().any(|(other, _)| other == label);
    let passed = through.failures.iter().filter(|(label, _)| !silent(label));
    resolved.extend(passed.map(|(label, failure)| read_failure(label, *failure)));
    resolved
}

fn named(replica: &ReplicaView, shards: &Shards) -> Named {
    let others = replica.server.iter().chain([&replica.host]).cloned().collect();
    Named { name: shards.name_of(replica), others }
}

/// What a statement would wait behind.
fn older(subject: Option<&Subject>, facts: Option<&PreflightAnswer>) -> Vec<Note> {
    let (Some(subject), Some(facts)) = (subject, facts) else { return Vec::new() };
    backlog(&subject.cluster(), &facts.backlog).iter().map(Note::older).collect()
}

/// A target that was mistyped looks like a first publication.
fn first_publication(names: &Names) -> Note {
    let message = format!(
        "target: {}.{} does not exist on any replica. RENAME will create it, and no table is replaced",
        names.database, names.target
    );
    let remedy = "No action is needed if this is the first publication. To replace an existing table, fix spec.target.";
    Note { remedy: Some(remedy.to_owned()), ..Note::plain(Level::Warn, "B-7", message) }
}

fn replicas(names: Option<&Names>, answer: &ReplicasAnswer, shards: &Shards) -> Vec<ReplicaView> {
    let mut replicas: Vec<ReplicaView> =
        answer.replicas.iter().map(|replica| view(names, replica, answer)).collect();
    replicas.sort_by_cached_key(|replica| (shards.shard_of(replica), replica.replica, replica.host.clone()));
    replicas.extend(answer.failures.iter().map(|(endpoint, _)| ReplicaView {
        replica: None,
        host: endpoint.clone(),
        server: None,
        version: None,
        target: None,
        candidate: None,
        rows: None,
        health: "does not answer".to_owned(),
    }));
    replicas
}

/// P-1: how many replicas the replica's candidate should have: those of its shard, or all if it is shared across shards.
fn group_size(candidate: &str, replica: &ReplicaAnswer, answer: &ReplicasAnswer) -> u64 {
    let shard = |of: &ReplicaAnswer| of.view.iter().find(|row| row.is_local).map(|row| row.shard);
    let table = |of: &ReplicaAnswer| of.tables.get(candidate)?.identity().cloned();
    let own = table(replica);
    let shared = |other: &ReplicaAnswer| {
        shard(other) != shard(replica)
            && own.as_ref().zip(table(other)).is_some_and(|(a, b)| a.replicates_with(&b))
    };
    let everywhere = shard(replica).is_none() || answer.replicas.iter().any(shared);
    replica.view.iter().filter(|row| everywhere || Some(row.shard) == shard(replica)).count() as u64
}

fn view(names: Option<&Names>, replica: &ReplicaAnswer, answer: &ReplicasAnswer) -> ReplicaView {
    let own: Option<&ClusterRow> = replica.view.iter().find(|row| row.is_local);
    let at =
        |name: fn(&Names) -> &String| names.and_then(|names| replica.tables.get(name(names))).map(generation);
    let candidate = at(|names| &names.candidate);
    let replicas = group_size(names.map_or("", |names| &names.candidate), replica, answer);
    let health = match &replica.health {
        Some(health) => unhealthy(health, replicas).unwrap_or_else(|| "healthy".to_owned()),
        None => "-".to_owned(),
    };
    ReplicaView {
        replica: own.map(|row| row.replica),
        host: own.map_or_else(|| replica.server_uuid.to_string(), host),
        server: Some(replica.server_uuid.to_string()),
        version: Some(replica.server_version.clone()),
        target: at(|names| &names.target),
        candidate,
        rows: replica.count,
        health,
    }
}

fn generation(fact: &TableFact) -> Generation {
    let is = |what: &str| Generation { is: what.to_owned(), digest: None };
    match fact {
        TableFact::Absent => is("absent"),
        TableFact::Generation { identity, .. } => {
            Generation { is: identity.uuid.to_string(), digest: Some(identity.digest().to_string()) }
        }
        TableFact::Other(NotAGeneration::Engine(engine)) => is(&format!("a {engine}")),
        TableFact::Other(NotAGeneration::Unparseable) => is("unreadable"),
        TableFact::Other(NotAGeneration::NoUuid) => is("without UUID"),
        TableFact::Other(NotAGeneration::NotInReplicas) => is("not in system.replicas"),
    }
}

fn stored(standing: Standing, stored: Option<&StoredRecord>, partial: bool) -> RecordView {
    let record = stored.map(|stored| &stored.record);
    RecordView {
        standing: match standing {
            Standing::Free => "free",
            Standing::Held => "held",
            Standing::UnderWay => "underWay",
            Standing::Over(_) => "over",
            Standing::Unread => "unread",
        },
        partial,
        operation: record.map(|record| record.operation.to_string()),
        owner: record.map(|record| &record.payload.owner).map(|o| format!("{}/{}", o.namespace, o.name)),
        phase: record.map(|record| record.phase.to_string()),
        version: stored.map(|stored| stored.version),
    }
}

fn rows(rows: RowExpectation) -> String {
    match rows {
        RowExpectation::Exact(exact) => format!("exactly {exact}"),
        RowExpectation::Between { min, max: Some(max) } => format!("{min} to {max}"),
        RowExpectation::Between { min, max: None } => format!("at least {min}"),
    }
}

/// None unless every replica says the same.
fn target_exists(names: &Names, answer: &ReplicasAnswer) -> Option<bool> {
    let exists = |replica: &ReplicaAnswer| replica.tables.get(&names.target) != Some(&TableFact::Absent);
    let first = exists(answer.replicas.first().filter(|_| answer.failures.is_empty())?);
    answer.replicas.iter().all(|replica| exists(replica) == first).then_some(first)
}

/// For a rollback, `present` has the table's present name and `tables` the candidate name of the manifest.
fn statements(
    present: &Names,
    tables: Option<&[String; 3]>,
    terms: &Terms,
    in_set: bool,
    answer: &ReplicasAnswer,
) -> Vec<StatementView> {
    let Some(target_exists) = target_exists(present, answer) else { return Vec::new() };
    let candidate = tables.map_or(&present.candidate, |[.., candidate]| candidate);
    let situation = Situation {
        target_exists,
        replicated_database: is_replicated(answer),
        sharded: answer.replicas.iter().any(|its| {
            planned::passes_replace_on(&its.server_version)
                && its.view.windows(2).any(|pair| pair[0].shard != pair[1].shard)
        }),
        in_set,
        retained_as: Some(present.candidate.as_str()).filter(|name| name != candidate),
    };
    let names = Names { candidate: candidate.clone(), ..present.clone() };
    let view = |(step, planned): (&'static str, Planned)| {
        let sql = match planned {
            Planned::Queued(statement) => sql::statement(&statement)?.text().to_owned(),
            Planned::Local(statement) => sql::local::statement(&statement).text().to_owned(),
        };
        Some(StatementView { step, sql })
    };
    planned::statements(&names, terms, situation).into_iter().filter_map(view).collect()
}
