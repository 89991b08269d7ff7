//! C-11: the object that a Keeper record names as its owner.

use crate::api::{ClusterPublication, PublicationSet, table_of_set};
use kube::{Api, Client, ResourceExt};
use publication_protocol::record::Owner;

/// The ClusterPublication, or the table of a PublicationSet, as the API server has it now. None if it is gone.
pub(crate) async fn find(client: &Client, owner: &Owner) -> kube::Result<Option<ClusterPublication>> {
    let (client, Owner { namespace, name, uid, .. }) = (client.clone(), owner);
    let found = match table_of_set(uid) {
        Some((_, at)) => {
            let set = Api::<PublicationSet>::namespaced(client, namespace).get_opt(name).await?;
            set.and_then(|set| set.tables().into_iter().nth(at))
        }
        None => Api::<ClusterPublication>::namespaced(client, namespace).get_opt(name).await?,
    };
    Ok(found.filter(|object| object.uid().as_ref() == Some(uid)))
}
