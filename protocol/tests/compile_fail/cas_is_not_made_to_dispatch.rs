// C-6: whether a CAS can yield a permit is the transition table's word, not the caller's.
use publication_protocol::authority::PendingCas;
use publication_protocol::types::identity::{Action, CorrelationToken};
use publication_protocol::sql::parse::Statement;

fn begin() {
    let _ = PendingCas::new;
}

fn turn(mut cas: PendingCas, token: CorrelationToken, statement: Box<Statement>) {
    cas.dispatch = Some((Action::Publish, token, statement));
}

fn main() {}
