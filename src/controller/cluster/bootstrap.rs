//! B-5, B-6: what is done about the facade, and that it is bound to one cluster.

use super::Context;
use super::creation::{Creation, not_once, unfinished};
use super::loss::Loss;
use super::reconcile::{Examined, project};
use crate::api::PublicationCluster;
use crate::clickhouse::catalog::probe::ServerProbe;
use crate::clickhouse::{Authority, Connection, MemberCatalog};
use crate::cluster_access::examination::facade_facts;
use crate::environment::System;
use crate::kubernetes::writes::{Version, apply_status_over};
use crate::telemetry::metered::{Cas, Metered};
use publication_protocol::admission::read_failure;
use publication_protocol::authority::{Mutation, MutationOutcome};
use publication_protocol::code::ErrorCode;
use publication_protocol::facade::{
    BINDING_KEY, FACADE_TABLE, FacadeBinding, FacadeDecision, FacadeMemory, decide, is_of_root, unbound,
};
use publication_protocol::finding::Finding;
use publication_protocol::identity::{RootId, ServerUuid};
use publication_protocol::inventory::{Inventory, Member};
use publication_protocol::ports::{AuthorityRead, ControlTable, Environment, ReadFailure};
use publication_protocol::record::VersionedRow;
use publication_protocol::remedies::FACADE_KEPT;
use std::sync::Arc;

/// Makes sure that the facade exists, the same on every member; gives its root.
pub(crate) async fn facade(
    ctx: &Context,
    cluster: (&PublicationCluster, &Version),
    connection: &Arc<Connection>,
    inventory: &Inventory,
    servers: &[ServerProbe],
    memory: FacadeMemory,
    examined: &mut Examined,
) -> Result<RootId, Finding> {
    let database = connection.control_database();
    let decision = decide(database, &facade_facts(database, servers), memory);
    if !matches!(decision, FacadeDecision::Ready(_) | FacadeDecision::Blocked(_)) {
        surely_absent(connection, inventory, servers).await?;
    }
    match decision {
        FacadeDecision::Ready(root) => Ok(root),
        FacadeDecision::Blocked(finding) => Err(finding),
        FacadeDecision::Create(root) => {
            if servers.iter().any(|server| !server.facades.is_empty()) {
                may_fill(connection, inventory, root).await?;
            }
            let lives = &examined.lives;
            Creation { ctx, cluster: cluster.0, connection, inventory, lives, root }.create().await
        }
        FacadeDecision::Lost => {
            let loss = Loss { ctx, cluster: cluster.0, connection, inventory };
            // Whatever stands against it, the facade is not ready.
            loss.accept_gone(memory.root).await.map_err(|finding| Finding { rule: "B-6", ..finding })?;
            draw(ctx, cluster, connection, inventory, examined).await
        }
        FacadeDecision::Draw => draw(ctx, cluster, connection, inventory, examined).await,
    }
}

/// K19: a catalog hides what the user may not see, and shows a table of another engine to nobody who asks for facades. A
/// root is drawn, or given up, only where there is no table of that name for sure.
async fn surely_absent(
    connection: &Arc<Connection>,
    inventory: &Inventory,
    servers: &[ServerProbe],
) -> Result<(), Finding> {
    let catalog = MemberCatalog::new(Arc::clone(connection));
    let found = catalog.borne(connection.control_database(), &[FACADE_TABLE], &[]).await;
    let found = found.map_err(|(endpoint, failure)| read_failure(&endpoint, failure))?;
    let shows =
        |server: &ServerUuid| servers.iter().any(|s| s.server_uuid == *server && !s.facades.is_empty());
    match found.iter().find(|(server, tables)| !tables.is_empty() && !shows(server)) {
        Some((server, _)) => {
            let member = inventory.by_uuid(server).map(Member::name).unwrap_or_default();
            let message = format!("{member}: {FACADE_TABLE} is no KeeperMap table; rename it");
            Err(Finding::block(ErrorCode::CapabilityMissing, "B-5", message).remedied(FACADE_KEPT))
        }
        None => Ok(()),
    }
}

