apiVersion: v1
kind: ConfigMap
metadata: {name: orders}
data:
  broker.properties: |
    process.roles=broker,controller
    node.id=0
    controller.quorum.voters=0@127.0.0.1:9090
    listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://127.0.0.1:9090
    advertised.listeners=PLAINTEXT://orders.${namespace}.svc.cluster.local:9092
    controller.listener.names=CONTROLLER
    inter.broker.listener.name=PLAINTEXT
    listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
    log.dirs=/data/log
    auto.create.topics.enable=true
    min.insync.replicas=1
    default.replication.factor=1
    offsets.topic.replication.factor=1
    group.initial.rebalance.delay.ms=0
    klamm.http.listener=0.0.0.0:9644
---
# Its virtual address stays when the pod's own changes; not-ready pods too, or nobody could wait for one.
apiVersion: v1
kind: Service
metadata: {name: orders}
spec: {publishNotReadyAddresses: true, selector: {app: orders}, ports: [{port: 9092}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orders-brokers}
spec:
  serviceName: orders
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      initContainers:
      # The id is any valid one; a volume that has it already is left as it is.
      - &broker
        name: format
        image: ${image}
        imagePullPolicy: IfNotPresent
        args: [format, --config, /etc/klamm/broker.properties, --cluster-id, a2xhbW0tYnktaGFuZC0tLQ]
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 256Mi}}
        volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /etc/klamm}]
      containers:
      - <<: *broker
        name: broker
        args: [--config, /etc/klamm/broker.properties]
        readinessProbe: {httpGet: {path: /readyz, port: 9644}, periodSeconds: 1}
        livenessProbe: {httpGet: {path: /livez, port: 9644}, periodSeconds: 5}
      volumes: [{name: config, configMap: {name: orders}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
