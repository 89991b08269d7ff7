//! Runs the queries of the `rebuildUser` on one server, and explains their errors (Y-1, Y-12).

use super::failure::{Failure, refused};
use super::port::{Checksum, ChecksumOf, Comparison, Effort, Queries, Reading, Reply, Rows, Sought};
use crate::observation::rebuild::Server;
use crate::rebuild::candidate::dictionaries::is_lookup;
use crate::rebuild::candidate::mapping::{Inserted, Source, invalid_expression};
use crate::rebuild::changes::Partitions;
use crate::rebuild::changes::replay::added_values;
use crate::rebuild::chunks::chunk::Chunk;
use crate::rebuild::comparison::division::{Border, Grouping, Keys, SAMPLES};
use crate::rebuild::method::Method;
use crate::rebuild::table::expression::names;
use crate::sql::walk::functions;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use crate::types::server_error::QueryError::Code;
use crate::types::server_error::{
    CANNOT_INSERT_NULL_IN_ORDINARY_COLUMN, MISFIT, OVERFLOW,
    QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS, QueryError, SYNTAX_ERROR,
};
use futures_util::future::try_join_all;

/// The query cache gives it for a function that is not deterministic.
pub(super) const NOT_DETERMINISTIC: QueryError = Code(QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS);

/// A merge between two queries can change the order in which an aggregate gets its rows, but not several times in a row.
const ZONE_TRIES: u32 = 3;

pub(super) struct Reader<'a, P> {
    pub(super) port: &'a P,
    pub(super) method: &'a Method,
    pub(super) server: &'a Server,
}

