//! What is exported, what docs/reference/metrics.md lists, and what the alerts and the dashboard of the chart ask for.

use super::*;
use crate::api::ClusterPublication;
use crate::telemetry::census::tests::{census, object, sample};
use publication_protocol::strategy::exchange::classify::Classification;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Given by the ServiceMonitor, not by us.
const OF_THE_TARGET: [&str; 4] = ["job", "namespace", "pod", "instance"];

#[derive(Debug, Default)]
struct Exported {
    kind: String,
    help: String,
    unit: Option<String>,
    labels: BTreeMap<String, BTreeSet<String>>,
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).to_owned()
}

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap()
}

/// Objects with every word that a status may say.
fn every_object() -> Vec<ClusterPublication> {
    let at = "1970-01-01T00:10:00Z";
    let condition = |kind: &str, reason: &str| json!({"type": kind, "status": "True", "reason": reason, "message": "", "lastTransitionTime": at});
    let mut statuses: Vec<Value> = vec![json!({"phase": "Unheard", "classification": "Unheard"})];
    statuses.push(json!({"outcome": "Succeeded", "dispatchTime": at}));
    statuses.push(
        json!({"outcome": "Failed", "completionTime": at, "conditions": [condition("Ready", "LateWrites")]}),
    );
    statuses.extend(api::Phase::ALL.iter().map(|phase| json!({"phase": phase.as_str()})));
    statuses.extend(Classification::EACH.iter().map(|class| json!({"classification": class.as_str()})));
    statuses.extend(
        ["Succeeded", "Failed", "Blocked"].map(
            |outcome| json!({"outcome": outcome, "conditions": [condition("Stalled", "PartialTerminal")]}),
        ),
    );
    statuses
        .extend(api::Reason::words().iter().map(|word| json!({"conditions": [condition("Ready", word)]})));
    statuses.iter().enumerate().map(|(at, status)| object(&format!("o{at}"), 600, status)).collect()
}

fn running_rebuild() -> api::TableRebuildStatus {
    let step = json!({"rowsDone": 1, "rowsTotal": 2});
    let progress = json!({"secondsLeft": 3, "scan": step, "copy": step, "comparison": step});
    serde_json::from_value(json!({"progress": progress})).unwrap()
}

/// By name as Prometheus stores it; of a histogram without its suffixes.
fn exported() -> BTreeMap<String, Exported> {
    let metrics = Metrics::new(census(&every_object()));
    metrics.rebuild_progress.show(&kube::api::ObjectMeta::default(), Some(&running_rebuild()));
    let text = metrics.render();
    let mut all: BTreeMap<String, Exported> = BTreeMap::new();
    for line in text.lines() {
        let mut words = line.splitn(4, ' ');
        match (words.next(), words.next(), words.next(), words.next()) {
            (Some("#"), Some("HELP"), Some(name), help) => {
                all.entry(name.to_owned()).or_default().help = help.unwrap_or_default().to_owned();
            }
            (Some("#"), Some("TYPE"), Some(name), kind) => {
                all.entry(name.to_owned()).or_default().kind = kind.unwrap_or_default().to_owned();
            }
            (Some("#"), Some("UNIT"), Some(name), unit) => {
                all.entry(name.to_owned()).or_default().unit = unit.map(str::to_owned);
            }
            _ if line.starts_with('#') => {}
            _ => {
                let query = Query::parse(line.rsplit_once(' ').unwrap().0);
                let (name, matchers) = &query.selectors[0];
                let suffixes = ["_total", "_bucket", "_sum", "_count"];
                let base = suffixes.iter().find_map(|suffix| name.strip_suffix(suffix));
                let metric = base.and_then(|base| all.get_mut(base).map(|_| base.to_owned()));
                let metric = all.get_mut(&metric.unwrap_or_else(|| name.clone())).unwrap();
                for (label, _, value) in matchers.iter().filter(|(label, ..)| label != "le") {
                    metric.labels.entry(label.clone()).or_default().insert(value.clone());
                }
            }
        }
    }
    let stored = |(name, metric): (String, Exported)| match metric.kind.as_str() {
        "counter" => (format!("{name}_total"), metric),
        _ => (name, metric),
    };
    all.into_iter().map(stored).collect()
}

/// Label, operator, value.
type Matcher = (String, String, String);

