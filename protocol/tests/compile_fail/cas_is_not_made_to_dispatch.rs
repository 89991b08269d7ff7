// C-6: whether a CAS can yield a permit is the transition table's word, not the caller's.
use publication_protocol::authority::{Now, PendingCas};
use publication_protocol::identity::{Action, CorrelationToken, ServerUuid};
use publication_protocol::record::{Extension, Record, Slot};
use publication_protocol::sqltext::Statement;

fn begin(from: &Slot, record: Record, server: ServerUuid, now: Now) {
    let _ = PendingCas::new(Some(from), (record, Extension::default()), None, server, now);
}

fn turn(mut cas: PendingCas, token: CorrelationToken, statement: Box<Statement>) {
    cas.dispatch = Some((Action::Publish, token, statement));
}

fn main() {}
