//! `publication-operator approve NAME`: shows what a publication would change, asks, and creates the PublicationApproval. It
//! reads only the publication's status, so it needs no Secret and no access to ClickHouse.

use super::access::Access;
use super::display::set::SetView;
use super::display::watch::{Followed, Shown};
use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::named::{self, Named};
use super::output::{Format, for_people, note, put, tell};
use super::printed::shell_word;
use super::shared::SharedOptions;
use super::target::has_ended;
use crate::api::{ClusterPublication, PublicationApproval, PublicationApprovalSpec, PublicationRef};
use crate::cli::confirm;
use crate::presentation::audit::AuditView;
use crate::presentation::text::screen;
use clap::Args as ClapArgs;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::PostParams;
use kube::{Api, Client, Resource, ResourceExt};
use serde::Serialize;
use std::io::stdout;
use std::process::ExitCode;

/// Of a publication's name in the name of its approval, which has at most 253 characters.
const NAME_CHARS_MAX: usize = 240;
const DIGEST_CHARS: usize = 12;

/// Arguments.
#[derive(Debug, ClapArgs)]
pub(super) struct Args {
    /// DATABASE.TABLE, or the name of a ClusterPublication, PublicationSet or TableRebuild. Write set/NAME or rebuild/NAME if several have it.
    name: String,
    #[arg(namespace_option())]
    namespace: Option<String>,
    /// Why you approve. Stored in the PublicationApproval.
    #[arg(long)]
    reason: Option<String>,
    /// Skip the confirmation and approve what the status shows now.
    #[arg(yes_option())]
    yes: bool,
    /// Skip the confirmation if `status.approvalDigest` still has this value.
    #[arg(long)]
    digest: Option<String>,
    /// Output format. json and yaml never prompt, and need --digest or --yes.
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    access: Access,
}

/// What was shown, and what came of it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Answer {
    publication: String,
    #[serde(flatten)]
    audit: AuditView,
    /// As `status` shows it, if it is a set.
    #[serde(skip_serializing_if = "Option::is_none")]
    set: Option<SetView>,
    /// Name of the PublicationApproval; none = not approved.
    approval: Option<String>,
}

/// Runs the command.
pub(super) fn main(args: &Args) -> ExitCode {
    match block_on(approve(args)) {
        Ok(Ok(())) => ExitCode::SUCCESS,
        Ok(Err(why)) => {
            note(&format!("not approved: {why}"));
            ExitCode::FAILURE
        }
        Err(error) => could_not_tell(&error),
    }
}

/// The inner error says why there is no approval.
async fn approve(args: &Args) -> Result<Result<(), String>, Failure> {
    let (client, namespace) = args.access.connect(args.namespace.as_ref()).await?;
    let (found, is_named) = match named::find(&client, &namespace, &args.name).await? {
        Some(found) => (found, true),
        None => match waiting(&client, &namespace, &args.name).await? {
            Ok(found) => (found, false),
            Err(why) => return Ok(Err(why)),
        },
    };
    let (object, set) = match found {
        Named::Publication(object) => (*object, None),
        Named::Set(set) => (set.as_whole(), Some(set.shown())),
    };
    let publication =
        format!("{namespace}/{}", if is_named { args.name.clone() } else { named::shown(&object) });
    let audit = AuditView::of(object.status.as_ref());
    let table = args.output == Format::Table;
    if table {
        let spec = &object.spec;
        let [candidate, target] =
            [&spec.candidate, &spec.target].map(|name| format!("{}.{name}", spec.database));
        let title = format!("{publication}: {}\n", super::named::effect(&candidate, &target));
        let review = set.as_ref().map_or_else(|| title + &audit.screen(), |set| set.title() + &set.review());
        let rebuilds = named::rebuilds(&client, Some(&namespace)).await?;
        let own = rebuilds.iter().find(|it| named::publication_name(it) == named::shown(&object));
        let heading = own.map(|it| super::rebuild::heading(it) + "\n").unwrap_or_default();
        put(&for_people(&screen(&(heading + &review))))?;
    }
    let outcome = match consented(args, &object, &audit).await {
        Ok(digest) => create(&client, &object, digest, args.reason.clone()).await?,
        Err(why) => Err(why),
    };
    if !table {
        tell(&Answer { publication, audit, set, approval: outcome.clone().ok() }, args.output, |_| {
            String::new()
        })?;
    } else if let Ok(name) = &outcome {
        put(&for_people(&format!(
            "\nApproved with publicationapproval/{name}. The operator publishes the table if it has not changed:\n  \
             publication-operator status {} -n {namespace} --watch\n",
            shell_word(&args.name)
        )))?;
    }
    Ok(outcome.map(drop))
}

