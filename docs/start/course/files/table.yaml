apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: sales}
spec:
  clusterRef: {name: quickstart}
  partitions: 1
  table: {}
