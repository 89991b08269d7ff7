//! What is left to do for a rebuild that has ended: nothing may make it run again (H-4, Y-20).

use super::Context;
use crate::api::{Outcome, TableRebuild};
use crate::clickhouse::rebuild::Servers;
use crate::cluster_access::credentials::connect;
use crate::cluster_access::rebuild::{cluster_of, digest, request};
use crate::controller::shared::Shared;
use crate::kubernetes::finalizer::{Finalizer, has_finalizer, set_finalizer};
use crate::kubernetes::result;
use crate::kubernetes::writes::Version;
use kube::ResourceExt;
use kube::runtime::controller::Action;
use publication_protocol::driver::rebuild::{Success, remember};
use publication_protocol::types::finding::Finding;
use std::sync::Arc;
use std::time::Duration;

const AGAIN: Duration = Duration::from_secs(10);

/// Lists a success in the control table, and then annotates the object and removes its finalizer. An object that has ended
/// and lacks the annotation comes here too, once.
pub(super) async fn let_go(object: &TableRebuild, ctx: &Context) -> kube::Result<Action> {
    let (shared, has_result) = (&ctx.shared, result::has_result(object));
    if !has_result && let Err(why) = remember_success(object, shared).await {
        match why {
            Some(why) => tracing::warn!(reason = why.message, "the success is not in the control table yet"),
            None => shared.halt(),
        }
        return Ok(Action::requeue(AGAIN));
    }
    if has_finalizer(object) || !(has_result || object.metadata.deletion_timestamp.is_some()) {
        let version = Version::of(object, &shared.caches.written);
        set_finalizer(&shared.client, object, Finalizer::Conclude, &version).await?;
    } else {
        result::complete(&shared.client, object).await?;
    }
    Ok(Action::await_change())
}

async fn remember_success(object: &TableRebuild, shared: &Shared) -> Result<(), Option<Finding>> {
    let status = object.status.as_ref().filter(|it| it.outcome == Some(Outcome::Succeeded));
    let Some((status, cluster)) = status.zip(shared.caches.clusters.get(&cluster_of(object))) else {
        return Ok(());
    };
    let request = request(object, &cluster, &shared.kube_uid)?;
    let time = status.completion_time.as_ref().map(|time| time.0.to_string());
    let success = Success::new(digest(object), object.uid().unwrap_or_default(), time);
    remember(&Servers::new(Arc::new(connect(&shared.client, &cluster).await?)), &request, success).await
}
