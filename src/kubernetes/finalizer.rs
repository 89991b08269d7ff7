//! Adds and removes our finalizers, and notes an object's result in the same write.

use super::result;
use super::writes::{Version, patch_metadata};
use crate::api::{ClusterPublication, FINALIZER, IN_USE_FINALIZER, PublicationCluster};
use kube::core::NamespaceResourceScope;
use kube::{Client, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

/// A kind that we put a finalizer on.
pub(crate) trait Guarded: Resource<Scope = NamespaceResourceScope, DynamicType = ()> {
    const FINALIZER: &'static str;
}

impl Guarded for ClusterPublication {
    const FINALIZER: &'static str = FINALIZER;
}

impl Guarded for crate::api::PublicationSet {
    const FINALIZER: &'static str = FINALIZER;
}

impl Guarded for PublicationCluster {
    const FINALIZER: &'static str = IN_USE_FINALIZER;
}

/// Whether our finalizer is there.
pub(crate) fn has_finalizer<K: Guarded>(object: &K) -> bool {
    object.finalizers().iter().any(|f| f == K::FINALIZER)
}

/// What happens to our finalizer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Finalizer {
    Add,
    /// Adds it, and notes the object's UID, so that a restored copy can be told from a new object (Y-20).
    Begin,
    Remove,
    /// Removes it, and notes the final status of an object that stays (H-4).
    Conclude,
}

/// Adds or removes our finalizer, keeping everybody else's: a list of finalizers can only be replaced as a whole, so it
/// is written over the version that it was read from, and over nothing newer. A conflict means that the object is
/// looked at again.
///
/// `version`: as the pass has read the object, or as it wrote it itself over what it had read.
pub(crate) async fn set_finalizer<K>(
    client: &Client,
    object: &K,
    what: Finalizer,
    version: &Version,
) -> kube::Result<()>
where
    K: Guarded + Clone + DeserializeOwned + Serialize + std::fmt::Debug,
{
    let mut finalizers: Vec<&str> =
        object.finalizers().iter().map(String::as_str).filter(|f| *f != K::FINALIZER).collect();
    let adds = matches!(what, Finalizer::Add | Finalizer::Begin);
    finalizers.extend(adds.then_some(K::FINALIZER));
    let over = version.get().or_else(|| object.resource_version());
    let mut metadata = json!({"finalizers": finalizers, "resourceVersion": over});
    match what {
        Finalizer::Begin => metadata["annotations"] = result::annotations(object, None),
        Finalizer::Conclude if object.meta().deletion_timestamp.is_none() => {
            metadata["annotations"] = result::annotations(object, Some(&version.status()));
        }
        _ => {}
    }
    match patch_metadata(client, object, metadata).await {
        // Gone already: that is what removing the finalizer was for.
        Err(kube::Error::Api(status)) if status.code == 404 && !adds => Ok(()),
        Err(error) => Err(error),
        Ok(written) => {
            version.set(&written);
            Ok(())
        }
    }
}