async fn draw(
    ctx: &Context,
    cluster: (&PublicationCluster, &Version),
    connection: &Arc<Connection>,
    inventory: &Inventory,
    examined: &mut Examined,
) -> Result<RootId, Finding> {
    let root = RootId::draw(&System.random());
    examined.root = Some(root);
    examined.drawn = true;
    record_root(ctx, cluster, examined).await?;
    let lives = &examined.lives;
    Creation { ctx, cluster: cluster.0, connection, inventory, lives, root }.create().await
}

/// B-6: the root is in the status before the first CREATE, so that a repetition uses the same one.
async fn record_root(
    ctx: &Context,
    (cluster, version): (&PublicationCluster, &Version),
    examined: &Examined,
) -> Result<(), Finding> {
    let finding = Finding::wait(ErrorCode::AuthorityUnavailable, "B-6", "the facade is being created");
    let status = project(cluster, examined, Some(&finding));
    apply_status_over(&ctx.shared.client, cluster, &status, version).await.map_err(|_| {
        Finding::wait(
            ErrorCode::AuthorityUnavailable,
            "B-6",
            "the new root could not be written to the status",
        )
    })
}

/// B-5, B-6: whose a facade is that only some members have is asked before anything is created over it.
async fn may_fill(connection: &Arc<Connection>, inventory: &Inventory, root: RootId) -> Result<(), Finding> {
    let read = Authority::new(Arc::clone(connection)).read_all(BINDING_KEY).await;
    if let Some((endpoint, failure)) = read.failures.iter().find(|(_, f)| *f != ReadFailure::NoTable) {
        return Err(read_failure(endpoint, *failure));
    }
    same_facade(root, &read)?;
    FacadeBinding::of(inventory).admits_filling(newest(&read).map(|found| &found.row))
}

/// As a matter of the facade's own, so that `FacadeReady` tells it.
fn same_facade(root: RootId, read: &AuthorityRead) -> Result<(), Finding> {
    is_of_root(root, read).map_err(|finding| Finding { rule: "B-6", ..finding })
}

fn newest(read: &AuthorityRead) -> Option<&VersionedRow> {
    read.rows.iter().filter_map(|(_, row)| row.as_ref()).max_by_key(|row| row.version)
}

/// C-13: a table of the same definition may lie elsewhere in Keeper, by another prefix in one member's configuration.
fn one_row(read: &AuthorityRead, inventory: &Inventory) -> Result<(), Finding> {
    let alike = |row: &Option<VersionedRow>| read.rows.iter().filter(|(_, other)| other == row).count();
    let fewest = read.rows.iter().min_by_key(|(_, row)| (alike(row), row.as_ref().map(|row| row.version)));
    let Some((server, _)) = fewest.filter(|(_, row)| alike(row) < read.rows.len()) else { return Ok(()) };
    let member = inventory.by_uuid(server).map(Member::name).unwrap_or_default();
    let message = format!(
        "{member} does not read the facade's binding row as the others do; if it stays so, its keeper_map_path_prefix, or its Keeper, is another"
    );
    Err(Finding::wait(ErrorCode::AuthorityUnavailable, "B-5", message))
}

/// B-5 (m): one reserved row binds the facade to one cluster name and its servers. `may_write`: a row that is missing
/// from a facade that was in use is a lost authority, not a new facade (B-6).
pub(crate) async fn binding(
    ctx: &Context,
    connection: &Arc<Connection>,
    inventory: &Inventory,
    root: RootId,
    may_write: bool,
) -> Result<(), Finding> {
    let authority = Metered::new(Authority::new(Arc::clone(connection)), &ctx.shared.metrics);
    let binding = FacadeBinding::of(inventory);
    let read = authority.read_all(BINDING_KEY).await;
    if let Some((endpoint, failure)) = read.failures.first() {
        return Err(read_failure(endpoint, *failure));
    }
    // The probe saw the facade a moment ago; the row is read from whatever is there now.
    same_facade(root, &read)?;
    one_row(&read, inventory)?;
    if let Some(found) = newest(&read) {
        return binding.matches(&found.row);
    }
    if !may_write {
        return Err(unbound());
    }
    let Some((server, _)) = read.rows.first() else { return Err(unfinished("no member answered")) };
    let bound = bind(&authority, server, &binding).await;
    authority.judge(|_| if bound.is_ok() { Cas::Verified } else { Cas::Unknown });
    if bound.as_ref().is_err_and(|finding| finding.code == ErrorCode::InternalInvariant) {
        ctx.shared.halt();
    }
    bound?;
    // Written and proved through one member: the others must see it.
    let read = authority.read_all(BINDING_KEY).await;
    match read.failures.first() {
        Some((endpoint, failure)) => Err(read_failure(endpoint, *failure)),
        None => one_row(&read, inventory),
    }
}

