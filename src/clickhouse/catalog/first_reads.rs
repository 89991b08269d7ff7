//! Makes the reads with which admission and the last check begin, in as few requests as their order allows.

use super::creations::OfMember;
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
use publication_protocol::driver::ports::{Beside, Catalog, FirstReads};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::members::{MemberAnswer, MembersAnswer, MembersAsk};
use std::time::{Duration, Instant};

/// A count can take seconds, in which a write to the target would go unnoticed. The last writes are then read again.
const LAST_WRITES_VALID: Duration = Duration::from_millis(500);

impl MemberCatalog {
    /// Reads the running writes, then the tables, and then their rows together with their last writes.
    pub(super) async fn in_order(&self, ask: &MembersAsk, beside: &Beside) -> FirstReads {
        let mut found =
            FirstReads { activity: self.activity_if_wanted(beside).await, ..FirstReads::default() };
        if !beside.creations {
            found.members = self.members(ask).await;
            return found;
        }
        let (each, failures) = self.connection.at_each(|endpoint| self.with_last_writes(endpoint, ask)).await;
        let (members, written): (Vec<_>, Vec<_>) = each.into_iter().unzip();
        let is_recent =
            |(_, asked): &(_, Instant)| failures.is_empty() && asked.elapsed() < LAST_WRITES_VALID;
        let written = written.into_iter().map(|it| it.filter(is_recent).map(|(tables, _)| tables));
        found.creations = written.collect::<Option<_>>().map(|tables| creations::of_all(tables, Vec::new()));
        found.members = MembersAnswer { members, failures };
        found
    }

    /// Also gives the time at which the last writes were asked for. If they cannot be read, a read of their own will say why.
    async fn with_last_writes(
        &self,
        endpoint: &Endpoint,
        ask: &MembersAsk,
    ) -> Result<(MemberAnswer, Option<(OfMember, Instant)>), ReadFailure> {
        let reads = sql::creations::reads(&ask.database, &members::names(ask));
        let (of_tables, of_writes) = reads.split_at(2);
        let (look, tables) = join!(
            members::look(&self.connection, endpoint, ask, Depth::Whole),
            Stack::read(&self.connection, endpoint, of_tables),
        );
        let (look, asked) = (look?.1, Instant::now());
        let (counts, writes) = join!(
            self.count_in_stack(endpoint, ask, false),
            Stack::read(&self.connection, endpoint, of_writes)
        );
        let written = tables.and_then(|tables| creations::of_member(tables.then(writes?)));
        Ok((self.member(endpoint, ask, look, &counts?).await?, written.ok().map(|it| (it, asked))))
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
        FirstReads {
            activity,
            members: MembersAnswer { members, failures },
            creations,
            preflight: Some(preflight),
        }
    }

    async fn counted_at_once(
        &self,
        endpoint: &Endpoint,
        ask: &MembersAsk,
        beside: &Beside,
    ) -> Result<MemberAnswer, ReadFailure> {
        let (look, counts) = join!(
            members::look(&self.connection, endpoint, ask, Depth::Whole),
            self.count_in_stack(endpoint, ask, beside.stored_rows),
        );
        self.member(endpoint, ask, look?.1, &counts?).await
    }

    async fn count_in_stack(
        &self,
        endpoint: &Endpoint,
        ask: &MembersAsk,
        stored_rows: bool,
    ) -> Result<Vec<CountRow>, ReadFailure> {
        let name = ask.count_of.as_deref().unwrap_or_default();
        if stored_rows {
            let reads = [sql::stored_rows(&ask.database, &members::names(ask))];
            let of_each =
                Stack::read(&self.connection, endpoint, &reads).await?.rows::<(CountRow, (String,))>()?;
            return Ok(of_each
                .into_iter()
                .filter(|(_, (table,))| table == name)
                .map(|(count, _)| count)
                .collect());
        }
        match Stack::read(&self.connection, endpoint, &[sql::count(&ask.database, name)]).await {
            // The look says which table is missing.
            Err(ReadFailure::NoTable) => Ok(Vec::new()),
            counted => counted?.rows(),
        }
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
