# Generated from charts/publication-operator: make chart
# RBAC cannot limit `create` to names, nor any verb to a prefix: this takes from the operator's ServiceAccount, and from
# nobody else, every ConfigMap that is no receipt.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: publication-operator-receipts
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [configmaps]
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == "system:serviceaccount:publication-system:publication-operator"
  validations:
    - expression: request.name.matches("^publication-receipts?-[0-9a-f]+$")
      message: the operator writes no ConfigMaps but receipts, called publication-receipt-… or publication-receipts-…
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: publication-operator-receipts
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
spec:
  policyName: publication-operator-receipts
  validationActions: [Deny]
