# Orders come in over HTTP and reach a table as plain JSON, and large ones call a webhook.
# It needs the Secret `destinations` (docs/guides/webhook-example.md).
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata:
  name: orders
spec:
  pools:
  - name: brokers
    replicas: 1
    storage: {size: 1Gi, onDelete: Delete}
  registry: {produce: true}
  connect:
    native: {replicas: 1}
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata:
  name: purchases
spec:
  clusterRef: {name: orders}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata:
  name: table
spec:
  clusterRef: {name: orders}
  class: io.confluent.connect.jdbc.JdbcSinkConnector
  config:
    topics: purchases
    key.converter: org.apache.kafka.connect.storage.StringConverter
    value.converter: org.apache.kafka.connect.json.JsonConverter
    value.converter.schemas.enable: false
    insert.mode: upsert
    pk.mode: record_value
    pk.fields: id
  secretConfig:
  - {key: connection.url, secretKeyRef: {name: destinations, key: database}}
  - {key: connection.user, secretKeyRef: {name: destinations, key: user}}
  - {key: connection.password, secretKeyRef: {name: destinations, key: password}}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata:
  name: webhook
spec:
  clusterRef: {name: orders}
  class: io.confluent.connect.http.HttpSinkConnector
  config:
    topics: purchases
    key.converter: org.apache.kafka.connect.storage.StringConverter
    value.converter: org.apache.kafka.connect.json.JsonConverter
    value.converter.schemas.enable: false
    transforms: large
    transforms.large.type: klamm.FilterByValue
    transforms.large.keep: value.total > 100
  secretConfig:
  - {key: http.api.url, secretKeyRef: {name: destinations, key: webhook}}
