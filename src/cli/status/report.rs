//! What `status` prints: a publication or a set, and the rebuild of its table beside it.

use crate::api::{Outcome, TableRebuild};
use crate::cli::display::set::SetView;
use crate::cli::display::view::View;
use crate::cli::display::watch::{Followed, Shown, passes};
use crate::cli::failure::Failure;
use crate::cli::named::{self, Named};
use crate::cli::output::{Format, for_people, put, render, tell};
use crate::cli::target::has_ended;
use crate::cli::{offenders, rebuild};
use crate::presentation::audit::{AuditView, Audited};
use crate::presentation::text::screen;
use futures::StreamExt;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::watch_object;
use kube::{Api, Client, ResourceExt};
use publication_protocol::types::code::ErrorCode;
use serde::Serialize;
use serde_json::Value;

#[derive(Serialize)]
pub(super) struct Report<'a> {
    #[serde(flatten)]
    publication: Option<Audited<View>>,
    #[serde(flatten)]
    set: Option<SetView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rebuild: Option<Value>,
    #[serde(skip)]
    object: Option<&'a TableRebuild>,
}

impl<'a> Report<'a> {
    pub(super) fn new(found: Option<&Named>, object: Option<&'a TableRebuild>) -> Self {
        let (publication, set) = match found {
            Some(Named::Publication(it)) => {
                (Some(Audited { report: it.shown(), audit: AuditView::of(it.status.as_ref()) }), None)
            }
            Some(Named::Set(set)) => (None, Some(set.shown())),
            None => (None, None),
        };
        Self { publication, set, rebuild: object.map(rebuild::document), object }
    }

    pub(super) async fn tell(&self, client: &Client, output: Format) -> Result<(), Failure> {
        let mut parts = Vec::from_iter(self.object.map(rebuild::overview));
        parts.extend(self.set.as_ref().map(Shown::screen));
        if let Some(Audited { report, audit }) = &self.publication {
            let (namespace, name) = report.publication.split_once('/').unwrap_or_default();
            let mut text = audit.within(&report.screen(), "Conditions");
            if audit.checks.iter().any(|check| check.result == "Failed") {
                text += &offenders::queries(client, namespace, name, None).await;
            }
            // A rebuild's publication waits for the copy, which would look like an error.
            let waits_for_the_copy = self.object.is_some_and(|it| named::publication_name(it) == name)
                && report.outcome.is_none()
                && report
                    .error
                    .as_ref()
                    .is_some_and(|it| it.code == ErrorCode::CandidateNotConverged.as_str());
            if !waits_for_the_copy {
                parts.push(text);
            }
        }
        tell(self, output, |_| parts.join("\n"))
    }
}

/// Prints each change until the rebuild ends, or nobody reads any more.
pub(super) async fn watch_rebuild(
    client: &Client,
    mut found: Option<Named>,
    mut object: TableRebuild,
    output: Format,
) -> Result<Option<Outcome>, Failure> {
    let api = Api::<TableRebuild>::namespaced(client.clone(), &object.namespace().unwrap_or_default());
    let mut changes = watch_object(api, &object.name_any()).default_backoff().boxed();
    let mut said = String::new();
    loop {
        let text = if output == Format::Table {
            let shown = if has_ended(&object) { rebuild::overview } else { rebuild::progress };
            for_people(&screen(&shown(&object)))
        } else {
            // A failed read does not end the watch, whose subject is the rebuild.
            found = named::publication_of(client, &object).await.ok().flatten().or(found);
            let apart = if output == Format::Yaml { "---\n" } else { "" };
            apart.to_owned()
                + &render(&Report::new(found.as_ref(), Some(&object)), output, |_| String::new())?
        };
        let is_read = text == said || put(&text)?;
        if has_ended(&object) || !is_read {
            return Ok(object.status.and_then(|status| status.outcome));
        }
        said = text;
        match changes.next().await.ok_or("the watch ended")? {
            Ok(Some(now)) if now.uid() == object.uid() => object = now,
            Ok(_) => return Err(format!("TableRebuild {} was deleted", object.name_any()).into()),
            Err(error) if passes(&error) => {}
            Err(error) => return Err(error.into()),
        }
    }
}
