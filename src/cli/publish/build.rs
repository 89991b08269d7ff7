//! `publish --query`: check, create, load, and only then create the ClusterPublication.
//!
//! Each attempt loads a table with a random name, and only that attempt can put the name into an object. So a table whose
//! load was cut short is never published, and an attempt that drops its table cannot harm another.

use super::{Args, file, platform, progress, table};
use crate::api::{
    COPIED_FROM_ANNOTATION, ChangeStatus, ClusterPublication, PublicationRisk, TABLE_ROWS_ANNOTATION,
};
use crate::author::{ELSEWHERE, Error, Session};
use crate::cli::failure::Stop;
use crate::cli::output::note;
use crate::cli::submit::{Rows, Spec, Submission};
use crate::loader::{
    Adjustment, Candidate, Content, Query, Route, Sources, Target, check_left_out, check_values,
};
use k8s_openapi::jiff::Timestamp;
use publication_protocol::types::identity::{CANDIDATE_INFIX, Names, PARTITION_INFIX};
use publication_protocol::types::text::amount;
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::time::Duration;

/// How long a source may lag, unless `--timeout` is given.
const SOURCE_WAIT: Duration = Duration::from_secs(600);

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        match error {
            Error::Refused(why) => Self::Refused(why),
            Error::Unavailable(why) => Self::Unknown(why),
            Error::Elsewhere => Self::Unknown(ELSEWHERE.to_owned()),
        }
    }
}

pub(super) enum Built {
    /// It has the cluster's name if the candidate is sharded.
    Created(Box<ClusterPublication>, Option<String>),
    /// A dry run has ended with this exit code.
    Tried(u8),
}

pub(super) async fn build_and_create(
    args: &Args,
    submission: &Submission<'_>,
    session: &Session,
    query: &str,
) -> Result<Built, Stop> {
    match attempt(args, submission, session, query).await {
        // A file keeps its connection busy, and a pipe can be read only once.
        Err(Stop::Unknown(why)) if session.was_cut() && args.file.is_none() => {
            note(&format!(
                "warning: {why}. A proxy may close idle connections, so the load starts again and keeps its connection busy."
            ));
            attempt(args, submission, session, query).await
        }
        ended => ended,
    }
}

async fn attempt(
    args: &Args,
    submission: &Submission<'_>,
    session: &Session,
    query: &str,
) -> Result<Built, Stop> {
    let (target, route, query, mut sources) =
        submission.unless_interrupted(check(args, submission, session, query)).await?;
    let name = fresh_name(args, args.terms.is_partial() && !target.is_missing())?;
    let mut spec = Spec { candidate: Some(name.clone()), ..submission.spec.clone() };
    spec.discard_writes |= args.discard_writes;
    if target.is_missing() {
        // The first partitions are the whole table.
        spec.partitions.clear();
        spec.empty_partitions.clear();
    }
    // Such a load cannot lack the rows that another publication brings meanwhile.
    if sources.are_apart_from(&target) && !spec.accept.contains(&PublicationRisk::OverlappingLoads) {
        spec.accept.push(PublicationRisk::OverlappingLoads);
    }
    let widenings = match target.evolves() || target.is_missing() {
        true => {
            submission
                .unless_interrupted(async { Ok(Adjustment::wider_types(session, &target).await?) })
                .await?
        }
        false => Vec::new(),
    };
    let candidate = Candidate::new(session, &target, &route, &name);
    let built = async {
        // Not interrupted: the CREATE could otherwise reach the servers after the DROP.
        candidate.create().await?;
        submission.ask_before_load(&spec, &widenings).await?;
        let loaded = load((args, submission), (session, &target), &candidate, &query, &mut sources);
        let Filled { rows, partitions, table_rows } = submission.unless_interrupted(loaded).await?;
        spec.rows = Some(rows);
        if !partitions.is_empty() && !target.is_missing() {
            spec.partitions = partitions;
        }
        if !args.options.dry_run {
            // As late as possible, so that a failed load or check changes nothing.
            submission.ask_before_alter(&spec, &widenings).await?;
            table::adjust(session, &target, &widenings).await?;
        }
        Ok(table_rows)
    };
    let table_rows = match built.await {
        Ok(table_rows) => table_rows,
        Err(stop) => {
            discard(&candidate).await;
            return Err(stop);
        }
    };
    if args.options.dry_run {
        let code = submission.dry_run(&spec, &widenings).await;
        discard(&candidate).await;
        return code.map(Built::Tried);
    }
    submission.evolved.get_or_init(|| target.evolves());
    let mut annotations = vec![(TABLE_ROWS_ANNOTATION, table_rows.to_string())];
    annotations.extend(target.structure().map(|digest| (COPIED_FROM_ANNOTATION, digest)));
    let created = submission.create(&spec, &annotations).await;
    match &created {
        Ok(object) if object.spec.candidate == name => {}
        Ok(_) => {
            note("Another run with this id was first. Following its publication.");
            discard(&candidate).await;
        }
        Err(Stop::Refused(_)) => {
            discard(&candidate).await;
        }
        Err(Stop::Unknown(_)) => {
            note(&format!("Keeping {}, because the operator may be publishing it.", candidate.shown()));
        }
    }
    Ok(Built::Created(Box::new(created?), target.sharded_on().map(str::to_owned)))
}

