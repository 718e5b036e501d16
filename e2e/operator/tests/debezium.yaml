apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: orders}
spec:
  pools:
  - {name: brokers, replicas: 3, storage: {size: 1Gi, onDelete: Delete}}
  listeners:
  - {name: secure, port: 9093, tls: {enabled: true}, authentication: {type: scram-sha-512}}
  authorization: {enabled: true}
  connect:
    replicas: 2
    plugins: [{name: debezium, image: "localhost/debezium:1"}]
    volumes: [{name: shared, claimName: shared}]
---
apiVersion: v1
kind: Secret
metadata: {name: mariadb}
stringData: {password: open-sesame}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: source}
spec:
  clusterRef: {name: orders}
  class: io.debezium.connector.mariadb.MariaDbConnector
  config:
    database.hostname: ${database}
    database.user: debezium
    database.server.id: 184054
    database.include.list: shop
    topic.prefix: db
    schema.history.internal.kafka.topic: schema-changes.shop
  secretConfig:
  - {key: database.password, secretKeyRef: {name: mariadb, key: password}}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: sink}
spec:
  clusterRef: {name: orders}
  class: FileStreamSink
  config:
    topics: db.shop.orders
    file: /mnt/shared/rows
    value.converter: org.apache.kafka.connect.storage.StringConverter
---
# All nodes of the local Kubernetes have the files of the machine, so this volume stands for a network file system.
apiVersion: v1
kind: PersistentVolume
metadata: {name: "${namespace}"}
spec:
  accessModes: [ReadWriteMany]
  capacity: {storage: 1Gi}
  hostPath: {path: "${folder}"}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shared}
spec:
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 1Gi}}
  storageClassName: ""
  volumeName: ${namespace}
