//! The watches of several namespaces as the watch of one: a store takes the events of one list, and forgets at its end
//! whatever was not in it.

use futures::StreamExt;
use futures::stream::{BoxStream, iter, select_all};
use kube::runtime::reflector::Store;
use kube::runtime::watcher::{Error, Event};
use kube::{Resource, ResourceExt};
use std::collections::BTreeMap;
use std::sync::Arc;

type Events<K> = BoxStream<'static, Result<Event<K>, Error>>;

/// Merges watches, each of one namespace. `store` is the one that the result is reflected into.
pub(crate) fn merged<K>(sources: Vec<(String, Events<K>)>, store: Store<K>) -> Events<K>
where
    K: Resource<DynamicType = ()> + Clone + Send + Sync + 'static,
{
    let (names, streams): (Vec<String>, Vec<Events<K>>) = sources.into_iter().unzip();
    let mut merge = Merge::new(names, store);
    let tagged = streams.into_iter().enumerate().map(|(from, events)| events.map(move |event| (from, event)));
    select_all(tagged.map(StreamExt::boxed))
        .map(move |(from, event)| match event {
            Ok(event) => merge.take(from, event).into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        })
        .flat_map(iter)
        .boxed()
}

struct Merge<K: Resource<DynamicType = ()> + 'static> {
    sources: Vec<Source<K>>,
    store: Store<K>,
    /// All have been listed once, and the store has it.
    told: bool,
}

struct Source<K> {
    namespace: String,
    /// A list that is being made, by name; none = what happens is passed on.
    list: Option<BTreeMap<String, K>>,
    complete: bool,
}