fn fresh_name(args: &Args, is_partial: bool) -> Result<String, Stop> {
    let day = Timestamp::now().strftime("%Y%m%d");
    let infix = if is_partial { PARTITION_INFIX } else { CANDIDATE_INFIX };
    let name = format!("{}{infix}{day}_{:016x}", args.to.target, rand::random::<u64>());
    // The cluster's name is checked where it comes from.
    let names = Names::of_either("cluster", &args.to.database, &args.to.target, &name);
    names.map(|names| names.candidate).map_err(|error| Stop::Refused(error.to_string()))
}

/// Finds, without writing anything, whatever would make the load useless.
async fn check(
    args: &Args,
    submission: &Submission<'_>,
    session: &Session,
    query: &str,
) -> Result<(Target, Route, Query, Sources), Stop> {
    let candidate = fresh_name(args, args.terms.is_partial())?;
    let rows = Some(args.terms.rows(Rows::ANY));
    submission.rehearse(&Spec { candidate: Some(candidate), rows, ..submission.spec.clone() }).await?;
    check_values(session, query, &args.params).await?;
    let mut target = platform::target(args, submission, session).await?;
    platform::check_placement(&args.to, submission, &target.lacking()).await?;
    let file = match &args.file {
        Some(path) => Some(args.spelling.of(path, &args.terms).open(session).await?),
        None => None,
    };
    if file.is_some() && args.table.evolve {
        return Err(file::cannot_evolve());
    }
    let fields = async |target: &Target| match &file {
        Some(file) => Ok(file.columns(target, |doubt| note(&format!("warning: {doubt}."))).await?),
        None => Ok(Query::describe(session, target, query).await?),
    };
    args.table.define(session, &mut target, fields).await?;
    args.terms.check_partitions(&target, args.table.partition_by.is_some())?;
    if let Some((option, column)) = args.terms.checks.columns().find(|(_, column)| !target.has_column(column))
    {
        return Err(Stop::Refused(format!("{option}: {} has no column {column:?}", args.to.target)));
    }
    let route = Route::find(
        session,
        &target,
        args.terms.distribute_by.as_deref(),
        args.table.sharding_key.as_deref(),
    )
    .await?;
    if let Some(file) = file {
        let query = file.check(session, &target).await?;
        return Ok((target, route, query, Sources::default()));
    }
    let query = Query::check(session, &target, query).await?;
    let sources = Sources::find(session, &target, &query).await?;
    if sources.include(&target) {
        Content::check_visible(session, &target, &args.terms.partitions()).await?;
    }
    Ok((target, route, query, sources))
}

