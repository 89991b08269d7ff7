# The author's side. First build the candidate. Create it on all replicas, and insert once, on one of them:
#   CREATE TABLE shop.orders__pub_20261130 ON CLUSTER main AS shop.orders;
#   INSERT INTO shop.orders__pub_20261130 SETTINGS insert_deduplicate = 0 SELECT …;
# From ClickHouse 26.2, add deduplicate_insert = 'disable' to those settings.
# (AS works where the target's Keeper path contains {uuid}.) When all rows are in, apply this file.
#
# The name `orders` then stands for the new table. The old table is kept for a day, or until the next publication. To undo it:
#   publication-operator rollback shop.orders -n shop
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: ClusterPublication
metadata: {name: orders-20261130, namespace: shop}
spec:                                   # immutable, like a Job
  clusterRef: {name: analytics, namespace: platform}
  database: shop
  target: orders
  candidate: orders__pub_20261130       # always <target>__pub_<suffix>, a new suffix each time
  rows: {exact: 1482233}                # or {min: 1, max: 2000000}; {exact: 0} says that empty is meant
