apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: source}
spec:
  clusterRef: {name: orders}
  class: FileStreamSource
  config: {file: /mnt/shared/in, topic: lines}
---
apiVersion: v1
kind: Secret
metadata: {name: target}
stringData: {path: /mnt/shared/out}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: sink}
spec:
  clusterRef: {name: orders}
  class: FileStreamSink
  config: {topics: lines}
  secretConfig: [{key: file, secretKeyRef: {name: target, key: path}}]
---
# All nodes of the local Kubernetes have the files of the machine, so this volume stands for a network file system.
apiVersion: v1
kind: PersistentVolume
metadata: {name: "${namespace}"}
spec:
  accessModes: [ReadWriteMany]
  capacity: {storage: 1Gi}
  hostPath: {path: "${folder}"}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shared}
spec:
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 1Gi}}
  storageClassName: ""
  volumeName: ${namespace}