/// What a load has shown.
struct Filled {
    rows: Rows,
    partitions: Vec<String>,
    /// With the partitions that stay.
    table_rows: u64,
}

async fn load(
    (args, submission): (&Args, &Submission<'_>),
    (session, target): (&Session, &Target),
    candidate: &Candidate<'_>,
    query: &Query,
    sources: &mut Sources,
) -> Result<Filled, Stop> {
    let listed = args.terms.partitions();
    // Before the wait, so that the query reads everything that is counted here.
    let copied = match sources.include(target) {
        true => Some(Content::read(session, target, &listed).await?),
        false => None,
    };
    sources.wait(session, target, args.options.timeout.unwrap_or(SOURCE_WAIT), note).await?;
    for warning in query.warnings.iter().chain(&sources.warnings) {
        note(&format!("warning: {warning}."));
    }
    let check_left_out = async |listed: &BTreeSet<&str>| {
        for source in sources.versions_of(target) {
            check_left_out(session, target, query, source, listed).await?;
        }
        Ok::<_, Error>(())
    };
    // Otherwise only the load shows which partitions have to be read.
    if !args.terms.partitions_from_data {
        check_left_out(&listed).await?;
    }
    note(&format!("Loading {}.", candidate.shown()));
    // A scheduler keeps standard error in its log, where no row value belongs.
    let with_values = std::io::stderr().is_terminal();
    tokio::select! {
        loaded = candidate.load(query, args.max_source_bytes, with_values) => loaded?,
        never = progress::show(candidate, query.upload.as_ref()) => match never {},
    }
    let mut loaded = candidate.count().await?;
    if let Some(warning) = query.upload.as_ref().map_or(Ok(None), |upload| upload.check_count(&loaded))? {
        note(&format!("warning: {warning}."));
    }
    note(&format!("Loaded {}.", amount(loaded.rows, "row")));
    target.losses_of_rows().iter().for_each(|how| note(&format!("{how}, so the source may have had more.")));
    target.check_unaltered(session).await?;
    if let Some(copied) = copied
        && let Some(change) = Content::read(session, target, &listed).await?.change_since(&copied, target)
    {
        if !args.discard_writes {
            return Err(Stop::Refused(format!(
                "{change}, and the publication would undo that. To change a table that takes inserts, use `rebuild`. Otherwise stop its writers and run the command again, or pass --discard-writes"
            )));
        }
        note(&format!("warning: {change}. The publication undoes that."));
    }
    let mut table_rows = loaded.rows;
    let mut partitions = Vec::new();
    if args.terms.is_partial() {
        partitions = args.terms.partitions_of(candidate).await?;
        let listed = partitions.iter().map(String::as_str).collect();
        if args.terms.partitions_from_data {
            check_left_out(&listed).await?;
        }
        loaded.emptied = args.terms.emptied_shard(&listed, &candidate.partitions(&listed).await?)?;
        table_rows +=
            loaded.previous_rows.saturating_sub(Content::read(session, target, &listed).await?.rows);
    }
    submission.counted.get_or_init(|| ChangeStatus {
        rows: table_rows.cast_signed(),
        previous_rows: (!target.is_missing()).then_some(loaded.previous_rows.cast_signed()),
        ..ChangeStatus::default()
    });
    Ok(Filled { rows: args.terms.rows_of(&loaded)?, partitions, table_rows })
}

async fn discard(candidate: &Candidate<'_>) {
    let dropped = candidate.discard().await.map_err(Stop::from);
    match &dropped {
        Ok(()) => note(&format!("Dropped {}.", candidate.shown())),
        Err(Stop::Refused(why) | Stop::Unknown(why)) => {
            note(&format!("warning: {why}. It will never be published, so drop it yourself if it remains."));
        }
    }
}
