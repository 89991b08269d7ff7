//! Creates the objects that come last, and waits for the first refresh of each view that replaces a table.

use super::Result;
use super::destination::Destination;
use super::endpoint::{Endpoint, POLL_MS};
use super::fetches::Patience;
use super::rules::plan::{Creation, Sql};
use crate::author::Error::{Refused, Unavailable};
use crate::wait::Wait;
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;

/// A row of `system.view_refreshes`.
#[derive(Deserialize)]
struct Refresh {
    has_succeeded: bool,
    /// The message may quote a row, so this has only the name of the last error.
    error: String,
}

pub(super) async fn create(
    destination: &Destination,
    creation: &Creation,
    patience: Patience<'_>,
) -> Result<()> {
    let (new, name) = (&destination.endpoint, &creation.name);
    destination.create(creation).await?;
    let Sql::Refresh { table, .. } = &creation.sql else { return Ok(()) };
    (patience.tell)(&format!("Refreshing {name}."));
    refreshed(new, name, patience).await?;
    if !destination.servers.in_replicated_database {
        return Ok(());
    }
    // One replica has refreshed it for all, and has then exchanged the table.
    let mut wait = Wait::every_ms(POLL_MS);
    loop {
        let objects = new.objects().await?;
        let stores = Vec::from_iter(
            objects.of_each().map(|all| all.iter().find(|it| it.name == *table).map(|it| it.store(all))),
        );
        let own = stores[0].filter(|own| stores.iter().all(|it| it.is_some_and(|it| it.uuid == own.uuid)));
        if let Some(own) = own {
            return new
                .fetched(&new.all, [&own.name], patience)
                .await?
                .map_or(Ok(()), |why| Err(Unavailable(why)));
        }
        if wait.times_out(patience.limit).await {
            return Err(Unavailable(format!(
                "a replica lacks the refreshed rows of {table}. Check the replication of the database"
            )));
        }
    }
}

async fn refreshed(new: &Endpoint, view: &str, patience: Patience<'_>) -> Result<()> {
    let select = format!(
        "SELECT toBool(last_success_time IS NOT NULL) AS has_succeeded, \
         if(exception = '', '', concat('an error ', extract(exception, '\\\\([A-Z_]+\\\\)'))) AS error \
         FROM system.view_refreshes WHERE database = {} AND view = {}",
        literal(&new.database),
        literal(view)
    );
    let mut wait = Wait::every_ms(POLL_MS / 4).slowing_to(patience.limit / 100);
    loop {
        let servers = new.all.ask::<Refresh>(&select).await?;
        let Some((server, rows)) = servers.iter().find(|(_, rows)| !rows.iter().any(|it| it.has_succeeded))
        else {
            return Ok(());
        };
        let address = new.address_of(*server);
        if let Some(Refresh { error, .. }) = rows.first().filter(|it| !it.error.is_empty()) {
            return Err(Refused(format!(
                "the refresh of {view} has ended with {error} on {address}, as system.view_refreshes shows. Remove that cause, and run the command again"
            )));
        }
        if wait.times_out(patience.limit).await {
            return Err(Unavailable(format!(
                "the refresh of {view} has not ended on {address} after {} s. Run the command again with a longer --wait",
                patience.limit.as_secs()
            )));
        }
    }
}
