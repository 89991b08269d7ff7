//! Tells a repeated run, whose publication has already succeeded, whether that publication's rows are still the live ones.

use super::{Args, platform};
use crate::api::{ClusterPublication, TABLE_ROWS_ANNOTATION};
use crate::cli::failure::Stop;
use crate::cli::named;
use crate::cli::output::note;
use crate::cli::remains::{Comparison, Fate, published_by};
use crate::cli::submit::Submission;
use crate::cli::target::{Table, counted_rows, published, uuid};
use crate::clickhouse::sql::remains::remains;
use crate::planner::screen::is_partial;
use kube::ResourceExt;
use publication_protocol::sql::parse::TableName;

const LOAD_AGAIN: &str =
    "To load the rows again, pass a new --invocation-id, and a new --name or --candidate if you gave one";

/// Refuses if the rows were replaced by anything but a later publication of the namespace, such as a restore from a backup.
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
        let live = platform::target(args, submission, &session).await?;
        if !live.uuids().contains(own) {
            return Ok((live, None));
        }
        let name = TableName { database: table.database.clone(), table: table.target.clone() };
        let sql = remains(&name, published_by(status)).everywhere(&live.cluster);
        let servers = session.rows(sql.text(), &[("skip_unavailable_shards", "0")]).await?;
        Ok((live, Some(Comparison::of(&servers, counted_rows(object, status)))))
    };
    // There is a comparison if the live table is the one that was published.
    let (live, comparison) = match submission.unless_interrupted(async { Ok::<_, Stop>(read.await) }).await? {
        Ok((_, Some(Comparison { fate: Fate::Kept, .. }))) => return Ok(()),
        Ok(read) => read,
        Err(Stop::Refused(why) | Stop::Unknown(why)) => {
            note(&format!("warning: cannot tell whether its table is still live: {why}"));
            return Ok(());
        }
    };
    let mut objects = named::all(submission.client(), Some(submission.namespace())).await?;
    objects.retain(|it| Table::of(it) == table);
    let all = published(&objects);
    let mut later = all.iter().rev().take_while(|(_, its)| its.operation_id != status.operation_id);
    let name = table.name();
    if let Some((by, _)) = later.find(|(_, its)| uuid(its).is_some_and(|its| live.uuids().contains(its))) {
        let what = if comparison.is_some() { "Its rows may be" } else { "Its table is" };
        note(&format!("{what} no longer live: {} has published {name} since.", named::shown(by)));
        return Ok(());
    }
    // Only a table that this command has created and loaded is known to have had its first blocks.
    let was_new = object.annotations().contains_key(TABLE_ROWS_ANNOTATION)
        && !is_partial(&object.spec.candidate, &table.target);
    match comparison {
        None => Err(Stop::Refused(format!(
            "the table that this run published is no longer live, and no later publication in this namespace has made the present {name}. \
             It may have been restored from a backup. {LOAD_AGAIN}"
        ))),
        Some(Comparison { fate: Fate::Emptied, .. }) if was_new => Err(Stop::Refused(format!(
            "the rows that this run published are no longer live, because {name} has none of their parts. \
             It may have been emptied, and restored from a backup. {LOAD_AGAIN}"
        ))),
        Some(comparison) => {
            note(&format!("warning: {}. {LOAD_AGAIN}.", comparison.doubt(&name)));
            Ok(())
        }
    }
}
