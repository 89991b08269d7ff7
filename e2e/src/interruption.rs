//! The ways in which a swap is interrupted. The acceptance cases and the benchmark use the same ones, for any client that goes
//! through the proxies.

use std::time::Duration;

use crate::Environment;
use crate::error::Result;
use crate::proxy::{Fault, Hook, Installed, Rule, StatementKind};

const STRUCK_WITHIN: Duration = Duration::from_secs(120);
/// How long a held replica stays so after the client's statement has timed out.
const HELD_LONGER: Duration = Duration::from_secs(1);
const ON_CLUSTER: &str = " ON CLUSTER";

/// What happens to one `EXCHANGE … ON CLUSTER`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interruption {
    /// It runs everywhere, and the connection ends without an answer.
    AnswerLost,
    /// It runs everywhere, and a gateway answers 504.
    GatewayTimeout,
    /// This member runs it only after the client's wait has timed out.
    Held(usize),
    /// This member fails it.
    ErrorOn(usize),
    /// A proxy sends it twice.
    SentTwice,
    /// This member runs it twice, as a server does that restarts before it has stored its result.
    RunTwiceOn(usize),
    /// The client dies while the request is on its way. It arrives when the rule is released.
    KilledBeforeArrival,
    /// The client dies before it has the answer.
    KilledBeforeAnswer,
}

impl Interruption {
    /// Whether the caller must kill its client when [`Environment::outlast`] returns.
    pub fn kills(self) -> bool {
        matches!(self, Self::KilledBeforeArrival | Self::KilledBeforeAnswer)
    }
}

impl Environment {
    /// Interrupts the next swap whose statement contains `naming`.
    pub fn interrupt(&self, how: Interruption, naming: &str) -> Result<Installed> {
        let fault = match how {
            Interruption::AnswerLost => Fault::DropAnswer,
            Interruption::GatewayTimeout => Fault::StatusAfterEffect(504),
            Interruption::Held(member) => self.pause_of(member)?,
            Interruption::ErrorOn(member) => self.failure_on(&[member])?,
            Interruption::SentTwice => Fault::SendTwice,
            Interruption::RunTwiceOn(member) => self.repeat_on(member)?,
            Interruption::KilledBeforeArrival => Fault::HoldRequest,
            Interruption::KilledBeforeAnswer => Fault::HoldAnswer,
        };
        self.rule(Rule::new(fault).kind(StatementKind::Exchange).containing(ON_CLUSTER).containing(naming))
    }

    /// Returns when the fault has struck and is over.
    pub async fn outlast(&self, how: Interruption, rule: &Installed) -> Result<()> {
        rule.reached(1, STRUCK_WITHIN).await?;
        if let Interruption::Held(member) = how {
            tokio::time::sleep(HELD_LONGER).await;
            self.cluster.member(member)?.ddl_resume().await?;
        }
        Ok(())
    }

    fn repeat_on(&self, member: usize) -> Result<Fault> {
        let member = self.cluster.member(member)?.client();
        Ok(Fault::Around(Hook::new(move |statement| {
            let member = member.clone();
            let local = statement.text.split(ON_CLUSTER).next().unwrap_or_default().to_owned();
            std::future::ready(Ok(async move { member.sql(&local).await.map(drop) }))
        })))
    }
}
