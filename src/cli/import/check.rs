//! Writes the `diff` command that checks a finished import.

use super::Args;
use crate::cli::printed::shell_word;
use crate::import::Import;
use std::collections::BTreeSet;

pub(super) fn command(args: &Args, cluster: &str, import: &Import<'_>) -> String {
    let mut options = Vec::from_iter(args.from.options().into_iter().chain(args.connection.options()));
    options.push(("--clickhouse-cluster", Some(cluster.to_owned())));
    if args.names().1.is_none() {
        options.extend(import.left_out().iter().map(|table| ("--skip", Some(table.clone()))));
    }
    let reports = import.reports();
    let columns = BTreeSet::from_iter(reports.iter().flat_map(|it| &it.not_compared));
    options.extend(columns.into_iter().map(|column| ("--ignore-column", Some(column.clone()))));
    let given =
        options.into_iter().filter_map(|(option, value)| Some((option, value.filter(|it| !it.is_empty())?)));
    format!(
        "publication-operator diff {}{}{}",
        args.subject.written(),
        String::from_iter(given.map(|(option, value)| format!(" {option} {}", shell_word(&value)))),
        if reports.iter().any(|it| it.is_rounded) { " --allow-rounding" } else { "" }
    )
}
