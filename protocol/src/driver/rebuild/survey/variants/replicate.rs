//! Reads which shard each plain copy belongs to, what the copies share, and what refuses their union (Y-21).

use crate::admission::inventory;
use crate::driver::examination::admission_ask;
use crate::driver::ports::Catalog;
use crate::driver::rebuild::copier::copies;
use crate::driver::rebuild::failure::refused;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Queries, ReadPorts, Rows, Tables};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::survey::scene::Scene;
use crate::driver::rebuild::view::View;
use crate::observation::rebuild::{SnapshotRequest, TableSnapshot};
use crate::rebuild::method::Method;
use crate::rebuild::method::copies::Copies;
use crate::rebuild::method::input::Input;
use crate::rebuild::space::storage::Storage;
use crate::rebuild::table::side::Family;
use crate::rebuild::variants::replicate::definition::{self, check_candidate};
use crate::rebuild::variants::replicate::obstacles::{
    check_database, check_keeper_paths, check_not_refreshable, check_not_replaced,
};
use crate::rebuild::variants::replicate::readers::{Surroundings, logged_warning, tables_around};
use crate::rebuild::variants::replicate::shared::{self, Overlap, Probe, Sameness};
use crate::record::rebuild::Rebuild;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

/// A sample holds for this many times as long as it took, so that sampling is a small part of the work on any table.
const VALID_TIMES: u64 = 20;
const LOGGED_MS: u64 = 3_600_000;

/// Makes the method a union if a shard has several plain copies, and says whether it has. Otherwise only the engine changes.
pub(super) async fn extend(
    scene: &Scene<'_, impl Tables>,
    storage: &mut BTreeMap<ServerUuid, Storage>,
    method: &mut Method,
) -> Result<bool, Finding> {
    check_not_replaced(&method.mapping.old.name, &scene.activity)?;
    let pairs = Vec::from_iter(scene.pairs()?.into_iter().map(|it| (it.server, it.tables)));
    let copies = copies(scene.port, &scene.request.names, &scene.snapshot).await?;
    check_candidate(&pairs, &copies)?;
    let are_plain = pairs.iter().all(|(_, tables)| tables.old.keeper_path.is_none());
    if !are_plain || copies.by_shard().all(|shard| shard.len() == 1) {
        return Ok(false);
    }
    copies.add_up(storage);
    copies.extend(method, &scene.snapshot, scene.request.accepted.contains(&Risk::Deduplication));
    Ok(true)
}

/// What one survey of a union leaves to the next.
#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild::survey) struct CopyChecks {
    /// It has the servers whose shard had rows on several copies when the sample was taken.
    overlaps: BTreeMap<ServerUuid, Overlap>,
    valid_until_ms: u64,
    /// The parts of each copy at that time. While they stay, the sample holds for any time.
    sampled: Vec<Digest>,
    /// The parts of each copy when their keys and versions were found to be equal.
    equal: Vec<Digest>,
}

impl CopyChecks {
    /// Fails if the union would give wrong rows or wrong results. It gives the view the rows of each copy in any case, and `method`
    /// the scan for the shared rows that the sample has missed.
    pub(in crate::driver::rebuild::survey) async fn check(
        &mut self,
        scene: &Scene<'_, impl ReadPorts>,
        method: &mut Method,
        view: &mut View,
    ) -> Result<(), Finding> {
        let copies = match &method.input {
            Input::Copies(copies) => &copies.clone(),
            Input::Target | Input::Kept(_) | Input::View(_) => return Ok(()),
        };
        let probe = Probe::of(method, copies, &scene.snapshot);
        let mut checked =
            shared::check_order(method, copies).and(check_surroundings(scene, method, copies).await);
        if checked.is_ok() {
            checked = self.sample(scene, method, copies, &probe).await;
        }
        let lines = scene.pairs()?.into_iter().map(|it| {
            shared::line(&it.server.label, it.tables.old.parts.rows(), self.overlaps.get(&it.server.uuid))
        });
        view.copies = lines.collect();
        checked?;
        if !view.record.as_ref().is_some_and(Rebuild::has_begun) {
            view.warnings.extend(check_logged_readers(scene).await?);
        }
        if self.overlaps.is_empty() {
            return Ok(());
        }
        view.warnings.extend(shared::left_out_warning(method, &probe));
        let accepts_repeats = scene.request.accepted.contains(&Risk::RepeatedRows);
        if method.mapping.old.family == Family::Replacing {
            view.warnings.push(shared::DELETED_ROWS.to_owned());
        }
        if !accepts_repeats {
            // Rows that replace each other merge without harm, and equal copies can bring none back.
            if matches!(probe.sameness, Sameness::Key(_)) && self.are_equal(scene, method, copies).await? {
                return Ok(());
            }
            view.warnings.extend(probe.add_scan(method).map(str::to_owned));
        }
        shared::check_overlaps(method, copies, &probe, &self.overlaps, accepts_repeats)
    }

