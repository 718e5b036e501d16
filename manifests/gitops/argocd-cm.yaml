# Health of Klamm's resources for Argo CD. Without it, an Application is Healthy before a broker serves, and sync waves do not wait.
#   kubectl -n argocd patch configmap argocd-cm --patch-file manifests/gitops/argocd-cm.yaml
data:
  resource.customizations.health.klamm.dev_Cluster: &health |
    local conditions = {}
    for _, condition in ipairs(obj.status and obj.status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local applied = conditions.Applied
    if not applied or applied.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "Waiting for the operator"}
    end
    if applied.reason == "Paused" then
      return {status = "Suspended", message = applied.message}
    end
    -- Kafka cannot remove partitions, so the revert of a commit that added some would fail every later sync.
    if applied.reason == "PartitionsShrink" and conditions.Ready.status == "True" then
      return {status = "Healthy", message = applied.message}
    end
    local health = {True = "Healthy", Unknown = "Progressing", False = "Degraded"}
    return {status = health[applied.status], message = applied.message}
  resource.customizations.health.klamm.dev_Topic: *health
  resource.customizations.health.klamm.dev_User: *health
  resource.customizations.health.klamm.dev_Schema: *health
  resource.customizations.health.klamm.dev_Connector: *health
  resource.customizations.health.klamm.dev_ConsumerGroup: *health
