apiVersion: v1
data:
  broker-0.yaml: |
    advertised.listeners: "PLAIN://orders-brokers-0.shop.svc:9092,BROKERS://orders-brokers-0.shop.svc:9091"
    auto.create.topics.enable: "true"
    controller.listener.names: "CONTROLLER"
    controller.quorum.bootstrap.servers: "orders-brokers-0.shop.svc:9090"
    inter.broker.listener.name: "BROKERS"
    klamm.control.listener: "0.0.0.0:9190"
    klamm.http.listener: "0.0.0.0:9644"
    klamm.standby.exclude.topics: "(orders-connect(-native)?|.*klamm-worker)-(configs|status)"
    klamm.tls.certificate.file: "/etc/klamm/broker-0.crt"
    klamm.tls.key.file: "/etc/klamm/broker-0.key"
    klamm.tls.trust.file: "/etc/klamm/certs/ca.crt"
    listener.security.protocol.map: "PLAIN:PLAINTEXT,BROKERS:SSL,CONTROLLER:SSL"
    listeners: "PLAIN://:9092,BROKERS://:9091,CONTROLLER://:9090"
    log.dirs: "/var/lib/klamm/data"
    node.id: "0"
    process.roles: "broker,controller"
    replica.selector.class: "org.apache.kafka.common.replica.RackAwareReplicaSelector"
kind: ConfigMap
metadata:
  annotations:
    klamm.dev/accepted: "{\"heldChoices\":[],\"restrictedPorts\":[{\"peers\":[{\"podSelector\":{}}],\"port\":9092,\"security\":\"5537a19a68566426\"}],\"spec\":{\"config\":{\"auto.create.topics.enable\":true},\"pools\":[{\"name\":\"brokers\",\"replicas\":1}],\"version\":\"0.1.0\"},\"spread\":true,\"version\":\"0.1.0\"}"
    klamm.dev/hash: d0cda75baac745bd
    klamm.dev/operator: klamm-system
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: klamm-operator
    app.kubernetes.io/name: klamm
    klamm.dev/cluster: orders
  name: orders-config
  namespace: shop
  ownerReferences:
  - apiVersion: klamm.dev/v1alpha1
    controller: true
    kind: Cluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
