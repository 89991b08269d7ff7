//! C-14: what can still be read of a publication that does not decode, if it may have sent a statement.

use crate::api::PublicationCluster;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::types::identity::RootId;
use serde_json::Value;

/// Such a publication authorises nothing, but it still protects its cluster and shows that a control table existed.
#[derive(Debug, Clone)]
pub(crate) struct Witness {
    /// `namespace/name` of the publication.
    pub(crate) name: String,
    pub(crate) cluster: ObjectRef<PublicationCluster>,
    pub(crate) root: RootId,
    pub(crate) finished: bool,
}

impl Witness {
    /// `None` for other kinds, and for a publication whose status shows no Keeper record.
    pub(super) fn of(json: &Value) -> Option<Self> {
        let (metadata, reference, status) = (&json["metadata"], &json["spec"]["clusterRef"], &json["status"]);
        // A set shows a witness in the row of each table.
        let rows = status["tables"].as_array().into_iter().flatten();
        let shown = std::iter::once(status).chain(rows).find(|row| row.get("authorityVersion").is_some())?;
        let namespace = metadata["namespace"].as_str()?;
        Some(Self {
            name: format!("{namespace}/{}", metadata["name"].as_str()?),
            cluster: ObjectRef::new(reference["name"].as_str()?)
                .within(reference["namespace"].as_str().unwrap_or(namespace)),
            root: RootId::try_from(shown["facadeRoot"].as_str()?.to_owned()).ok()?,
            finished: matches!(status["outcome"].as_str(), Some("Succeeded" | "Failed")),
        })
    }
}
