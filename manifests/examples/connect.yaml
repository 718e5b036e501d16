# One broker, one worker of Kafka Connect, and a connector that prints the records of the topic lines into the worker's log.
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata:
  name: orders
spec:
  pools:
  - name: brokers
    replicas: 1
    storage: {size: 1Gi, onDelete: Delete}
  connect:
    replicas: 1
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata:
  name: lines
spec:
  clusterRef: {name: orders}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata:
  name: printer
spec:
  clusterRef: {name: orders}
  class: FileStreamSink
  config:
    topics: lines
    value.converter: org.apache.kafka.connect.storage.StringConverter
