//! State that a controller keeps between reconciles of one object. A restart loses it.

use parking_lot::Mutex;
use std::collections::HashMap;

/// One value for each object, by UID. An object without one has the default value.
#[derive(Debug, Default)]
pub(crate) struct PerObject<T>(Mutex<HashMap<String, T>>);

impl<T: Clone + Default> PerObject<T> {
    pub(crate) fn get(&self, uid: &str) -> T {
        self.0.lock().get(uid).cloned().unwrap_or_default()
    }

    /// Whether the object has a value that passes the test.
    pub(crate) fn is(&self, uid: &str, test: impl FnOnce(&T) -> bool) -> bool {
        self.0.lock().get(uid).is_some_and(test)
    }

    pub(crate) fn set(&self, uid: &str, value: T) {
        self.0.lock().insert(uid.to_owned(), value);
    }

    pub(crate) fn update(&self, uid: &str, change: impl FnOnce(&mut T)) {
        change(self.0.lock().entry(uid.to_owned()).or_default());
    }

    /// Forgets the object and returns its value.
    pub(crate) fn remove(&self, uid: &str) -> T {
        self.0.lock().remove(uid).unwrap_or_default()
    }
}
