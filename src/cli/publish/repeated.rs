//! Tells a repeated run, whose publication has already succeeded, whether that publication's table is still the live one.

use super::{Args, platform};
use crate::api::ClusterPublication;
use crate::cli::failure::Stop;
use crate::cli::named;
use crate::cli::output::note;
use crate::cli::submit::Submission;
use crate::cli::target::{Table, published, uuid};

/// Refuses if the table was replaced by anything but a later publication of the namespace, such as a restore from a backup.
pub(super) async fn check(
    args: &Args,
    submission: &Submission<'_>,
    object: &ClusterPublication,
) -> Result<(), Stop> {
    note("This run has already succeeded, so nothing was loaded or published.");
    let Some(status) = &object.status else { return Ok(()) };
    // An object that was created again may not know its table.
    let Some(own) = uuid(status) else { return Ok(()) };
    let table = Table::of(object);
    let read = async {
        let session = args.connection.session_for("the table is read")?;
        platform::target(args, submission, &session).await
    };
    let live = match submission.unless_interrupted(async { Ok::<_, Stop>(read.await) }).await? {
        Ok(live) => live,
        Err(Stop::Refused(why) | Stop::Unknown(why)) => {
            note(&format!("warning: cannot tell whether its table is still live: {why}"));
            return Ok(());
        }
    };
    if live.uuids().contains(own) {
        return Ok(());
    }
    let mut objects = named::all(submission.client(), Some(submission.namespace())).await?;
    objects.retain(|it| Table::of(it) == table);
    let all = published(&objects);
    let mut later = all.iter().rev().take_while(|(_, its)| its.operation_id != status.operation_id);
    match later.find(|(_, its)| uuid(its).is_some_and(|its| live.uuids().contains(its))) {
        Some((by, _)) => {
            note(&format!(
                "Its table is no longer live: {} has published {} since.",
                named::shown(by),
                table.name()
            ));
            Ok(())
        }
        None => Err(Stop::Refused(format!(
            "the table that this run published is no longer live, and no later publication in this namespace has made the present {}. \
             It may have been restored from a backup. To load the rows again, pass a new --invocation-id, and a new --name or --candidate if you gave one",
            table.name()
        ))),
    }
}
