# An adjudicator's side, for a publication that is Blocked after its statement was sent (condition Dispatched is True).
# Follow docs/operations/recovery.md first: some cases need a RENAME before the verdict. Then copy `operationId` and `evidenceDigest` from the
# publication's status, or from `inspect`. The verdict is refused when the evidence has changed since.
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: PublicationVerdict
metadata:
  name: orders-20261130-not-applied
  namespace: platform
spec:
  clusterRef:
    name: analytics
  database: shop
  target: orders
  operationId: "0000000000000000000000000000000000000000000000000000000000000000"
  decision: NotApplied
  evidenceDigest: "0000000000000000000000000000000000000000000000000000000000000000"
  reason: Both replicas still serve the old table; the load will be repeated under a new name.
