apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: mysql-source}
spec:
  clusterRef: {name: quickstart}
  class: io.confluent.connect.jdbc.JdbcSourceConnector
  config:
    connection.url: jdbc:mysql://klamm-mysql:3306/shop
    connection.user: shop
    connection.password: shop
    table.whitelist: orders
    topic.prefix: mysql-           # with the table's name, the topic is mysql-orders
    mode: incrementing             # new rows have a higher id than the last one that was read
    incrementing.column.name: id
    poll.interval.ms: 1000
    value.converter: io.confluent.connect.avro.AvroConverter
    value.converter.schema.registry.url: http://klamm:8081,http://klamm:8181,http://klamm:8281