impl<K: Resource<DynamicType = ()> + Clone + 'static> Merge<K> {
    fn new(names: Vec<String>, store: Store<K>) -> Self {
        let source = |namespace| Source { namespace, list: None, complete: false };
        Self { sources: names.into_iter().map(source).collect(), store, told: false }
    }

    /// What one event of a source means for the whole.
    fn take(&mut self, from: usize, event: Event<K>) -> Vec<Event<K>> {
        let Some(source) = self.sources.get_mut(from) else { return Vec::new() };
        match (event, &mut source.list) {
            (Event::Init, list) => {
                *list = Some(BTreeMap::new());
                source.complete = false;
                Vec::new()
            }
            // Also between a first list and the last one of the others: it is still being made.
            (Event::InitApply(object) | Event::Apply(object), Some(list)) => {
                list.insert(object.name_any(), object);
                Vec::new()
            }
            (Event::Delete(object), Some(list)) => {
                list.remove(&object.name_any());
                Vec::new()
            }
            (Event::InitDone, _) => {
                source.complete = true;
                if self.told { self.relisted(from) } else { self.first_list() }
            }
            (event, None) => vec![event],
        }
    }

    /// One list of all, once every source has its own.
    fn first_list(&mut self) -> Vec<Event<K>> {
        if !self.sources.iter().all(|source| source.complete) {
            return Vec::new();
        }
        self.told = true;
        let objects =
            self.sources.iter_mut().filter_map(|source| source.list.take()).flat_map(BTreeMap::into_values);
        let mut events = vec![Event::Init];
        events.extend(objects.map(Event::InitApply));
        events.push(Event::InitDone);
        events
    }

    /// A list of one source alone: what is not in it is gone, and nothing else.
    fn relisted(&mut self, from: usize) -> Vec<Event<K>> {
        let Some(source) = self.sources.get_mut(from) else { return Vec::new() };
        let list = source.list.take().unwrap_or_default();
        let gone = |object: &Arc<K>| {
            object.namespace().as_deref() == Some(source.namespace.as_str())
                && !list.contains_key(&object.name_any())
        };
        let gone: Vec<_> = self.store.state().into_iter().filter(gone).collect();
        let deleted = gone.into_iter().map(|object| Event::Delete(object.as_ref().clone()));
        deleted.chain(list.into_values().map(Event::Apply)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::api::core::v1::ConfigMap;
    use kube::runtime::reflector::{self, store::Writer};

    /// Two namespaces, `a` and `b`, merged into a store.
    struct Played {
        merge: Merge<ConfigMap>,
        writer: Writer<ConfigMap>,
        lists: usize,
    }

    impl Played {
        fn new() -> Self {
            let (store, writer) = reflector::store();
            Self { merge: Merge::new(vec!["a".to_owned(), "b".to_owned()], store), writer, lists: 0 }
        }

        fn play(&mut self, from: usize, events: Vec<Event<ConfigMap>>) {
            for event in events {
                for event in self.merge.take(from, event) {
                    self.lists += usize::from(matches!(event, Event::InitDone));
                    self.writer.apply_watcher_event(&event);
                }
            }
        }

        fn list(&mut self, from: usize, names: &[&str]) {
            let listed = names.iter().map(|name| Event::InitApply(object(from, name)));
            self.play(from, [Event::Init].into_iter().chain(listed).chain([Event::InitDone]).collect());
        }

        fn stored(&self) -> Vec<String> {
            let state = self.writer.as_reader().state();
            let mut names: Vec<String> =
                state.iter().map(|o| format!("{}/{}", o.namespace().unwrap(), o.name_any())).collect();
            names.sort();
            names
        }
    }

    fn object(from: usize, name: &str) -> ConfigMap {
        let mut object = ConfigMap::default();
        object.metadata.name = Some(name.to_owned());
        object.metadata.namespace = Some(["a", "b"][from].to_owned());
        object
    }

    /// An operator that knows half of the objects would take the others for gone.
    #[test]
    fn nothing_is_known_until_every_namespace_has_been_listed() {
        let mut played = Played::new();
        played.list(0, &["one", "two"]);
        played.play(0, vec![Event::Apply(object(0, "three")), Event::Delete(object(0, "one"))]);
        assert_eq!((played.stored().len(), played.lists), (0, 0));
        played.list(1, &["one"]);
        assert_eq!(
            (played.stored(), played.lists),
            (vec!["a/three".into(), "a/two".into(), "b/one".into()], 1)
        );
        played.play(1, vec![Event::Apply(object(1, "two")), Event::Delete(object(1, "one"))]);
        assert_eq!(played.stored(), ["a/three", "a/two", "b/two"]);
    }

    /// A watch that was cut lists its namespace again, and says nothing of the others.
    #[test]
    fn a_list_made_anew_takes_away_what_is_gone_from_its_namespace_only() {
        let mut played = Played::new();
        played.list(0, &["one", "two"]);
        played.list(1, &["one", "two"]);
        played.play(0, vec![Event::Init, Event::InitApply(object(0, "two"))]);
        assert_eq!(played.stored(), ["a/one", "a/two", "b/one", "b/two"], "as before, until it is complete");
        played.play(1, vec![Event::Delete(object(1, "one"))]);
        played.play(0, vec![Event::InitApply(object(0, "three")), Event::InitDone]);
        assert_eq!(
            (played.stored(), played.lists),
            (vec!["a/three".into(), "a/two".into(), "b/two".into()], 1)
        );
    }

    #[test]
    fn a_first_list_that_was_cut_begins_again() {
        let mut played = Played::new();
        played.play(0, vec![Event::Init, Event::InitApply(object(0, "one"))]);
        played.list(1, &[]);
        played.play(0, vec![Event::Init]);
        played.play(0, vec![Event::InitApply(object(0, "two")), Event::InitDone]);
        assert_eq!(played.stored(), ["a/two"]);
        // A namespace that lists anew before the others are there for the first time.
        let mut played = Played::new();
        played.list(0, &["one"]);
        played.play(0, vec![Event::Init]);
        played.list(1, &["one"]);
        assert_eq!(played.lists, 0);
        played.play(0, vec![Event::InitDone]);
        assert_eq!(played.stored(), ["b/one"]);
    }
}
