//! O-2: what a watch does with an object that this operator cannot decode, for example one that a newer operator wrote.
//!
//! The object gets a warning event and leaves the cache, so that its older spec authorises nothing. It returns to the cache
//! with the first version that decodes.

use super::listed::Listed;
use super::witness::Witness;
use crate::kubernetes::events::{self, event};
use kube::runtime::events::{EventType, Recorder, Reporter};
use kube::runtime::reflector::{ObjectRef, Store};
use kube::runtime::watcher;
use kube::{Client, Resource, ResourceExt};
use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::sync::Arc;

/// The undecodable objects of one watch.
#[derive(Clone)]
pub(crate) struct Undecodable {
    recorder: Recorder,
    /// By UID: the last resource version that did not decode.
    versions: Arc<Mutex<HashMap<String, String>>>,
    /// By UID: the objects whose newest version does not decode.
    current: Arc<Mutex<HashMap<String, Current>>>,
}

struct Current {
    namespace: Option<String>,
    witness: Option<Witness>,
    /// False from the start of a list until the list shows the object again.
    listed: bool,
}

impl Undecodable {
    pub(crate) fn new(client: &Client) -> Self {
        let recorder = Recorder::new(client.clone(), Reporter::from("publication-operator"));
        Self { recorder, versions: Arc::default(), current: Arc::default() }
    }

    /// The event for the cache, if there is one. `namespace` is the one that the watch covers, or `None` for all.
    pub(super) fn decode<K>(
        &self,
        event: watcher::Event<Listed<K>>,
        namespace: Option<&str>,
        cache: &Store<K>,
    ) -> Option<watcher::Event<K>>
    where
        K: Resource<DynamicType = ()> + Clone + 'static,
    {
        use watcher::Event::{Apply, Delete, Init, InitApply, InitDone};
        self.track(&event, namespace);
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

    /// Whether the newest version of this object does not decode.
    pub(super) fn contains(&self, object: &impl ResourceExt) -> bool {
        object.uid().is_some_and(|uid| self.current().contains_key(&uid))
    }

    /// The publications that do not decode now, and may have sent a statement.
    pub(crate) fn witnesses(&self) -> Vec<Witness> {
        self.current().values().filter_map(|object| object.witness.clone()).collect()
    }

    fn track<K: Resource>(&self, event: &watcher::Event<Listed<K>>, namespace: Option<&str>) {
        use watcher::Event::{Apply, Delete, Init, InitApply, InitDone};
        let mut current = self.current();
        let covered = |object: &Current| namespace.is_none() || object.namespace.as_deref() == namespace;
        match event {
            Apply(listed) | InitApply(listed) if listed.object.is_none() => {
                let object =
                    Current { namespace: listed.namespace(), witness: listed.witness.clone(), listed: true };
                current.insert(listed.uid().unwrap_or_default(), object);
            }
            Apply(listed) | InitApply(listed) | Delete(listed) => {
                current.remove(&listed.uid().unwrap_or_default());
            }
            Init => {
                current
                    .values_mut()
                    .filter(|object| covered(object))
                    .for_each(|object| object.listed = false);
            }
            InitDone => current.retain(|_, object| object.listed || !covered(object)),
        }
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
        let event = event(EventType::Warning, "Undecodable", "Decode", &note);
        let (recorder, reference) = (self.recorder.clone(), listed.object_ref(&()));
        // The watch does not wait for the API server.
        tokio::spawn(async move {
            events::record(&recorder, &reference, event).await;
        });
    }

    fn current(&self) -> MutexGuard<'_, HashMap<String, Current>> {
        self.current.lock()
    }

    fn versions(&self) -> MutexGuard<'_, HashMap<String, String>> {
        self.versions.lock()
    }
}
