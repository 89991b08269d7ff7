// C-6: only a verified dispatching CAS makes one.
use publication_protocol::authority::{DispatchPermit, Now};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::{Action, CorrelationToken, ServerUuid};
use publication_protocol::sql::parse::Statement;

fn forge(operation: Digest, token: CorrelationToken, statement: Box<Statement>, server: ServerUuid, begun: Now) -> DispatchPermit {
    DispatchPermit { operation, epoch: 1, action: Action::Publish, token, statement, server, begun, lifts_drop_limit: false }
}

fn main() {}
