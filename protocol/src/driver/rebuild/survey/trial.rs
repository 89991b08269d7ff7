//! Y-1: what is checked only before the start. Each query runs over no rows, so that a rebuild does not copy for a day to learn that
//! it cannot run.

use super::{backfill, rebalance};
use crate::driver::rebuild::determinism::{NOT_DETERMINISTIC, try_expression};
use crate::driver::rebuild::failure::{misfit, refused};
use crate::driver::rebuild::pair::{Pair, check_kept};
use crate::driver::rebuild::port::{Effort, Keys, Question, RebuildPort};
use crate::driver::rebuild::request::Request;
use crate::observation::parts::Ends;
use crate::observation::rebuild::{Server, Table};
use crate::rebuild::chunk::{Chunk, Ranges};
use crate::rebuild::mapping::invalid_expression;
use crate::rebuild::method::Method;
use crate::record::rebuild::Variant;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

pub(super) fn check_candidate(pairs: &[Pair<'_>]) -> Result<(), Finding> {
    if let Some((server, new)) = pairs.iter().map(Pair::candidate).find(|(_, new)| new.parts.rows() > 0) {
        let message = format!(
            "candidate: {} has {} rows on {}, and must be empty; create a new table",
            new.name.table,
            new.parts.rows(),
            server.label
        );
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    let is_alike = |one: &Pair<'_>, other: &Pair<'_>| {
        (one.group().old == other.group().old) == (one.group().new == other.group().new)
            && one.tables.map(Table::definition) == other.tables.map(Table::definition)
    };
    if !pairs.iter().all(|one| pairs.iter().all(|other| is_alike(one, other))) {
        let message = "candidate: it must replicate between the same servers as the target, and each table needs one definition on all of them";
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    Ok(())
}

pub(super) async fn try_everything(
    port: &impl RebuildPort,
    request: &Request,
    method: &Method,
    pairs: &[Pair<'_>],
) -> Result<(), Finding> {
    let kept = request.variant.backfill();
    kept.map_or(Ok(()), |kept| check_kept(kept, pairs))?;
    let copies_the_target = kept.is_none_or(|kept| !kept.is_empty());
    for Pair { server, .. } in pairs {
        match &request.variant {
            Variant::Plain => {}
            Variant::Backfill(_) => backfill::try_views(port, request, method, server).await?,
            Variant::Rebalance(distributed) => {
                rebalance::try_sharding(port, distributed, method, server).await?
            }
        }
        try_expressions(port, request, method, server).await?;
        for method in method.each().filter(|it| copies_the_target || it.feed.is_some()) {
            try_queries(port, method, server).await?;
        }
    }
    Ok(())
}

/// Y-1: `spec.columns`, and the defaults of new key columns, must give a row the same value each time.
async fn try_expressions(
    port: &impl RebuildPort,
    request: &Request,
    method: &Method,
    server: &Server,
) -> Result<(), Finding> {
    for (column, expression) in &request.expressions {
        let Err(error) = try_expression(port, method, &server.uuid, expression).await else { continue };
        // The login or the profile may be at fault.
        try_expression(port, method, &server.uuid, "1")
            .await
            .map_err(|error| refused("a query", &server.label, error))?;
        return Err(match error {
            NOT_DETERMINISTIC => invalid_expression(column, "it is not deterministic"),
            _ if error.is_transient() => refused("a query", &server.label, error),
            _ => invalid_expression(column, &format!("{} refuses it with {error}", server.label)),
        });
    }
    for (column, default) in method.key_defaults() {
        let Err(error) = try_expression(port, method, &server.uuid, &default).await else { continue };
        let message = format!(
            "candidate: the default of key column {column} is not deterministic, so rows would merge by chance; give its value in spec.columns (--set {column}=…)"
        );
        return Err(match error {
            NOT_DETERMINISTIC => Rule::Y11.blocks(ErrorCode::CandidateInvalid, message),
            _ => refused("a query", &server.label, error),
        });
    }
    Ok(())
}

/// Runs the proof and the scans.
async fn try_queries(port: &impl RebuildPort, method: &Method, server: &Server) -> Result<(), Finding> {
    let mut questions = vec![Question::Source(Chunk::default()), Question::Landed(Ranges::new())];
    if method.counted.is_some() {
        questions.push(Question::Miscounted { ranges: Ranges::new(), alive_at_seconds: 0 });
    }
    for scan in method.scans.iter().cloned() {
        questions.push(Question::Scan {
            scan,
            ranges: Ranges::new(),
            ends: Ends::new(),
            keys: Keys::OfNewRows,
        });
    }
    for question in questions {
        match port.ask(method, &server.uuid, question, Effort::default()).await {
            Ok(_) => {}
            Err(error) if error.is_about_a_row() => {
                return Err(misfit(port, method, server, &Chunk::default(), error).await);
            }
            Err(error) => return Err(refused("the comparison of the two tables", &server.label, error)),
        }
    }
    Ok(())
}
