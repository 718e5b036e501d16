# The rows of MySQL as Avro records in a topic, and that topic as an Iceberg table:
#   docker compose --profile mysql up --wait
#   docker compose exec klamm klamm up -f containers/shop.yaml
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: quickstart}
spec:
  pools:
  - {name: brokers, replicas: 3, storage: {size: 1Gi}}
  listeners:
  - {name: plain, port: 9092}
  config:
    auto.create.topics.enable: true
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: shop-orders}
spec:
  clusterRef: {name: quickstart}
  partitions: 3
  table: {}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: shop}
spec:
  clusterRef: {name: quickstart}
  class: io.confluent.connect.jdbc.JdbcSourceConnector
  config:
    connection.url: jdbc:mysql://klamm-mysql:3306/shop
    connection.user: shop
    connection.password: shop
    table.whitelist: orders
    mode: incrementing
    incrementing.column.name: id
    poll.interval.ms: 1000
    topic.prefix: shop-
    value.converter: io.confluent.connect.avro.AvroConverter
    value.converter.schema.registry.url: http://klamm:8081,http://klamm:8181,http://klamm:8281
