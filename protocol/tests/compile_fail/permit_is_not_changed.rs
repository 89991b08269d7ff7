// C-6: bound to operation, epoch, token, action and statement.
use publication_protocol::authority::DispatchPermit;
use publication_protocol::types::identity::Action;

fn rebind(mut permit: DispatchPermit) -> DispatchPermit {
    permit.action = Action::Drop;
    permit.epoch = 2;
    permit.statement.cluster.clear();
    permit
}

fn main() {}
