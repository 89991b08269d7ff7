# Health of the operator's kinds for Argo CD:
#   kubectl -n argocd patch configmap argocd-cm --patch-file examples/gitops/argocd-cm.yaml
data:
  resource.customizations.health.clickhouse.dpone.dev_ClusterPublication: |
    hs = {status = "Progressing", message = "waits for the operator"}
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return hs
    end
    -- Without an outcome it runs or waits. Blocked needs a person, or other tables, like Failed.
    local health = {Succeeded = "Healthy", Failed = "Degraded", Blocked = "Degraded"}
    hs.status = health[obj.status.outcome] or "Progressing"
    if obj.status.error ~= nil and obj.status.error.code == "APPROVAL_REQUIRED" then
      hs.status = "Suspended"
    end
    for _, condition in ipairs(obj.status.conditions or {}) do
      if condition.type == "Ready" then
        hs.message = condition.reason .. ": " .. condition.message
      end
    end
    return hs
  resource.customizations.health.clickhouse.dpone.dev_PublicationSet: |
    hs = {status = "Progressing", message = "waits for the operator"}
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return hs
    end
    -- Without an outcome it runs or waits. Blocked needs a person, or other tables, like Failed.
    local health = {Succeeded = "Healthy", Failed = "Degraded", Blocked = "Degraded"}
    hs.status = health[obj.status.outcome] or "Progressing"
    if obj.status.error ~= nil and obj.status.error.code == "APPROVAL_REQUIRED" then
      hs.status = "Suspended"
    end
    for _, condition in ipairs(obj.status.conditions or {}) do
      if condition.type == "Ready" then
        hs.message = condition.reason .. ": " .. condition.message
      end
    end
    return hs
  resource.customizations.health.clickhouse.dpone.dev_PublicationCluster: |
    hs = {status = "Progressing", message = "waits for the operator"}
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return hs
    end
    local is = {}
    for _, condition in ipairs(obj.status.conditions or {}) do
      is[condition.type] = condition.status == "True"
      if condition.type == "Ready" then
        hs.message = condition.reason .. ": " .. condition.message
      end
    end
    if is.Stalled then
      hs.status = "Degraded"
    elseif is.Ready then
      -- spec.suspend: nothing new is dispatched.
      hs.status = is.Suspended and "Suspended" or "Healthy"
    end
    return hs
  resource.customizations.health.clickhouse.dpone.dev_TablePlacement: |
    hs = {status = "Progressing", message = "waits for the operator"}
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return hs
    end
    local health = {Ready = "Healthy", Stalled = "Degraded"}
    for _, condition in ipairs(obj.status.conditions or {}) do
      hs.message = condition.reason .. ": " .. condition.message
      if condition.status == "True" then
        hs.status = health[condition.type] or hs.status
      end
    end
    return hs
  resource.customizations.health.clickhouse.dpone.dev_TableRebuild: |
    hs = {status = "Progressing", message = "waits for the operator"}
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return hs
    end
    -- It waits for a person: spec.suspend, cutover: Manual, or an approval.
    local held = {Suspended = true, Waiting = true, ApprovalRequired = true}
    for _, condition in ipairs(obj.status.conditions or {}) do
      if condition.type == "Ready" then
        hs.message = condition.reason .. ": " .. condition.message
        hs.status = held[condition.reason] and "Suspended" or hs.status
      end
    end
    local health = {Succeeded = "Healthy", Failed = "Degraded", Blocked = "Degraded"}
    hs.status = health[obj.status.outcome] or hs.status
    return hs
  resource.customizations.health.clickhouse.dpone.dev_PublicationVerdict: |
    hs = {status = "Progressing", message = "waits for the operator"}
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return hs
    end
    for _, condition in ipairs(obj.status.conditions or {}) do
      hs.message = condition.reason .. ": " .. condition.message
      if condition.status == "True" then
        hs.status = condition.type == "Applied" and "Healthy" or "Degraded"
      end
    end
    return hs
