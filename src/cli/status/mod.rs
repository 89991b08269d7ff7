//! `publication-operator status NAME`: what an object's status says. ClickHouse is not asked.

pub mod changes;
pub mod live;
pub mod screen;
pub mod view;
pub(super) mod watch;

use super::access::{Access, stated};
use super::audit::{AuditView, Audited};
use super::output::{COULD_NOT_TELL, Format, could_not_tell, tell};
use crate::api::{ClusterPublication, Outcome};
use clap::Args as ClapArgs;
use kube::{Api, Client};
use std::process::ExitCode;
use view::View;

/// Arguments.
#[derive(Debug, ClapArgs)]
pub struct Args {
    /// Name of the ClusterPublication.
    name: String,
    /// Namespace of the ClusterPublication. Defaults to the namespace of the kubeconfig context.
    #[arg(short, long)]
    namespace: Option<String>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    /// Watch until the outcome is Succeeded or Failed. Blocked is not final, so the watch continues.
    #[arg(short, long)]
    watch: bool,
    #[command(flatten)]
    access: Access,
}

type Failure = Box<dyn std::error::Error>;

/// Prints; with `--watch` the exit code says whether it Succeeded.
pub(super) fn main(args: &Args) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let told = runtime.map_err(Failure::from).and_then(|runtime| runtime.block_on(show(args)));
    match told {
        Ok(Some(Outcome::Failed)) if args.watch => ExitCode::FAILURE,
        // Its reader went away before the end: who goes by the exit code must not take that for one.
        Ok(None | Some(Outcome::Blocked)) if args.watch => ExitCode::from(COULD_NOT_TELL),
        Ok(_) => ExitCode::SUCCESS,
        Err(error) => could_not_tell(&error),
    }
}

async fn show(args: &Args) -> Result<Option<Outcome>, Failure> {
    let config = args.access.config().await?;
    let namespace = stated(args.namespace.as_ref()).unwrap_or_else(|| config.default_namespace.clone());
    let api: Api<ClusterPublication> = Api::namespaced(Client::try_from(config)?, &namespace);
    let missing = || {
        Failure::from(format!(
            "there is no ClusterPublication {namespace}/{}. Use -n to choose the namespace",
            args.name
        ))
    };
    let object = api.get_opt(&args.name).await?.ok_or_else(missing)?;
    let view = View::of(&object);
    if args.watch {
        let following = watch::Following { name: &args.name, output: args.output, as_a_task: false };
        return watch::follow(following, api, view, missing, std::future::pending()).await;
    }
    let shown = Audited { report: &view, audit: AuditView::of(object.status.as_ref()) };
    tell(&shown, args.output, |shown| shown.audit.within(&screen::table(shown.report), "Conditions"))?;
    Ok(view.outcome)
}
