//! The binary by both of its names: what it reads, prints and ends with.
#![allow(clippy::panic, clippy::unwrap_used)]

use clap_complete::Shell;
use publication_operator::cli::called::Called;
use publication_operator::cli::completion::{candidates, script};
use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use tempfile::{TempDir, tempdir};

const BINARY: &str = env!("CARGO_BIN_EXE_publication-operator");
const PLUGIN: &str = "kubectl-publication";
fn commands() -> Vec<String> {
    Called::Operator.command().get_subcommands().map(|command| command.get_name().to_owned()).collect()
}

fn write(work: &TempDir, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
    let path = work.path().join(name);
    std::fs::write(&path, text).unwrap();
    path
}

/// A link to the binary, in a directory of its own.
fn link(work: &TempDir, name: &str) -> PathBuf {
    let path = work.path().join(name);
    if !path.exists() {
        std::os::unix::fs::symlink(BINARY, &path).unwrap();
    }
    path
}

/// Away from whatever kubeconfig and colours this machine has.
fn command(program: impl AsRef<OsStr>, args: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(args).env_clear().env("HOME", "/nonexistent").stdin(Stdio::null());
    command
}

fn run(program: impl AsRef<OsStr>, args: &[&str]) -> Output {
    command(program, args).output().unwrap()
}

