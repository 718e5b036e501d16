# Only fields that the operator of the last release knows.
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: orders}
spec:
  version: "${version}"
  pools:
  - {name: brokers, replicas: 3, storage: {size: 1Gi}, config: {num.io.threads: 4}}
  listeners:
  - {name: secure, port: 9093, tls: {enabled: true}, authentication: {type: scram-sha-512}}
  - {name: load, port: 9095, tls: {enabled: true}, authentication: {type: plain}}
  - {name: outside, port: 9094, type: nodeport, tls: {enabled: true}, authentication: {type: mtls}}
  authorization: {enabled: true, superUsers: ["User:admin"]}
  config: {log.retention.ms: 3600000, message.max.bytes: 2000000, auto.create.topics.enable: false}
  rollout: {soak: 5s}
  registry: {}
  connect: {replicas: 1, config: {offset.flush.interval.ms: 1000}}
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: copied}
spec: {clusterRef: {name: orders}, partitions: 1}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: copier}
spec:
  clusterRef: {name: orders}
  class: FileStreamSource
  config: {file: /etc/nsswitch.conf, topic: copied}  # two lines with 31 bytes
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: lines}
spec: {clusterRef: {name: orders}, partitions: 1}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: printer}
spec:
  clusterRef: {name: orders}
  class: FileStreamSink
  config: {topics: lines, value.converter: org.apache.kafka.connect.storage.StringConverter}
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: events}
spec: {clusterRef: {name: orders}, partitions: 6, config: {retention.ms: 86400000}}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: load}
spec:
  clusterRef: {name: orders}
  authentication: {type: plain}
  access: [{produce: events, consume: events, group: load}, {produce: lines}]
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: admin}
spec: {clusterRef: {name: orders}}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: partner}
spec: {clusterRef: {name: orders}, authentication: {type: mtls}, access: [{consume: events, group: partner}]}
