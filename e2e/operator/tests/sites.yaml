# The manifests of both sites. Only the namespaces differ, because the test has one Kubernetes.
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: orders, namespace: "${kafka}"}
spec:
  primary: ${primary}
  sites:
  - {name: west, bootstrapServers: "orders-bootstrap.${west}.svc:9093", secretRef: {name: west-client}}
  - {name: east, bootstrapServers: "orders-bootstrap.${east}.svc:9093", secretRef: {name: east-client}}
  pools: [{name: brokers, replicas: 1, storage: {size: 1Gi, onDelete: Delete}}]
  listeners: [{name: secure, port: 9093, tls: {enabled: true}, authentication: {type: scram-sha-512}}]
  authorization: {enabled: true}
  tenants: [{namespace: "${shop}", prefix: shop.}]
  networkPolicy: {metricsPeers: [{podSelector: {}}]}
  config: {broker.session.timeout.ms: 6000}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: other-site, namespace: "${kafka}"}
spec:
  clusterRef: {name: orders}
  acls:
  - {resource: topic, name: "*", operations: [Read, Describe, DescribeConfigs]}
  - {resource: group, name: "*", operations: [Describe, DescribeConfigs]}
  - {resource: transactionalId, name: "*", operations: [Describe]}
  - {resource: cluster, operations: [Read, Describe, DescribeConfigs]}
---
apiVersion: v1
kind: Secret
metadata: {name: mariadb, namespace: "${shop}"}
stringData: {password: open-sesame}
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: shop.db.shop.orders, namespace: "${shop}"}
spec: {clusterRef: {name: orders, namespace: "${kafka}"}}
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: shop.clicks, namespace: "${shop}"}
spec: {clusterRef: {name: orders, namespace: "${kafka}"}}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: shop.app, namespace: "${shop}"}
spec:
  clusterRef: {name: orders, namespace: "${kafka}"}
  access: [{consume: shop.*, group: shop.billing}, {produce: shop.clicks}]
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: changes, namespace: "${shop}"}
spec:
  clusterRef: {name: orders, namespace: "${kafka}"}
  class: io.debezium.connector.mariadb.MariaDbConnector
  config:
    database.hostname: ${database}
    database.port: 3309
    database.user: debezium
    database.include.list: shop
    topic.prefix: shop.db
    schema.history.internal.kafka.topic: shop.history
    value.converter: org.apache.kafka.connect.json.JsonConverter
    value.converter.schemas.enable: false
  secretConfig:
  - {key: database.password, secretKeyRef: {name: mariadb, key: password}}
