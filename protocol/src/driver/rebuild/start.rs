//! The way of a rebuild to a record that has both of its tables.

use super::journal::Journal;
use super::pair::Pair;
use super::port::{ReadPorts, RebuildPorts, Statements};
use super::request::Request;
use super::run::Run;
use super::stop::{Step, Stop};
use super::survey::{Survey, Surveyor, first_survey, survey_conversion};
use super::view::View;
use super::{conversion, creation};
use crate::observation::rebuild::{Both, Table};
use crate::record::rebuild::{
    Attempts, Creation, Ending, Flow, Group, Proved, Rebuild, Setbacks, Stage, Unscanned,
};
use crate::record::{Owner, Record};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::target_key;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// What a rebuild would refuse, without its record or its publication. It changes nothing.
pub async fn plan(port: &impl ReadPorts, request: &Request, view: &mut View) -> Result<(), Finding> {
    if prepare_conversion(port, request, &mut Surveyor::default(), view).await?.is_some() {
        let warning = "only the new table of the view was checked; the rest of the work is checked when the view has it";
        view.warnings.extend((!request.only_converts()).then(|| warning.to_owned()));
        return Ok(());
    }
    let Some(redesign) = &request.definition else {
        return first_survey(port, request, &mut Surveyor::default(), view).await.map(drop);
    };
    creation::prepare(port, request, redesign).await?;
    let warning = "the definition was only parsed, because all else needs the new table; apply the object with suspend: true to see all";
    view.warnings.push(warning.to_owned());
    Ok(())
}

/// Makes the first record, unless something refuses the rebuild.
pub(super) async fn first_record<P: RebuildPorts>(
    port: &P,
    request: &Request,
    journal: &Journal<'_, P>,
    surveyor: &mut Surveyor,
    view: &mut View,
) -> Result<Rebuild, Finding> {
    check_target(request, journal).await?;
    if let Some(record) = prepare_conversion(port, request, surveyor, view).await? {
        return Ok(record);
    }
    match &request.definition {
        Some(redesign) => {
            let creation = creation::prepare(port, request, redesign).await?;
            Ok(Rebuild { creation: Some(creation), ..without_tables(request) })
        }
        None => with_tables(request, &first_survey(port, request, surveyor, view).await?),
    }
}

/// Makes the first record for a view without `TO`, unless that has its table already (Y-23).
async fn prepare_conversion(
    port: &impl ReadPorts,
    request: &Request,
    surveyor: &mut Surveyor,
    view: &mut View,
) -> Result<Option<Rebuild>, Finding> {
    let Some(name) = &request.inner_view else { return Ok(None) };
    let Some(Survey { snapshot, .. }) = survey_conversion(port, request, name, surveyor, view).await? else {
        return Ok(None);
    };
    Ok(Some(Rebuild {
        conversion: Some(conversion::prepare(port, &request.names, name, &snapshot).await?),
        started_seconds: snapshot.taken_ms() / 1_000,
        ..without_tables(request)
    }))
}

/// The view has its table. This gives the record the rest of the work, or else its ending.
pub(super) async fn after_the_conversion(
    run: &mut Run<'_, impl RebuildPorts>,
    surveyor: &mut Surveyor,
) -> Step<()> {
    if run.request.only_converts() || !run.record.lost_inserts.is_empty() {
        run.record.ending = Some(Ending::Unchanged);
        return Ok(());
    }
    let next = first_record(run.port, run.request, &run.journal, surveyor, run.view).await?;
    run.record.continue_as(next);
    Ok(())
}

/// Creates the candidate, and then gives the record its tables, or else its ending (Y-16).
pub(super) async fn with_own_candidate(
    run: &mut Run<'_, impl RebuildPorts>,
    creation: &Creation,
    surveyor: &mut Surveyor,
) -> Step<()> {
    check_target(run.request, &run.journal).await?;
    if !creation::create(run, creation).await? {
        run.record.ending = Some(Ending::Unchanged);
        return Ok(());
    }
    let survey = first_survey(run.port, run.request, surveyor, run.view).await.map_err(|why| {
        // Only another definition can help, and its object could not start while this one has the record.
        let is_final = matches!(why.code, ErrorCode::CandidateInvalid | ErrorCode::SpecInvalid)
            && [Rule::Y1, Rule::Y5, Rule::Y18, Rule::Y21, Rule::Y22]
                .into_iter()
                .any(|rule| why.is_about(rule));
        if is_final { Stop::Fail(why) } else { Stop::Wait(why) }
    })?;
    creation::check_unaltered(creation, &Pair::all(&run.request.names, &survey.snapshot)?)?;
    run.record.continue_as(with_tables(run.request, &survey)?);
    Ok(())
}

