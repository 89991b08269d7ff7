//! The `status` command shows the status of a publication, a set, a rebuild or a placement. It does not connect to ClickHouse.

mod report;

pub use super::display::{changes, live, screen, view};

use super::access::Access;
use super::display::watch::{self, Followed};
use super::exit::{COULD_NOT_TELL, block_on, could_not_tell};
use super::failure::Failure;
use super::named::{self, Named};
use super::output::Format;
use super::placement;
use super::shared::SharedOptions;
use super::target::{self, has_ended};
use crate::api::{Outcome, TableRebuild};
use clap::Args as ClapArgs;
use kube::{Api, Client, ResourceExt};
use report::Report;
use std::process::ExitCode;

/// Arguments.
#[derive(Debug, ClapArgs)]
pub(crate) struct Args {
    /// DATABASE.TABLE or TABLE, for its newest publication and its rebuild. Or the name of a ClusterPublication, PublicationSet,
    /// TablePlacement or TableRebuild. Write set/NAME, tpl/NAME or rebuild/NAME if several have it.
    name: String,
    #[arg(namespace_option())]
    namespace: Option<String>,
    #[arg(output_option())]
    output: Format,
    /// Watch until the outcome is Succeeded or Failed, or a TablePlacement is in place. Blocked is not final, so the watch continues.
    #[arg(short, long)]
    watch: bool,
    #[command(flatten)]
    access: Access,
}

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

/// Gives the outcome that a watch has ended with.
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
    let (found, rebuild) = match found {
        Some(found) => (Some(found), None),
        None => {
            let api = Api::namespaced(client.clone(), &namespace);
            if named::odd_character(&args.name).is_none()
                && placement::status::show(&api, &args.name, args.output, args.watch).await?
            {
                return Ok(Some(Outcome::Succeeded));
            }
            of_table_or_rebuild(args, at).await?
        }
    };
    match (found, rebuild) {
        (None, None) => Err(missing()),
        (found, Some(rebuild)) if args.watch => {
            report::watch_rebuild(&client, found, rebuild, args.output).await
        }
        (Some(Named::Publication(object)), _) if args.watch => {
            watched(args, at, object.as_ref(), missing).await
        }
        (Some(Named::Set(set)), _) if args.watch => watched(args, at, set.as_ref(), missing).await,
        (found, rebuild) => {
            Report::new(found.as_ref(), rebuild.as_ref()).tell(&client, args.output).await.map(|()| None)
        }
    }
}

async fn of_table_or_rebuild(
    args: &Args,
    (client, namespace): (&Client, &str),
) -> Result<(Option<Named>, Option<TableRebuild>), Failure> {
    let own = named::of_table(client, namespace, |table| table.is_called(&args.name)).await?;
    if let Some(newest) = target::newest(&own.publications) {
        let rebuild = own.rebuild.filter(|rebuild| {
            let is_its_own = named::publication_name(rebuild) == named::shown(newest);
            let is_last = is_its_own || rebuild.creation_timestamp() >= newest.creation_timestamp();
            // A watch has one exit code, which is the publication's unless a later rebuild runs.
            if args.watch { is_last && !has_ended(rebuild) } else { is_last || !has_ended(rebuild) }
        });
        return Ok((named::newest(client, &own.publications).await?, rebuild));
    }
    if own.rebuild.is_some() {
        return Ok((None, own.rebuild));
    }
    let Some(rebuild) = named::rebuild(client, namespace, &args.name).await? else { return Ok((None, None)) };
    Ok((named::publication_of(client, &rebuild).await?, Some(rebuild)))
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
