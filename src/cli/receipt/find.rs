//! Finds a receipt: through the publication's object, or by what is written on it when the object is gone.

use super::Args;
use crate::api::{ClusterPublication, table_of_set};
use crate::cli::clusters;
use crate::cli::failure::Failure;
use crate::cli::named::{self, Named};
use crate::cli::target::reference;
use crate::receipts::{document, label, name, publication_annotation};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use publication_protocol::receipt::{Document, SetReceipt};
use publication_protocol::types::canonical::Digest;

pub(super) enum Receipt {
    Publication(Box<Document>),
    Set(SetReceipt),
}

pub(super) async fn receipt(args: &Args) -> Result<Receipt, Failure> {
    let (client, namespace) = args.access.connect(args.namespace.as_ref()).await?;
    let beside = args.platform_namespace.as_deref();
    let one = |document| Receipt::Publication(Box::new(document));
    if let Ok(operation) = Digest::try_from(args.name.clone()) {
        let look = async |platform: &str| of_operation(&client, platform, operation).await;
        return beside_the_cluster(&client, beside, &namespace, look).await.map(one);
    }
    let of_deleted = async |platform: &str| of_nobody(&client, platform, (&namespace, &args.name)).await;
    let found = match named::find(&client, &namespace, &args.name).await? {
        Some(found) => found,
        // The name of a deleted publication goes before that of a table.
        None => match beside_the_cluster(&client, beside, &namespace, of_deleted).await {
            Err(error) if named::may_be_a_table(&args.name) => {
                let mut own =
                    named::of_table(&client, &namespace, |it| it.name() == args.name).await?.publications;
                own.retain(|it| {
                    it.status
                        .iter()
                        .any(|status| status.outcome.is_some() && status.authority_version.is_some())
                });
                named::newest(&client, &own).await?.ok_or(error)?
            }
            receipt => return receipt,
        },
    };
    match found {
        Named::Publication(object) => of_object(&client, beside, &object).await.map(one),
        Named::Set(set) => {
            let mut tables = Vec::new();
            for (table, object) in set.spec.tables.iter().zip(set.tables()) {
                let found = of_object(&client, beside, &object).await;
                tables.push(found.map_err(|error| format!("{}: {error}", table.name()))?);
            }
            Ok(Receipt::Set(SetReceipt::of(tables)))
        }
    }
}

/// Looks in the `given` namespace. Without one it looks in the object's, and then in that of the cluster which an author there would get.
async fn beside_the_cluster<T>(
    client: &Client,
    given: Option<&str>,
    namespace: &str,
    look: impl AsyncFn(&str) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let found = look(given.unwrap_or(namespace)).await;
    if found.is_ok() || given.is_some() {
        return found;
    }
    let cluster = clusters::for_platform(client, Some(namespace), None, None).await;
    match cluster.ok().and_then(|it| reference(&it).namespace).filter(|home| home != namespace) {
        Some(home) => look(&home).await,
        None => found,
    }
}

async fn of_object(
    client: &Client,
    beside: Option<&str>,
    object: &ClusterPublication,
) -> Result<Document, Failure> {
    let namespace = object.namespace().unwrap_or_default();
    let shown = object.status.as_ref().and_then(|status| status.operation_id.clone());
    let operation = shown.and_then(|id| Digest::try_from(id).ok()).ok_or_else(|| {
        format!("{namespace}/{} has no status.operationId yet, so it has no receipt", object.name_any())
    })?;
    of_operation(client, beside.unwrap_or(object.spec.cluster_ref.namespace_or(&namespace)), operation).await
}

async fn of_operation(client: &Client, platform: &str, operation: Digest) -> Result<Document, Failure> {
    let maps: Api<ConfigMap> = Api::namespaced(client.clone(), platform);
    let name = name(&operation);
    let found = maps.get_opt(&name).await?.ok_or_else(|| {
        format!(
            "there is no ConfigMap {platform}/{name}. Operation {} has not finished, never held the Keeper record, or its \
             receipt was deleted (see spec.history.receiptsMax)",
            operation.short()
        )
    })?;
    let receipt = document(&found).ok_or_else(|| {
        format!("the ConfigMap {platform}/{name} has no receipt that this version can read")
    })?;
    Ok(receipt)
}

/// The newest receipt that bears the publication's name. If that is of a set, the receipts of all its tables.
async fn of_nobody(
    client: &Client,
    platform: &str,
    (namespace, name): (&str, &str),
) -> Result<Receipt, Failure> {
    let set_name = named::set_name(name);
    let publication = &format!("{namespace}/{}", set_name.unwrap_or(name));
    let set_of = |receipt: &Document| table_of_set(&receipt.account.owner.uid).map(|(set, _)| set.to_owned());
    let maps: Api<ConfigMap> = Api::namespaced(client.clone(), platform);
    let receipts = maps.list(&ListParams::default().labels(&format!("{}=receipt", label()))).await?;
    let annotation = publication_annotation();
    let own: Vec<_> = receipts
        .items
        .iter()
        .filter(|map| map.annotations().get(&annotation).is_some_and(|of| of == publication))
        .filter_map(document)
        .filter(|receipt| set_name.is_none() || set_of(receipt).is_some())
        .collect();
    let newest = own.iter().max_by_key(|receipt| receipt.account.updated_ms).ok_or_else(|| {
        format!(
            "there is no ClusterPublication {publication}, and no receipt for it in namespace {platform}. Use -n for its namespace, \
             and --platform-namespace for the namespace of its PublicationCluster"
        )
    })?;
    Ok(match set_of(newest) {
        None => Receipt::Publication(Box::new(newest.clone())),
        set => {
            Receipt::Set(SetReceipt::of(own.into_iter().filter(|receipt| set_of(receipt) == set).collect()))
        }
    })
}
