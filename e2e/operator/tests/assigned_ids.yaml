# Stands in for OpenShift's constraint restricted-v2 in one namespace: a pod without ids gets the first of the
# namespace's range, and a pod with an id outside of it is refused.
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: {name: "${namespace}"}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
  reinvocationPolicy: Never
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration:
      expression: >-
        Object{spec: Object.spec{securityContext: Object.spec.securityContext{
          runAsUser: object.spec.?securityContext.?runAsUser.orValue(1000650000),
          fsGroup: object.spec.?securityContext.?fsGroup.orValue(1000650000)
        }}}
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: {name: "${namespace}"}
spec:
  policyName: "${namespace}"
  matchResources: {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: "${namespace}"}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: "${namespace}"}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
  validations:
  - message: an id is outside of the range of the namespace
    expression: >-
      ([object.spec.?securityContext.?runAsUser, object.spec.?securityContext.?fsGroup]
        + (object.spec.containers + object.spec.?initContainers.orValue([])).map(one, one.?securityContext.?runAsUser))
      .all(id, id.orValue(1000650000) == 1000650000)
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: "${namespace}"}
spec:
  policyName: "${namespace}"
  validationActions: [Deny]
  matchResources: {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: "${namespace}"}}}
