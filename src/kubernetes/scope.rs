//! `--namespaces`: where this operator works.

use k8s_openapi::NamespaceResourceScope;
use kube::{Api, Client, Resource};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// Each namespace costs a watch for each kind, and each watch a connection.
pub(crate) const NAMESPACES_MAX: usize = 64;
/// Longest name of a namespace.
const NAME_BYTES_MAX: usize = 63;

/// Namespaces that are watched; none = all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scope(Option<Arc<BTreeSet<String>>>);

impl Scope {
    /// Of what the command line says; nothing = all namespaces.
    pub fn of(namespaces: Vec<String>) -> Result<Self, String> {
        let namespaces: BTreeSet<String> = namespaces.into_iter().collect();
        match namespaces.len() {
            0 => Ok(Self(None)),
            1..=NAMESPACES_MAX => Ok(Self(Some(Arc::new(namespaces)))),
            many => Err(format!(
                "--namespaces: {many} are too many, at most {NAMESPACES_MAX} are supported; leave the option out to watch all"
            )),
        }
    }

    /// Whether objects of this namespace are seen.
    pub(crate) fn holds(&self, namespace: &str) -> bool {
        self.0.as_ref().is_none_or(|only| only.contains(namespace))
    }

    /// The namespaces; none = all of them.
    pub(crate) fn only(&self) -> Option<&BTreeSet<String>> {
        self.0.as_deref()
    }

    /// What a list of everything has to ask.
    pub(crate) fn apis<K>(&self, client: &Client) -> Vec<Api<K>>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        let api = |name: &String| Api::namespaced(client.clone(), name);
        self.only().map_or_else(|| vec![Api::all(client.clone())], |only| only.iter().map(api).collect())
    }

    /// What is said of a reference to where nobody looks.
    pub(crate) fn covers(&self, namespace: &str, name: &str) -> Result<(), Finding> {
        if self.holds(namespace) {
            return Ok(());
        }
        let message = format!(
            "clusterRef.namespace: the operator does not watch namespace {namespace}, so PublicationCluster {namespace}/{name} cannot be used; use one in a watched namespace, or add {namespace} to the operator's watchNamespaces"
        );
        Err(Rule::Api.blocks(ErrorCode::ReferenceDenied, message))
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = |only: &BTreeSet<String>| only.iter().map(String::as_str).collect::<Vec<_>>().join(",");
        f.write_str(&self.only().map_or_else(|| "all".to_owned(), names))
    }
}

/// One name on the command line.
pub(crate) fn namespace(text: &str) -> Result<String, String> {
    let label = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
    let fits = (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(label);
    if fits && !text.starts_with('-') && !text.ends_with('-') {
        Ok(text.to_owned())
    } else {
        Err(format!(
            "{text:?} is not the name of a namespace: use 1 to {NAME_BYTES_MAX} of a-z, 0-9 and -, with commas between names; leave the option out to watch all"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn only(names: &[&str]) -> Scope {
        Scope::of(names.iter().map(|name| (*name).to_owned()).collect()).unwrap()
    }

    #[test]
    fn nothing_given_is_everything_and_what_is_given_is_that() {
        assert!(only(&[]).holds("shop"));
        assert_eq!(only(&[]).only(), None);
        let scope = only(&["shop", "platform", "shop"]);
        assert_eq!(
            ["shop", "platform", "other", ""].map(|name| scope.holds(name)),
            [true, true, false, false]
        );
        assert_eq!(scope.only().map(BTreeSet::len), Some(2));
        assert_eq!((only(&[]).to_string(), scope.to_string()), ("all".into(), "platform,shop".into()));
    }

    #[test]
    fn what_cannot_be_watched_one_by_one_is_refused() {
        let names = |count| (0..count).map(|n| format!("n{n}")).collect::<Vec<_>>();
        assert!(Scope::of(names(NAMESPACES_MAX)).is_ok());
        let refused = Scope::of(names(NAMESPACES_MAX + 1)).unwrap_err();
        assert!(refused.contains("at most 64 are supported; leave the option out"), "{refused}");
    }

    /// An empty one among them must not come to mean all.
    #[test]
    fn only_names_of_namespaces_are_taken() {
        let long = "n".repeat(NAME_BYTES_MAX);
        for fine in ["a", "shop-1", "0", &long] {
            assert_eq!(namespace(fine), Ok(fine.to_owned()));
        }
        for bad in ["", " shop", "Shop", "shop.eu", "-shop", "shop-", "*", "магазин", &format!("{long}n")]
        {
            let refused = namespace(bad).unwrap_err();
            assert!(refused.contains("leave the option out to watch all"), "{refused}");
        }
    }

    #[test]
    fn a_reference_to_where_nobody_looks_names_field_and_remedy() {
        assert!(only(&["platform"]).covers("platform", "analytics").is_ok());
        assert!(only(&[]).covers("anywhere", "analytics").is_ok());
        let finding = only(&["shop"]).covers("platform", "analytics").unwrap_err();
        assert_eq!((finding.code, finding.rule), (ErrorCode::ReferenceDenied, "api"));
        assert_eq!(
            finding.message,
            "clusterRef.namespace: the operator does not watch namespace platform, so PublicationCluster platform/analytics cannot be used; use one in a watched namespace, or add platform to the operator's watchNamespaces"
        );
    }
}