/// Reads the record that the target's publications have left.
async fn check_target(request: &Request, journal: &Journal<'_, impl Statements>) -> Result<(), Finding> {
    let names = &request.names;
    let key = target_key(request.root, &names.cluster, &names.database, &names.target);
    let Some(found) = journal.read(&key.to_string()).await? else { return Ok(()) };
    let Ok(record) = Record::decode(&found.row) else { return Ok(()) };
    if record.extension.placement.is_some() || record.extension.transition.is_some() {
        let message = "target: it has a TablePlacement, and a rebuild needs the table on every replica";
        return Err(Rule::Y1.blocks(ErrorCode::UnsupportedTopology, message));
    }
    if !record.phase.is_final() {
        let Owner { namespace, name, .. } = &record.payload.owner;
        let message = format!("waiting for {namespace}/{name}, which is changing the target");
        return Err(Rule::C8.waits(ErrorCode::AuthorityConflict, message));
    }
    let was_used = record.recent_with_self(found.version).iter().any(|it| it.candidate == names.candidate);
    if was_used && request.definition.is_some() {
        let message = "candidate: this rebuild has run before, and a later one has taken its record; its publication says how it ended";
        return Err(Rule::Y16.blocks(ErrorCode::CandidateInvalid, message));
    }
    Ok(())
}

fn with_tables(request: &Request, survey: &Survey) -> Result<Rebuild, Finding> {
    let pairs = Pair::all(&request.names, &survey.snapshot)?;
    let group =
        |pair: &Pair<'_>| Group { tables: pair.group(), proved: Some(Proved::default()), ..Group::default() };
    Ok(Rebuild {
        definitions: pairs[0].tables.map(Table::definition),
        unequal_options: pairs.iter().flat_map(|it| it.tables.old.unequal_options(it.tables.new)).collect(),
        uuids: Both {
            old: pairs.iter().map(|pair| pair.tables.old.uuid.clone()).collect(),
            new: pairs.iter().map(|pair| pair.tables.new.uuid.clone()).collect(),
        },
        counted: survey.method.keeps_row_counts() && !survey.flow.destination.crosses_shards(),
        groups: Pair::first_of_groups(&pairs).iter().map(group).collect(),
        started_seconds: survey.snapshot.taken_ms() / 1_000,
        compared_ms: Some(survey.snapshot.taken_ms()),
        flow: survey.flow.clone(),
        ..without_tables(request)
    })
}

fn without_tables(request: &Request) -> Rebuild {
    Rebuild {
        owner: request.owner.clone(),
        names: request.names.clone(),
        publication: request.publication.clone(),
        stage: Stage::Pending,
        creation: None,
        conversion: None,
        former_queries: Vec::new(),
        owns_candidate: request.definition.is_some(),
        definitions: Both::default().map(Digest::of_bytes),
        unequal_options: BTreeSet::new(),
        designs: BTreeSet::new(),
        uuids: Both::default(),
        counted: false,
        groups: Vec::new(),
        corrections: 0,
        setbacks: Setbacks::default(),
        unscanned: Unscanned::default(),
        is_filtered: request.filter.is_some(),
        rows_left_behind: None,
        replicates: request.flow.origin.unites_copies(),
        has_scanned_copies: false,
        dictionaries: None,
        started_seconds: 0,
        hidden_changes: 0,
        replaced: Vec::new(),
        feeders: Vec::new(),
        consumers: Vec::new(),
        held: None,
        paused_ms: None,
        pauses_ms: Vec::new(),
        attempts: Attempts { generation: request.generation, pauses: 0 },
        ending: None,
        late_blocks: BTreeMap::new(),
        lost_inserts: BTreeSet::new(),
        comparison: None,
        compared_ms: None,
        query_log_missing: false,
        flow: Flow::PLAIN,
    }
}