fn out(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn err(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[test]
fn the_name_decides_and_a_path_before_it_does_not() {
    let called = |name: &str| Called::by(Some(OsStr::new(name)));
    for name in ["kubectl-publication", "/usr/local/bin/kubectl-publication", "./kubectl-publication"] {
        assert_eq!(called(name), Called::Plugin, "{name}");
    }
    assert_eq!(called("/opt/kubectl_complete-publication"), Called::Completer);
    for name in ["publication-operator", "/publication-operator", "kubectl-publications", "publication", ""] {
        assert_eq!(called(name), Called::Operator, "{name}");
    }
    assert_eq!(Called::by(None), Called::Operator);
}

#[test]
fn help_names_the_program_as_it_is_typed() {
    let work = tempdir().unwrap();
    let plugin = link(&work, PLUGIN);
    insta::assert_snapshot!("help_plugin", out(&run(&plugin, &["--help"])));
    for name in commands() {
        let help = run(&plugin, &[&name, "--help"]);
        assert_eq!(help.status.code(), Some(0), "{name}");
        let text = out(&help);
        assert!(text.contains(&format!("Usage: kubectl publication {name}")), "{text}");
        assert!(text.contains("Exit code: "), "{name} tells no exit code: {text}");
        let own = out(&run(BINARY, &[&name, "--help"]));
        assert!(own.contains(&format!("Usage: publication-operator {name}")), "{own}");
    }
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(out(&run(&plugin, &["--version"])), format!("kubectl-publication {version}\n"));
    assert_eq!(out(&run(BINARY, &["--version"])), format!("publication-operator {version}\n"));
}

#[test]
fn a_wrong_command_line_ends_with_64_and_says_how_it_goes() {
    let work = tempdir().unwrap();
    let plugin = link(&work, PLUGIN);
    for args in [&["statsu", "a"][..], &["status"], &["status", "a", "--cluster", "c"], &["plan", "-f"]] {
        let output = run(&plugin, args);
        assert_eq!(output.status.code(), Some(64), "{args:?}: {}", err(&output));
        assert!(out(&output).is_empty() && err(&output).contains("--help"), "{}", err(&output));
    }
    assert!(err(&run(&plugin, &["status"])).contains("Usage: kubectl publication status"));
}

/// Its option is `--namespaces`; without one the operator works everywhere.
#[test]
fn a_namespace_is_no_limit_of_run() {
    for args in [&["run", "--namespace", "shop"][..], &["run", "-n", "shop"], &["-n", "shop", "run"]] {
        let output = run(BINARY, args);
        assert_eq!(output.status.code(), Some(64), "{args:?}: {}", err(&output));
        assert!(err(&output).contains("--namespaces"), "{}", err(&output));
    }
}

#[test]
fn commands_in_answers_are_written_as_they_are_typed() {
    let work = tempdir().unwrap();
    let plugin = link(&work, PLUGIN);
    let page = out(&run(&plugin, &["explain", "PARTIAL_TERMINAL"]));
    assert!(page.contains("\nkubectl publication status NAME -n NAMESPACE\n"), "{page}");
    let hint = err(&run(&plugin, &["explain", "nonsense"]));
    assert!(hint.contains("`kubectl publication explain` lists the codes"), "{hint}");
    // What bears the operator's name and is no command of ours stays.
    let page = out(&run(&plugin, &["explain", "INTERNAL_INVARIANT"]));
    assert!(page.contains("deploy/publication-operator"), "{page}");
    // Programs read the same under either name.
    let json = |program: &OsStr| out(&run(program, &["explain", "PARTIAL_TERMINAL", "-o", "json"]));
    assert_eq!(json(plugin.as_os_str()), json(OsStr::new(BINARY)));

    let said = |text: &str| Called::Plugin.worded(text);
    assert_eq!(said("see `publication-operator\n  explain B-7`"), "see `kubectl publication\n  explain B-7`");
    for same in [
        "publication-operator is a name",
        "deploy/publication-operator status",
        "publication-operators plan",
        "a publication-operator",
    ] {
        assert_eq!(said(same), same);
    }
    assert_eq!(Called::Operator.worded("publication-operator plan"), "publication-operator plan");
}

/// kubectl's own stand anywhere; whichever way, they reach the command.
#[test]
fn options_of_kubectl_stand_before_and_behind_the_command() {
    let read = |words: &str| {
        let words = words.split(' ').map(OsString::from);
        format!("{:?}", Called::Plugin.parse(words).unwrap_or_else(|e| panic!("{e}")))
    };
    let (options, all) = (["--context", "--kubeconfig", "-n"], "--context c1 --kubeconfig k1 -n n1");
    for command in [
        "status a",
        "plan -f a",
        "receipt a",
        "inspect --cluster c --database d --target t",
        "doctor --cluster c",
        "adjudicate --cluster c --decision Rebound --reason r",
    ] {
        let behind = read(&format!("kubectl-publication {command} {all}"));
        for value in ["c1", "k1", "n1"] {
            assert!(behind.contains(&format!("Some(\"{value}\")")), "{value} of {options:?}: {behind}");
        }
        assert_eq!(read(&format!("kubectl-publication {all} {command}")), behind);
        assert_eq!(
            read(&format!("kubectl-publication -n n1 {command} --kubeconfig k1 --context=c1")),
            behind
        );
    }
    let live = "verify-receipt a --live";
    let behind = read(&format!("x {live} --context c1"));
    assert!(behind.contains("Some(\"c1\")"));
    assert_eq!(read(&format!("x --context c1 {live}")), behind);
}

const KUBECONFIG: &str = r#"{"apiVersion": "v1", "kind": "Config", "current-context": "one",
 "clusters": [{"name": "one", "cluster": {"server": "http://127.0.0.1:1"}}], "users": [{"name": "one", "user": {}}],
 "contexts": [{"name": "one", "context": {"cluster": "one", "user": "one"}}]}"#;

#[test]
fn a_kubeconfig_or_context_that_is_not_there_is_named() {
    let work = tempdir().unwrap();
    let file = write(&work, "kubeconfig", KUBECONFIG).display().to_string();
    let told = |args: &[&str]| {
        let output = run(BINARY, args);
        assert_eq!(output.status.code(), Some(3), "{args:?}: {}", err(&output));
        err(&output) + &out(&output)
    };
    for command in [&["status", "a"][..], &["receipt", "a"], &["doctor", "--cluster", "a"]] {
        let said = told(&[command, &["--kubeconfig", "/nowhere/config"]].concat());
        assert!(said.contains("/nowhere/config"), "{said}");
        let said = told(&[command, &["--kubeconfig", &file, "--context", "two"]].concat());
        assert!(said.contains("two"), "{said}");
        // Empty names nothing, as in scripts with a variable that is not set.
        let said =
            told(&["--context", "", "--kubeconfig", ""].iter().chain(command).copied().collect::<Vec<_>>());
        assert!(said.contains("cannot load the kubeconfig"), "{said}");
        // A broken one is no reason to go on to the cluster whose pod this may be.
        let broken = write(&work, "broken", "clusters: {");
        let output = self::command(BINARY, command).env("KUBECONFIG", broken).output().unwrap();
        let said = err(&output) + &out(&output);
        assert!(output.status.code() == Some(3) && !said.contains("in-cluster"), "{said}");
    }
}

#[test]
fn a_missing_file_in_the_list_of_kubeconfigs_is_skipped() {
    let work = tempdir().unwrap();
    let file = write(&work, "kubeconfig", KUBECONFIG).display().to_string();
    for list in [format!("/nowhere/config:{file}"), format!("{file}:/nowhere/config")] {
        let output = command(BINARY, &["status", "a"]).env("KUBECONFIG", list).output().unwrap();
        assert!(err(&output).contains("refused"), "{}", err(&output));
    }
}

#[test]
fn why_nobody_answers_is_said() {
    let work = tempdir().unwrap();
    let file = write(&work, "kubeconfig", KUBECONFIG);
    for args in [&["status", "a"][..], &["receipt", "a"], &["doctor", "--cluster", "a"]] {
        let output = command(BINARY, args).env("KUBECONFIG", &file).output().unwrap();
        let said = err(&output) + &out(&output);
        assert!(output.status.code() == Some(3) && said.contains("refused"), "{said}");
    }
}

#[test]
fn a_reader_who_has_gone_is_no_failure() {
    for args in
        [&["explain"][..], &["explain", "B-7", "-o", "json"], &["crds"], &["completion", "bash"], &["--help"]]
    {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = command(BINARY, args).stdout(writer).output().unwrap();
        assert_eq!((output.status.code(), err(&output).as_str()), (Some(0), ""), "{args:?}");
    }
}

#[test]
fn what_is_no_terminal_gets_no_colour() {
    for args in [&["explain"][..], &["explain", "PARTIAL_TERMINAL"], &["--help"], &["statsu"]] {
        let output = command(BINARY, args).env("TERM", "xterm-256color").output().unwrap();
        assert!(!(out(&output) + &err(&output)).contains('\x1b'), "{args:?}");
    }
}

#[test]
fn every_shell_gets_a_script_for_the_name_that_is_typed() {
    let work = tempdir().unwrap();
    let plugin = link(&work, PLUGIN);
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let output = run(BINARY, &["completion", shell]);
        assert_eq!(output.status.code(), Some(0), "{shell}");
        let script = out(&output);
        assert!(script.contains("verify-receipt") && script.contains("publication-operator"), "{shell}");
        assert!(out(&run(&plugin, &["completion", shell])).contains(PLUGIN), "{shell}");
    }
}

