# An adjudicator's side, for a publication that is Blocked after its statement was sent (condition Dispatched is True).
# `publication-operator repair` creates such a verdict for you (docs/operations/recovery.md). To write one yourself, copy `operationId` and `evidenceDigest` from the
# publication's status, or from `inspect`. The verdict is refused when the evidence has changed since.
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: PublicationVerdict
metadata:
  name: orders-20261130-revert
  namespace: platform
spec:
  clusterRef:
    name: analytics
  database: shop
  target: orders
  operationId: "0000000000000000000000000000000000000000000000000000000000000000"
  decision: Revert
  evidenceDigest: "0000000000000000000000000000000000000000000000000000000000000000"
  reason: The load was incomplete, and will be repeated under a new name.
