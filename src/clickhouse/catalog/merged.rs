//! One query to each member for its tables, the row count and the Keeper record.
//!
//! A server refuses such a query as a whole. Its reads are then made one by one, to find out which of them fails.

use super::members::answers;
use super::{MemberCatalog, absent, look};
use crate::clickhouse::authority::{self, Seen};
use crate::clickhouse::nested::{Nested, rows};
use crate::clickhouse::rows::{Attributed, CountRow, LookRow, Read, SlotRow};
use crate::clickhouse::sql::{self, Besides};
use crate::clickhouse::transport::Endpoint;
use clickhouse::Row;
use futures::future::join_all;
use publication_protocol::identity::RETIRED_INFIX;
use publication_protocol::ports::{
    AuthorityRead, MemberAnswer, MembersAnswer, MembersAsk, ReadFailure, Silence,
};
use serde::Deserialize;

const TIMEOUT_EXCEEDED: u32 = 159;
const TOO_MANY_SIMULTANEOUS_QUERIES: u32 = 202;

/// [`sql::member`]
#[derive(Row, Deserialize)]
struct MemberRow {
    server: String,
    looks: Vec<Nested<LookRow>>,
    counts: Vec<Nested<CountRow>>,
    sight: Vec<(String, u8)>,
    slot: Vec<Nested<SlotRow>>,
}

impl Read for MemberRow {
    const OF: &'static str = LookRow::OF;
}

impl Attributed for MemberRow {
    fn server(&self) -> &str {
        &self.server
    }
}

/// Whether the parts of a merged query may do better on their own, or show which of them failed.
pub(super) fn is_worth_splitting(failure: ReadFailure) -> bool {
    match failure {
        ReadFailure::NoAnswer(Silence::Server(code)) => {
            !matches!(code, TIMEOUT_EXCEEDED | TOO_MANY_SIMULTANEOUS_QUERIES)
        }
        failure => !failure.is_silence(),
    }
}

impl MemberCatalog {
    /// Each member at its own endpoint. The record under `key` comes with them if every member read it after its tables, and
    /// all found the same: the last of those reads then followed every read of a table.
    pub(super) async fn each_then_slot(
        &self,
        ask: &MembersAsk,
        key: Option<&str>,
    ) -> (MembersAnswer, Option<AuthorityRead>) {
        let endpoints = self.connection.endpoints();
        let found = join_all(endpoints.iter().map(|endpoint| self.member(endpoint, ask, key))).await;
        let (mut answer, mut read) = (MembersAnswer::default(), AuthorityRead::default());
        for (endpoint, found) in endpoints.iter().zip(found) {
            match found {
                Ok((member, seen)) => {
                    if let Some(seen) = seen {
                        seen.add_to(&mut read, member.server_uuid.clone());
                    }
                    answer.members.push(member);
                }
                Err(failure) => answer.failures.push((endpoint.label().to_owned(), failure)),
            }
        }
        let agreed =
            read.rows.len() == endpoints.len() && read.rows.windows(2).all(|two| two[0].1 == two[1].1);
        (answer, agreed.then_some(read))
    }

    async fn member(
        &self,
        endpoint: &Endpoint,
        ask: &MembersAsk,
        key: Option<&str>,
    ) -> Result<(MemberAnswer, Option<Seen>), ReadFailure> {
        if ask.count_of.is_some() || key.is_some() {
            match self.merged(endpoint, ask, key).await {
                Err(failure) if is_worth_splitting(failure) => {}
                found => return found,
            }
        }
        Ok((self.one(endpoint, ask).await?, None))
    }

    async fn merged(
        &self,
        endpoint: &Endpoint,
        ask: &MembersAsk,
        key: Option<&str>,
    ) -> Result<(MemberAnswer, Option<Seen>), ReadFailure> {
        let control = self.connection.control_database();
        let besides = Besides {
            count: ask.count_of.as_ref().map(|name| sql::count(&ask.database, name)),
            // It costs the server more than an EXISTS, and only in cleanup is some name always absent.
            sight: ask.names.iter().any(|name| name.contains(RETIRED_INFIX)),
            slot: key.map(|key| sql::slot(control, key)),
        };
        let (server, found) =
            self.connection.read::<MemberRow>(endpoint, &sql::member(&look(ask), besides)).await?;
        let [row] = <[_; 1]>::try_from(found).map_err(|_| ReadFailure::Malformed)?;
        let [member] =
            <[_; 1]>::try_from(answers(&self.connection, ask, rows(row.looks), &rows(row.counts))?)
                .map_err(|_| ReadFailure::Malformed)?;
        let slot = rows(row.slot);
        if member.server_uuid != server || slot.iter().any(|part| part.server != row.server) {
            return Err(ReadFailure::WrongServer);
        }
        // K19: the rights were read after the tables. A name that showed proves that they were not missing in between.
        let missing = absent(&member).count();
        let sees_all = matches!(row.sight[..], [(_, 1)]) && missing < member.tables.len();
        if missing > 0 && !sees_all {
            self.surely_absent(endpoint, &ask.database, &member).await?;
            // The record is no longer the last thing that was read.
            return Ok((member, None));
        }
        Ok((member, key.map(|key| authority::decode(slot, key, control)).transpose()?))
    }
}