/// What bash itself makes of its script.
#[test]
fn bash_completes_commands_and_their_options() {
    let work = tempdir().unwrap();
    let told = |called: Called, words: &[&str]| {
        let script = write(&work, "completion.bash", script(Shell::Bash, called));
        let ask = r#"source "$1"; shift
            COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))
            bound=$(complete -p "$1"); bound=${bound##*-F }; ${bound%% *} "$1" "${@: -1}" "${@: -2:1}"
            echo "${COMPREPLY[@]}""#;
        let script = script.display().to_string();
        let args = [&["-euc", ask, "bash", &script, called.file()], words].concat();
        let output = command("bash", &args).env("PATH", "/usr/bin:/bin").output().unwrap();
        assert!(output.status.success(), "{}", err(&output));
        out(&output).trim().to_owned()
    };
    for called in [Called::Operator, Called::Plugin] {
        assert_eq!(told(called, &["sta"]), "status");
        assert_eq!(told(called, &["status", "--wa"]), "--watch");
        assert_eq!(told(called, &["verify-receipt", "--li"]), "--live");
        assert_eq!(told(called, &["explain", "-o", ""]), "table json yaml");
    }
}

#[test]
fn kubectl_is_told_how_words_go_on() {
    let offered = |line: &str| {
        let text = candidates(&line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        let (values, directive) = text.trim_end().rsplit_once(':').unwrap();
        let values: Vec<&str> = values.lines().map(|l| l.split('\t').next().unwrap()).collect();
        (values.join(" "), directive.parse::<u8>().unwrap())
    };
    let (all, directive) = offered("");
    assert_eq!(directive, 4);
    for name in commands().into_iter().filter(|name| name != "run") {
        assert!(all.split(' ').any(|offer| offer == name), "{name}: {all}");
    }
    assert!(!all.split(' ').any(|offer| offer == "run"), "the plugin offers the operator itself: {all}");
    for (line, wanted, files) in [
        ("pl", "plan", 4),
        ("status --wa", "--watch", 4),
        ("status a --cont", "--context", 4),
        ("-n shop status a -o ", "table json yaml", 4),
        ("status --output=j", "json", 4),
        ("status --context status ", "", 4),
        ("plan -f ", "", 0),
        ("plan --kubeconfig=", "", 0),
        ("verify-receipt ", "", 0),
        ("verify-receipt a ", "", 4),
        ("completion z", "zsh", 4),
        ("adjudicate --decision Re", "Rebound Rebaselined", 4),
        ("status -- --wa", "", 4),
        ("nonsense --wa", "", 4),
    ] {
        assert_eq!(offered(line), (wanted.to_owned(), files), "{line:?}");
    }
    let work = tempdir().unwrap();
    let asked = run(link(&work, "kubectl_complete-publication"), &["status", "--wa"]);
    let shown = "--watch\tWatch until the outcome is Succeeded or Failed, or a TablePlacement is in place. Blocked is not final, so the watch continues\n:4\n";
    assert_eq!((out(&asked).as_str(), asked.status.code()), (shown, Some(0)));
}
