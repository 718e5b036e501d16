apiVersion: v1
data:
  worker.properties: |
    admin.bootstrap.servers=b\:9093
    admin.sasl.jaas.config=${klammuser\:/run/klamm/user/client.properties\:sasl.jaas.config}
    bootstrap.servers=b\:9093
    config.providers=klammpod,klammsecrets,klammuser
    config.providers.klammpod.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
    config.providers.klammpod.param.allowlist.pattern=KLAMM_POD_IP|KLAMM_RACK
    config.providers.klammsecrets.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
    config.providers.klammsecrets.param.allowed.paths=/run/klamm/secrets
    config.providers.klammuser.class=org.apache.kafka.common.config.provider.FileConfigProvider
    config.providers.klammuser.param.allowed.paths=/run/klamm/user
    config.storage.topic=orders-connect-native-configs
    consumer.bootstrap.servers=b\:9093
    consumer.client.rack=${klammpod\:KLAMM_RACK}
    consumer.sasl.jaas.config=${klammuser\:/run/klamm/user/client.properties\:sasl.jaas.config}
    consumer.session.timeout.ms=10000
    group.id=orders-connect-native
    key.converter=org.apache.kafka.connect.json.JsonConverter
    key.converter.schemas.enable=false
    klamm.metrics.listener=\:9404
    klamm.rest.authentication=kafka
    klamm.rest.token.file=/run/klamm/secrets/rest-token
    listeners=http\://\:8083
    offset.flush.interval.ms=10000
    offset.storage.topic=orders-connect-offsets
    producer.bootstrap.servers=b\:9093
    producer.sasl.jaas.config=${klammuser\:/run/klamm/user/client.properties\:sasl.jaas.config}
    rest.advertised.host.name=${klammpod\:KLAMM_POD_IP}
    sasl.jaas.config=${klammuser\:/run/klamm/user/client.properties\:sasl.jaas.config}
    scheduled.rebalance.max.delay.ms=0
    status.storage.topic=orders-connect-native-status
    value.converter=org.apache.kafka.connect.json.JsonConverter
    value.converter.schemas.enable=false
kind: ConfigMap
metadata:
  annotations:
    klamm.dev/hash: 09011021e56e6ebe
  labels:
    app.kubernetes.io/component: connect-native
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: klamm-operator
    app.kubernetes.io/name: klamm
    klamm.dev/cluster: orders
  name: orders-connect-native
  namespace: shop
  ownerReferences:
  - apiVersion: klamm.dev/v1alpha1
    controller: true
    kind: Cluster
    name: orders
    uid: c
  uid: u
