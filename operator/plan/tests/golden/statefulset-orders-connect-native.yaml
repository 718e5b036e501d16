apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    klamm.dev/hash: e6c0a67dcd8b619e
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
spec:
  minReadySeconds: 5
  podManagementPolicy: Parallel
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: connect-native
      klamm.dev/cluster: orders
  serviceName: orders-connect-native
  template:
    metadata:
      annotations:
        klamm.dev/config-hash: a75602c3c27e1786
      labels:
        app.kubernetes.io/component: connect-native
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: klamm-operator
        app.kubernetes.io/name: klamm
        klamm.dev/cluster: orders
    spec:
      automountServiceAccountToken: false
      containers:
      - env:
        - name: KLAMM_POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: KLAMM_RACK
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        image: r/klamm-worker:0.1.0
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /metrics
            port: rest
          periodSeconds: 10
          timeoutSeconds: 10
        name: worker
        ports:
        - containerPort: 8083
          name: rest
          protocol: TCP
        - containerPort: 9404
          name: metrics
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /health
            port: rest
          periodSeconds: 2
          timeoutSeconds: 10
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 600
          httpGet:
            path: /metrics
            port: rest
          periodSeconds: 1
          timeoutSeconds: 10
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/klamm
          name: config
        - mountPath: /run/klamm/secrets
          name: secrets
        - mountPath: /tmp
          name: tmp
        - mountPath: /run/klamm/user
          name: user
        - mountPath: /run/klamm/bucket
          name: klamm-bucket
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: connect-native
            klamm.dev/cluster: orders
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: orders-connect-native
        name: config
      - name: secrets
        secret:
          defaultMode: 288
          secretName: orders-connect-secrets
      - emptyDir: {}
        name: tmp
      - name: user
        secret:
          defaultMode: 288
          secretName: orders-connect
      - name: klamm-bucket
        secret:
          defaultMode: 288
          optional: true
          secretName: s3