/// Finds the publication of a rebuild, or the only open one of a table. The inner error says why there is none.
async fn waiting(client: &Client, namespace: &str, name: &str) -> Result<Result<Named, String>, Failure> {
    let mut rebuild = named::rebuild(client, namespace, name).await?;
    if rebuild.is_none() {
        // A name without its database could be that of a deleted publication, and must not approve another.
        let mut own = named::of_table(client, namespace, |table| table.name() == name).await?;
        if own.publications.is_empty() && own.rebuild.is_none() {
            return Err(format!(
                "there is no ClusterPublication {namespace}/{name}, and no such PublicationSet, TableRebuild or DATABASE.TABLE. Use -n to choose the namespace"
            )
            .into());
        }
        own.publications.retain(|it| it.status.iter().all(|status| status.outcome.is_none()));
        if own.publications.len() > 1 {
            let each = Vec::from_iter(own.publications.iter().map(named::shown)).join(" or ");
            return Ok(Err(format!("{name} has several open publications. Pass {each}")));
        }
        if let Some(found) = named::newest(client, &own.publications).await? {
            return Ok(Ok(found));
        }
        rebuild = own.rebuild;
    }
    let Some(rebuild) = rebuild.filter(|it| !has_ended(it)) else {
        return Ok(Err(format!("{name} is not waiting for an approval")));
    };
    let found = named::publication_of(client, &rebuild).await?;
    Ok(found.ok_or_else(|| "the rebuild can be approved only when its copy has caught up".to_owned()))
}

/// The digest that the person approves.
async fn consented(args: &Args, object: &ClusterPublication, audit: &AuditView) -> Result<String, String> {
    let Some(digest) = audit.approval_digest.clone() else { return Err(nothing_to_approve(object)) };
    if object.is_finished() && audit.approved_by.is_none() {
        return Err("the publication has already ended".to_owned());
    }
    match &args.digest {
        Some(seen) if *seen == digest => Ok(digest),
        Some(_) => Err(format!(
            "--digest is not the present digest, {digest}. If you copied it whole, the tables or the check results have changed. Review them again"
        )),
        None if args.yes => Ok(digest),
        None => {
            let what = if object.is_of_set() { "these tables" } else { "this table" };
            let question = format!("\nPublish {what}? Type yes to approve: ");
            let instead = "Pass the digest that you reviewed with --digest, or use --yes";
            confirm::yes(stdout(), args.output, &question, instead).await.map(|()| digest)
        }
    }
}

fn nothing_to_approve(object: &ClusterPublication) -> String {
    const NOT_WAITING: &str = "the publication is not waiting for an approval";
    match object.status.as_ref().filter(crate::api::is_written).map(|status| &status.error) {
        None => "the operator has not seen the publication yet".to_owned(),
        Some(Some(error)) => format!("{NOT_WAITING}. Its status is {}: {}", error.code, error.message),
        Some(None) => NOT_WAITING.to_owned(),
    }
}

/// The name follows from the digest, so approving twice creates one object. It is deleted with its publication.
async fn create(
    client: &Client,
    object: &ClusterPublication,
    digest: String,
    reason: Option<String>,
) -> Result<Result<String, String>, Failure> {
    let (namespace, own) = (object.namespace().unwrap_or_default(), object.name_any());
    let start = |text: &str, chars: usize| text.chars().take(chars).collect::<String>();
    let name =
        format!("{}-{}", start(&own, NAME_CHARS_MAX).trim_end_matches('.'), start(&digest, DIGEST_CHARS));
    let spec = PublicationApprovalSpec {
        publication_ref: PublicationRef { kind: object.is_of_set().then(|| object.stored_kind()), name: own },
        approval_digest: digest,
        reason,
    };
    let mut approval = PublicationApproval::new(&name, spec);
    let (kind, uid) = (object.stored_kind().to_string(), object.stored_ref().uid.unwrap_or_default());
    approval.metadata.owner_references =
        object.owner_ref(&()).map(|owner| vec![OwnerReference { kind, uid, ..owner }]);
    let api: Api<PublicationApproval> = Api::namespaced(client.clone(), &namespace);
    match api.create(&PostParams::default(), &approval).await {
        Ok(_) => Ok(Ok(name)),
        Err(kube::Error::Api(status)) if status.code == 409 => {
            let found = api.get(&name).await?.spec;
            let same = found.publication_ref == approval.spec.publication_ref
                && found.approval_digest == approval.spec.approval_digest;
            Ok(if same {
                Ok(name)
            } else {
                Err(format!("another PublicationApproval has the name {name}. Delete it"))
            })
        }
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(Err(format!(
            "you may not create a PublicationApproval in namespace {namespace}. That takes the role publication-approver. \
             The API server said: {}",
            status.message
        ))),
        Err(error) => Err(error.into()),
    }
}
