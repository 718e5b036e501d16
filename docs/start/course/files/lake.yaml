apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: shop-changes}
spec:
  clusterRef: {name: quickstart}
  class: io.debezium.connector.mysql.MySqlConnector
  config:
    database.hostname: klamm-mysql
    database.user: shop
    database.password: shop
    database.include.list: shop
    topic.prefix: db          # the topics are db.shop.TABLE
    skipped.operations: none  # also send TRUNCATE
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: shop-lake}
spec:
  clusterRef: {name: quickstart}
  class: klamm.TableSink
  config:
    topics.regex: db\.shop\..*
    table.mode: changes
    table.bucket.url: /lake
