apiVersion: v1
data:
  log4j2.properties: |
    appender.console.type=Console
    appender.console.name=console
    appender.console.layout.type=PatternLayout
    appender.console.layout.pattern=%d{ISO8601} %p %X{connector.context}%m (%c{1})%n
    # Kubernetes copies this file into the status of the pod.
    appender.exit.type=File
    appender.exit.name=exit
    appender.exit.fileName=/dev/termination-log
    appender.exit.layout.type=PatternLayout
    appender.exit.layout.pattern=%rEx{1}
    # Most classes log all their settings at the level INFO, also those from Secrets.
    rootLogger=WARN, console
    logger.worker.name=org.apache.kafka.connect.runtime.Worker
    logger.worker.level=INFO
    logger.start.name=org.apache.kafka.connect.cli
    logger.start.level=INFO
    logger.start.appenderRef.exit.ref=exit
    logger.start.appenderRef.exit.level=ERROR
    logger.herder.name=org.apache.kafka.connect.runtime.distributed.DistributedHerder
    logger.herder.level=INFO
    logger.herder.appenderRef.exit.ref=exit
    logger.herder.appenderRef.exit.level=ERROR
  worker.properties: |
    admin.bootstrap.servers=b\:9093
    admin.sasl.jaas.config=${klammuser\:/run/klamm/user/client.properties\:sasl.jaas.config}
    bootstrap.servers=b\:9093
    config.providers=klammpod,klammsecrets,klammuser
    config.providers.klammpod.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
    config.providers.klammpod.param.allowlist.pattern=KLAMM_RACK
    config.providers.klammsecrets.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
    config.providers.klammsecrets.param.allowed.paths=/run/klamm/secrets
    config.providers.klammuser.class=org.apache.kafka.common.config.provider.FileConfigProvider
    config.providers.klammuser.param.allowed.paths=/run/klamm/user
    config.storage.topic=orders-connect-configs
    consumer.bootstrap.servers=b\:9093
    consumer.client.rack=${klammpod\:KLAMM_RACK}
    consumer.sasl.jaas.config=${klammuser\:/run/klamm/user/client.properties\:sasl.jaas.config}
    consumer.session.timeout.ms=10000
    group.id=orders-connect
    key.converter=org.apache.kafka.connect.json.JsonConverter
    key.converter.schemas.enable=false
    listeners=http\://\:8083
    offset.flush.interval.ms=10000
    offset.storage.topic=orders-connect-offsets
    plugin.discovery=service_load
    producer.bootstrap.servers=b\:9093
    producer.sasl.jaas.config=${klammuser\:/run/klamm/user/client.properties\:sasl.jaas.config}
    sasl.jaas.config=${klammuser\:/run/klamm/user/client.properties\:sasl.jaas.config}
    scheduled.rebalance.max.delay.ms=0
    status.storage.topic=orders-connect-status
    value.converter=org.apache.kafka.connect.json.JsonConverter
    value.converter.schemas.enable=false
kind: ConfigMap
metadata:
  annotations:
    klamm.dev/hash: f639da23476f30a4
  labels:
    app.kubernetes.io/component: connect
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: klamm-operator
    app.kubernetes.io/name: klamm
    klamm.dev/cluster: orders
  name: orders-connect
  namespace: shop
  ownerReferences:
  - apiVersion: klamm.dev/v1alpha1
    controller: true
    kind: Cluster
    name: orders
    uid: c
  uid: u
