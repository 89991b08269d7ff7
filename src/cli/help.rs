//! What `--help` shows beyond the options: the commands by who uses them, and examples.

use super::called::Called;
use clap::Command;

pub(super) const FOR_AUTHORS: &[&str] = &[
    "publish",
    "rebuild",
    "backfill",
    "rebalance",
    "replicate",
    "import",
    "rollback",
    "tables",
    "history",
    "status",
    "plan",
    "prune",
    "certify",
];
const GROUPS: [(&str, &[&str]); 5] = [
    ("Commands for anyone with a ClickHouse login", &["diff"]),
    ("Commands for authors", FOR_AUTHORS),
    ("Commands for reviewers", &["approve", "receipt", "verify-receipt"]),
    (
        "Commands for the platform team",
        &["init", "doctor", "grants", "inspect", "repair", "adjudicate", "reclaim", "crds", "run"],
    ),
    ("Other commands", &["explain", "completion"]),
];

const PUBLISH: &[(&str, &str)] = &[
    ("Create a table from a query", "--query 'SELECT * FROM staged' --order-by id"),
    (
        "Replace its rows from a file, and keep the old ones for a day",
        "--file orders.csv --unique id --retain 1d",
    ),
    (
        "Replace only the partitions that a query has rows for",
        "--query-file today.sql --partitions-from-data",
    ),
];
const REBUILD: &[(&str, &str)] = &[
    ("Change the sorting key while clients insert", "--order-by 'user_id, at'"),
    ("Go back to the old definition, with the rows that arrived since", "--undo"),
];
const BACKFILL: &[(&str, &str)] = &[
    ("Give the table of a new materialized view its history, or follow the backfill that is running", ""),
    ("Keep a month that the source no longer has", "--keep-partitions 202601"),
];
const REBALANCE: &[(&str, &str)] = &[
    ("Move rows to a new shard, or follow the rebalance that is running", "--accept MixedReads"),
    ("End the rebalance that is running", "--cancel"),
];
const REPLICATE: &[(&str, &str)] = &[
    ("Show the rows of each copy, and what the copies share", "--dry-run"),
    ("Give every replica the rows of all copies. With only a database, do so for all its tables", ""),
];

const IMPORT: &[(&str, &str)] = &[
    ("Show what would be created, copied and refused", "--dry-run"),
    ("Copy while the application runs. Repeat it at any time", ""),
    ("Catch up, have the writers stopped, copy the rest, and publish", "--finish"),
];
const DIFF: &[(&str, &str)] = &[
    ("Compare two tables", "shop.events_v2"),
    ("Check a rebuild under inserts against the old table", "--retained --allow-new-rows"),
    ("Compare the replicas of each shard", "--replicas"),
    ("Compare a table of another cluster with ours", "--from-url https://old:8443"),
];

pub(super) fn arranged(command: Command, called: Called) -> Command {
    let (header, literal) = (*command.get_styles().get_header(), *command.get_styles().get_literal());
    let mut groups = String::new();
    for (heading, names) in GROUPS {
        groups += &format!("{header}{heading}:{header:#}\n");
        for one in
            names.iter().filter_map(|name| command.find_subcommand(name)).filter(|it| !it.is_hide_set())
        {
            groups += &format!("  {literal}{:16}{literal:#}{}\n", one.get_name(), about(one));
        }
        groups.push('\n');
    }
    let with_examples = |one: Command, table: &str, examples: &[(&str, &str)]| {
        let mut text = format!("{}\n\n{header}Examples:{header:#}", about(&one));
        for (what, options) in examples {
            let line = format!("{} {} {table} {options}", called.name(), one.get_name());
            text += &format!("\n  # {what}\n  {}", line.trim_end());
        }
        one.long_about(text)
    };
    command
        .help_template(format!(
            "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}{header}Options:{header:#}\n{{options}}"
        ))
        .mut_subcommands(|one| match one.get_name() {
            "publish" => with_examples(one, "shop.orders -n shop", PUBLISH),
            "rebuild" => with_examples(one, "shop.events -n shop", REBUILD),
            "backfill" => with_examples(one, "shop.daily -n shop", BACKFILL),
            "rebalance" => with_examples(one, "shop.events -n shop", REBALANCE),
            "replicate" => with_examples(one, "shop.events -n shop", REPLICATE),
            "import" => with_examples(one, "shop -n shop --from-url https://old:8443", IMPORT),
            "diff" => with_examples(one, "shop.events", DIFF),
            _ => one,
        })
}

fn about(command: &Command) -> String {
    command.get_about().map(ToString::to_string).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_in_one_group() {
        for command in Called::Operator.command().get_subcommands() {
            let groups = GROUPS.iter().filter(|(_, names)| names.contains(&command.get_name()));
            assert_eq!(groups.count(), 1, "{}", command.get_name());
        }
    }

    #[test]
    fn every_example_is_a_valid_command_line() {
        let command = Called::Operator.command();
        for name in ["publish", "rebuild", "backfill", "rebalance", "replicate", "import", "diff"] {
            let text = command.find_subcommand(name).unwrap().get_long_about().unwrap().to_string();
            for example in text.split("\n  # ").skip(1) {
                let line = example.split_once('\n').unwrap().1;
                let words = line.split('\'').enumerate().flat_map(|(at, part)| {
                    if at % 2 == 1 { vec![part] } else { part.split_whitespace().collect() }
                });
                Called::Operator.parse(words.map(Into::into)).unwrap();
            }
        }
    }
}
