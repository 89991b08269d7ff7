# The pods of kind/clickhouse with images that tools/image builds: ClickHouse 25.8 and Keeper 26.12. Nothing is pulled.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: clickhouse
resources:
  - ../clickhouse
patches:
  - path: member.yaml
  - path: keeper.yaml
images:
  - name: clickhouse/clickhouse-server
    newName: clickhouse-member
    newTag: e2e
  - name: clickhouse/clickhouse-keeper
    newName: clickhouse-keeper
    newTag: e2e
