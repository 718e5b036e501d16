# The operator for Kustomize and Argo CD: kubectl apply --server-side -k manifests
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [install.yaml]
patches:
- target: {kind: CustomResourceDefinition}
  patch: |
    # A pruned definition would delete the Clusters of all namespaces.
    - {op: add, path: /metadata/annotations/argocd.argoproj.io~1sync-options, value: "Prune=false,Delete=false"}
    # Argo CD 3.2 reports a new definition as Degraded, and corrects that only at its next comparison, after up to three minutes.
    - {op: add, path: /metadata/annotations/argocd.argoproj.io~1ignore-healthcheck, value: "true"}
