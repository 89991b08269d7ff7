//! Where the processor time of the operator's queries goes.

use publication_e2e::{Environment, Result};

use super::REBUILDER;
use super::cost::{CPU_MS, Run};

/// A query of the rebuildUser is of the first kind whose pattern it matches.
const KINDS: [(&str, &str); 7] = [
    ("copy INSERT", "^INSERT"),
    ("comparison", "AS __our_left_out|rand[(][)] %"),
    ("scan", "AS __our_variant|AS __our_side"),
    ("repeat check", "AS __our_repeats"),
    ("scan", "HAVING"),
    ("chunk checksum", "sum[(].* AS __our_hash"),
    (SYSTEM, "FROM system[.]"),
];
const SYSTEM: &str = "system tables, record";

/// The logs must have been flushed. A query's parts on other servers count for that query.
pub async fn print(env: &Environment, run: &Run) -> Result<()> {
    let kinds = KINDS.map(|(kind, pattern)| format!("match(text, '{pattern}'), '{kind}'")).join(", ");
    let queries = format!(
        "(SELECT argMax(query, is_initial_query) AS text, sum({CPU_MS}) AS cpu, \
         multiIf(argMax(user, is_initial_query) != '{REBUILDER}', '{SYSTEM}', {kinds}, 'other') AS kind \
         FROM {} GROUP BY if(initial_query_id = '', query_id, initial_query_id))",
        run.logged()
    );
    let sums = "SELECT count(), round(sum(cpu)) AS total";
    let by_kind = format!("{sums}, kind FROM {queries} GROUP BY kind ORDER BY total DESC");
    // Many queries begin alike, so the end is shown too.
    let costliest = format!(
        "WITH normalizeQuery(any(text)) AS whole {sums}, \
         concat(kind, ': ', if(length(whole) > 180, concat(left(whole, 70), ' … ', right(whole, 110)), whole)) \
         FROM {queries} GROUP BY kind, normalizedQueryHash(text) ORDER BY total DESC LIMIT 5"
    );
    for (title, query) in [("by kind", by_kind), ("the costliest", costliest)] {
        println!("  queries    CPU ms  {title}");
        for row in env.cluster.rows(0, &query).await? {
            if let [count, cpu_ms, what] = row.as_slice() {
                println!("  {count:>7} {cpu_ms:>9}  {what}");
            }
        }
    }
    Ok(())
}
