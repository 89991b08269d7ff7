# The pods of kind/clickhouse with images that tools/image builds: ClickHouse 25.8 and ZooKeeper. Nothing is pulled.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: clickhouse
resources:
  - ../clickhouse
configMapGenerator:
  - name: keeper-config
    behavior: replace
    files:
      - zoo.cfg
patches:
  - path: member.yaml
  - path: keeper.yaml
images:
  - name: clickhouse/clickhouse-server
    newName: clickhouse-member
    newTag: e2e
  - name: clickhouse/clickhouse-keeper
    newName: zookeeper
    newTag: e2e
