//! Faults that need the proxies: to strike at one statement of the operator, or to change what it reads.

use std::time::Duration;

use crate::Environment;
use crate::cluster::Client;
use crate::error::{Context, Error, Result};
use crate::keeper::Keeper;
use crate::poll::{Seen, eventually};
use crate::proxy::{Fault, Hook, Installed, Overlay, Rule, Statement, StatementKind};

const FINISHED_WITHIN: Duration = Duration::from_secs(60);
const UNKNOWN_TABLE: i32 = 60;
/// Where a table is while a statement must not find it.
const ASIDE: &str = "default.moved_aside";

impl Environment {
    /// The operator's next statement of this kind fails on these members: see `failure_on`.
    pub fn fail_next(&self, kind: StatementKind, members: &[usize]) -> Result<Installed> {
        self.rule(Rule::new(self.failure_on(members)?).kind(kind))
    }

    /// These servers really fail the statement. EXCHANGE and RENAME miss a table (code 60), and DROP exceeds
    /// `max_table_size_to_drop` (359). The cause is gone before the operator gets its answer.
    pub fn failure_on(&self, members: &[usize]) -> Result<Fault> {
        let client = |index: &usize| Ok(self.cluster.member(*index)?.client());
        let members: Vec<Client> = members.iter().map(client).collect::<Result<_>>()?;
        let keeper = self.keeper();
        Ok(Fault::Around(Hook::new(move |statement| {
            let (members, keeper) = (members.clone(), keeper.clone());
            async move {
                for member in &members {
                    obstruct(member, &statement, true).await?;
                }
                Ok(async move {
                    for member in &members {
                        finished_on(member, &statement, &keeper).await?;
                        obstruct(member, &statement, false).await?;
                    }
                    Ok(())
                })
            }
        })))
    }

    /// Pauses the member's DDL worker just before the operator's next statement of this kind is queued.
    pub fn pause_before(&self, kind: StatementKind, member: usize) -> Result<Installed> {
        self.rule(Rule::new(self.pause_of(member)?).kind(kind))
    }

    pub(crate) fn pause_of(&self, member: usize) -> Result<Fault> {
        let member = self.cluster.member(member)?.client();
        Ok(Fault::Around(Hook::new(move |_| {
            let member = member.clone();
            async move { member.ddl_pause().await.map(|()| std::future::ready(Ok(()))) }
        })))
    }

    /// Every read through a proxy sees this overlay, instead of the one before.
    pub fn overlay(&self, overlay: &Overlay) {
        self.proxies.iter().for_each(|proxy| proxy.overlay(Some(overlay.clone())));
    }

    /// The same for the rows of one member.
    pub async fn overlay_on(&self, member: usize, overlay: Overlay) -> Result<()> {
        let server = self.cluster.sql(member, "SELECT serverUUID()").await?;
        self.overlay(&overlay.on(server.trim()));
        Ok(())
    }

    pub fn clear_overlay(&self) {
        self.proxies.iter().for_each(|proxy| proxy.overlay(None));
    }
}

/// Creates (`on`) or removes the cause of the statement's failure.
async fn obstruct(member: &Client, statement: &Statement, on: bool) -> Result<()> {
    let before_table = match statement.kind {
        StatementKind::Drop if on => {
            return member.configure("<max_table_size_to_drop>1</max_table_size_to_drop>").await;
        }
        StatementKind::Drop => return member.configure("").await,
        StatementKind::Exchange => "AND",
        StatementKind::Rename => "TABLE",
        other => return Err(Error::other("a failure on a member", format!("none is known for {other:?}"))),
    };
    let mut words = statement.text.split_whitespace().skip_while(|word| *word != before_table);
    let table = words.nth(1).context(format!("a table in {}", statement.text))?;
    let (from, to) = if on { (table, ASIDE) } else { (ASIDE, table) };
    match member.sql(&format!("RENAME TABLE {from} TO {to}")).await {
        // A member without the table fails by itself.
        Ok(_) | Err(Error::Sql { code: Some(UNKNOWN_TABLE), .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

async fn finished_on(member: &Client, statement: &Statement, keeper: &Keeper) -> Result<()> {
    let (token, host) = (statement.params.get("log_comment").map(String::as_str), member.spec.ddl_host_id());
    eventually(FINISHED_WITHIN, &format!("{host} has finished {}", statement.text), || async {
        let entries = keeper.ddl_entries().await?;
        let entry = entries.iter().rfind(|entry| entry.log_comment() == token);
        Ok(Seen::when(entry.is_some_and(|entry| entry.finished.contains_key(&host)), format!("{entry:?}")))
    })
    .await
}
