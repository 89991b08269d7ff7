# What the Altinity operator's installation needs around it: the Keeper of kind/local without its servers, and a way in.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: clickhouse
resources:
  - ../local
  - port.yaml
patches:
  - target: {name: "ch(-.*)?"}
    patch: |
      $patch: delete
      apiVersion: v1
      kind: Any
      metadata: {name: any}