/// As much of PromQL as is needed to see what it asks for.
#[derive(Debug, Default)]
struct Query {
    /// By metric.
    selectors: Vec<(String, Vec<Matcher>)>,
    /// Labels of `by`, `without`, `on` and the like.
    grouping: Vec<String>,
}

impl Query {
    fn parse(text: &str) -> Self {
        let mut query = Self::default();
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            let word: String = rest.chars().take_while(|c| c.is_ascii_alphanumeric() || *c == '_').collect();
            if word.is_empty() {
                assert!(first != '"', "a string outside of a selector: {text}");
                rest = &rest[first.len_utf8()..];
                continue;
            }
            rest = rest[word.len()..].trim_start();
            if word.starts_with(|c: char| c.is_ascii_digit()) {
                continue;
            }
            if matches!(word.as_str(), "by" | "without" | "on" | "ignoring" | "group_left" | "group_right") {
                let (labels, after) = rest.strip_prefix('(').unwrap().split_once(')').unwrap();
                query.grouping.extend(labels.split(',').map(|label| label.trim().to_owned()));
                rest = after;
            } else if let Some(inside) = rest.strip_prefix('{') {
                let (matchers, after) = matchers(inside);
                query.selectors.push((word, matchers));
                rest = after;
            } else if word.starts_with("publication_") {
                query.selectors.push((word, Vec::new()));
            }
        }
        query
    }
}

fn matchers(mut rest: &str) -> (Vec<Matcher>, &str) {
    let mut found = Vec::new();
    loop {
        rest = rest.trim_start_matches([' ', ',']);
        if let Some(after) = rest.strip_prefix('}') {
            return (found, after);
        }
        let (label, after) = rest.split_at(rest.find(['=', '!']).unwrap());
        let (operator, after) = after.split_once('"').unwrap();
        let (value, after) = after.split_once('"').unwrap();
        found.push((label.trim().to_owned(), operator.trim().to_owned(), value.to_owned()));
        rest = after;
    }
}

/// What a query asks for that there is not.
fn missing(query: &str, exported: &BTreeMap<String, Exported>) -> Vec<String> {
    let mut missing = Vec::new();
    let parsed = Query::parse(query);
    let mut labels: BTreeSet<String> = OF_THE_TARGET.map(str::to_owned).into();
    for (name, matchers) in &parsed.selectors {
        let bucket = name.strip_suffix("_bucket");
        let base = ["_bucket", "_sum", "_count"].iter().find_map(|suffix| name.strip_suffix(suffix));
        let histogram = base.and_then(|base| exported.get(base)).filter(|metric| metric.kind == "histogram");
        let plain = exported.get(name).filter(|metric| metric.kind != "histogram");
        let Some(metric) = histogram.or(plain) else {
            missing.push(name.clone());
            continue;
        };
        labels.extend(metric.labels.keys().cloned());
        labels.extend(bucket.map(|_| "le".to_owned()));
        for (label, operator, value) in matchers {
            let values: Vec<&str> =
                if operator.contains('~') { value.split('|').collect() } else { vec![value] };
            match metric.labels.get(label) {
                Some(known) => {
                    let unknown = values.iter().filter(|value| **value != ".+" && !known.contains(**value));
                    missing.extend(unknown.map(|value| format!("{name}: {label}={value}")));
                }
                None if OF_THE_TARGET.contains(&label.as_str()) => {}
                None => missing.push(format!("{name}: {label}")),
            }
        }
    }
    missing.extend(parsed.grouping.into_iter().filter(|label| !labels.contains(label)));
    if parsed.selectors.is_empty() {
        missing.push("any metric".to_owned());
    }
    missing
}

