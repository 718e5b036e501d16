# A Cluster whose clients log in over TLS and need permissions. docs/guides/users.md explains it.
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: orders}
spec:
  pools:
  - {name: brokers, replicas: 3, storage: {size: 1Gi}}
  listeners:
  - {name: secure, port: 9093, tls: {enabled: true}, authentication: {type: scram-sha-512}}
  authorization: {enabled: true}
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: payments}
spec: {clusterRef: {name: orders}, partitions: 3}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: checkout}
spec:
  clusterRef: {name: orders}
  access:
  - {produce: payments}
  - {consume: payments, group: checkout}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: billing}
spec:
  clusterRef: {name: orders}
  access:
  - {consume: "pay*", group: billing}
  quotas: {consumerByteRate: 10000000}
---
# A pod with the Secrets of both Users, for `kubectl exec`. Its own process only waits for input.
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: klamm
    image: ghcr.io/klamm/klamm-broker:0.1.0
    command: [klamm, produce, payments]
    stdin: true
    env:
    - {name: KLAMM_BOOTSTRAP, valueFrom: {secretKeyRef: {name: checkout, key: bootstrapServers}}}
    - {name: KLAMM_COMMAND_CONFIG, value: /checkout/client.properties}
    volumeMounts:
    - {name: checkout, mountPath: /checkout}
    - {name: billing, mountPath: /billing}
    securityContext: {runAsNonRoot: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}
  volumes:
  - {name: checkout, secret: {secretName: checkout}}
  - {name: billing, secret: {secretName: billing}}