/// C-2 for the binding row: one strict INSERT and its exact read.
async fn bind<C: ControlTable>(
    control: &C,
    server: &ServerUuid,
    binding: &FacadeBinding,
) -> Result<(), Finding> {
    let answer = control.mutate(server, &Mutation::Insert(binding.encode())).await;
    if answer.transport_calls != 1 {
        return Err(not_once());
    }
    if answer.outcome != MutationOutcome::Acknowledged {
        // A race or a lost answer: the row tells, at the next pass.
        return Err(unfinished("its binding row is not proved yet"));
    }
    match control.read_exact(server, BINDING_KEY).await {
        Some((at, Some(found))) if at == *server => binding.matches(&found.row),
        _ => Err(unfinished("its binding row is not proved yet")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build;
    use publication_protocol::authority::MutationAnswer;

    /// A facade that keeps the row, with a transport that calls so many times.
    struct Calls(u32);

    impl ControlTable for Calls {
        async fn read_all(&self, _: &str) -> AuthorityRead {
            AuthorityRead::default()
        }

        async fn read_exact(
            &self,
            server: &ServerUuid,
            _: &str,
        ) -> Option<(ServerUuid, Option<VersionedRow>)> {
            let row = FacadeBinding::of(&build::inventory(2)).encode();
            Some((server.clone(), Some(VersionedRow { row, version: 0 })))
        }

        async fn mutate(&self, _: &ServerUuid, _: &Mutation) -> MutationAnswer {
            MutationAnswer { outcome: MutationOutcome::Acknowledged, transport_calls: self.0 }
        }
    }

    /// The catalogs say that the facade is the same everywhere, and its rows are not.
    // proves: B-5, C-13
    #[test]
    fn a_member_with_another_prefix_is_named() {
        let inventory = build::inventory(2);
        let row = Some(VersionedRow { row: FacadeBinding::of(&inventory).encode(), version: 0 });
        let read = |second: Option<VersionedRow>| AuthorityRead {
            rows: vec![(build::server(1), row.clone()), (build::server(2), second)],
            ..AuthorityRead::default()
        };
        assert_eq!(one_row(&read(row.clone()), &inventory), Ok(()));
        let finding = one_row(&read(None), &inventory).unwrap_err();
        assert!(finding.message.starts_with("h2:9000 (replica 2) does not read"), "{finding:?}");
        // Of three, the one that has it alone.
        let three = build::inventory(3);
        let rows = vec![(build::server(1), row), (build::server(2), None), (build::server(3), None)];
        let finding = one_row(&AuthorityRead { rows, ..AuthorityRead::default() }, &three).unwrap_err();
        assert!(finding.message.starts_with("h1:9000 (replica 1) does not read"), "{finding:?}");
    }

    /// The binding row is a write like any other: it halts the operator, and is no race to be looked at again.
    // proves: C-4
    #[tokio::test]
    async fn a_binding_row_that_was_sent_twice_is_a_failed_correctness_check() {
        let binding = FacadeBinding::of(&build::inventory(2));
        for (calls, wanted) in
            [(1, None), (0, Some(ErrorCode::InternalInvariant)), (2, Some(ErrorCode::InternalInvariant))]
        {
            let bound = bind(&Calls(calls), &build::server(1), &binding).await;
            assert_eq!(bound.err().map(|finding| finding.code), wanted, "{calls} calls");
        }
    }
}
