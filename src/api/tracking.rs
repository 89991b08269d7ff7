//! The labels and annotations by which Flux, Argo CD and Helm know their objects.

use super::GROUP;
use kube::ResourceExt;
use std::collections::BTreeMap;

/// A tool creates an object with one of these again when it is missing. Argo CD 2 uses `app.kubernetes.io/instance` by default.
pub(crate) const TRACKED_BY: [&str; 6] = [
    "kustomize.toolkit.fluxcd.io/name",
    "helm.toolkit.fluxcd.io/name",
    "argocd.argoproj.io/tracking-id",
    "argocd.argoproj.io/instance",
    "app.kubernetes.io/instance",
    "meta.helm.sh/release-name",
];
const HOOKS: [&str; 2] = ["helm.sh/hook", "argocd.argoproj.io/hook"];
/// A tool may delete an object that has a label of one of these domains and is not among its manifests.
const PRUNING_DOMAINS: [&str; 4] = ["fluxcd.io", "argoproj.io", "applyset.kubernetes.io", "kapp.k14s.io"];

/// Whether Flux, Argo CD or Helm would create the object again.
pub(crate) fn is_tracked(object: &impl ResourceExt) -> bool {
    object.labels().keys().chain(object.annotations().keys()).any(|key| TRACKED_BY.contains(&key.as_str()))
}

/// Whether the object is meant to run at every release or sync.
pub(crate) fn is_hook(object: &impl ResourceExt) -> bool {
    HOOKS.iter().any(|key| object.annotations().contains_key(*key))
}

/// The labels that an object passes on to those that the operator creates for it. A policy may require them.
pub(crate) fn inherited_labels(parent: &impl ResourceExt) -> BTreeMap<String, String> {
    let mut labels = parent.labels().clone();
    labels.retain(|key, _| {
        let domain = key.split_once('/').map_or("", |(domain, _)| domain);
        let is_pruned_by = PRUNING_DOMAINS.iter().any(|it| domain.ends_with(it));
        domain != GROUP && !is_pruned_by && !TRACKED_BY.contains(&key.as_str())
    });
    labels
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::api::core::v1::ConfigMap;

    // proves: O-3
    #[test]
    fn a_child_gets_no_label_by_which_a_tool_would_prune_it() {
        let mut parent = ConfigMap::default();
        let kept = ["app.kubernetes.io/name", "example.com/cost-center", "team"];
        let dropped = [
            "app.kubernetes.io/instance",
            "applyset.kubernetes.io/part-of",
            "argocd.argoproj.io/instance",
            "clickhouse.dpone.dev/withdrawn",
            "kustomize.toolkit.fluxcd.io/namespace",
        ];
        parent.labels_mut().extend(kept.iter().chain(&dropped).map(|key| (key.to_string(), "x".into())));
        assert_eq!(Vec::from_iter(inherited_labels(&parent).into_keys()), kept);
    }
}
