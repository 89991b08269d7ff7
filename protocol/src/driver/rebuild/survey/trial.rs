//! Makes the checks that come only before the start. Each query runs over no rows, so that a rebuild does not copy for a day to learn that
//! it cannot run (Y-1).

use super::variants;
use crate::driver::rebuild::dictionaries::GRANTS;
use crate::driver::rebuild::failure::refused;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{ChecksumOf, Comparison, Effort, Merging, Queries, Rows, Sought, Tables};
use crate::driver::rebuild::reader::{NOT_DETERMINISTIC, Reader};
use crate::driver::rebuild::request::Request;
use crate::observation::parts::FailingMutation;
use crate::observation::rebuild::{Table, TableSnapshot};
use crate::rebuild::candidate::mapping::invalid_expression;
use crate::rebuild::chunks::chunk::{ByShard, Chunk, Ranges};
use crate::rebuild::comparison::division::Keys;
use crate::rebuild::method::Method;
use crate::rebuild::table::expression::doubtful_functions;
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::sql::quoting::{identifier, literal};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, QueryError, SYNTAX_ERROR};
use crate::types::text::amount;

/// The survey of a union has checked which servers replicate its candidate.
pub(super) fn check_candidate(pairs: &[Pair<'_>], unites_copies: bool) -> Result<(), Finding> {
    if let Some((server, new)) = pairs.iter().map(Pair::candidate).find(|(_, new)| new.parts.rows() > 0) {
        let (table, rows, on) = (&new.name.table, new.parts.rows(), &server.label);
        let message = format!(
            "candidate: {table} has {} on {on}, and must be empty; create a new table",
            amount(rows, "row")
        );
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    let is_alike = |one: &Pair<'_>, other: &Pair<'_>| {
        (unites_copies || (one.group().old == other.group().old) == (one.group().new == other.group().new))
            && one.tables.map(Table::definition) == other.tables.map(Table::definition)
    };
    if !pairs.iter().all(|one| pairs.iter().all(|other| is_alike(one, other))) {
        let is_replicated = |table: &Table| table.engine.is_replicated();
        let message = if pairs.iter().all(|it| !is_replicated(it.tables.old) && is_replicated(it.tables.new))
        {
            "candidate: it would replicate between servers that each have a separate copy of the target; unite those first, with spec.replicate or the command replicate"
        } else {
            "candidate: it must replicate between the same servers as the target, and each table needs one definition on all of them"
        };
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    Ok(())
}

/// The copy waits for every mutation, so it would never begin beside one that keeps failing.
pub(super) fn check_mutations(snapshot: &TableSnapshot) -> Result<(), Finding> {
    let mut tables =
        snapshot.servers.iter().flat_map(|server| server.tables.iter().map(move |it| (server, it)));
    let failing =
        tables.find_map(|(server, it)| Some((server, &it.name, it.parts.failing_mutation.as_ref()?)));
    let Some((server, TableName { database, table }, FailingMutation { id, code })) = failing else {
        return Ok(());
    };
    let message = format!(
        "target: a mutation of {database}.{table} keeps failing on {} with {}, and the copy would wait for it. \
         Remove its cause, or run there: KILL MUTATION WHERE database = {} AND table = {} AND mutation_id = {}; \
         The parts that it has changed stay changed",
        server.label,
        QueryError::Code(*code),
        literal(database),
        literal(table),
        literal(id)
    );
    Err(Rule::Y1.blocks(ErrorCode::TargetInvalid, message))
}

/// A part that is older than a column computes its default at each read. With a default such as `now()`, no two reads agree.
pub(super) async fn check_stored_values(reader: &Reader<'_, impl Tables + Rows>) -> Result<(), Finding> {
    for method in reader.method.each() {
        let (table, mut columns) = (&method.mapping.old.name, method.copied_columns());
        columns.retain(|it| !doubtful_functions(&it.default).is_empty());
        if columns.is_empty() {
            continue;
        }
        let names = Vec::from_iter(columns.iter().map(|it| it.name.as_str()));
        let unstored = reader.port.unstored_columns(&reader.server.uuid, table, &names).await?;
        for column in columns.into_iter().filter(|it| unstored.contains(&it.name)) {
            for function in doubtful_functions(&column.default) {
                match reader.try_function(&function).await {
                    Err(NOT_DETERMINISTIC) => return Err(unmaterialized(table, &column.name, &function)),
                    // This is a keyword, or a function with a syntax of its own.
                    Ok(()) | Err(QueryError::Code(SYNTAX_ERROR)) => {}
                    Err(error) => return Err(reader.refused(error)),
                }
            }
        }
    }
    Ok(())
}

fn unmaterialized(table: &TableName, column: &str, function: &str) -> Finding {
    let message = format!(
        "target: some parts do not store column {column}, so {function}() gives it another value at each read; \
         run this on every shard: ALTER TABLE {}.{} MATERIALIZE COLUMN {}",
        identifier(&table.database),
        identifier(&table.table),
        identifier(column)
    );
    Rule::Y1.blocks(ErrorCode::TargetInvalid, message)
}

pub(super) async fn try_everything(
    reader: &Reader<'_, impl Tables + Rows>,
    request: &Request,
) -> Result<(), Finding> {
    variants::try_queries(reader, request).await?;
    try_expressions(reader, request).await?;
    let copies_the_target = request.flow.origin.views().is_none_or(|kept| !kept.is_empty());
    for method in reader.method.each().filter(|it| copies_the_target || !it.reads_the_target()) {
        try_queries(&Reader { method, ..*reader }).await?;
    }
    Ok(())
}

/// `spec.columns`, and the defaults of new key columns, must give a row the same value each time.
async fn try_expressions(reader: &Reader<'_, impl Rows>, request: &Request) -> Result<(), Finding> {
    for (column, expression) in &request.expressions {
        let Err(error) = reader.try_value(expression).await else { continue };
        // The login or the profile may be at fault.
        reader.try_expression("1").await.map_err(|it| reader.refused(it))?;
        return Err(match error {
            NOT_DETERMINISTIC => invalid_expression(column, "it is not deterministic"),
            QueryError::Code(ACCESS_DENIED) => reader.refused(error).remedied(GRANTS),
            _ if error.is_transient() => reader.refused(error),
            _ => invalid_expression(column, &format!("{} refuses it with {error}", reader.server.label)),
        });
    }
    for (column, default) in reader.method.key_defaults() {
        let Err(error) = reader.try_expression(&default).await else { continue };
        let message = format!(
            "candidate: the default of key column {column} is not deterministic, so rows would merge by chance; give its value in spec.columns (--set {column}=…)"
        );
        return Err(match error {
            NOT_DETERMINISTIC => Rule::Y11.blocks(ErrorCode::CandidateInvalid, message),
            _ => reader.refused(error),
        });
    }
    Ok(())
}

/// Runs the proof, the scans and the comparison.
async fn try_queries(reader: &Reader<'_, impl Rows>) -> Result<(), Finding> {
    let tried = async {
        reader.ask().checksum(ChecksumOf::Source(Chunk::default())).await?;
        reader.ask().checksum(ChecksumOf::Landed(Ranges::new())).await?;
        for scan in reader.method.scans.clone() {
            let (ranges, ends) = (Ranges::new(), ByShard::new());
            reader.ask().finds(Sought::Scan { scan, ranges, ends, keys: Keys::OfNewRows }).await?;
        }
        Ok::<(), QueryError>(())
    };
    match tried.await {
        Err(error) if error.is_about_a_row() => return Err(reader.misfit(&Chunk::default(), error).await),
        tried => tried.map_err(|it| refused("the comparison of the two tables", &reader.server.label, it))?,
    }
    for query in comparisons(reader.method) {
        let answer = reader.compare(query, Effort::default()).await;
        answer.map_err(|it| refused("the comparison of the two tables", &reader.server.label, it.error))?;
    }
    Ok(())
}

fn comparisons(method: &Method) -> Vec<Comparison> {
    if method.adds_up() || !method.reads_the_target() {
        let of = |of_candidate| Comparison::Parts {
            of_candidate,
            names: Vec::new(),
            offsets: None,
            started_seconds: 0,
        };
        return vec![of(false), of(true)];
    }
    let keys = method.criteria.regroups.then(Keys::all);
    vec![Comparison::Merged(Merging { partitions: Some([].into()), keys, ..Merging::default() })]
}
