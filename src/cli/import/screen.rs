//! Writes the progress and the report of `import` for people.

use crate::cli::diff::difference;
use crate::cli::display::changes::seconds;
use crate::cli::output::columns;
use crate::cli::publish::redraw;
use crate::import::{Destination, Ending, Progress, Report, State, TableReport};
use crate::presentation::text::size;
use crate::wait::Wait;
use publication_protocol::types::text::printable;
use std::time::Duration;

/// A longer line would wrap, and could not be drawn over.
const LINE_BYTES_MAX: usize = 78;
const SLOWEST_MAX: usize = 5;

/// Does the work, and shows its progress on a terminal.
pub(super) async fn beside<T>(
    progress: &Progress,
    destination: &Destination,
    work: impl Future<Output = T>,
) -> T {
    tokio::select! {
        done = work => done,
        never = redraw(1_000, async |wait| line(progress, destination, wait).await) => match never {},
    }
}

async fn line(progress: &Progress, destination: &Destination, wait: &Wait) -> String {
    let standing = progress.standing(destination).await;
    let left = standing.time_left.map(|it| format!(", about {} left", rounded(it))).unwrap_or_default();
    let mut line = format!("  {}{left}", rounded(wait.elapsed()));
    if standing.tables_left > 0 {
        let each = standing.running.iter().map(|(name, percent)| format!("{name} {percent}%"));
        line += &format!(", {} table(s): {}", standing.tables_left, Vec::from_iter(each).join(", "));
    }
    printable(&line, LINE_BYTES_MAX)
}

fn rounded(time: Duration) -> String {
    match time.as_secs() {
        few @ ..120 => format!("{few} s"),
        some @ ..7_200 => format!("{} min", some / 60),
        many => format!("{:.1} h", many as f64 / 3_600.0),
    }
}

pub(super) fn report(report: &Report, is_dry_run: bool) -> String {
    let mut blocks = Vec::new();
    if !report.created.is_empty() {
        blocks.push(format!(
            "{}: {}.\n",
            if is_dry_run { "To be created" } else { "Created" },
            report.created.join(", ")
        ));
    }
    let has_begun = is_dry_run || report.tables.iter().any(|it| it.state != State::Planned);
    if has_begun && !report.tables.is_empty() && report.result != Ending::Cancelled {
        blocks.push(tables(&report.tables));
    }
    blocks.extend(report.tables.iter().filter_map(|it| it.difference.as_ref()).map(difference));
    if !report.by_hand.is_empty() {
        blocks.push(by_hand(report, is_dry_run));
    }
    blocks.extend(match report.result {
        Ending::Planned => Some("Dry run: nothing was changed.\n".to_owned()),
        Ending::Copied => Some(format!("{}\nNothing is published yet. Repeat this command at any time, or add --finish.\n", pause(report, &report.tables))),
        Ending::Finished => Some(format!(
            "The imported tables have the source's rows on every replica{}.{} The writers were stopped for {}.\n{}{}",
            if report.tables.iter().any(|it| it.expired_rows > 0) { ", except those that are past their TTL" } else { "" },
            if report.by_hand.is_empty() { "" } else { " Run the statements above before you start the writers." },
            seconds(Duration::from_secs_f64(report.pause_seconds)),
            changed(&report.tables).map(|it| it + "\n").unwrap_or_default(),
            report.diff.as_ref().map(|it| format!("To check it before the writers start, run this with the same passwords, as in $CLICKHOUSE_FROM_PASSWORD. It counts rows under FINAL.\n  {it}\n")).unwrap_or_default()
        )),
        Ending::Cancelled => Some(format!("Dropped {} working table(s).\n", report.tables.len())),
        Ending::Stopped => None,
    });
    blocks.join("\n")
}

/// A run that only copies gives no statements, because rows that are carried over before the writers stop would be too few.
fn by_hand(report: &Report, is_dry_run: bool) -> String {
    if report.result == Ending::Copied
        || (!is_dry_run
            && report.result == Ending::Stopped
            && report.tables.iter().any(|it| it.state != State::Planned))
    {
        let names = Vec::from_iter(report.by_hand.iter().map(|it| it.name.as_str())).join(", ");
        return format!("Left to you: {names}. --finish ends with their statements.\n");
    }
    let each = String::from_iter(report.by_hand.iter().map(|it| {
        let statements = String::from_iter(it.statements.iter().map(|sql| format!("{sql};\n")));
        format!("-- {}: {}.\n{statements}", it.name, it.reason)
    }));
    let parameter = match each.contains("{password:String}") {
        true => {
            "-- Give the source's password as the query parameter `password`, as with `clickhouse-client --param_password`.\n"
        }
        false => "",
    };
    format!(
        "Left to you, on the new cluster, after --finish and while the writers are stopped:\n{parameter}{each}"
    )
}

fn tables(tables: &[TableReport]) -> String {
    let head = ["TABLE", "STATE", "STORED ROWS", "SIZE", "PARTITIONS", "COPIES MADE"].map(str::to_owned);
    let rows = tables.iter().map(|it| {
        let counts = [it.partitions, it.copied_partitions].map(|count| count.to_string());
        let [partitions, copied] = counts;
        [
            it.table.clone(),
            format!("{:?}", it.state),
            it.rows.to_string(),
            size(it.bytes.cast_signed()),
            partitions,
            copied,
        ]
    });
    let mut text = columns("", &Vec::from_iter([head].into_iter().chain(rows)));
    for TableReport { table, expired_rows, not_compared, .. } in tables {
        if *expired_rows > 0 {
            text += &format!(
                "{table}: the source still shows {expired_rows} rows that the TTL will delete from the new table.\n"
            );
        }
        if !not_compared.is_empty() {
            let names = Vec::from_iter(not_compared.iter().map(String::as_str)).join(", ");
            text += &format!(
                "{table}: not compared, because their values depend on the order of merges or on the time: {names}.\n"
            );
        }
    }
    text
}

/// Says how long the writers would have to stop, and for which tables.
pub(super) fn pause<'a>(report: &Report, tables: impl IntoIterator<Item = &'a TableReport>) -> String {
    let changed =
        changed(tables).unwrap_or_else(|| "No partition has changed since it was copied.".to_owned());
    let time = Duration::from_secs_f64(report.estimated_pause_seconds.unwrap_or_default().round());
    format!("{changed} The writers would stop for about {}, with the publications.", rounded(time))
}

fn changed<'a>(tables: impl IntoIterator<Item = &'a TableReport>) -> Option<String> {
    let mut slow = Vec::from_iter(tables.into_iter().filter(|it| it.seconds > 0.0));
    slow.sort_by(|a, b| b.seconds.total_cmp(&a.seconds));
    let shown =
        |it: &&TableReport| format!("{} in {}", seconds(Duration::from_secs_f64(it.seconds)), it.table);
    let each = Vec::from_iter(slow.iter().take(SLOWEST_MAX).map(shown));
    (!slow.is_empty()).then(|| format!("The changed partitions took {}.", each.join(", ")))
}
