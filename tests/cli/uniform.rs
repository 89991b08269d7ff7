//! The same idea has one spelling and one behaviour in every command.

use clap::{Arg, Command as Tree};
use publication_operator::cli::called::Called;
use publication_operator::cli::explain::explain;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::{Command, Stdio};

const LOGIN: [&str; 5] = ["url", "clickhouse-user", "password-file", "ca-file", "clickhouse-cluster"];

fn commands() -> Vec<Tree> {
    Called::Operator.command().get_subcommands().cloned().collect()
}

fn option<'a>(command: &'a Tree, name: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|it| it.get_long() == Some(name))
}

fn having(name: &str) -> Vec<String> {
    commands().iter().filter(|it| option(it, name).is_some()).map(|it| it.get_name().to_owned()).collect()
}

fn program(line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_publication-operator"));
    command.args(line.split(' ')).env_clear().stdin(Stdio::null()).stderr(Stdio::piped());
    command
}

/// Gives the exit code and both streams.
fn run(command: &mut Command) -> (Option<i32>, String) {
    let output = command.output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn a_shared_option_is_spelt_alike_wherever_it_is() {
    let shared = ["cluster", "namespace", "output", "verbose", "yes", "dry-run", "timeout"];
    for name in shared.iter().chain(&LOGIN) {
        let spelling = |it: &Arg| {
            format!(
                "{:?} {:?} {:?} {:?}",
                it.get_short(),
                it.get_value_names(),
                it.get_env(),
                it.get_action()
            )
        };
        let spellings =
            BTreeSet::from_iter(commands().iter().filter_map(|it| option(it, name).map(spelling)));
        assert_eq!(spellings.len(), 1, "--{name}: {spellings:?}");
    }
    for command in commands() {
        let of_login = LOGIN.iter().filter(|name| option(&command, name).is_some()).count();
        assert!([0, LOGIN.len()].contains(&of_login), "{} has a part of the login", command.get_name());
        assert!(option(&command, "yes").is_none_or(|it| it.get_short() == Some('y')));
        let mut hidden = command.get_arguments().filter(|it| it.is_hide_set()).filter_map(Arg::get_long);
        assert!(
            hidden.all(|name| ["target", "slice-bytes"].contains(&name)),
            "{} hides an option",
            command.get_name()
        );
    }
}

#[test]
fn every_command_that_replaces_or_drops_rows_for_an_author_has_a_dry_run() {
    let wanted = ["publish", "rollback", "rebuild", "backfill", "rebalance", "replicate", "import", "prune"];
    assert_eq!(having("dry-run"), wanted);
    // A script can add --dry-run to the command line that it has.
    for line in ["rebuild d.t --order-by a", "backfill d.t", "rebalance d.t", "replicate d.t", "prune d.t"] {
        Called::Operator.parse(format!("x {line} -y --dry-run").split(' ').map(Into::into)).unwrap();
    }
}

#[test]
fn the_short_help_fits_on_a_screen_and_every_example_is_read() {
    let lines = |text: &str| text.lines().map(|line| line.len().div_ceil(120).max(1)).sum::<usize>();
    assert!(lines(&run(&mut program("-h")).1) <= 24);
    for command in commands() {
        let name = command.get_name();
        let [short, long] = ["-h", "--help"].map(|help| run(&mut program(&format!("{name} {help}"))).1);
        assert!(lines(&short) <= 26 && short.contains("\nExample:\n  # "), "{short}");
        let examples =
            Vec::from_iter(long.lines().filter(|line| line.starts_with("  publication-operator ")));
        assert!(!examples.is_empty(), "{name}");
        for example in examples {
            let words = example.split('\'').enumerate().flat_map(|(at, part)| {
                if at % 2 == 1 { vec![part] } else { part.split_whitespace().collect() }
            });
            Called::Operator.parse(words.map(Into::into)).unwrap();
        }
    }
    assert!(run(&mut program("publish --help")).1.starts_with("Replace "));
}

#[test]
fn each_risk_is_explained_offline_and_in_the_help() {
    let offered =
        |command: &Tree| option(command, "accept").map(Arg::get_possible_values).unwrap_or_default();
    for risk in commands().iter().flat_map(offered) {
        assert!(risk.get_help().is_some(), "{risk:?}");
        assert!(explain(risk.get_name()).unwrap().page.unwrap().contains("What to do: "));
    }
    let of_rebuild = offered(Called::Operator.command().find_subcommand("rebuild").unwrap());
    let crd: serde_yaml::Value = serde_yaml::from_str(include_str!("../../crds/tablerebuilds.yaml")).unwrap();
    let spec = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let names =
        serde_yaml::to_value(Vec::from_iter(of_rebuild.iter().map(clap::builder::PossibleValue::get_name)))
            .unwrap();
    assert_eq!(names, spec["properties"]["accept"]["items"]["enum"]);
}

/// Each command is interrupted while it waits for a server that has accepted its connection, and never answers.
#[test]
fn ctrl_c_ends_every_command_with_3() {
    let work = tempfile::tempdir().unwrap();
    for line in [
        "publish d.t --query q",
        "rollback d.t",
        "rebuild d.t",
        "status d.t --watch",
        "tables",
        "doctor",
        "prune d.t",
        "repair d.t --finish",
        "diff d.a d.b",
        "init",
    ] {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", server.local_addr().unwrap());
        let kubeconfig = serde_json::json!({
            "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c"}}],
            "clusters": [{"name": "c", "cluster": {"server": url}}],
        });
        let file = work.path().join("kubeconfig");
        std::fs::write(&file, kubeconfig.to_string()).unwrap();
        let mut command = program(line);
        let child =
            command.env("KUBECONFIG", file).env("CLICKHOUSE_URL", url).stdout(Stdio::null()).spawn().unwrap();
        let _connection = server.accept().unwrap();
        Command::new("sh").args(["-c", "kill -INT $0", &child.id().to_string()]).status().unwrap();
        let output = child.wait_with_output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(3) && said.contains("interrupted"), "{line}: {output:?}");
    }
}

#[test]
fn the_login_comes_from_the_variables_and_a_refused_one_is_one_line() {
    const REFUSAL: &str = "Code: 516. DB::Exception: default: Authentication failed.\n\nIf you use ClickHouse Cloud, \
                           reset it.\n. (AUTHENTICATION_FAILED) (version 25.8.2.1)\n";
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", server.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in server.incoming().flatten() {
            let mut lines = BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok);
            lines.find(String::is_empty);
            let head = "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nX-ClickHouse-Exception-Code: 516";
            let _ = write!(stream, "{head}\r\nContent-Length: {}\r\n\r\n{REFUSAL}", REFUSAL.len());
            // Closing before the request is read would reset the connection.
            lines.for_each(drop);
        }
    });
    for line in ["init", "diff d.a d.b"] {
        let (code, said) = run(program(line).env("CLICKHOUSE_URL", &url));
        let errors = Vec::from_iter(said.lines().filter(|line| line.starts_with("error: ")));
        let is_told = |line: &str| line.contains("the user default") && line.contains("CLICKHOUSE_PASSWORD");
        assert!(
            code == Some(3) && errors.len() == 1 && is_told(errors[0]) && !said.contains("Cloud"),
            "{said}"
        );
    }
    assert!(run(&mut program("init")).1.contains("set CLICKHOUSE_URL or --url"));
}
