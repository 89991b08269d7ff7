//! Arranges the help. `-h` fits on a screen, with the usual options and one example, and `--help` has the rest.

use super::called::Called;
use crate::presentation::text::columns;
use clap::{Arg, ArgAction, Command};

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

/// The commands of the first screen.
const USUAL: [&str; 8] = ["init", "doctor", "publish", "rollback", "rebuild", "diff", "tables", "status"];

/// What the help of one command adds.
struct Page {
    command: &'static str,
    /// `-h` shows only these options, and the first example.
    usual: &'static str,
    /// Each says what it does, and gives the words after the command.
    examples: &'static [(&'static str, &'static str)],
}

const PAGES: &[Page] = &[
    Page {
        command: "publish",
        usual: "query file order-by unique partitions-from-data dry-run namespace url",
        examples: &[
            (
                "Replace the rows of a table with those of a query",
                "shop.orders -n shop --query 'SELECT * FROM staged'",
            ),
            ("Create a table from a file", "shop.stores -n shop --file stores.csv --order-by id"),
            (
                "See how many rows a file would replace, and whether its key is unique",
                "shop.stores -n shop --file stores.csv --unique id --dry-run",
            ),
            (
                "Replace only the partitions that a query has rows for",
                "shop.orders -n shop --query-file today.sql --partitions-from-data",
            ),
        ],
    },
    Page {
        command: "rebuild",
        usual: "order-by partition-by engine definition undo cancel dry-run yes namespace",
        examples: &[
            ("Change the sorting key while clients insert", "shop.events -n shop --order-by 'user_id, at'"),
            ("Go back to the old definition, with the rows that arrived since", "shop.events -n shop --undo"),
        ],
    },
    Page {
        command: "backfill",
        usual: "keep-partitions where cancel dry-run yes namespace",
        examples: &[
            (
                "Give the table of a new materialized view its history, or follow the backfill that is running",
                "shop.daily -n shop",
            ),
            ("Keep a month that the source no longer has", "shop.daily -n shop --keep-partitions 202601"),
        ],
    },
    Page {
        command: "rebalance",
        usual: "accept cancel dry-run skip yes namespace url",
        examples: &[
            (
                "Show what has to move after the shards or their weights have changed",
                "shop -n shop --dry-run",
            ),
            (
                "Move the rows of one table, or follow the rebalance that is running",
                "shop.events -n shop --accept MixedReads",
            ),
            ("End the rebalance that is running", "shop.events -n shop --cancel"),
        ],
    },
    Page {
        command: "replicate",
        usual: "accept cancel dry-run yes namespace",
        examples: &[
            (
                "Give every replica the rows of all copies. With only a database, do so for all its tables",
                "shop.events -n shop",
            ),
            ("Show the rows of each copy, and what the copies share", "shop.events -n shop --dry-run"),
        ],
    },
    Page {
        command: "import",
        usual: "from-url from-user dry-run finish cancel skip namespace url",
        examples: &[
            (
                "Copy while the application runs. Repeat it at any time",
                "shop -n shop --from-url https://old:8443",
            ),
            (
                "Show what would be created, copied and refused",
                "shop -n shop --from-url https://old:8443 --dry-run",
            ),
            (
                "Catch up, have the writers stopped, copy the rest, and publish",
                "shop -n shop --from-url https://old:8443 --finish",
            ),
        ],
    },
    Page {
        command: "diff",
        usual: "retained replicas where ignore-column from-url url output",
        examples: &[
            ("Compare two tables", "shop.events shop.events_v2"),
            (
                "Check a rebuild under inserts against the old table",
                "shop.events --retained --allow-new-rows",
            ),
            ("Compare the replicas of each shard", "shop.events --replicas"),
            ("Compare a table of another cluster with ours", "shop.events --from-url https://old:8443"),
        ],
    },
    Page {
        command: "rollback",
        usual: "to hide-new-rows accept dry-run namespace",
        examples: &[
            ("Undo the last publication of a table", "shop.orders -n shop"),
            ("See how many rows that would leave", "shop.orders -n shop --dry-run"),
        ],
    },
    Page {
        command: "tables",
        usual: "namespace all-namespaces output",
        examples: &[("List the tables of a namespace", "-n shop")],
    },
    Page {
        command: "history",
        usual: "live namespace output",
        examples: &[("List the old tables that a rollback can restore", "shop.orders -n shop")],
    },
    Page {
        command: "status",
        usual: "watch namespace output",
        examples: &[("Follow the last publication or rebuild of a table", "shop.orders -n shop --watch")],
    },
    Page {
        command: "plan",
        usual: "filename skip-checks namespace output",
        examples: &[("Check a manifest before you apply it", "-f publication.yaml -n shop")],
    },
    Page {
        command: "prune",
        usual: "database older-than dry-run yes namespace",
        examples: &[("Drop what failed loads of a table have left", "shop.orders -n shop")],
    },
    Page {
        command: "certify",
        usual: "only report yes namespace url",
        examples: &[("Run every test, and keep the report", "shop -n shop --report report.json")],
    },
    Page {
        command: "approve",
        usual: "reason yes namespace",
        examples: &[(
            "Review and approve the publication that waits",
            "shop.orders -n shop --reason 'Checked the totals'",
        )],
    },
    Page {
        command: "receipt",
        usual: "namespace output",
        examples: &[(
            "Print the receipt of a table's last publication, as verify-receipt reads it",
            "shop.orders -n shop -o json",
        )],
    },
    Page {
        command: "verify-receipt",
        usual: "live output",
        examples: &[("Check a receipt, and compare it with the servers", "receipt.json --live")],
    },
    Page {
        command: "init",
        usual: "url apply database allow-namespace rebuilds partitions yes namespace",
        examples: &[
            (
                "Let the namespace shop replace and rebuild the tables of the database shop",
                "--apply --url https://ch-0.ch:8443 -n platform --database shop --allow-namespace shop --rebuilds --partitions",
            ),
            (
                "Print the PublicationCluster instead, to keep it in Git",
                "--url https://ch-0.ch:8443 --database shop",
            ),
        ],
    },
    Page {
        command: "doctor",
        usual: "cluster self-test print-fix verbose output",
        examples: &[("Check the operator, the servers and the grants", "--cluster platform/analytics")],
    },
    Page {
        command: "grants",
        usual: "cluster partitions rebuild-creates output",
        examples: &[(
            "Print the grants, with those for publishing partitions",
            "--cluster platform/analytics --partitions",
        )],
    },
    Page {
        command: "inspect",
        usual: "cluster output",
        examples: &[("See where a publication stands on each replica", "shop.orders")],
    },
    Page {
        command: "repair",
        usual: "finish revert reason yes namespace",
        examples: &[("Give every replica the new table", "shop.orders --finish")],
    },
    Page {
        command: "adjudicate",
        usual: "decision reason cluster yes",
        examples: &[(
            "Record that every replica serves the new table",
            "shop.orders --decision Committed --reason 'Checked each replica'",
        )],
    },
    Page {
        command: "reclaim",
        usual: "yes namespace",
        examples: &[("Drop the copies on servers that no longer hold a table", "shop.orders -n platform")],
    },
    Page { command: "crds", usual: "out", examples: &[("Write one file for each CRD", "--out crds")] },
    Page {
        command: "run",
        usual: "namespaces listen log-format leader-elect",
        examples: &[("Serve only two namespaces", "--namespaces platform,shop")],
    },
    Page {
        command: "explain",
        usual: "output",
        examples: &[("Explain a risk", "LostHistory"), ("Explain an error code", "CHECK_FAILED")],
    },
    Page { command: "completion", usual: "", examples: &[("Print the script for bash", "bash")] },
];

