# Health of Clusters and Topics for Argo CD. Without it, an Application is Healthy before a broker serves, and sync waves do not wait.
#   kubectl -n argocd patch configmap argocd-cm --patch-file manifests/gitops/argocd-cm.yaml
data:
  resource.customizations.health.klamm.dev_Cluster: &health |
    local status, conditions = obj.status or {}, {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local ready, reconciling, stalled = conditions.Ready, conditions.Reconciling, conditions.Stalled
    if not (ready and reconciling and stalled) or status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "Waiting for the operator"}
    end
    if stalled.reason == "Paused" then
      return {status = "Suspended", message = stalled.message}
    end
    if stalled.status == "True" then
      return {status = "Degraded", message = stalled.message}
    end
    if reconciling.status == "True" then
      local cause = ready.status == "True" and reconciling or ready
      return {status = "Progressing", message = cause.message}
    end
    return {status = ready.status == "True" and "Healthy" or "Degraded", message = ready.message}
  resource.customizations.health.klamm.dev_Topic: *health
  resource.customizations.health.klamm.dev_User: *health
  resource.customizations.health.klamm.dev_Connector: *health
