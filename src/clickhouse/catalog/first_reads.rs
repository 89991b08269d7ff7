//! Makes the reads with which admission and the last check begin, in as few requests as their order allows.

use super::members::{self, Depth};
use super::{MemberCatalog, activity, creations};
use crate::clickhouse::rows::CountRow;
use crate::clickhouse::sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use futures::future::OptionFuture;
use futures::join;
use publication_protocol::admission::activity::ActivityAnswer;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::preflight::PreflightAsk;
use publication_protocol::driver::examination::{Beside, FirstReads};
use publication_protocol::driver::ports::Catalog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::members::{MemberAnswer, MembersAnswer, MembersAsk};
use std::time::{Duration, Instant};

/// A count can take seconds, in which a write to the target would go unnoticed. Older last writes are therefore read again.
const LAST_WRITES_VALID: Duration = Duration::from_millis(250);

impl MemberCatalog {
    /// Reads the running writes, then the tables, and then their rows.
    pub(super) async fn in_order(&self, ask: &MembersAsk, beside: &Beside) -> FirstReads {
        let mut found = FirstReads::default();
        found.activity = self.activity_if_wanted(beside).await;
        let creations = async { (self.creations_if_wanted(ask, beside).await, Instant::now()) };
        let (members, (creations, read_at)) = join!(self.members(ask), creations);
        found.members = members;
        found.creations = creations.filter(|_| read_at.elapsed() < LAST_WRITES_VALID);
        found
    }

    /// Reads all of that and the preflight, with one request for each server.
    pub(super) async fn all_at_once(
        &self,
        ask: &MembersAsk,
        beside: &Beside,
        preflight: &PreflightAsk,
    ) -> FirstReads {
        let (activity, (members, failures), creations, preflight) = join!(
            self.activity_if_wanted(beside),
            self.connection.at_each(|endpoint| self.counted_at_once(endpoint, ask, beside)),
            self.creations_if_wanted(ask, beside),
            self.read_preflight(preflight),
        );
        let mut found = FirstReads::default();
        found.activity = activity;
        found.members = MembersAnswer { members, failures };
        found.creations = creations;
        found.preflight = Some(preflight);
        found
    }

    async fn counted_at_once(
        &self,
        endpoint: &Endpoint,
        ask: &MembersAsk,
        beside: &Beside,
    ) -> Result<MemberAnswer, ReadFailure> {
        let name = ask.count_of.as_deref().unwrap_or_default();
        let count = match beside.stored_rows {
            true => [sql::stored_rows(&ask.database, &members::names(ask))],
            false => [sql::count(&ask.database, name)],
        };
        let (look, counted) = join!(
            members::look(&self.connection, endpoint, ask, Depth::Whole),
            Stack::read(&self.connection, endpoint, &count),
        );
        let counts: Vec<CountRow> = match counted {
            // The look says which table is missing.
            Err(ReadFailure::NoTable) => Vec::new(),
            counted if beside.stored_rows => {
                let of_each = counted?.rows::<(CountRow, (String,))>()?.into_iter();
                of_each.filter(|(_, (table,))| table == name).map(|(count, _)| count).collect()
            }
            counted => counted?.rows()?,
        };
        self.member(endpoint, ask, look?.1, &counts).await
    }

    async fn activity_if_wanted(&self, beside: &Beside) -> Option<ActivityAnswer> {
        OptionFuture::from(beside.activity.then(|| activity::read(&self.connection))).await
    }

    async fn creations_if_wanted(&self, ask: &MembersAsk, beside: &Beside) -> Option<Creations> {
        let names = members::names(ask);
        let read = beside.creations.then(|| creations::read(&self.connection, &ask.database, &names));
        OptionFuture::from(read).await
    }
}