pub(super) fn arranged(program: Command, called: Called) -> Command {
    let heading = |text: &str| heading(&program, text);
    let listed = |names: &[&str], shown: fn(&str) -> &str| {
        let commands = names.iter().filter_map(|name| program.find_subcommand(name));
        let lines = commands.filter(|it| !it.is_hide_set()).map(|it| {
            let about = it.get_about().map(ToString::to_string).unwrap_or_default();
            format!("  {:16}{}\n", it.get_name(), shown(&about))
        });
        String::from_iter(lines)
    };
    let all = GROUPS.map(|(title, names)| heading(title) + &listed(names, |about| about)).join("\n");
    let usual = heading("Usual commands") + &listed(&USUAL, first_sentence);
    let more =
        format!("`{0} --help` lists all commands, and `{0} COMMAND -h` shows how to use one.", called.name());
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}{{after-help}}\n\n{}{{options}}",
        heading("Options")
    );
    program
        .help_template(template)
        .after_help(format!("{usual}\n{more}"))
        .after_long_help(all.trim_end().to_owned())
        .mut_subcommands(|command| match PAGES.iter().find(|page| page.command == command.get_name()) {
            Some(page) => page.added_to(command, called),
            None => command,
        })
}

impl Page {
    /// The command has its exit codes as `after_help`.
    fn added_to(&self, command: Command, called: Called) -> Command {
        let example = |(what, words): &(&str, &str)| {
            format!("  # {what}\n  {} {} {words}\n", called.name(), self.command)
        };
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let examples = String::from_iter(self.examples.iter().map(example));
        let long_about = format!("{about}\n\n{}{}", heading(&command, "Examples"), examples.trim_end());

        let usual = self
            .usual
            .split(' ')
            .filter_map(|name| command.get_arguments().find(|it| it.get_long() == Some(name)));
        let usual = Vec::from_iter(usual.map(summary));
        let mut short = String::new();
        if !usual.is_empty() {
            short = heading(&command, "Usual options") + &columns("  ", &usual) + "\n";
        }
        short += &heading(&command, "Example");
        short.extend(self.examples.first().map(example));
        short += "\n--help has all options, and the exit codes.";

        let exit_codes = command.get_after_help().cloned().unwrap_or_default();
        let help = Arg::new("help")
            .short('h')
            .long("help")
            .action(ArgAction::Help)
            .help("Print this help, or with -h a summary");
        command
            .disable_help_flag(true)
            .arg(help)
            .mut_args(|arg| {
                let is_option = !arg.is_positional();
                arg.hide_short_help(is_option)
            })
            .long_about(long_about)
            .after_help(short)
            .after_long_help(exit_codes)
    }
}

