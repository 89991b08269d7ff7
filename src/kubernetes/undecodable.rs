//! O-2: what a watch does with an object that this operator cannot decode, for example one that a newer operator wrote.
//!
//! The object gets a warning event and leaves the cache, so that its older spec authorises nothing. It returns to the cache
//! with the first version that decodes.

use super::listed::Listed;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::runtime::reflector::{ObjectRef, Store};
use kube::runtime::watcher;
use kube::{Client, Resource, ResourceExt};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The undecodable objects of one watch.
#[derive(Clone)]
pub(super) struct Undecodable {
    recorder: Recorder,
    /// By UID: the last resource version that did not decode.
    versions: Arc<Mutex<HashMap<String, String>>>,
}

impl Undecodable {
    pub(super) fn new(client: &Client) -> Self {
        let recorder = Recorder::new(client.clone(), Reporter::from("publication-operator"));
        Self { recorder, versions: Arc::default() }
    }

    /// The event for the cache, if there is one.
    pub(super) fn decode<K>(
        &self,
        event: watcher::Event<Listed<K>>,
        cache: &Store<K>,
    ) -> Option<watcher::Event<K>>
    where
        K: Resource<DynamicType = ()> + Clone + 'static,
    {
        use watcher::Event::{Apply, Delete, Init, InitApply, InitDone};
        match &event {
            Apply(listed) | InitApply(listed) if listed.object.is_none() => self.report(listed),
            Delete(listed) => drop(self.versions().remove(&listed.uid().unwrap_or_default())),
            _ => {}
        }
        let cached = |listed: &Listed<K>| {
            let name = ObjectRef::new(&listed.name_any()).within(&listed.namespace().unwrap_or_default());
            cache.get(&name).map(|object| K::clone(&object))
        };
        match event {
            Apply(listed) | Delete(listed) if listed.object.is_none() => cached(&listed).map(Delete),
            Apply(listed) => listed.object.map(Apply),
            Delete(listed) => listed.object.map(Delete),
            Init => Some(Init),
            // The end of a list replaces the whole cache.
            InitApply(listed) => listed.object.map(InitApply),
            InitDone => Some(InitDone),
        }
    }

    /// Part of the hash that starts a reconcile: an object that returns to the cache unchanged must be reconciled too.
    pub(super) fn last_version(&self, object: &impl ResourceExt) -> Option<String> {
        self.versions().get(&object.uid()?).cloned()
    }

    fn report<K: Resource<DynamicType = ()>>(&self, listed: &Listed<K>) {
        let version = listed.resource_version().unwrap_or_default();
        if self.versions().insert(listed.uid().unwrap_or_default(), version.clone()) == Some(version) {
            return;
        }
        // Only the path: a value may be anything that the author wrote.
        let note = format!(
            "The operator cannot decode the field {:.200} and ignores this object. Correct the field, or upgrade the operator.",
            listed.bad_field.as_deref().unwrap_or_default()
        );
        let object = format!("{}/{}", listed.namespace().unwrap_or_default(), listed.name_any());
        tracing::warn!(kind = %K::kind(&()), %object, "{note}");
        let event = Event {
            type_: EventType::Warning,
            reason: "Undecodable".to_owned(),
            note: Some(note),
            action: "Decode".to_owned(),
            secondary: None,
        };
        let (recorder, reference) = (self.recorder.clone(), listed.object_ref(&()));
        // The watch does not wait for the API server.
        tokio::spawn(async move {
            if let Err(error) = recorder.publish(&event, &reference).await {
                tracing::debug!(%error, "An event could not be published.");
            }
        });
    }

    fn versions(&self) -> MutexGuard<'_, HashMap<String, String>> {
        self.versions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
