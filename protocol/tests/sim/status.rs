//! An object's status as the driver's conclusions depend on it, and the judgement of those conclusions (C-14).

use crate::sim::run::Simulation;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{Conclusion, End, ObjectState};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::phase::Phase;

/// What an object's status says beside its witness, which the world keeps.
#[derive(Default)]
pub struct Status {
    /// The witness after which the status shows a release.
    released: Option<(RootId, u64)>,
    /// The object has gone or failed with the claim that nothing was dispatched.
    ended_undispatched: bool,
}

/// The object as a pass read it from a cache, which may lag.
#[derive(Default, Clone)]
pub struct View {
    pub object: ObjectState,
    witness: Option<(RootId, u64)>,
}

impl Status {
    pub fn view(&self, intent: &Intent) -> View {
        let mut object = ObjectState::default();
        (object.deleted, object.deadline_passed) = (intent.deleted, intent.deadline_passed);
        object.holds_record = intent.witnessed.is_some() && intent.witnessed != self.released;
        View { object, witness: intent.witnessed }
    }
}

impl Simulation {
    /// Writes a conclusion to the object. The API server refuses a write over an older version than it has.
    pub fn write_status(&mut self, object: usize, view: &View, conclusion: &Conclusion) {
        let uid = self.objects[object].uid().to_owned();
        if self.world.lock().witnesses.get(&uid).copied() != view.witness {
            return;
        }
        let (report, status) = (&conclusion.report, &mut self.objects[object].status);
        let released = report.stored.as_ref().filter(|stored| stored.record.phase == Phase::Released);
        if released.zip(view.witness).is_some_and(|(stored, (_, shown))| stored.version > shown) {
            status.released = view.witness;
        }
        let expired = report.findings.first().is_some_and(|f| f.code == ErrorCode::AdmissionDeadline);
        if report.end == End::Gone || (report.end == End::Failed && expired) {
            status.ended_undispatched = true;
            // A witness of a pass that began earlier now meets a newer version of the object.
            self.judged(|ghost| ghost.ended.insert(uid));
        }
    }

    /// No statement of an object that ended as undispatched is ever in the queue, before that end or after it.
    pub fn judge_ends(&self) -> Result<(), String> {
        for object in self.objects.iter().filter(|object| object.status.ended_undispatched) {
            if self.judged(|ghost| ghost.operations[&object.intent.operation].publications) > 0 {
                return Err(format!("C-14: {} has gone or failed although it was dispatched", object.uid()));
            }
        }
        Ok(())
    }
}