#[test]
fn the_check_of_queries_sees_what_is_wrong() {
    let exported = exported();
    for good in [
        r#"max by (pod) (publication_halted{job="j", namespace=~"$n"}) == 1"#,
        r"histogram_quantile(0.5, sum by (le, phase) (rate(publication_phase_duration_seconds_bucket[5m])))",
        r#"sum(publication_objects{outcome=~"None|Blocked"}) or vector(0)"#,
    ] {
        assert_eq!(missing(good, &exported), [""; 0], "{good}");
    }
    for (bad, what) in [
        (r"publication_passes", "publication_passes"),
        (r"sum(publication_gone_total)", "publication_gone_total"),
        (r"publication_phase_duration_seconds", "publication_phase_duration_seconds"),
        (r#"publication_passes_total{reason="x"}"#, "publication_passes_total: reason"),
        (r#"publication_passes_total{end="blocked"}"#, "publication_passes_total: end=blocked"),
        (r"sum by (name) (publication_halted)", "name"),
        (r"sum by (le) (publication_passes_total)", "le"),
        (r#"up{job="j"}"#, "up"),
        ("1 > 0", "any metric"),
    ] {
        assert_eq!(missing(bad, &exported), [what], "{bad}");
    }
}

/// Help, unit and suffix, as Prometheus wants names to be.
#[test]
fn every_metric_explains_itself() {
    for (name, metric) in exported() {
        let Exported { kind, help, unit, .. } = &metric;
        assert!(help.ends_with('.') && !help.ends_with("..") && help.len() > 20, "{name}: {help}");
        assert_eq!(unit.as_deref(), name.ends_with("_seconds").then_some("seconds"), "{name}");
        assert!(["counter", "gauge", "histogram"].contains(&kind.as_str()), "{name}: {kind}");
        assert!(
            name.starts_with("publication_") && (kind == "counter") == name.ends_with("_total"),
            "{name}"
        );
    }
}

/// A series for each object or text would be one too many.
#[test]
fn there_are_few_series_and_all_counters_are_there_before_anything_happens() {
    let first = Metrics::new(census(&[])).render();
    let full = Metrics::new(census(&every_object())).render();
    let series = |text: &str| text.lines().filter(|line| !line.starts_with('#')).count();
    assert!(series(&full) < 600, "{}", series(&full));
    let counters =
        |text: &str| text.lines().filter(|line| line.contains("_total")).map(str::to_owned).collect();
    let (before, after): (BTreeSet<String>, BTreeSet<String>) = (counters(&first), counters(&full));
    assert_eq!(before, after);
    assert!(first.contains("\npublication_findings_total{code=\"PARTIAL_TERMINAL\"} 0\n"), "{first}");
    assert!(first.contains("\npublication_one_shot_violations_total 0\n"));
}

#[test]
fn a_pass_a_phase_and_a_change_of_leader_are_told() {
    let metrics = Metrics::new(census(&[]));
    let names = ["publication_operator_leader"];
    // A process that cannot reach the API server never leads.
    assert_eq!(sample(&metrics.render(), &names), [""; 0]);
    metrics.lead(true);
    assert_eq!(sample(&metrics.render(), &names), ["publication_operator_leader 1"]);
    let mut report = Report::of_nothing(End::Waiting, Vec::new());
    report.passed = vec![Phase::Prepared, Phase::Dispatching];
    metrics.record(&report);
    metrics.phase_left(Phase::Prepared, 1_500);
    metrics.scanned(3);
    metrics.halt();
    let names = [
        "publication_passes_total",
        "publication_phases_total",
        "publication_phase_duration_seconds_sum",
        "publication_phase_duration_seconds_count",
        "publication_queue_scans_total",
        "publication_halted",
    ];
    let wanted = [
        "publication_halted 1",
        "publication_passes_total{end=\"waiting\"} 1",
        "publication_phase_duration_seconds_count{phase=\"Prepared\"} 1",
        "publication_phase_duration_seconds_sum{phase=\"Prepared\"} 1.5",
        "publication_phases_total{phase=\"Dispatching\"} 1",
        "publication_phases_total{phase=\"Prepared\"} 1",
        "publication_queue_scans_total 3",
    ];
    let text = metrics.render();
    let found: Vec<String> =
        sample(&text, &names).into_iter().filter(|line| !line.ends_with(" 0.0")).collect();
    assert_eq!(found, wanted);
}

/// Rows of the tables in docs/reference/metrics.md: name, type, labels with the values that are listed.
fn listed() -> BTreeMap<String, (String, BTreeMap<String, BTreeSet<String>>)> {
    let page = read("docs/reference/metrics.md");
    let rows = page.lines().filter(|line| line.starts_with("| `publication_"));
    rows.map(|row| {
        let cells: Vec<&str> = row.trim_matches(['|', ' ']).split('|').map(str::trim).collect();
        let [name, kind, labels, meaning, rule] = cells[..] else { panic!("{row}") };
        assert!(meaning.len() > 10 && !rule.is_empty(), "{row}");
        let label = |text: &str| {
            let (label, values) = text.split_once(':').unwrap_or((text, ""));
            let values = values.split(',').map(str::trim).filter(|value| !value.is_empty());
            (label.trim().trim_matches('`').to_owned(), values.map(str::to_owned).collect())
        };
        let labels = labels.split(';').map(str::trim).filter(|label| label.starts_with('`')).map(label);
        (name.trim_matches('`').to_owned(), (kind.to_owned(), labels.collect()))
    })
    .collect()
}

#[test]
fn the_page_lists_exactly_what_is_exported() {
    let (listed, exported) = (listed(), exported());
    assert_eq!(listed.keys().collect::<Vec<_>>(), exported.keys().collect::<Vec<_>>());
    for (name, (kind, labels)) in listed {
        let metric = &exported[&name];
        assert_eq!(kind, metric.kind, "{name}");
        assert!(labels.keys().eq(metric.labels.keys()), "{name}: {labels:?}, exported {:?}", metric.labels);
        for (label, values) in labels.iter().filter(|(_, values)| !values.is_empty()) {
            assert_eq!(*values, metric.labels[label], "{name}: {label}");
        }
    }
}

/// Every rule of the chart: its name, expression and page.
fn alerts() -> Vec<(String, String, String)> {
    let rules: Value = serde_yaml::from_str(&read("config/monitoring/prometheusrule.yaml")).unwrap();
    let groups = rules["spec"]["groups"].as_array().unwrap().iter();
    let all = groups.flat_map(|group| group["rules"].as_array().unwrap());
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    all.map(|rule| (text(&rule["alert"]), text(&rule["expr"]), text(&rule["annotations"]["runbook"])))
        .collect()
}

#[test]
fn alerts_ask_for_what_is_exported() {
    let exported = exported();
    for (alert, expression, _) in alerts() {
        assert_eq!(missing(&expression, &exported), [""; 0], "{alert}: {expression}");
    }
}

/// As a page's address has it.
fn anchors(page: &str) -> BTreeSet<String> {
    let heads = page.lines().filter_map(|line| line.strip_prefix("## "));
    let slug = |head: &str| head.to_lowercase().replace(' ', "-").replace(['`', '.', ','], "");
    heads.map(slug).collect()
}

#[test]
fn every_alert_leads_to_a_page_and_is_described() {
    let described = read("docs/alerts.md");
    let sections: BTreeSet<&str> = described.lines().filter_map(|line| line.strip_prefix("## ")).collect();
    let names: Vec<(String, String, String)> = alerts();
    assert_eq!(sections, names.iter().map(|(alert, ..)| alert.as_str()).collect(), "docs/alerts.md");
    for (alert, _, runbook) in &names {
        let (page, anchor) = runbook.split_once('#').map_or((runbook.as_str(), None), |(p, a)| (p, Some(a)));
        let text = read(page);
        if let Some(anchor) = anchor {
            assert!(anchors(&text).contains(anchor), "{alert}: {runbook}");
        }
    }
}

#[test]
fn the_dashboard_asks_for_what_is_exported_and_shows_all_of_it() {
    let exported = exported();
    let dashboard = read("charts/publication-operator/dashboards/publication-operator.json");
    let dashboard: Value = serde_json::from_str(&dashboard).unwrap();
    let panels = dashboard["panels"].as_array().unwrap();
    let targets = panels.iter().flat_map(|panel| panel["targets"].as_array().unwrap());
    let mut queries: Vec<&str> = targets.map(|target| target["expr"].as_str().unwrap()).collect();
    let variables = dashboard["templating"]["list"].as_array().unwrap().iter();
    queries.extend(
        variables
            .filter(|variable| variable["type"] == "query")
            .map(|variable| variable["query"].as_str().unwrap()),
    );
    let mut shown = BTreeSet::new();
    for query in queries {
        assert_eq!(missing(query, &exported), [""; 0], "{query}");
        let names = Query::parse(query).selectors.into_iter().map(|(name, _)| name);
        shown.extend(names.map(|name| name.strip_suffix("_bucket").unwrap_or(&name).to_owned()));
    }
    assert!(shown.iter().eq(exported.keys()), "{shown:?}");
    // What a legend names, its query keeps.
    for target in panels.iter().flat_map(|panel| panel["targets"].as_array().unwrap()) {
        let legend = target["legendFormat"].as_str().unwrap();
        let kept = Query::parse(target["expr"].as_str().unwrap()).grouping;
        for label in legend.split("{{").skip(1).map(|rest| rest.split_once("}}").unwrap().0) {
            assert!(kept.iter().any(|kept| kept == label), "{legend}: {label}");
        }
    }
}
