# The cluster of the profile logins in compose.yaml.
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: secure}
spec:
  pools:
  - {name: brokers, replicas: 1, storage: {size: 1Gi}}
  listeners:
  - {name: clients, port: 9094}
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: hello}
spec:
  clusterRef: {name: secure}
  partitions: 3
