//! `publication-operator status NAME`: what an object's status says. ClickHouse is not asked.

pub(super) mod brief;
pub mod changes;
pub mod live;
pub mod screen;
pub(super) mod set;
pub mod view;
pub(super) mod watch;

use super::access::Access;
use super::audit::{AuditView, Audited};
use super::named::{self, Named};
use super::output::{COULD_NOT_TELL, Format, could_not_tell, tell};
use super::placement;
use crate::api::Outcome;
use crate::cli::block_on;
use clap::Args as ClapArgs;
use kube::{Api, Client};
use std::process::ExitCode;
use watch::{Followed, Shown};

/// Arguments.
#[derive(Debug, ClapArgs)]
pub struct Args {
    /// Name of the ClusterPublication, PublicationSet or TablePlacement. Write set/NAME or tpl/NAME if several have it.
    /// Any other name is taken as TABLE or DATABASE.TABLE, and shows the newest publication of that table.
    name: String,
    /// Namespace of the object. Defaults to the namespace of the kubeconfig context.
    #[arg(short, long)]
    namespace: Option<String>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    /// Watch until the outcome is Succeeded or Failed, or a TablePlacement is in place. Blocked is not final, so the watch continues.
    #[arg(short, long)]
    watch: bool,
    #[command(flatten)]
    access: Access,
}

type Failure = Box<dyn std::error::Error>;

/// Prints; with `--watch` the exit code says whether it Succeeded.
pub(super) fn main(args: &Args) -> ExitCode {
    let told = block_on(show(args));
    match told {
        Ok(Some(Outcome::Failed)) if args.watch => ExitCode::FAILURE,
        // Its reader went away before the end: who goes by the exit code must not take that for one.
        Ok(None | Some(Outcome::Blocked)) if args.watch => ExitCode::from(COULD_NOT_TELL),
        Ok(_) => ExitCode::SUCCESS,
        Err(error) => could_not_tell(&error),
    }
}

async fn show(args: &Args) -> Result<Option<Outcome>, Failure> {
    let (client, namespace) = args.access.connect(args.namespace.as_ref()).await?;
    let missing = || {
        Failure::from(format!(
            "there is no ClusterPublication {namespace}/{}, and no such PublicationSet or published table. Use -n to choose the namespace",
            args.name
        ))
    };
    let at = (&client, namespace.as_str());
    let found = match placement::named(&args.name) {
        Some(_) => None,
        None => named::find(&client, &namespace, &args.name).await?,
    };
    let found = match found {
        Some(found) => found,
        None => {
            let api = Api::namespaced(client.clone(), &namespace);
            if placement::status::show(&api, &args.name, args.output, args.watch).await? {
                return Ok(Some(Outcome::Succeeded));
            }
            named::newest_of_table(&client, &namespace, &args.name).await?.ok_or_else(missing)?
        }
    };
    match found {
        Named::Publication(object) if args.watch => watched(args, at, object.as_ref(), missing).await,
        Named::Set(set) if args.watch => watched(args, at, set.as_ref(), missing).await,
        Named::Publication(object) => {
            let shown = Audited { report: object.shown(), audit: AuditView::of(object.status.as_ref()) };
            let queries = match shown.audit.checks.iter().any(|check| check.result == "Failed") {
                true => {
                    super::offenders::queries(
                        &client,
                        &namespace,
                        &kube::ResourceExt::name_any(&*object),
                        None,
                    )
                    .await
                }
                false => String::new(),
            };
            tell(&shown, args.output, |shown| {
                shown.audit.within(&shown.report.screen(), "Conditions") + &queries
            })?;
            Ok(shown.report.outcome)
        }
        Named::Set(set) => {
            let shown = set.shown();
            tell(&shown, args.output, Shown::screen)?;
            Ok(shown.whole().outcome)
        }
    }
}

async fn watched<K: Followed>(
    args: &Args,
    (client, namespace): (&Client, &str),
    object: &K,
    missing: impl Fn() -> Failure,
) -> Result<Option<Outcome>, Failure> {
    let api = Api::<K>::namespaced(client.clone(), namespace);
    let mut viewer = watch::Watch::new(args.output, false);
    let is_final = |outcome| outcome != Outcome::Blocked;
    watch::follow(&mut viewer, (api, object), is_final, missing, std::future::pending()).await
}