    /// Compares all keys and versions of the copies, unless the sample has shown a difference.
    async fn are_equal(
        &mut self,
        scene: &Scene<'_, impl Rows>,
        method: &Method,
        copies: &Copies,
    ) -> Result<bool, Finding> {
        if self.overlaps.values().any(|overlap| overlap.shared < overlap.sampled) {
            return Ok(false);
        }
        let (pairs, parts) = (scene.pairs()?, parts_of_each(scene)?);
        if let Some(Pair { server, .. }) = pairs.first().filter(|_| parts != self.equal) {
            let sums = Reader { port: scene.port, method, server }.ask().newest_rows(copies).await;
            let sums = sums.map_err(|error| refused("a query over all replicas", &server.label, error))?;
            if !shared::are_equal(copies, &sums) {
                return Ok(false);
            }
        }
        self.equal = parts;
        Ok(true)
    }

    async fn sample(
        &mut self,
        scene: &Scene<'_, impl Rows>,
        method: &Method,
        copies: &Copies,
        probe: &Probe,
    ) -> Result<(), Finding> {
        let (port, rivals) = (scene.port, copies.rivals());
        let begun_ms = port.now().boot_ms;
        let parts = parts_of_each(scene)?;
        let holds = begun_ms < self.valid_until_ms || parts == self.sampled;
        if holds && self.overlaps.keys().eq(rivals.iter().copied()) {
            return Ok(());
        }
        self.overlaps.clear();
        let Some(server) = scene.snapshot.servers.iter().find(|it| rivals.contains(&it.uuid)) else {
            return Ok(());
        };
        let answer = Reader { port, method, server }.ask().overlaps(probe).await;
        let answer = answer.map_err(|error| refused("a query over all replicas", &server.label, error))?;
        for rival in rivals {
            self.overlaps
                .insert(rival.clone(), answer.get(&method.shard_of(rival)).copied().unwrap_or_default());
        }
        self.sampled = parts;
        self.valid_until_ms = begun_ms + VALID_TIMES * (port.now().boot_ms - begun_ms);
        Ok(())
    }
}

fn parts_of_each(scene: &Scene<'_, impl Rows>) -> Result<Vec<Digest>, Finding> {
    Ok(scene.pairs()?.iter().map(|pair| pair.tables.old.parts.digest(None)).collect())
}

/// Fails if logged queries have added up the rows of all copies. Gives a warning instead if `MixedReads` is accepted.
async fn check_logged_readers(scene: &Scene<'_, impl ReadPorts>) -> Result<Option<String>, Finding> {
    let since_ms = scene.snapshot.taken_ms().saturating_sub(LOGGED_MS);
    let users = scene.port.readers_of_all_replicas(&scene.request.names, since_ms).await?;
    match logged_warning(&users) {
        Some(warning) if !scene.request.accepted.contains(&Risk::MixedReads) => {
            let message = format!(
                "dependents: {warning}; plan to change those queries at the switch, and add MixedReads to spec.accept"
            );
            Err(Rule::Y21.blocks(ErrorCode::DependentsPresent, message).unless_accepted(Risk::MixedReads))
        }
        warning => Ok(warning),
    }
}

async fn check_surroundings(
    scene: &Scene<'_, impl Tables>,
    method: &Method,
    copies: &Copies,
) -> Result<(), Finding> {
    let (port, names, target) = (scene.port, &scene.request.names, &method.mapping.old.name);
    let others = tables_around(target, &scene.inlets, &scene.activity);
    let surroundings = Surroundings {
        target,
        copies,
        inlets: &scene.inlets,
        snapshot: &port.snapshot(&SnapshotRequest::without_parts(names, others)).await.whole()?,
        configurations: &port.configurations().await?,
    };
    surroundings.objection().map_or(Ok(()), Err)
}

/// Fails unless every server has the same plain table, or each shard has it replicated already (Y-21).
pub(in crate::driver::rebuild) async fn check_copies(
    port: &impl Tables,
    names: &Names,
    snapshot: &TableSnapshot,
) -> Result<(), Finding> {
    let target = SnapshotRequest::of(names).target;
    let tables = snapshot.among(std::slice::from_ref(&target));
    tables.iter().try_for_each(|(_, it)| check_not_refreshable(it))?;
    // `check_request` says which table to name instead of a view or a Distributed table.
    if tables.iter().any(|(_, it)| it.name_instead().is_some()) {
        return Ok(());
    }
    let answer = port.catalog().replicas(&admission_ask(names)).await;
    let replicas = inventory(&names.cluster, true, &answer)?;
    check_database(&names.database, &replicas, &answer)?;
    check_keeper_paths(&tables, &Copies::of(&replicas, |_| 0))?;
    definition::check_copies(&target, snapshot)
}