impl<P: Rows> Reader<'_, P> {
    /// Begins a query that reads little.
    pub(super) fn ask(&self) -> impl Queries {
        self.with(Effort::default())
    }

    /// Begins a query that may read many rows. With [`Self::timed`], the pace of the copy can learn from its failure.
    pub(super) fn with(&self, effort: Effort) -> impl Queries {
        self.port.queries(self.method, &self.server.uuid, effort)
    }

    pub(super) async fn checksum(&self, of: ChecksumOf, effort: Effort) -> Result<Checksum, Failure> {
        self.timed(self.with(effort).checksum(of)).await
    }

    pub(super) async fn finds(&self, sought: Sought, effort: Effort) -> Result<bool, Failure> {
        self.timed(self.with(effort).finds(sought)).await
    }

    pub(super) async fn compare(&self, query: Comparison, effort: Effort) -> Result<Vec<Reading>, Failure> {
        self.timed(self.with(effort).compare(query)).await
    }

    /// Gives the keys of each query that groups the rows of these partitions, or of all.
    pub(super) async fn divide(
        &self,
        grouping: &Grouping,
        partitions: Option<Partitions>,
        effort: Effort,
    ) -> Result<Vec<Keys>, Failure> {
        let mut sample: Vec<Border> = Vec::new();
        if grouping.needs_borders() {
            let step = grouping.rows.div_ceil(SAMPLES);
            sample = self.timed(self.with(effort).borders(&grouping.elements, partitions, step)).await?;
        }
        Ok(grouping.divide(&sample))
    }

    pub(super) async fn timed<T>(&self, answer: impl Reply<T, QueryError>) -> Result<T, Failure> {
        let begun_ms = self.port.now().boot_ms;
        answer.await.map_err(|error| Failure { error, elapsed_ms: self.port.now().boot_ms - begun_ms })
    }

    pub(super) fn refused(&self, error: QueryError) -> Finding {
        refused("a query", &self.server.label, error)
    }

    /// It fails unless this is a deterministic expression over a row of the target.
    pub(super) async fn try_expression(&self, expression: &str) -> Result<(), QueryError> {
        self.ask().finds(Sought::Trial(expression.to_owned())).await?;
        self.try_without_the_cache(&self.functions_of(expression)).await
    }

    /// The same for the defaults of new columns, on which the comparison after a repeated DELETE relies (Y-3).
    pub(super) async fn try_added_values(&self) -> Result<(), QueryError> {
        match added_values(self.method).filter(|it| !it.is_empty()) {
            Some(values) => self.try_expression(&format!("tuple({})", values.join(", "))).await,
            None => Ok(()),
        }
    }

    /// The same for an entry of `spec.columns`, which may read dictionaries.
    pub(super) async fn try_value(&self, expression: &str) -> Result<(), QueryError> {
        let (lookups, others): (Vec<_>, Vec<_>) =
            self.functions_of(expression).into_iter().partition(|it| is_lookup(it));
        if lookups.is_empty() {
            return self.try_expression(expression).await;
        }
        // The server checks the grant only when it looks up a row.
        let part = self.server.named(&self.method.mapping.old.name).and_then(|it| it.parts.list.first());
        let chunk = part.map(|it| Chunk::slice(it, it.min_block..it.max_block + 1, 0, 1)).unwrap_or_default();
        self.ask().checksum(ChecksumOf::Values { expression: expression.to_owned(), chunk }).await?;
        for function in others {
            match self.try_function(&function).await {
                // This is a keyword, or a function with a syntax of its own.
                Ok(()) | Err(Code(SYNTAX_ERROR)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn functions_of(&self, expression: &str) -> Vec<String> {
        // A function such as CURRENT_DATE needs no brackets.
        let mut called = names(expression);
        called.retain(|it| it.to_lowercase().starts_with("current") || it.eq_ignore_ascii_case("now"));
        called.retain(|it| self.method.mapping.old.column(it).is_none());
        called.extend(functions(expression));
        called
    }

    /// It fails unless this function is deterministic.
    pub(super) async fn try_function(&self, function: &str) -> Result<(), QueryError> {
        self.ask().finds(Sought::Call(function.to_owned())).await?;
        self.try_without_the_cache(&[function.to_owned()]).await
    }

    /// A newer server whose query cache has no room lets every function pass, even `now()`. Its list of functions then decides.
    async fn try_without_the_cache(&self, functions: &[String]) -> Result<(), QueryError> {
        match self.ask().finds(Sought::Call("now".to_owned())).await {
            Err(NOT_DETERMINISTIC) => return Ok(()),
            answer => answer?,
        };
        let unsteady = Sought::Unsteady(functions.iter().map(|it| it.to_lowercase()).collect());
        if self.ask().finds(unsteady).await? { Err(NOT_DETERMINISTIC) } else { Ok(()) }
    }

    /// A view runs in the time zone of each insert, and a stored row does not show that zone. So the view must give this chunk the same
    /// result in every zone of its writers (Y-12).
    pub(super) async fn zone_objection(
        &self,
        chunk: &Chunk,
        effort: Effort,
    ) -> Result<Option<Finding>, Failure> {
        let Some(feed) = self.method.feed().filter(|it| it.zones.len() > 1) else { return Ok(None) };
        let checksum = |zone: &String| {
            self.checksum(ChecksumOf::InZone { chunk: chunk.clone(), zone: zone.clone() }, effort)
        };
        for _ in 0..ZONE_TRIES {
            let checksums = try_join_all(feed.zones.iter().map(checksum)).await?;
            if checksums.iter().all(|it| *it == checksums[0]) {
                return Ok(None);
            }
        }
        let zones = Vec::from_iter(feed.zones.iter().map(String::as_str)).join(", ");
        let why = format!(
            "its result depends on session_timezone, and its writers and the rebuildUser have these zones: {zones}"
        );
        Ok(Some(feed.refused(why).remedied(
        "Name the time zone in the view's query and start again, or give the rebuildUser the session_timezone that all writers have.",
    )))
    }

    /// Says why these rows do not fit the candidate. The server's message may quote a value, so the column is found by trying each.
    pub(super) async fn misfit(&self, chunk: &Chunk, error: QueryError) -> Finding {
        if let Some(feed) = self.method.feed().filter(|_| error == Code(OVERFLOW)) {
            return feed.overflow();
        }
        let inserted = &self.method.mapping.inserted;
        let guarded = (MISFIT..).zip(inserted).find(|(own, _)| error == Code(*own)).map(|(_, column)| column);
        let is_suspect = |it: &&Inserted| !it.is_unchanged() && guarded.is_none_or(|column| column == *it);
        for column in inserted.iter().filter(is_suspect) {
            let values = ChecksumOf::Values { expression: column.value(), chunk: chunk.clone() };
            if let Some(error) = self.ask().checksum(values).await.err().filter(|it| it.is_about_a_row()) {
                return unconverted(column, self.server, error);
            }
        }
        if let Some(column) = guarded {
            return unconverted(column, self.server, error);
        }
        let message = format!(
            "candidate: a row on {} does not fit its types, defaults or constraints: {error}; correct the definition",
            self.server.label
        );
        Rule::Y1.blocks(ErrorCode::CandidateInvalid, message)
    }
}

fn unconverted(Inserted { column, source }: &Inserted, server: &Server, error: QueryError) -> Finding {
    let (name, data_type, server) = (&column.name, &column.data_type, &server.label);
    let why = match error {
        Code(MISFIT..) if matches!(source, Source::Expression(_)) => format!(
            "needs a key that its dictionary lacks on {server}; add the key, or say what such rows get with dictGetOrDefault"
        ),
        Code(MISFIT..) => format!("has a value on {server} that {data_type} would change"),
        Code(CANNOT_INSERT_NULL_IN_ORDINARY_COLUMN) => {
            format!("has a NULL on {server}, which {data_type} cannot store")
        }
        _ => format!("cannot be converted to {data_type} on {server}: {error}"),
    };
    if matches!(source, Source::Expression(_)) {
        return invalid_expression(name, &format!("its result {why}"));
    }
    if matches!(source, Source::Output { .. }) {
        let message = format!(
            "backfill: for an old row, the view's query fails or its column {name} {why}; correct the query"
        );
        return Rule::Y12.blocks(ErrorCode::CandidateInvalid, message);
    }
    let other_type = if data_type.contains("JSON") {
        "if a path has mixed values, such as 20.0 and 19.5, give that path a type; otherwise choose another type"
    } else {
        "choose another type"
    };
    let message = format!(
        "candidate: column {name} {why}; {other_type}, or give its new value in spec.columns (--set {name}=…)"
    );
    Rule::Y1.blocks(ErrorCode::CandidateInvalid, message)
}
