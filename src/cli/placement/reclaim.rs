//! `publication-operator reclaim NAME`: asks the operator to drop the surplus copies of a placed table, and waits for that.

use super::status::View;
use super::{find, until};
use crate::api::{ConditionType, RECLAIM_ANNOTATION, TablePlacement};
use crate::cli::access::Access;
use crate::cli::confirm;
use crate::cli::exit::{block_on, could_not_tell};
use crate::cli::failure::Failure;
use crate::cli::output::{Format, for_people, note, tell};
use crate::cli::shared::{SharedOptions, duration};
use crate::presentation::text::screen;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::json;
use std::io::stdout;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Arguments.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct Args {
    /// DATABASE.TABLE, or the name of its TablePlacement.
    name: String,
    #[arg(namespace_option())]
    namespace: Option<String>,
    #[arg(yes_option())]
    yes: bool,
    #[arg(timeout_option(), value_parser = duration)]
    timeout: Option<Duration>,
    /// Output format. json and yaml never prompt, and need --yes.
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    access: Access,
}

/// Why surplus copies are left.
enum Left {
    Refused(String),
    NotFinished(&'static str),
}

/// Runs the command.
pub(in crate::cli) fn main(args: &Args) -> ExitCode {
    let (why, code) = match block_on(reclaim(args)) {
        Ok(Ok(())) => return ExitCode::SUCCESS,
        Ok(Err(Left::Refused(why))) => (format!("not reclaimed: {why}"), 1),
        Ok(Err(Left::NotFinished(why))) => (format!("not finished: {why}"), 2),
        Err(error) => return could_not_tell(&error),
    };
    note(&why);
    ExitCode::from(code)
}

async fn reclaim(args: &Args) -> Result<Result<(), Left>, Failure> {
    let (client, namespace) = args.access.connect(args.namespace.as_ref()).await?;
    let api: Api<TablePlacement> = Api::namespaced(client, &namespace);
    let (name, begun) = (&find(&api, &args.name).await?, Instant::now());
    let is_late = || args.timeout.is_some_and(|timeout| begun.elapsed() >= timeout);

    // The person confirms a list of copies, so it must be that of the present spec.
    let is_judged =
        |view: &View| view.current && (!view.status.wanted.is_empty() || view.is(ConditionType::Stalled));
    let judged =
        until(&api, name, |object| Ok((is_judged(&View::of(object)) || is_late()).then(|| object.clone())));
    let object = judged.await?;
    let view = View::of(&object);
    if !is_judged(&view) {
        return Ok(Err(Left::NotFinished(
            "the operator has not looked at the TablePlacement. Nothing was requested",
        )));
    }
    if view.status.surplus.is_empty() {
        return report(
            args,
            &view,
            if view.is(ConditionType::Stalled) { Err(Left::Refused(stalled(&view))) } else { Ok(()) },
        );
    }
    let request = object.reclaim_request();
    if !args.yes
        && let Err(why) = consented(args, &view).await
    {
        return Ok(Err(Left::Refused(why)));
    }
    if let Err(why) = send(&api, &object).await? {
        return Ok(Err(Left::Refused(why)));
    }
    let ended = until(&api, name, |object| {
        let view = View::of(object);
        let ending = if object.reclaim_request() != request {
            Err(Left::Refused(
                "the TablePlacement has changed, which ends the request. Run reclaim again".to_owned(),
            ))
        } else if view.status.surplus.is_empty() && view.is_settled() {
            Ok(())
        } else if view.is(ConditionType::Stalled) {
            let open = "The request stays open, so the operator goes on when that is fixed, unless you change the spec";
            Err(Left::Refused(format!("{}. {open}", stalled(&view))))
        } else if is_late() {
            Err(Left::NotFinished("the operator continues. Follow it with status --watch"))
        } else {
            return Ok(None);
        };
        Ok(Some((view, ending)))
    });
    let (view, ending) = ended.await?;
    report(args, &view, ending)
}

fn stalled(view: &View) -> String {
    let why = view.status.error.as_ref().map(|error| format!("{}: {}", error.code, error.message));
    why.unwrap_or_else(|| "the TablePlacement is stalled".to_owned())
}

fn report(args: &Args, view: &View, ending: Result<(), Left>) -> Result<Result<(), Left>, Failure> {
    let closing = if ending.is_ok() { "\nNo surplus copy is left.\n" } else { "" };
    tell(view, args.output, |view| view.screen() + closing)?;
    Ok(ending)
}

async fn consented(args: &Args, view: &View) -> Result<(), String> {
    let surplus = view.status.surplus.join(", ");
    let review = for_people(&screen(&format!("{}\nThe copies on {surplus} will be dropped.", view.screen())));
    let instead = format!("Pass --yes to drop the copies on {surplus}");
    confirm::yes(stdout(), args.output, &format!("{review}Type yes to reclaim them: "), &instead).await
}

async fn send(api: &Api<TablePlacement>, object: &TablePlacement) -> Result<Result<(), String>, Failure> {
    let patch = json!({"metadata": {"annotations": {RECLAIM_ANNOTATION: object.reclaim_request()}}});
    match api.patch(&object.name_any(), &PatchParams::default(), &Patch::Merge(&patch)).await {
        Ok(_) => Ok(Ok(())),
        Err(kube::Error::Api(status)) if status.code == 403 => {
            Ok(Err(format!("you may not change the TablePlacement. The API server said: {}", status.message)))
        }
        Err(error) => Err(error.into()),
    }
}