/// An option as it is typed, and the beginning of its help.
fn summary(option: &Arg) -> [String; 2] {
    let short = option.get_short().map_or("    ".to_owned(), |letter| format!("-{letter}, "));
    let value = option.get_value_names().filter(|_| option.get_action().takes_values());
    let value = String::from_iter(value.into_iter().flatten().map(|name| format!(" <{name}>")));
    let help = option.get_help().map(ToString::to_string).unwrap_or_default();
    let variable = option.get_env().map(|name| format!(" [env: {}]", name.display())).unwrap_or_default();
    [
        format!("{short}--{}{value}", option.get_long().unwrap_or_default()),
        first_sentence(&help).to_owned() + &variable,
    ]
}

fn heading(command: &Command, text: &str) -> String {
    let style = command.get_styles().get_header();
    format!("{style}{text}:{style:#}\n")
}

fn first_sentence(text: &str) -> &str {
    text.split_once(". ").map_or(text, |(first, _)| first)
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
    fn every_usual_option_exists() {
        let program = Called::Operator.command();
        for Page { command, usual, .. } in PAGES {
            let options = Vec::from_iter(
                program.find_subcommand(command).unwrap().get_arguments().filter_map(Arg::get_long),
            );
            assert!(usual.split_whitespace().all(|name| options.contains(&name)), "{command}");
        }
    }
}
