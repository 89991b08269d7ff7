//! Asks Keeper and the replicas, with the caller's rights. Reads only.

use crate::cli::access::Access;
use crate::cli::failure::Failure;
use crate::cli::inspect::{At, Cluster, Found, find};
use publication_protocol::receipt::{Document, Live, compare};

pub(super) async fn compared(document: &Document, access: &Access) -> Result<Live, Failure> {
    let (namespace, cluster) = document
        .publication_cluster
        .split_once('/')
        .ok_or("the receipt's publicationCluster is not NAMESPACE/NAME, so --live cannot find the cluster")?;
    let at =
        At { cluster: cluster.to_owned(), namespace: Some(namespace.to_owned()), access: access.clone() };
    let cluster = Cluster::open(&at).await?;
    if cluster.root()? != document.account.root {
        let other = "has a different Keeper root than this receipt. It is another cluster, or its control table was recreated after a loss";
        return Err(format!("PublicationCluster {} {other}", document.publication_cluster).into());
    }
    let names = &document.account.names;
    let found = find(&cluster, &names.database, &names.target).await?;
    Ok(match found {
        Found::StoredRecord(seen) => compare(document, Some(&seen.stored), &seen.replicas),
        Found::NoRecord(answer) => compare(document, None, &answer),
    })
}
