# Two replicas in one shard, one Keeper. The Secret `ch-access` (keys adminPassword, clusterSecret) is made by tools/e2e-pods.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: clickhouse
resources:
  - namespace.yaml
  - keeper.yaml
  - clickhouse.yaml
  - ports.yaml
configMapGenerator:
  - name: keeper-config
    files:
      - config/keeper.xml
  - name: ch-config
    files:
      - config/cluster.xml
  - name: ch-users
    files:
      - config/users.xml
  - name: ch-databases
    files:
      - config/databases.sql
images:
  - name: clickhouse/clickhouse-server
    newTag: 25.8.33.6
  - name: clickhouse/clickhouse-keeper
    newTag: 25.8.33.6
