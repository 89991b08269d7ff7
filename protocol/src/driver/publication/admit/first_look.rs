//! D-1: what the two names are before the slot is taken. The object's status keeps it, so that an exchange that somebody makes
//! by hand while the object waits is never undone.

use crate::driver::publication::{Call, Driver, Next, State, Tick};
use crate::observation::generation::TableFact;
use crate::observation::members::{MemberAnswer, MembersAnswer, Scope};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;

impl Driver {
    /// Also of members that cannot be admitted yet: by then the tables may be exchanged.
    pub(crate) fn note_names(&mut self, answer: &MembersAnswer) {
        let names = &self.intent.names;
        // P-3: UUIDs may differ by member, so the status goes on following a member that has a table which it remembers.
        let remembered: Vec<_> = self.intent.replaces.iter().chain(&self.intent.publishes).collect();
        let is_followed = |member: &&MemberAnswer| {
            member
                .tables
                .values()
                .filter_map(TableFact::identity)
                .any(|table| remembered.contains(&&table.uuid))
        };
        let mut members: Vec<_> = answer.members.iter().filter(is_followed).collect();
        if members.is_empty() && (remembered.is_empty() || answer.failures.is_empty()) {
            members.extend(&answer.members);
        }
        let seen =
            |name: &String| members.iter().find_map(|member| member.tables.get(name)?.identity().cloned());
        (self.admission.target, self.admission.candidate) = (seen(&names.target), seen(&names.candidate));
    }

    /// The slot could not be read. Where the servers answer all the same, somebody can still exchange the tables.
    pub(crate) fn unread(&mut self, finding: Finding, tick: &Tick) -> Next {
        let reached = matches!(finding.code, ErrorCode::AuthorityUnavailable | ErrorCode::AuthorityMalformed);
        if reached && self.intent.witnessed.is_none() && !self.intent.deleted {
            return self.wait_outside(vec![finding], tick);
        }
        self.end_with(finding, tick)
    }

    /// Ends a pass that no admission was reached in; an object that does not remember both tables yet looks at its names before.
    pub(crate) fn wait_outside(&mut self, findings: Vec<Finding>, tick: &Tick) -> Next {
        if self.intent.replaces.is_some() && self.intent.publishes.is_some() {
            return self.end_with_all(findings, tick);
        }
        let names = &self.intent.names;
        let ask = self.ask(Scope::Each, vec![names.target.clone(), names.candidate.clone()]);
        self.state = State::LookingFirst(findings);
        Call::Members(ask).into()
    }

    pub(crate) fn looked_first(
        &mut self,
        findings: Vec<Finding>,
        answer: &MembersAnswer,
        tick: &Tick,
    ) -> Next {
        self.note_names(answer);
        self.end_with_all(findings, tick)
    }
}
