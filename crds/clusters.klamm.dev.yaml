# Generated from operator/api by `cargo xtask gen crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusters.klamm.dev
spec:
  group: klamm.dev
  names:
    categories:
    - klamm
    kind: Cluster
    plural: clusters
    shortNames:
    - kcl
    singular: cluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - description: Number of brokers
      jsonPath: .status.summary.brokers
      name: Brokers
      type: integer
    - description: True if clients can use the cluster
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - description: Klamm version of the brokers
      jsonPath: .status.version
      name: Version
      type: string
    - description: Brokers that are in sync with all their partitions, for example 3/3
      jsonPath: .status.summary.inSync
      name: In sync
      type: string
    - description: >-
        Restarted brokers, for example 1/3, or the reason why the operator cannot
        continue
      jsonPath: .status.summary.rollout
      name: Rollout
      type: string
    - description: Done if the spec is applied, or the reason why it is not
      jsonPath: .status.conditions[?(@.type=="Applied")].reason
      name: Reason
      type: string
    - description: True if all health checks pass
      jsonPath: .status.conditions[?(@.type=="Healthy")].status
      name: Healthy
      type: string
    - jsonPath: .status.standby.role
      name: Role
      type: string
    - description: Seconds by which a standby is behind its source at most
      jsonPath: .status.standby.rpoSeconds
      name: RPO
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A Kafka cluster: brokers that the Klamm operator runs."
        properties:
          spec:
            description: Desired state of the Cluster. All fields are optional.
            properties:
              adopt:
                description: >-
                  Takes over a paused Strimzi cluster on its volumes. The field cannot be added
                  or removed later.
                nullable: true
                properties:
                  stage:
                    description: |-
                      Trial runs Klamm and keeps the rollback window open. Return gives the volumes back to Strimzi. Finish closes
                      the window, and cannot be undone.
                    enum:
                    - Trial
                    - Return
                    - Finish
                    nullable: true
                    type: string
                  strimzi:
                    description: The paused Kafka resource of Strimzi. It cannot be changed.
                    properties:
                      name:
                        description: >-
                          Name of the Kafka. The Cluster needs the same name, because the names of the
                          volume claims contain it.
                        maxLength: 30
                        pattern: ^[a-z][-a-z0-9]*$
                        type: string
                    required:
                    - name
                    type: object
                required:
                - strimzi
                type: object
              authorization:
                description: |-
                  Access control with ACLs; `{}` turns it on, and so does a listener with a login, or a tenant. Without it, every
                  client may do everything.
                nullable: true
                properties:
                  enabled:
                    description: "Allows clients only the operations that ACLs allow. Default: true."
                    nullable: true
                    type: boolean
                  superUsers:
                    description: Principals with all permissions, for example `User:admin`.
                    items:
                      maxLength: 512
                      pattern: ^(User|Group):[^;]*$
                      type: string
                    maxItems: 64
                    nullable: true
                    type: array
                    x-kubernetes-list-type: set
                type: object
                x-kubernetes-map-type: atomic
              balance:
                description: Distribution of partitions over brokers.
                nullable: true
                properties:
                  bytesPerSecond:
                    description: >-
                      Rate at which each broker copies the replicas that move to it. It must exceed
                      the rate of their producers. By default it adapts to the producers' latency, from
                      4000000 to 50000000.
                    format: int64
                    minimum: 1024.0
                    nullable: true
                    type: integer
                  mode:
                    description: |-
                      Handling of unevenly distributed partitions. Auto moves them, and Suggest lists the moves in the status. Partitions leave a
                      removed broker in every mode. By default, partitions also move once after brokers have joined or a rack has
                      returned; Off prevents this.
                    enum:
                    - Auto
                    - Suggest
                    - "Off"
                    nullable: true
                    type: string
                type: object
              bucket:
                description: |-
                  Bucket for the backup, tiered storage and tables. A change restarts the brokers, and copies nothing from the
                  previous bucket. Another URL, or none, needs the condition BucketNeeded to be False, or the old URL in the
                  annotation klamm.dev/leave-bucket.
                nullable: true
                properties:
                  history:
                    description: |-
                      Time for which the backup keeps restore points, and with them what was deleted since. Default: 24h, or ten
                      minutes in a bucket that a version without restore points has claimed.
                    maxLength: 16
                    nullable: true
                    pattern: ^([0-9]+(ms|s|m|h))+$
                    type: string
                  secretRef:
                    description: |-
                      Secret with object storage environment variables, such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL. Default: the
                      environment and the identity of the pods.
                    nullable: true
                    properties:
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  url:
                    description: |-
                      Address with an optional prefix, such as s3://acme/orders. It begins with s3://, gs://, az:// or file://. A
                      directory must be a volume that all pods share.
                    maxLength: 1024
                    minLength: 1
                    type: string
                required:
                - url
                type: object
              certificates:
                description: |-
                  Your own CA, or an issuer of cert-manager, as the root of all certificates. A change restarts no broker.
                  Default: self-signed CAs.
                nullable: true
                properties:
                  authorityRef:
                    description: |-
                      CA that signs the two CAs of the Cluster, so that all certificates lead to it. If its path length
                      allows no further CA, it signs the certificates of the listeners itself.
                    nullable: true
                    properties:
                      keySecretName:
                        description: Secret with the key, if it is not in the Secret with the certificate.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      name:
                        description: |-
                          Secret with the certificate in tls.crt, its key in tls.key and, for an intermediate CA, the root in ca.crt. Or a
                          Secret with ca.crt and ca.key.
                        maxLength: 253
                        type: string
                    required:
                    - name
                    type: object
                  clientsAuthorityRef:
                    description: |-
                      CA whose certificates log clients in on listeners with mtls. If its key is there, it also signs the certificates
                      of Users.
                    nullable: true
                    properties:
                      keySecretName:
                        description: Secret with the key, if it is not in the Secret with the certificate.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      name:
                        description: |-
                          Secret with the certificate in tls.crt, its key in tls.key and, for an intermediate CA, the root in ca.crt. Or a
                          Secret with ca.crt and ca.key.
                        maxLength: 253
                        type: string
                    required:
                    - name
                    type: object
                  issuerRef:
                    description: Issuer of cert-manager. It must be able to issue CA certificates.
                    nullable: true
                    properties:
                      group:
                        description: "API group of an external issuer. Default: cert-manager.io."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      kind:
                        description: "Kind of the issuer, for example ClusterIssuer. Default: Issuer."
                        maxLength: 63
                        minLength: 1
                        nullable: true
                        type: string
                      name:
                        description: Name of the issuer.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                type: object
                x-kubernetes-validations:
                - message: set either authorityRef or issuerRef, or only clientsAuthorityRef
                  rule: "has(self.authorityRef) ? !has(self.issuerRef) : has(self.issuerRef) || has(self.clientsAuthorityRef)"
              clusterDomain:
                description: "DNS domain of the Kubernetes cluster, for the fully qualified names in certificates. Default: cluster.local."
                maxLength: 120
                nullable: true
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                type: string
              config:
                description: |-
                  Broker settings, by their Kafka names. Defaults are Kafka's, with these exceptions: auto.create.topics.enable is false; brokers
                  and controllers have shorter time-outs; with three or more brokers, min.insync.replicas is 2 and default.replication.factor is 3.
                  Settings that Kafka can change at run time change without a restart.
                maxProperties: 512
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              connect:
                description: |-
                  Workers of Kafka Connect, which run the Connectors of this Cluster. Removing the field stops them, and keeps
                  their offsets.
                nullable: true
                properties:
                  config:
                    description: >-
                      Worker settings, by their Kafka names. The default converters write JSON
                      without schemas.
                    maxProperties: 512
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  image:
                    description: |-
                      Container image of the Java workers. Default: klamm-connect with the version of the brokers, from the
                      operator's registry.
                    maxLength: 512
                    nullable: true
                    type: string
                  listener:
                    description: "Name of the listener that the workers use. Default: an internal one, with authentication and TLS if there is such a listener."
                    maxLength: 11
                    nullable: true
                    type: string
                  native:
                    description: |-
                      Workers that need no Java; `{}` turns them on. They share `listener`, `volumes` and `config` with the Java
                      workers, and get each new Connector that they can run. Tables start them without this field.
                    nullable: true
                    properties:
                      config:
                        description: Worker settings that override those of `spec.connect.config`.
                        maxProperties: 512
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      image:
                        description: "Container image. Default: klamm-worker with the version of the brokers, from the operator's registry."
                        maxLength: 512
                        nullable: true
                        type: string
                      replicas:
                        description: "Number of workers. 0 stops their connectors and all tables, and keeps the offsets. Default: 1."
                        format: int32
                        maximum: 100.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                      resources:
                        description: "CPU and memory of each worker. Default: requests of 50m and 64Mi, and a memory limit of 1Gi."
                        nullable: true
                        properties:
                          claims:
                            description: Claims of devices, as in a pod.
                            items:
                              description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                              properties:
                                name:
                                  description: >-
                                    Name must match the name of one entry in pod.spec.resourceClaims of the Pod
                                    where this field is used. It makes that resource available inside a container.
                                  type: string
                                request:
                                  description: >-
                                    Request is the name chosen for a request in the referenced claim. If empty,
                                    everything from the claim is made available, otherwise only the result of this
                                    request.
                                  type: string
                              required:
                              - name
                              type: object
                            nullable: true
                            type: array
                          limits:
                            additionalProperties:
                              x-kubernetes-preserve-unknown-fields: true
                            description: "Maximum amounts by name, for example memory: 2Gi."
                            maxProperties: 64
                            nullable: true
                            type: object
                          requests:
                            additionalProperties:
                              x-kubernetes-preserve-unknown-fields: true
                            description: "Reserved amounts by name, for example cpu: 500m, which is the same as cpu: 0.5."
                            maxProperties: 64
                            nullable: true
                            type: object
                        type: object
                      template:
                        description: "Labels, annotations and scheduling of the pods. Default: `spec.connect.template`."
                        nullable: true
                        properties:
                          metadata:
                            description: Metadata of the pods.
                            nullable: true
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                description: Annotations of the pods.
                                nullable: true
                                type: object
                              labels:
                                additionalProperties:
                                  type: string
                                description: >-
                                  Labels of the pods, except those that begin with klamm.dev/, and name,
                                  instance, component and managed-by of app.kubernetes.io.
                                nullable: true
                                type: object
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          spec:
                            description: >-
                              Scheduling and further content of the pods. A value of null removes the
                              operator's own value.
                            nullable: true
                            properties:
                              affinity:
                                description: Rules for the selection of a node.
                                nullable: true
                                properties:
                                  nodeAffinity:
                                    description: Rules for the labels of the node.
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  podAffinity:
                                    description: Rules for pods that must run nearby.
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  podAntiAffinity:
                                    description: Rules for pods that must not run nearby.
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              automountServiceAccountToken:
                                description: "Gives the containers a token for the Kubernetes API. Default: false."
                                nullable: true
                                type: boolean
                              containers:
                                description: >-
                                  Further containers. One named broker or worker adds env, envFrom, volumeMounts,
                                  securityContext, imagePullPolicy, lifecycle and the timing of probes to the
                                  operator's.
                                items:
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                nullable: true
                                type: array
                              dnsConfig:
                                description: Further name servers, search domains and options of the resolver.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              dnsPolicy:
                                description: Source of the resolver's settings. It must resolve the names of Services.
                                nullable: true
                                type: string
                              hostAliases:
                                description: Further entries of /etc/hosts.
                                items:
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                nullable: true
                                type: array
                              hostUsers:
                                description: False runs the pods in a user namespace.
                                nullable: true
                                type: boolean
                              imagePullSecrets:
                                description: Secrets with which the nodes pull the images.
                                items:
                                  nullable: true
                                  properties:
                                    name:
                                      description: Name of the Secret.
                                      nullable: true
                                      type: string
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                nullable: true
                                type: array
                              initContainers:
                                description: Containers that run first.
                                items:
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                nullable: true
                                type: array
                              nodeSelector:
                                additionalProperties:
                                  type: string
                                description: Labels that a node must have.
                                nullable: true
                                type: object
                              preemptionPolicy:
                                description: "Whether the pods may replace others: PreemptLowerPriority or Never."
                                nullable: true
                                type: string
                              priorityClassName:
                                description: PriorityClass of the pods.
                                nullable: true
                                type: string
                              readinessGates:
                                description: Further conditions for the readiness of a pod.
                                items:
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                nullable: true
                                type: array
                              runtimeClassName:
                                description: RuntimeClass of the pods.
                                nullable: true
                                type: string
                              schedulerName:
                                description: Scheduler of the pods.
                                nullable: true
                                type: string
                              securityContext:
                                description: >-
                                  Security context of the pods. An empty one leaves the user and group ids to the
                                  platform, as OpenShift demands.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              serviceAccountName:
                                description: ServiceAccount of the pods, for example for a workload identity.
                                nullable: true
                                type: string
                              shareProcessNamespace:
                                description: Lets the containers see each other's processes.
                                nullable: true
                                type: boolean
                              terminationGracePeriodSeconds:
                                description: "Time for a shutdown. Default: 300 for brokers, which hand their partitions over."
                                nullable: true
                                type: integer
                              tolerations:
                                description: Taints of nodes that the pods tolerate.
                                items:
                                  nullable: true
                                  properties:
                                    effect:
                                      description: "Effect of the taint: NoSchedule, PreferNoSchedule or NoExecute. Default: all effects."
                                      nullable: true
                                      type: string
                                    key:
                                      description: "Key of the taint. Default: all keys."
                                      nullable: true
                                      type: string
                                    operator:
                                      description: "Comparison with the taint's value: Equal (default) or Exists."
                                      nullable: true
                                      type: string
                                    tolerationSeconds:
                                      description: "Time for which a running pod tolerates a NoExecute taint. Default: for ever."
                                      nullable: true
                                      type: integer
                                    value:
                                      description: Value of the taint.
                                      nullable: true
                                      type: string
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                nullable: true
                                type: array
                              topologySpreadConstraints:
                                description: >-
                                  Rules that spread the pods over nodes and zones. They replace the operator's
                                  own rules.
                                items:
                                  nullable: true
                                  properties:
                                    labelSelector:
                                      description: Labels of the counted pods.
                                      nullable: true
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    maxSkew:
                                      description: Largest difference between the numbers of pods.
                                      nullable: true
                                      type: integer
                                    topologyKey:
                                      description: Label of nodes, for example topology.kubernetes.io/zone.
                                      nullable: true
                                      type: string
                                    whenUnsatisfiable:
                                      description: "Handling of a pod that violates the rule: DoNotSchedule or ScheduleAnyway."
                                      nullable: true
                                      type: string
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                nullable: true
                                type: array
                              volumes:
                                description: Further volumes.
                                items:
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                nullable: true
                                type: array
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                    type: object
                  oauth:
                    description: >-
                      Client credentials of the workers. They then use a listener with the
                      authentication oauth.
                    nullable: true
                    properties:
                      clientId:
                        description: Id of the client.
                        maxLength: 253
                        minLength: 1
                        type: string
                      clientSecretRef:
                        description: Secret of the client. A new value restarts the workers.
                        properties:
                          key:
                            description: >-
                              Key of the value, which is text of at most 64 KiB. A line break at its end is
                              ignored.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - key
                        - name
                        type: object
                      parameters:
                        description: |-
                          Further parameters of the token request, as in the query of a URL: `audience=klamm`. Only native workers send
                          them. Default: none.
                        maxLength: 2048
                        minLength: 1
                        nullable: true
                        type: string
                      scope:
                        description: "Scopes to request, separated by spaces. Default: none."
                        maxLength: 2048
                        minLength: 1
                        nullable: true
                        type: string
                      tokenUrl:
                        description: URL of the token endpoint.
                        maxLength: 2048
                        minLength: 1
                        type: string
                      username:
                        description: >-
                          User name that the brokers find in the client's tokens. The operator grants the
                          workers' ACLs to it.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - clientId
                    - clientSecretRef
                    - tokenUrl
                    - username
                    type: object
                  plugins:
                    description: >-
                      Connectors, converters and single message transforms (SMTs), in addition to
                      those of Apache Kafka.
                    items:
                      description: The jars of a plug-in.
                      properties:
                        claimName:
                          description: PersistentVolumeClaim that contains the jars. All workers mount it read-only.
                          maxLength: 253
                          minLength: 1
                          nullable: true
                          type: string
                        image:
                          description: OCI image that contains the jars. The nodes must have image volumes.
                          maxLength: 512
                          minLength: 1
                          nullable: true
                          type: string
                        name:
                          description: "Name of the plug-in: lower-case letters, digits and hyphens."
                          maxLength: 56
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        path:
                          description: "Directory of the jars in the image or the claim. Default: the root directory."
                          maxLength: 512
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: a plug-in needs either image or claimName
                        rule: has(self.image) != has(self.claimName)
                    maxItems: 64
                    nullable: true
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  replicas:
                    description: |-
                      Number of Java workers. 0 stops their connectors and keeps the offsets. Default: 1. With `native`, the Java pool
                      exists only if this field, `image` or `plugins` is set, or while a Connector uses it.
                    format: int32
                    maximum: 100.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  resources:
                    description: "CPU and memory of each Java worker. Java's heap gets 60 % of the memory limit. Default: those of a broker."
                    nullable: true
                    properties:
                      claims:
                        description: Claims of devices, as in a pod.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: >-
                                Name must match the name of one entry in pod.spec.resourceClaims of the Pod
                                where this field is used. It makes that resource available inside a container.
                              type: string
                            request:
                              description: >-
                                Request is the name chosen for a request in the referenced claim. If empty,
                                everything from the claim is made available, otherwise only the result of this
                                request.
                              type: string
                          required:
                          - name
                          type: object
                        nullable: true
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-preserve-unknown-fields: true
                        description: "Maximum amounts by name, for example memory: 2Gi."
                        maxProperties: 64
                        nullable: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-preserve-unknown-fields: true
                        description: "Reserved amounts by name, for example cpu: 500m, which is the same as cpu: 0.5."
                        maxProperties: 64
                        nullable: true
                        type: object
                    type: object
                  template:
                    description: Labels, annotations and scheduling of the workers' pods.
                    nullable: true
                    properties:
                      metadata:
                        description: Metadata of the pods.
                        nullable: true
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Annotations of the pods.
                            nullable: true
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: >-
                              Labels of the pods, except those that begin with klamm.dev/, and name,
                              instance, component and managed-by of app.kubernetes.io.
                            nullable: true
                            type: object
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      spec:
                        description: >-
                          Scheduling and further content of the pods. A value of null removes the
                          operator's own value.
                        nullable: true
                        properties:
                          affinity:
                            description: Rules for the selection of a node.
                            nullable: true
                            properties:
                              nodeAffinity:
                                description: Rules for the labels of the node.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              podAffinity:
                                description: Rules for pods that must run nearby.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              podAntiAffinity:
                                description: Rules for pods that must not run nearby.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          automountServiceAccountToken:
                            description: "Gives the containers a token for the Kubernetes API. Default: false."
                            nullable: true
                            type: boolean
                          containers:
                            description: >-
                              Further containers. One named broker or worker adds env, envFrom, volumeMounts,
                              securityContext, imagePullPolicy, lifecycle and the timing of probes to the
                              operator's.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          dnsConfig:
                            description: Further name servers, search domains and options of the resolver.
                            nullable: true
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          dnsPolicy:
                            description: Source of the resolver's settings. It must resolve the names of Services.
                            nullable: true
                            type: string
                          hostAliases:
                            description: Further entries of /etc/hosts.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          hostUsers:
                            description: False runs the pods in a user namespace.
                            nullable: true
                            type: boolean
                          imagePullSecrets:
                            description: Secrets with which the nodes pull the images.
                            items:
                              nullable: true
                              properties:
                                name:
                                  description: Name of the Secret.
                                  nullable: true
                                  type: string
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          initContainers:
                            description: Containers that run first.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          nodeSelector:
                            additionalProperties:
                              type: string
                            description: Labels that a node must have.
                            nullable: true
                            type: object
                          preemptionPolicy:
                            description: "Whether the pods may replace others: PreemptLowerPriority or Never."
                            nullable: true
                            type: string
                          priorityClassName:
                            description: PriorityClass of the pods.
                            nullable: true
                            type: string
                          readinessGates:
                            description: Further conditions for the readiness of a pod.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          runtimeClassName:
                            description: RuntimeClass of the pods.
                            nullable: true
                            type: string
                          schedulerName:
                            description: Scheduler of the pods.
                            nullable: true
                            type: string
                          securityContext:
                            description: >-
                              Security context of the pods. An empty one leaves the user and group ids to the
                              platform, as OpenShift demands.
                            nullable: true
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          serviceAccountName:
                            description: ServiceAccount of the pods, for example for a workload identity.
                            nullable: true
                            type: string
                          shareProcessNamespace:
                            description: Lets the containers see each other's processes.
                            nullable: true
                            type: boolean
                          terminationGracePeriodSeconds:
                            description: "Time for a shutdown. Default: 300 for brokers, which hand their partitions over."
                            nullable: true
                            type: integer
                          tolerations:
                            description: Taints of nodes that the pods tolerate.
                            items:
                              nullable: true
                              properties:
                                effect:
                                  description: "Effect of the taint: NoSchedule, PreferNoSchedule or NoExecute. Default: all effects."
                                  nullable: true
                                  type: string
                                key:
                                  description: "Key of the taint. Default: all keys."
                                  nullable: true
                                  type: string
                                operator:
                                  description: "Comparison with the taint's value: Equal (default) or Exists."
                                  nullable: true
                                  type: string
                                tolerationSeconds:
                                  description: "Time for which a running pod tolerates a NoExecute taint. Default: for ever."
                                  nullable: true
                                  type: integer
                                value:
                                  description: Value of the taint.
                                  nullable: true
                                  type: string
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          topologySpreadConstraints:
                            description: >-
                              Rules that spread the pods over nodes and zones. They replace the operator's
                              own rules.
                            items:
                              nullable: true
                              properties:
                                labelSelector:
                                  description: Labels of the counted pods.
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxSkew:
                                  description: Largest difference between the numbers of pods.
                                  nullable: true
                                  type: integer
                                topologyKey:
                                  description: Label of nodes, for example topology.kubernetes.io/zone.
                                  nullable: true
                                  type: string
                                whenUnsatisfiable:
                                  description: "Handling of a pod that violates the rule: DoNotSchedule or ScheduleAnyway."
                                  nullable: true
                                  type: string
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          volumes:
                            description: Further volumes.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  volumes:
                    description: Directories with files that connectors read or write.
                    items:
                      description: A directory of all workers.
                      properties:
                        claimName:
                          description: PersistentVolumeClaim that all workers mount.
                          maxLength: 253
                          minLength: 1
                          nullable: true
                          type: string
                        name:
                          description: "Name of the directory in /mnt: lower-case letters, digits and hyphens."
                          maxLength: 56
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        secretName:
                          description: Secret whose keys become files, for example a truststore.
                          maxLength: 253
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: a volume needs either claimName or secretName
                        rule: has(self.claimName) != has(self.secretName)
                    maxItems: 64
                    nullable: true
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
                x-kubernetes-map-type: atomic
              console:
                description: >-
                  Web console on port 3030 of the Service `<cluster>-console`; `{}` turns it on.
                  A change restarts no broker.
                nullable: true
                properties:
                  basePath:
                    description: |-
                      Path below which the Ingress or the Gateway publishes the console, such as /kafka. It may pass the path on or
                      remove it. Default: none.
                    maxLength: 253
                    nullable: true
                    type: string
                  hosts:
                    description: |-
                      Host names under which an Ingress or a Gateway publishes the console. With them, all namespaces can reach its
                      port, so its listener must state its `authentication`. Default: none, and only the Cluster's namespace can.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 16
                    nullable: true
                    type: array
                    x-kubernetes-list-type: set
                  listener:
                    description: "Name of the listener that the console uses. Default: one with passwords, or else one without authentication."
                    maxLength: 11
                    nullable: true
                    type: string
                  oidc:
                    description: >-
                      Single sign-on with OpenID Connect. The console then uses a listener with the
                      authentication oauth.
                    nullable: true
                    properties:
                      clientId:
                        description: Id of the client.
                        maxLength: 253
                        minLength: 1
                        type: string
                      clientSecretRef:
                        description: "Secret of the client. The pod reads it when it starts. Default: none, for a public client."
                        nullable: true
                        properties:
                          key:
                            description: >-
                              Key of the value, which is text of at most 64 KiB. A line break at its end is
                              ignored.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - key
                        - name
                        type: object
                      issuerUrl:
                        description: URL of the issuer, such as `https://login.example.com/realms/shop`.
                        maxLength: 2048
                        minLength: 1
                        type: string
                      parameters:
                        description: "Further parameters of the login request, as in the query of a URL: `audience=klamm&prompt=login`. Default: none."
                        maxLength: 2048
                        minLength: 1
                        nullable: true
                        type: string
                      publicUrl:
                        description: |-
                          URL at which people open the console. Default: the first of `hosts` with HTTPS, or else
                          `http://localhost:3030`.
                        maxLength: 2048
                        minLength: 1
                        nullable: true
                        type: string
                      scope:
                        description: "Scopes to request beside openid, separated by spaces. Default: profile."
                        maxLength: 2048
                        minLength: 1
                        nullable: true
                        type: string
                      tokenType:
                        description: A token of OpenID Connect.
                        enum:
                        - access
                        - id
                        nullable: true
                        type: string
                    required:
                    - clientId
                    - issuerUrl
                    type: object
                  readOnly:
                    description: "Refuses all changes, whatever the user may do. Default: false."
                    nullable: true
                    type: boolean
                  resources:
                    description: "CPU and memory of the pod. Default: requests of 10m and 32Mi, and a memory limit of 256Mi."
                    nullable: true
                    properties:
                      claims:
                        description: Claims of devices, as in a pod.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: >-
                                Name must match the name of one entry in pod.spec.resourceClaims of the Pod
                                where this field is used. It makes that resource available inside a container.
                              type: string
                            request:
                              description: >-
                                Request is the name chosen for a request in the referenced claim. If empty,
                                everything from the claim is made available, otherwise only the result of this
                                request.
                              type: string
                          required:
                          - name
                          type: object
                        nullable: true
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-preserve-unknown-fields: true
                        description: "Maximum amounts by name, for example memory: 2Gi."
                        maxProperties: 64
                        nullable: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-preserve-unknown-fields: true
                        description: "Reserved amounts by name, for example cpu: 500m, which is the same as cpu: 0.5."
                        maxProperties: 64
                        nullable: true
                        type: object
                    type: object
                  template:
                    description: Labels, annotations and scheduling of the pod.
                    nullable: true
                    properties:
                      metadata:
                        description: Metadata of the pods.
                        nullable: true
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Annotations of the pods.
                            nullable: true
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            description: >-
                              Labels of the pods, except those that begin with klamm.dev/, and name,
                              instance, component and managed-by of app.kubernetes.io.
                            nullable: true
                            type: object
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      spec:
                        description: >-
                          Scheduling and further content of the pods. A value of null removes the
                          operator's own value.
                        nullable: true
                        properties:
                          affinity:
                            description: Rules for the selection of a node.
                            nullable: true
                            properties:
                              nodeAffinity:
                                description: Rules for the labels of the node.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              podAffinity:
                                description: Rules for pods that must run nearby.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              podAntiAffinity:
                                description: Rules for pods that must not run nearby.
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          automountServiceAccountToken:
                            description: "Gives the containers a token for the Kubernetes API. Default: false."
                            nullable: true
                            type: boolean
                          containers:
                            description: >-
                              Further containers. One named broker or worker adds env, envFrom, volumeMounts,
                              securityContext, imagePullPolicy, lifecycle and the timing of probes to the
                              operator's.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          dnsConfig:
                            description: Further name servers, search domains and options of the resolver.
                            nullable: true
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          dnsPolicy:
                            description: Source of the resolver's settings. It must resolve the names of Services.
                            nullable: true
                            type: string
                          hostAliases:
                            description: Further entries of /etc/hosts.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          hostUsers:
                            description: False runs the pods in a user namespace.
                            nullable: true
                            type: boolean
                          imagePullSecrets:
                            description: Secrets with which the nodes pull the images.
                            items:
                              nullable: true
                              properties:
                                name:
                                  description: Name of the Secret.
                                  nullable: true
                                  type: string
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          initContainers:
                            description: Containers that run first.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          nodeSelector:
                            additionalProperties:
                              type: string
                            description: Labels that a node must have.
                            nullable: true
                            type: object
                          preemptionPolicy:
                            description: "Whether the pods may replace others: PreemptLowerPriority or Never."
                            nullable: true
                            type: string
                          priorityClassName:
                            description: PriorityClass of the pods.
                            nullable: true
                            type: string
                          readinessGates:
                            description: Further conditions for the readiness of a pod.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          runtimeClassName:
                            description: RuntimeClass of the pods.
                            nullable: true
                            type: string
                          schedulerName:
                            description: Scheduler of the pods.
                            nullable: true
                            type: string
                          securityContext:
                            description: >-
                              Security context of the pods. An empty one leaves the user and group ids to the
                              platform, as OpenShift demands.
                            nullable: true
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          serviceAccountName:
                            description: ServiceAccount of the pods, for example for a workload identity.
                            nullable: true
                            type: string
                          shareProcessNamespace:
                            description: Lets the containers see each other's processes.
                            nullable: true
                            type: boolean
                          terminationGracePeriodSeconds:
                            description: "Time for a shutdown. Default: 300 for brokers, which hand their partitions over."
                            nullable: true
                            type: integer
                          tolerations:
                            description: Taints of nodes that the pods tolerate.
                            items:
                              nullable: true
                              properties:
                                effect:
                                  description: "Effect of the taint: NoSchedule, PreferNoSchedule or NoExecute. Default: all effects."
                                  nullable: true
                                  type: string
                                key:
                                  description: "Key of the taint. Default: all keys."
                                  nullable: true
                                  type: string
                                operator:
                                  description: "Comparison with the taint's value: Equal (default) or Exists."
                                  nullable: true
                                  type: string
                                tolerationSeconds:
                                  description: "Time for which a running pod tolerates a NoExecute taint. Default: for ever."
                                  nullable: true
                                  type: integer
                                value:
                                  description: Value of the taint.
                                  nullable: true
                                  type: string
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          topologySpreadConstraints:
                            description: >-
                              Rules that spread the pods over nodes and zones. They replace the operator's
                              own rules.
                            items:
                              nullable: true
                              properties:
                                labelSelector:
                                  description: Labels of the counted pods.
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxSkew:
                                  description: Largest difference between the numbers of pods.
                                  nullable: true
                                  type: integer
                                topologyKey:
                                  description: Label of nodes, for example topology.kubernetes.io/zone.
                                  nullable: true
                                  type: string
                                whenUnsatisfiable:
                                  description: "Handling of a pod that violates the rule: DoNotSchedule or ScheduleAnyway."
                                  nullable: true
                                  type: string
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                          volumes:
                            description: Further volumes.
                            items:
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            nullable: true
                            type: array
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-map-type: atomic
              image:
                description: "Container image of the brokers. Default: klamm-broker with the tag `version`, from the operator's registry."
                maxLength: 512
                nullable: true
                type: string
              listeners:
                description: "Listeners for Kafka clients. Default: one listener named plain on port 9092, without TLS and authentication."
                items:
                  description: A port on each broker for Kafka clients.
                  properties:
                    advertised:
                      description: "Address that brokers advertise to clients. Default: that of the broker's Service, node or load balancer."
                      nullable: true
                      properties:
                        bootstrapHost:
                          description: >-
                            Host name for the clients' bootstrap.servers. Only for the type sni, which
                            needs it.
                          maxLength: 253
                          nullable: true
                          type: string
                        brokers:
                          description: Hosts and ports of single brokers, in place of those above.
                          items:
                            description: Address that one broker advertises.
                            properties:
                              host:
                                description: Host name or IP address.
                                maxLength: 253
                                nullable: true
                                type: string
                              id:
                                description: Broker id.
                                format: int32
                                type: integer
                              port:
                                description: Port number.
                                format: int32
                                maximum: 65535.0
                                minimum: 1.0
                                nullable: true
                                type: integer
                            required:
                            - id
                            type: object
                          maxItems: 100
                          nullable: true
                          type: array
                          x-kubernetes-list-map-keys:
                          - id
                          x-kubernetes-list-type: map
                        host:
                          description: >-
                            Host name or IP address. `{id}`, `{pod}` and `{node}` stand for the id, the pod
                            and the node of each broker.
                          maxLength: 253
                          nullable: true
                          type: string
                        nodeAddress:
                          description: |-
                            Type of an address in the status of a Node. The operator needs the permission to read Nodes. Default: the node's
                            primary IP address, which needs no permission.
                          enum:
                          - ExternalIP
                          - ExternalDNS
                          - InternalIP
                          - InternalDNS
                          - Hostname
                          nullable: true
                          type: string
                        port:
                          description: Port number. For the type sni it is the port of the Gateway, by default 443.
                          format: int32
                          maximum: 65535.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                      type: object
                    authentication:
                      description: |-
                        Authentication of clients. Without it, the listener must be internal, and admits only the namespaces of the
                        Cluster and of its tenants. The type none admits everybody.
                      nullable: true
                      properties:
                        type:
                          description: Authentication mechanism.
                          enum:
                          - none
                          - scram-sha-512
                          - scram-sha-256
                          - plain
                          - mtls
                          - oauth
                          - gssapi
                          type: string
                      required:
                      - type
                      type: object
                    gatewayRef:
                      description: Gateway of a listener of the type sni.
                      nullable: true
                      properties:
                        name:
                          description: Name of the Gateway.
                          maxLength: 253
                          minLength: 1
                          type: string
                        namespace:
                          description: "Namespace of the Gateway. Default: that of the Cluster."
                          maxLength: 63
                          minLength: 1
                          nullable: true
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        sectionName:
                          description: "Name of the Gateway's listener. Default: all listeners that match."
                          maxLength: 253
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - name
                      type: object
                    name:
                      description: "Name of the listener: 1 to 11 lower-case letters and digits."
                      maxLength: 11
                      pattern: ^[a-z0-9]{1,11}$
                      type: string
                    networkPolicyPeers:
                      description: |-
                        Sources that the NetworkPolicy admits to this port, besides the Cluster's own pods. Default: all if the listener
                        has `authentication`, otherwise the namespaces of the Cluster and of its tenants.
                      items:
                        description: A source of connections, as in a NetworkPolicy of Kubernetes.
                        properties:
                          ipBlock:
                            description: A network, in place of the selectors.
                            nullable: true
                            properties:
                              cidr:
                                description: The network, for example 192.0.2.0/24.
                                type: string
                              except:
                                description: Smaller networks within it that are left out.
                                items:
                                  type: string
                                nullable: true
                                type: array
                            required:
                            - cidr
                            type: object
                          namespaceSelector:
                            description: "Labels of the namespaces. Default: the namespace of the Cluster."
                            nullable: true
                            properties:
                              matchExpressions:
                                description: Further conditions, which must all hold.
                                items:
                                  description: A condition on one label.
                                  properties:
                                    key:
                                      description: Key of the label.
                                      type: string
                                    operator:
                                      description: Relation of the label to `values`.
                                      enum:
                                      - In
                                      - NotIn
                                      - Exists
                                      - DoesNotExist
                                      type: string
                                    values:
                                      description: Values for In and NotIn.
                                      items:
                                        type: string
                                      nullable: true
                                      type: array
                                  required:
                                  - key
                                  - operator
                                  type: object
                                nullable: true
                                type: array
                              matchLabels:
                                additionalProperties:
                                  type: string
                                description: Labels that must have these values.
                                nullable: true
                                type: object
                            type: object
                          podSelector:
                            description: "Labels of the pods. Default: all pods of the selected namespaces."
                            nullable: true
                            properties:
                              matchExpressions:
                                description: Further conditions, which must all hold.
                                items:
                                  description: A condition on one label.
                                  properties:
                                    key:
                                      description: Key of the label.
                                      type: string
                                    operator:
                                      description: Relation of the label to `values`.
                                      enum:
                                      - In
                                      - NotIn
                                      - Exists
                                      - DoesNotExist
                                      type: string
                                    values:
                                      description: Values for In and NotIn.
                                      items:
                                        type: string
                                      nullable: true
                                      type: array
                                  required:
                                  - key
                                  - operator
                                  type: object
                                nullable: true
                                type: array
                              matchLabels:
                                additionalProperties:
                                  type: string
                                description: Labels that must have these values.
                                nullable: true
                                type: object
                            type: object
                        type: object
                      maxItems: 64
                      minItems: 1
                      nullable: true
                      type: array
                    port:
                      description: "Port number: 9000 to 65535, except 9090, 9091, 9190 and 9644."
                      format: int32
                      maximum: 65535.0
                      minimum: 9000.0
                      type: integer
                    service:
                      description: Options for the Services of a listener whose type is not internal.
                      nullable: true
                      properties:
                        allocateLoadBalancerNodePorts:
                          description: "False for load balancers that connect to pods directly. Default: true."
                          nullable: true
                          type: boolean
                        annotations:
                          additionalProperties:
                            type: string
                          description: Annotations of the Services, for example to request a private load balancer.
                          nullable: true
                          type: object
                        bootstrap:
                          description: Options for the bootstrap Service alone.
                          nullable: true
                          properties:
                            annotations:
                              additionalProperties:
                                type: string
                              description: Further annotations of this Service, for example with its DNS name.
                              nullable: true
                              type: object
                            externalIPs:
                              description: Further IP addresses at which the nodes accept connections for this Service.
                              items:
                                maxLength: 45
                                type: string
                              maxItems: 16
                              nullable: true
                              type: array
                            loadBalancerIP:
                              description: IP address to request for the load balancer.
                              maxLength: 45
                              nullable: true
                              type: string
                            nodePort:
                              description: "Port on the nodes. Default: a port that Kubernetes chooses."
                              format: int32
                              maximum: 65535.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                          type: object
                        brokers:
                          description: Options for the Services of single brokers.
                          items:
                            description: Options for the Service of one broker.
                            properties:
                              annotations:
                                additionalProperties:
                                  type: string
                                description: Further annotations of this Service, for example with its DNS name.
                                nullable: true
                                type: object
                              externalIPs:
                                description: Further IP addresses at which the nodes accept connections for this Service.
                                items:
                                  maxLength: 45
                                  type: string
                                maxItems: 16
                                nullable: true
                                type: array
                              id:
                                description: Broker id.
                                format: int32
                                type: integer
                              loadBalancerIP:
                                description: IP address to request for the load balancer.
                                maxLength: 45
                                nullable: true
                                type: string
                              nodePort:
                                description: "Port on the nodes. Default: a port that Kubernetes chooses."
                                format: int32
                                maximum: 65535.0
                                minimum: 1.0
                                nullable: true
                                type: integer
                            required:
                            - id
                            type: object
                          maxItems: 100
                          nullable: true
                          type: array
                          x-kubernetes-list-map-keys:
                          - id
                          x-kubernetes-list-type: map
                        externalTrafficPolicy:
                          description: |-
                            Nodes that accept connections: all (Cluster), or only that of the broker (Local), which then sees the addresses
                            of its clients. Default: Cluster.
                          enum:
                          - Cluster
                          - Local
                          nullable: true
                          type: string
                        ipFamilyPolicy:
                          description: "Number of IP families of a Service. Default: SingleStack."
                          enum:
                          - SingleStack
                          - PreferDualStack
                          - RequireDualStack
                          nullable: true
                          type: string
                        labels:
                          additionalProperties:
                            type: string
                          description: Further labels of the Services.
                          nullable: true
                          type: object
                        loadBalancerClass:
                          description: Implementation of the load balancers. It cannot be changed.
                          maxLength: 317
                          minLength: 1
                          nullable: true
                          type: string
                        loadBalancerSourceRanges:
                          description: "Networks whose clients may use the load balancers, for example 192.0.2.0/24. Default: all."
                          items:
                            maxLength: 49
                            type: string
                          maxItems: 256
                          minItems: 1
                          nullable: true
                          type: array
                      type: object
                    tls:
                      description: "Encryption; `{}` turns it on. Default: none."
                      nullable: true
                      properties:
                        alternativeNames:
                          description: >-
                            Further host names and IP addresses in the certificate, for example the one in
                            the clients' bootstrap.servers.
                          items:
                            maxLength: 253
                            type: string
                          maxItems: 256
                          nullable: true
                          type: array
                        certificateRef:
                          description: "Secret of type kubernetes.io/tls with the certificate. Default: a certificate that the Cluster's own CA signs."
                          nullable: true
                          properties:
                            name:
                              description: Name of the Secret.
                              maxLength: 253
                              type: string
                          required:
                          - name
                          type: object
                        enabled:
                          description: "Enables TLS. Default: true."
                          nullable: true
                          type: boolean
                      type: object
                      x-kubernetes-map-type: atomic
                    type:
                      description: |-
                        Kind of access to a listener. The default, internal, is for clients inside the Kubernetes cluster. The type sni
                        gives all brokers the address of one Gateway, which selects the broker by the TLS server name. The
                        type cluster-ip gives each broker a Service for a proxy of your own.
                      enum:
                      - internal
                      - nodeport
                      - loadbalancer
                      - sni
                      - cluster-ip
                      nullable: true
                      type: string
                  required:
                  - name
                  - port
                  type: object
                  x-kubernetes-validations:
                  - fieldPath: .name
                    message: the names bootstrap, brokers, control, controller and http are Klamm's own
                    rule: "!(self.name in ['bootstrap', 'brokers', 'control', 'controller', 'http'])"
                  - fieldPath: .port
                    message: 9090, 9091, 9190 and 9644 are Klamm's own ports
                    rule: "!(self.port in [9090, 9091, 9190, 9644])"
                maxItems: 16
                minItems: 1
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: "two listeners cannot have one port: choose another port for one of them"
                  rule: self.all(a, self.exists_one(b, b.port == a.port))
              logLevel:
                description: "Least severe level that is logged. Default: info."
                enum:
                - error
                - warn
                - info
                - debug
                - trace
                nullable: true
                type: string
              metrics:
                description: Export of telemetry, in addition to the /metrics endpoint of each broker.
                nullable: true
                properties:
                  otlp:
                    description: >-
                      OpenTelemetry collector that receives the brokers' metrics, logs and traces. A
                      change restarts the brokers.
                    nullable: true
                    properties:
                      endpoint:
                        description: >-
                          URL of the collector, such as http://collector.monitoring:4317. Port 4317
                          selects gRPC, and other ports select HTTP.
                        maxLength: 512
                        type: string
                    required:
                    - endpoint
                    type: object
                type: object
              mtlsPrincipal:
                description: |-
                  Principal for the certificate with the subject CN=ann. Name gives `User:ann`, as for a password. Subject gives
                  `User:CN=ann`, as Apache Kafka and Strimzi do. Default: Name.
                enum:
                - Name
                - Subject
                nullable: true
                type: string
              networkPolicy:
                description: >-
                  NetworkPolicies of the brokers, the workers and the console. A change restarts
                  nothing.
                nullable: true
                properties:
                  consolePeers:
                    description: "Sources that may reach the console. Default: the Cluster's namespace, or all if the console has `hosts`."
                    items:
                      description: A source of connections, as in a NetworkPolicy of Kubernetes.
                      properties:
                        ipBlock:
                          description: A network, in place of the selectors.
                          nullable: true
                          properties:
                            cidr:
                              description: The network, for example 192.0.2.0/24.
                              type: string
                            except:
                              description: Smaller networks within it that are left out.
                              items:
                                type: string
                              nullable: true
                              type: array
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: "Labels of the namespaces. Default: the namespace of the Cluster."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Further conditions, which must all hold.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: Relation of the label to `values`.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for In and NotIn.
                                    items:
                                      type: string
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                        podSelector:
                          description: "Labels of the pods. Default: all pods of the selected namespaces."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Further conditions, which must all hold.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: Relation of the label to `values`.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for In and NotIn.
                                    items:
                                      type: string
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                      type: object
                    maxItems: 64
                    minItems: 1
                    nullable: true
                    type: array
                  enabled:
                    description: "False removes the operator's policies, so that only yours count. Default: true."
                    nullable: true
                    type: boolean
                  metricsPeers:
                    description: "Sources that may read the metrics of brokers and workers. Default: all, or none if the Cluster has tenants."
                    items:
                      description: A source of connections, as in a NetworkPolicy of Kubernetes.
                      properties:
                        ipBlock:
                          description: A network, in place of the selectors.
                          nullable: true
                          properties:
                            cidr:
                              description: The network, for example 192.0.2.0/24.
                              type: string
                            except:
                              description: Smaller networks within it that are left out.
                              items:
                                type: string
                              nullable: true
                              type: array
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: "Labels of the namespaces. Default: the namespace of the Cluster."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Further conditions, which must all hold.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: Relation of the label to `values`.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for In and NotIn.
                                    items:
                                      type: string
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                        podSelector:
                          description: "Labels of the pods. Default: all pods of the selected namespaces."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Further conditions, which must all hold.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: Relation of the label to `values`.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for In and NotIn.
                                    items:
                                      type: string
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                      type: object
                    maxItems: 64
                    minItems: 1
                    nullable: true
                    type: array
                  registryPeers:
                    description: "Sources that may reach the schema registry. Default: the peers of the registry's listener."
                    items:
                      description: A source of connections, as in a NetworkPolicy of Kubernetes.
                      properties:
                        ipBlock:
                          description: A network, in place of the selectors.
                          nullable: true
                          properties:
                            cidr:
                              description: The network, for example 192.0.2.0/24.
                              type: string
                            except:
                              description: Smaller networks within it that are left out.
                              items:
                                type: string
                              nullable: true
                              type: array
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: "Labels of the namespaces. Default: the namespace of the Cluster."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Further conditions, which must all hold.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: Relation of the label to `values`.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for In and NotIn.
                                    items:
                                      type: string
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                        podSelector:
                          description: "Labels of the pods. Default: all pods of the selected namespaces."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Further conditions, which must all hold.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: Relation of the label to `values`.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for In and NotIn.
                                    items:
                                      type: string
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                      type: object
                    maxItems: 64
                    minItems: 1
                    nullable: true
                    type: array
                type: object
              pools:
                description: "Pools of brokers with the same configuration. Default: one pool, named brokers."
                items:
                  description: >-
                    Brokers with the same configuration. Each pool is a StatefulSet
                    `<cluster>-<pool>`; the ordinal of a pod is its broker id.
                  properties:
                    config:
                      description: Broker settings of this pool. They override the settings of the Cluster.
                      maxProperties: 512
                      nullable: true
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    firstId:
                      description: |-
                        Id of the pool's first node. Its other nodes get the next ids that no other pool has. It cannot be
                        changed. Required if there are several pools. Default: 0.
                      format: int32
                      maximum: 9999.0
                      minimum: 0.0
                      nullable: true
                      type: integer
                    name:
                      description: "Name of the pool: 1 to 21 lower-case letters, digits and hyphens."
                      maxLength: 21
                      pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    nodeIds:
                      description: |-
                        Ids of the pool's nodes in ascending order, beginning with `firstId`. Further replicas get the next free ids.
                        The id of a running node cannot be changed. Default: the next ids that no other pool has.
                      items:
                        format: int32
                        type: integer
                      maxItems: 1000
                      minItems: 1
                      nullable: true
                      type: array
                    replicas:
                      description: "Number of brokers. A lower number takes effect when the last brokers of the pool have no partitions. Default: 3."
                      format: int32
                      maximum: 1000.0
                      minimum: 0.0
                      nullable: true
                      type: integer
                    resources:
                      description: "CPU and memory of each broker. Default: requests of 250m CPU and 512Mi memory, and a limit of 1Gi memory."
                      nullable: true
                      properties:
                        claims:
                          description: Claims of devices, as in a pod.
                          items:
                            description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                            properties:
                              name:
                                description: >-
                                  Name must match the name of one entry in pod.spec.resourceClaims of the Pod
                                  where this field is used. It makes that resource available inside a container.
                                type: string
                              request:
                                description: >-
                                  Request is the name chosen for a request in the referenced claim. If empty,
                                  everything from the claim is made available, otherwise only the result of this
                                  request.
                                type: string
                            required:
                            - name
                            type: object
                          nullable: true
                          type: array
                        limits:
                          additionalProperties:
                            x-kubernetes-preserve-unknown-fields: true
                          description: "Maximum amounts by name, for example memory: 2Gi."
                          maxProperties: 64
                          nullable: true
                          type: object
                        requests:
                          additionalProperties:
                            x-kubernetes-preserve-unknown-fields: true
                          description: "Reserved amounts by name, for example cpu: 500m, which is the same as cpu: 0.5."
                          maxProperties: 64
                          nullable: true
                          type: object
                      type: object
                    roles:
                      description: |-
                        Roles of the pool's nodes. The role controller can be added and removed: the metadata quorum then moves. The
                        role broker cannot. Default: [broker, controller].
                      items:
                        description: A role of a broker process, as in Kafka's process.roles.
                        enum:
                        - broker
                        - controller
                        type: string
                      maxItems: 2
                      minItems: 1
                      nullable: true
                      type: array
                      x-kubernetes-list-type: set
                    storage:
                      description: Volumes of each broker.
                      nullable: true
                      properties:
                        annotations:
                          additionalProperties:
                            type: string
                          description: >-
                            Annotations of the volume claims. A change reaches the existing claims without
                            a restart.
                          nullable: true
                          type: object
                        class:
                          description: |-
                            StorageClass of the volume. It can only be changed while no volume exists. Default: the default StorageClass of the Kubernetes
                            cluster.
                          maxLength: 253
                          nullable: true
                          type: string
                        ephemeral:
                          description: |-
                            True keeps the data in emptyDir volumes, which end with their pod. `size` is then a limit, without a default. It
                            cannot be changed. Default: false.
                          nullable: true
                          type: boolean
                        maxSize:
                          description: "Limit for automatic growth: a volume grows by half when four fifths of it are used. Default: no automatic growth."
                          maxLength: 20
                          nullable: true
                          pattern: ^[0-9]+(\.[0-9]+)?([KMGTPE]i|[kMGTPE])?$
                          type: string
                          x-kubernetes-validations:
                          - message: the unit m means thousandths of a byte; write Mi for mebibytes
                            rule: "!self.endsWith('m')"
                        onDelete:
                          description: |-
                            Handling of the data when the Kubernetes object is deleted: Retain keeps the data, Delete deletes it. Default for volumes: Retain.
                            Default for topics: Delete if the Topic object created the topic, Retain if the topic existed before.
                          enum:
                          - Retain
                          - Delete
                          nullable: true
                          type: string
                        replaceOnDrainAfter:
                          description: |-
                            Time after which the operator replaces a local volume that blocks the drain of its node, or moves a displaced
                            pod back to a free node or zone. Never prevents both. Two other brokers must have all records of each partition
                            on the volume. Default: 5m.
                          maxLength: 16
                          nullable: true
                          pattern: ^(Never|([0-9]+(ms|s|m|h))+)$
                          type: string
                        size:
                          description: |-
                            Size of the volume. A larger size expands existing volumes. None shrinks, and a new one is as large as
                            the largest of its pool. Default: 10Gi.
                          maxLength: 20
                          nullable: true
                          pattern: ^[0-9]+(\.[0-9]+)?([KMGTPE]i|[kMGTPE])?$
                          type: string
                          x-kubernetes-validations:
                          - message: the unit m means thousandths of a byte; write Mi for mebibytes
                            rule: "!self.endsWith('m')"
                        volumes:
                          description: |-
                            Several volumes for each broker. `size` and `class` are then their defaults, and the other fields apply to each
                            of them. The ids cannot be changed: add a pool with other volumes, and remove this one. Default: one volume,
                            with the claim `data-<cluster>-<pool>-<broker>`.
                          items:
                            description: One of several volumes of each broker of a pool.
                            properties:
                              class:
                                description: "StorageClass of the volume. Default: `storage.class`."
                                maxLength: 253
                                nullable: true
                                type: string
                              id:
                                description: >-
                                  Number of the volume. Its claims are named
                                  `data-<id>-<cluster>-<pool>-<broker>`.
                                format: int32
                                maximum: 9999.0
                                minimum: 0.0
                                type: integer
                              metadata:
                                description: |-
                                  True for the volume that has the metadata log besides its partitions. It cannot be changed. Default: the volume
                                  with the lowest id.
                                nullable: true
                                type: boolean
                              size:
                                description: "Size of the volume. Default: `storage.size`."
                                maxLength: 20
                                nullable: true
                                pattern: ^[0-9]+(\.[0-9]+)?([KMGTPE]i|[kMGTPE])?$
                                type: string
                                x-kubernetes-validations:
                                - message: the unit m means thousandths of a byte; write Mi for mebibytes
                                  rule: "!self.endsWith('m')"
                            required:
                            - id
                            type: object
                          maxItems: 16
                          minItems: 1
                          nullable: true
                          type: array
                          x-kubernetes-list-map-keys:
                          - id
                          x-kubernetes-list-type: map
                      type: object
                    template:
                      description: |-
                        Part of a pod template that is merged into the brokers' pods: labels, annotations, affinity, tolerations,
                        priorityClassName and other fields for scheduling.
                      nullable: true
                      properties:
                        metadata:
                          description: Metadata of the pods.
                          nullable: true
                          properties:
                            annotations:
                              additionalProperties:
                                type: string
                              description: Annotations of the pods.
                              nullable: true
                              type: object
                            labels:
                              additionalProperties:
                                type: string
                              description: >-
                                Labels of the pods, except those that begin with klamm.dev/, and name,
                                instance, component and managed-by of app.kubernetes.io.
                              nullable: true
                              type: object
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        spec:
                          description: >-
                            Scheduling and further content of the pods. A value of null removes the
                            operator's own value.
                          nullable: true
                          properties:
                            affinity:
                              description: Rules for the selection of a node.
                              nullable: true
                              properties:
                                nodeAffinity:
                                  description: Rules for the labels of the node.
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                podAffinity:
                                  description: Rules for pods that must run nearby.
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                podAntiAffinity:
                                  description: Rules for pods that must not run nearby.
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            automountServiceAccountToken:
                              description: "Gives the containers a token for the Kubernetes API. Default: false."
                              nullable: true
                              type: boolean
                            containers:
                              description: >-
                                Further containers. One named broker or worker adds env, envFrom, volumeMounts,
                                securityContext, imagePullPolicy, lifecycle and the timing of probes to the
                                operator's.
                              items:
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              nullable: true
                              type: array
                            dnsConfig:
                              description: Further name servers, search domains and options of the resolver.
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            dnsPolicy:
                              description: Source of the resolver's settings. It must resolve the names of Services.
                              nullable: true
                              type: string
                            hostAliases:
                              description: Further entries of /etc/hosts.
                              items:
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              nullable: true
                              type: array
                            hostUsers:
                              description: False runs the pods in a user namespace.
                              nullable: true
                              type: boolean
                            imagePullSecrets:
                              description: Secrets with which the nodes pull the images.
                              items:
                                nullable: true
                                properties:
                                  name:
                                    description: Name of the Secret.
                                    nullable: true
                                    type: string
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              nullable: true
                              type: array
                            initContainers:
                              description: Containers that run first.
                              items:
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              nullable: true
                              type: array
                            nodeSelector:
                              additionalProperties:
                                type: string
                              description: Labels that a node must have.
                              nullable: true
                              type: object
                            preemptionPolicy:
                              description: "Whether the pods may replace others: PreemptLowerPriority or Never."
                              nullable: true
                              type: string
                            priorityClassName:
                              description: PriorityClass of the pods.
                              nullable: true
                              type: string
                            readinessGates:
                              description: Further conditions for the readiness of a pod.
                              items:
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              nullable: true
                              type: array
                            runtimeClassName:
                              description: RuntimeClass of the pods.
                              nullable: true
                              type: string
                            schedulerName:
                              description: Scheduler of the pods.
                              nullable: true
                              type: string
                            securityContext:
                              description: >-
                                Security context of the pods. An empty one leaves the user and group ids to the
                                platform, as OpenShift demands.
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            serviceAccountName:
                              description: ServiceAccount of the pods, for example for a workload identity.
                              nullable: true
                              type: string
                            shareProcessNamespace:
                              description: Lets the containers see each other's processes.
                              nullable: true
                              type: boolean
                            terminationGracePeriodSeconds:
                              description: "Time for a shutdown. Default: 300 for brokers, which hand their partitions over."
                              nullable: true
                              type: integer
                            tolerations:
                              description: Taints of nodes that the pods tolerate.
                              items:
                                nullable: true
                                properties:
                                  effect:
                                    description: "Effect of the taint: NoSchedule, PreferNoSchedule or NoExecute. Default: all effects."
                                    nullable: true
                                    type: string
                                  key:
                                    description: "Key of the taint. Default: all keys."
                                    nullable: true
                                    type: string
                                  operator:
                                    description: "Comparison with the taint's value: Equal (default) or Exists."
                                    nullable: true
                                    type: string
                                  tolerationSeconds:
                                    description: "Time for which a running pod tolerates a NoExecute taint. Default: for ever."
                                    nullable: true
                                    type: integer
                                  value:
                                    description: Value of the taint.
                                    nullable: true
                                    type: string
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              nullable: true
                              type: array
                            topologySpreadConstraints:
                              description: >-
                                Rules that spread the pods over nodes and zones. They replace the operator's
                                own rules.
                              items:
                                nullable: true
                                properties:
                                  labelSelector:
                                    description: Labels of the counted pods.
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  maxSkew:
                                    description: Largest difference between the numbers of pods.
                                    nullable: true
                                    type: integer
                                  topologyKey:
                                    description: Label of nodes, for example topology.kubernetes.io/zone.
                                    nullable: true
                                    type: string
                                  whenUnsatisfiable:
                                    description: "Handling of a pod that violates the rule: DoNotSchedule or ScheduleAnyway."
                                    nullable: true
                                    type: string
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              nullable: true
                              type: array
                            volumes:
                              description: Further volumes.
                              items:
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              nullable: true
                              type: array
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                  - name
                  type: object
                maxItems: 16
                minItems: 1
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: every pool needs firstId once there are two pools
                  rule: size(self) == 1 || self.all(pool, has(pool.firstId))
              primary:
                description: |-
                  Name of the site that takes records. Once both sites have a new value, they switch over without a loss and
                  without a restart. It never causes a failover.
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              rackKey:
                description: |-
                  Pod label that contains the broker's rack. Kubernetes 1.35 and later copy topology.kubernetes.io/zone (default)
                  and topology.kubernetes.io/region from nodes to pods. Any other label must be in the template of each pool.
                maxLength: 317
                nullable: true
                type: string
              registry:
                description: |-
                  Schema registry on port 8081 of the brokers; `{}` turns it on. A change restarts the brokers. Removing the field
                  keeps the schemas.
                nullable: true
                properties:
                  listener:
                    description: |-
                      Name of the listener whose TLS and authentication the registry uses. Default: the one that it has, and
                      for a new registry the first one.
                    maxLength: 64
                    nullable: true
                    type: string
                  produce:
                    description: |-
                      Also accept records over HTTP on this port, with the credentials, ACLs and quotas of that listener. Default:
                      false, but true in `klamm up`.
                    nullable: true
                    type: boolean
                type: object
                x-kubernetes-map-type: atomic
              replicationBucket:
                description: |-
                  Bucket through which topics with `klamm.replication.transport: bucket` reach followers in other zones
                  (preview). It never has the only copy of a record. A change restarts the brokers.
                nullable: true
                properties:
                  secretRef:
                    description: |-
                      Secret with object storage environment variables, such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL. Default: the
                      environment and the identity of the pods.
                    nullable: true
                    properties:
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  url:
                    description: |-
                      Address with an optional prefix, such as s3://acme-transit/orders. The bucket must be in the region of the
                      brokers, and without versioning.
                    maxLength: 1024
                    minLength: 1
                    type: string
                required:
                - url
                type: object
              restoreFrom:
                description: |-
                  Bucket of another Cluster, whose backup a new Cluster starts with. Nothing is written there. Keep the field
                  until the condition Restoring is False, which needs `bucket`. Each listener must state its `authentication`.
                nullable: true
                properties:
                  acceptLoss:
                    description: |-
                      Restores although the restore point is stale, or some of its partitions are behind the others. Without it the
                      restore waits, and the condition Restoring names them. Default: false.
                    nullable: true
                    type: boolean
                  secretRef:
                    description: |-
                      Secret with object storage environment variables, such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL. Default: the
                      environment and the identity of the pods.
                    nullable: true
                    properties:
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  time:
                    description: "The Cluster gets the last restore point before this time, such as 2027-01-31T09:30:00Z. Default: the latest."
                    maxLength: 64
                    minLength: 1
                    nullable: true
                    type: string
                  url:
                    description: >-
                      Address of the bucket, as in `spec.bucket.url` of the Cluster that has written
                      it.
                    maxLength: 1024
                    minLength: 1
                    type: string
                required:
                - url
                type: object
              rollout:
                description: Policy for restarting brokers after a change.
                nullable: true
                properties:
                  pause:
                    description: "Pauses restarts: changes that need a restart wait until the field is false. Default: false."
                    nullable: true
                    type: boolean
                  soak:
                    description: |-
                      Time for which the first restarted broker must stay healthy before the others are restarted, and all upgraded brokers
                      before feature levels are raised. Default: 30s.
                    maxLength: 16
                    nullable: true
                    pattern: ^([0-9]+(ms|s|m|h))+$
                    type: string
                  strategy:
                    description: |-
                      Order in which brokers are restarted. Canary restarts one broker, and restores its previous pod if it fails within `soak`. OneByOne
                      does not wait. Parallel restarts brokers of one rack together. Default: Canary for a new image or if `soak` is set, otherwise OneByOne.
                    enum:
                    - Canary
                    - OneByOne
                    - Parallel
                    nullable: true
                    type: string
                type: object
              sites:
                description: |-
                  Two sites that take the same manifests, of which one is the standby of the other. The annotation klamm.dev/site
                  tells each Cluster which it is. A change restarts the brokers. Each listener must state its `authentication`.
                items:
                  description: One of the two places in which a Cluster runs.
                  properties:
                    bootstrapServers:
                      description: Addresses at which the other site reaches this one, as host:port,host:port.
                      maxLength: 4096
                      minLength: 1
                      type: string
                    name:
                      description: Name of the site. The Cluster there has it in the annotation klamm.dev/site.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    secretRef:
                      description: |-
                        Secret in the other site, with the key client.properties for these addresses. The files that it names are
                        further keys, in /run/klamm/standby. Default: neither TLS nor SASL.
                      nullable: true
                      properties:
                        name:
                          description: Name of the Secret.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                  required:
                  - bootstrapServers
                  - name
                  type: object
                maxItems: 2
                minItems: 2
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              standby:
                description: |-
                  Cluster that a new Cluster copies with identical offsets, for disaster recovery or a migration. Afterwards only
                  `klamm standby` changes the role, whatever this field says. A change restarts the brokers. Each listener must
                  state its `authentication`.
                nullable: true
                properties:
                  bootstrapServers:
                    description: >-
                      Addresses of the source, as host:port,host:port. It is required without
                      `spec.sites`.
                    maxLength: 4096
                    minLength: 1
                    type: string
                  connectorOffsetsTopics:
                    description: |-
                      Regular expressions, without commas, for the topics in which source connectors store their offsets. They are
                      copied only after the records that were written before them. That of this Cluster's workers is always one.
                    items:
                      maxLength: 1024
                      minLength: 1
                      type: string
                    maxItems: 100
                    nullable: true
                    type: array
                  excludeTopics:
                    description: |-
                      Regular expressions, without commas, for the topics that are not copied. Only these topics can be created on
                      the standby.
                    items:
                      maxLength: 1024
                      minLength: 1
                      type: string
                    maxItems: 100
                    nullable: true
                    type: array
                  secretRef:
                    description: |-
                      Secret with the key client.properties, which has the TLS and SASL settings for the source. The files that it
                      names are further keys, in /run/klamm/standby. Default: neither TLS nor SASL.
                    nullable: true
                    properties:
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                type: object
              tenants:
                description: |-
                  Other namespaces whose resources may use the Cluster. A removed namespace loses its users and workers, and its
                  topics and subjects stay.
                items:
                  description: A namespace whose resources may use the Cluster.
                  properties:
                    budget:
                      description: Limits for the namespace as a whole. It needs a prefix other than `*`.
                      nullable: true
                      properties:
                        consumerByteRate:
                          description: The same for reads.
                          format: int64
                          minimum: 1.0
                          nullable: true
                          type: integer
                        partitions:
                          description: Partitions of all topics with the prefix.
                          format: int64
                          minimum: 0.0
                          nullable: true
                          type: integer
                        producerByteRate:
                          description: |-
                            Bytes per second that all Users together may write to each broker. Users without a quota share what the others
                            leave.
                          format: int64
                          minimum: 1.0
                          nullable: true
                          type: integer
                        storage:
                          description: |-
                            Bytes of all replicas of these topics, such as 100Gi. A Topic that is not only compacted must set
                            retention.bytes, and counts with that or with its present size, whichever is more.
                          maxLength: 32
                          nullable: true
                          type: string
                      type: object
                    namespace:
                      description: Name of the namespace.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    prefix:
                      description: |-
                        Beginning of the names of the namespace's topics, subjects, users, groups and transactional ids, for example
                        `shop.`. The value `*` gives the namespace full access to the Cluster.
                      maxLength: 100
                      pattern: ^([*]|[a-zA-Z0-9][a-zA-Z0-9._-]*)$
                      type: string
                    quotas:
                      description: >-
                        Highest quotas of each User of the namespace. A User without a quota gets the
                        one here.
                      nullable: true
                      properties:
                        consumerByteRate:
                          description: Fetched bytes per second.
                          format: int64
                          minimum: 1.0
                          nullable: true
                          type: integer
                        controllerMutationRate:
                          description: Created or deleted partitions per second.
                          format: double
                          minimum: 0.001
                          nullable: true
                          type: number
                        producerByteRate:
                          description: Produced bytes per second.
                          format: int64
                          minimum: 1.0
                          nullable: true
                          type: integer
                        requestPercentage:
                          description: Time for the user's requests, in percent of one thread.
                          format: double
                          minimum: 0.001
                          nullable: true
                          type: number
                      type: object
                    worker:
                      description: The native workers that run in the namespace while it has Connectors.
                      nullable: true
                      properties:
                        config:
                          description: Worker settings, by their Kafka names.
                          maxProperties: 512
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        listener:
                          description: |-
                            Name of the listener that the workers use. Default: an internal one, with authentication and TLS if there is
                            such a listener.
                          maxLength: 11
                          nullable: true
                          type: string
                        replicas:
                          description: "Number of workers. 0 stops the tenant's connectors, and keeps their offsets. Default: 1."
                          format: int32
                          maximum: 100.0
                          minimum: 0.0
                          nullable: true
                          type: integer
                        resources:
                          description: |-
                            CPU and memory of each worker, unless a Connector has `workerResources`. Default: requests of 50m and 64Mi, and
                            a memory limit of 1Gi.
                          nullable: true
                          properties:
                            claims:
                              description: Claims of devices, as in a pod.
                              items:
                                description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                                properties:
                                  name:
                                    description: >-
                                      Name must match the name of one entry in pod.spec.resourceClaims of the Pod
                                      where this field is used. It makes that resource available inside a container.
                                    type: string
                                  request:
                                    description: >-
                                      Request is the name chosen for a request in the referenced claim. If empty,
                                      everything from the claim is made available, otherwise only the result of this
                                      request.
                                    type: string
                                required:
                                - name
                                type: object
                              nullable: true
                              type: array
                            limits:
                              additionalProperties:
                                x-kubernetes-preserve-unknown-fields: true
                              description: "Maximum amounts by name, for example memory: 2Gi."
                              maxProperties: 64
                              nullable: true
                              type: object
                            requests:
                              additionalProperties:
                                x-kubernetes-preserve-unknown-fields: true
                              description: "Reserved amounts by name, for example cpu: 500m, which is the same as cpu: 0.5."
                              maxProperties: 64
                              nullable: true
                              type: object
                          type: object
                        template:
                          description: >-
                            Labels, annotations and scheduling of the pods. The Secrets and volumes that it
                            names are the tenant's.
                          nullable: true
                          properties:
                            metadata:
                              description: Metadata of the pods.
                              nullable: true
                              properties:
                                annotations:
                                  additionalProperties:
                                    type: string
                                  description: Annotations of the pods.
                                  nullable: true
                                  type: object
                                labels:
                                  additionalProperties:
                                    type: string
                                  description: >-
                                    Labels of the pods, except those that begin with klamm.dev/, and name,
                                    instance, component and managed-by of app.kubernetes.io.
                                  nullable: true
                                  type: object
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            spec:
                              description: >-
                                Scheduling and further content of the pods. A value of null removes the
                                operator's own value.
                              nullable: true
                              properties:
                                affinity:
                                  description: Rules for the selection of a node.
                                  nullable: true
                                  properties:
                                    nodeAffinity:
                                      description: Rules for the labels of the node.
                                      nullable: true
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    podAffinity:
                                      description: Rules for pods that must run nearby.
                                      nullable: true
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    podAntiAffinity:
                                      description: Rules for pods that must not run nearby.
                                      nullable: true
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                automountServiceAccountToken:
                                  description: "Gives the containers a token for the Kubernetes API. Default: false."
                                  nullable: true
                                  type: boolean
                                containers:
                                  description: >-
                                    Further containers. One named broker or worker adds env, envFrom, volumeMounts,
                                    securityContext, imagePullPolicy, lifecycle and the timing of probes to the
                                    operator's.
                                  items:
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  nullable: true
                                  type: array
                                dnsConfig:
                                  description: Further name servers, search domains and options of the resolver.
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                dnsPolicy:
                                  description: Source of the resolver's settings. It must resolve the names of Services.
                                  nullable: true
                                  type: string
                                hostAliases:
                                  description: Further entries of /etc/hosts.
                                  items:
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  nullable: true
                                  type: array
                                hostUsers:
                                  description: False runs the pods in a user namespace.
                                  nullable: true
                                  type: boolean
                                imagePullSecrets:
                                  description: Secrets with which the nodes pull the images.
                                  items:
                                    nullable: true
                                    properties:
                                      name:
                                        description: Name of the Secret.
                                        nullable: true
                                        type: string
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  nullable: true
                                  type: array
                                initContainers:
                                  description: Containers that run first.
                                  items:
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  nullable: true
                                  type: array
                                nodeSelector:
                                  additionalProperties:
                                    type: string
                                  description: Labels that a node must have.
                                  nullable: true
                                  type: object
                                preemptionPolicy:
                                  description: "Whether the pods may replace others: PreemptLowerPriority or Never."
                                  nullable: true
                                  type: string
                                priorityClassName:
                                  description: PriorityClass of the pods.
                                  nullable: true
                                  type: string
                                readinessGates:
                                  description: Further conditions for the readiness of a pod.
                                  items:
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  nullable: true
                                  type: array
                                runtimeClassName:
                                  description: RuntimeClass of the pods.
                                  nullable: true
                                  type: string
                                schedulerName:
                                  description: Scheduler of the pods.
                                  nullable: true
                                  type: string
                                securityContext:
                                  description: >-
                                    Security context of the pods. An empty one leaves the user and group ids to the
                                    platform, as OpenShift demands.
                                  nullable: true
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                serviceAccountName:
                                  description: ServiceAccount of the pods, for example for a workload identity.
                                  nullable: true
                                  type: string
                                shareProcessNamespace:
                                  description: Lets the containers see each other's processes.
                                  nullable: true
                                  type: boolean
                                terminationGracePeriodSeconds:
                                  description: "Time for a shutdown. Default: 300 for brokers, which hand their partitions over."
                                  nullable: true
                                  type: integer
                                tolerations:
                                  description: Taints of nodes that the pods tolerate.
                                  items:
                                    nullable: true
                                    properties:
                                      effect:
                                        description: "Effect of the taint: NoSchedule, PreferNoSchedule or NoExecute. Default: all effects."
                                        nullable: true
                                        type: string
                                      key:
                                        description: "Key of the taint. Default: all keys."
                                        nullable: true
                                        type: string
                                      operator:
                                        description: "Comparison with the taint's value: Equal (default) or Exists."
                                        nullable: true
                                        type: string
                                      tolerationSeconds:
                                        description: "Time for which a running pod tolerates a NoExecute taint. Default: for ever."
                                        nullable: true
                                        type: integer
                                      value:
                                        description: Value of the taint.
                                        nullable: true
                                        type: string
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  nullable: true
                                  type: array
                                topologySpreadConstraints:
                                  description: >-
                                    Rules that spread the pods over nodes and zones. They replace the operator's
                                    own rules.
                                  items:
                                    nullable: true
                                    properties:
                                      labelSelector:
                                        description: Labels of the counted pods.
                                        nullable: true
                                        type: object
                                        x-kubernetes-preserve-unknown-fields: true
                                      maxSkew:
                                        description: Largest difference between the numbers of pods.
                                        nullable: true
                                        type: integer
                                      topologyKey:
                                        description: Label of nodes, for example topology.kubernetes.io/zone.
                                        nullable: true
                                        type: string
                                      whenUnsatisfiable:
                                        description: "Handling of a pod that violates the rule: DoNotSchedule or ScheduleAnyway."
                                        nullable: true
                                        type: string
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  nullable: true
                                  type: array
                                volumes:
                                  description: Further volumes.
                                  items:
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                  nullable: true
                                  type: array
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                  required:
                  - namespace
                  - prefix
                  type: object
                maxItems: 256
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                x-kubernetes-list-type: map
              version:
                description: |-
                  Klamm version of the brokers. A change restarts the brokers one at a time. Removing the field reverts an upgrade that is not
                  finished. Default: the version of the operator that created the Cluster. A newer operator does not change it,
                  and an older one refuses a newer version.
                maxLength: 64
                nullable: true
                type: string
            type: object
            x-kubernetes-validations:
            - message: the workers of spec.connect need the name of the pool connect
              rule: "!has(self.connect) || !has(self.pools) || self.pools.all(pool, pool.name != 'connect')"
            - message: the workers of spec.connect need the name of the external listener connect
              rule: "!has(self.connect) || !has(self.listeners) || self.listeners.all(one, one.name != 'connect' || !has(one.type) || one.type == 'internal')"
            - message: primary must name one of the two sites
              rule: "has(self.sites) ? has(self.primary) && self.sites.exists(one, one.name == self.primary) : !has(self.primary)"
            - message: the source and its credentials belong either into standby or into sites
              rule: "!has(self.standby) || (has(self.sites) ? !has(self.standby.bootstrapServers) && !has(self.standby.secretRef) : has(self.standby.bootstrapServers))"
          status:
            description: Observed state of the Cluster.
            nullable: true
            properties:
              adoption:
                description: |-
                  Progress of an adoption: Blocked, Preparing, Stopping, Starting and Trial; then either Returning and Returned, or
                  Finishing, Finished and Removed.
                enum:
                - Blocked
                - Preparing
                - Stopping
                - Starting
                - Trial
                - Returning
                - Returned
                - Finishing
                - Finished
                - Removed
                nullable: true
                type: string
              backup:
                description: >-
                  Age and size of the backup. Absent before the first one, and with the backup
                  off.
                nullable: true
                properties:
                  ageSeconds:
                    description: |-
                      Age of the oldest broker's backup, rounded up to 15 seconds, and above a minute to minutes. It is absent while a
                      broker has made no backup, or while none answers.
                    format: int64
                    nullable: true
                    type: integer
                  bytes:
                    description: |-
                      Size of the partitions' records in the bucket. It follows changes of more than a sixteenth, and lacks the
                      records of the last `klamm.bucket.archive.interval.ms`.
                    format: int64
                    type: integer
                  earliestTime:
                    description: Time of the first restore point, rounded up to a second.
                    format: date-time
                    nullable: true
                    type: string
                  latestTime:
                    description: >-
                      Time of a restore point that is at most a minute before the last one, rounded
                      up to a second.
                    format: date-time
                    nullable: true
                    type: string
                required:
                - bytes
                type: object
              balance:
                description: Planned and running moves of partitions. Absent if there are none.
                nullable: true
                properties:
                  adaptiveRate:
                    description: >-
                      State of the adaptive rate. It is absent if `spec.balance.bytesPerSecond` is
                      set.
                    nullable: true
                    properties:
                      baselineMicros:
                        description: >-
                          The slowest broker's p99 of produce requests before the moves. It is absent if
                          no broker had enough requests.
                        format: int64
                        nullable: true
                        type: integer
                      bytesPerSecond:
                        description: Rate that the throttle should have.
                        format: int64
                        type: integer
                      checkedAt:
                        description: Time of the last comparison with the baseline.
                        format: date-time
                        type: string
                      overdueAt:
                        description: Time from which the rate of the running batch rises regardless of the latency.
                        format: date-time
                        nullable: true
                        type: string
                    required:
                    - bytesPerSecond
                    - checkedAt
                    type: object
                  bytesPerSecond:
                    description: Rate of the throttle that is in force.
                    format: int64
                    nullable: true
                    type: integer
                  moves:
                    description: "The next moves, for example `orders-3: 0,1,2 -> 0,1,4`."
                    items:
                      type: string
                    type: array
                  partitions:
                    description: Number of partitions that have to move for the current goal.
                    format: int32
                    type: integer
                  throttledTopics:
                    description: Topics whose throttles the operator has to remove after the moves.
                    items:
                      type: string
                    type: array
                required:
                - moves
                - partitions
                - throttledTopics
                type: object
              brokers:
                description: State of each broker.
                items:
                  description: State of a broker.
                  properties:
                    controller:
                      description: |-
                        Role of a broker in the metadata quorum: Leader is the active controller, a Voter takes part in elections, an Observer only
                        replicates the metadata log.
                      enum:
                      - Leader
                      - Voter
                      - Observer
                      nullable: true
                      type: string
                    directoryId:
                      description: >-
                        Id of the log directory with which the broker is a voter of the metadata
                        quorum. A broker with a new volume is a new voter.
                      nullable: true
                      type: string
                    id:
                      description: Broker id.
                      format: int32
                      type: integer
                    inSync:
                      description: True if the broker is in the ISR of all its partitions.
                      type: boolean
                    pod:
                      description: Name of the broker's pod.
                      type: string
                    pool:
                      description: Name of the broker's pool.
                      type: string
                    rack:
                      description: Rack of the broker, if it is known.
                      nullable: true
                      type: string
                    ready:
                      description: True if the pod is ready.
                      type: boolean
                    revision:
                      description: StatefulSet revision of the pod.
                      nullable: true
                      type: string
                    version:
                      description: Klamm version of the broker.
                      nullable: true
                      type: string
                  required:
                  - id
                  - inSync
                  - pod
                  - pool
                  - ready
                  type: object
                maxItems: 1000
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - id
                x-kubernetes-list-type: map
              clusterId:
                description: Kafka's cluster id, with which the brokers' volumes are formatted.
                nullable: true
                type: string
              conditions:
                description: |-
                  Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus, and BucketAvailable, BucketNeeded,
                  Damaged, Degraded, Established, Healthy, NodeLossTolerated, Restoring, SpreadLost and UpgradeAvailable.
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 32
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              connect:
                description: State of the workers of `spec.connect`.
                nullable: true
                properties:
                  conditions:
                    description: "Conditions of the workers: Ready, Reconciling and Stalled."
                    items:
                      description: >-
                        Condition contains details for one aspect of the current state of this API
                        Resource.
                      properties:
                        lastTransitionTime:
                          description: >-
                            lastTransitionTime is the last time the condition transitioned from one status
                            to another. This should be when the underlying condition changed.  If that is not
                            known, then using the time when the API field changed is acceptable.
                          format: date-time
                          type: string
                        message:
                          description: >-
                            message is a human readable message indicating details about the transition.
                            This may be an empty string.
                          type: string
                        observedGeneration:
                          description: >-
                            observedGeneration represents the .metadata.generation that the condition was
                            set based upon. For instance, if .metadata.generation is currently 12, but the
                            .status.conditions[x].observedGeneration is 9, the condition is out of date with
                            respect to the current state of the instance.
                          format: int64
                          type: integer
                        reason:
                          description: >-
                            reason contains a programmatic identifier indicating the reason for the
                            condition's last transition. Producers of specific condition types may define expected
                            values and meanings for this field, and whether the values are considered a
                            guaranteed API. The value should be a CamelCase string. This field may not be empty.
                          type: string
                        status:
                          description: status of the condition, one of True, False, Unknown.
                          type: string
                        type:
                          description: type of condition in CamelCase or in foo.example.com/CamelCase.
                          type: string
                      required:
                      - lastTransitionTime
                      - message
                      - reason
                      - status
                      - type
                      type: object
                    maxItems: 32
                    nullable: true
                    type: array
                    x-kubernetes-list-map-keys:
                    - type
                    x-kubernetes-list-type: map
                  native:
                    description: State of the native pool.
                    nullable: true
                    properties:
                      readyReplicas:
                        description: Number of native workers that are ready.
                        format: int32
                        type: integer
                      url:
                        description: Address of their REST API.
                        type: string
                    required:
                    - readyReplicas
                    - url
                    type: object
                  readyReplicas:
                    description: Number of workers that are ready, in both pools.
                    format: int32
                    type: integer
                  url:
                    description: Address of the workers' REST API. With two pools, that of the Java workers.
                    type: string
                required:
                - readyReplicas
                - url
                type: object
              console:
                description: Address and state of the web console of `spec.console`.
                nullable: true
                properties:
                  conditions:
                    description: "Conditions of the console: Ready, Reconciling and Stalled."
                    items:
                      description: >-
                        Condition contains details for one aspect of the current state of this API
                        Resource.
                      properties:
                        lastTransitionTime:
                          description: >-
                            lastTransitionTime is the last time the condition transitioned from one status
                            to another. This should be when the underlying condition changed.  If that is not
                            known, then using the time when the API field changed is acceptable.
                          format: date-time
                          type: string
                        message:
                          description: >-
                            message is a human readable message indicating details about the transition.
                            This may be an empty string.
                          type: string
                        observedGeneration:
                          description: >-
                            observedGeneration represents the .metadata.generation that the condition was
                            set based upon. For instance, if .metadata.generation is currently 12, but the
                            .status.conditions[x].observedGeneration is 9, the condition is out of date with
                            respect to the current state of the instance.
                          format: int64
                          type: integer
                        reason:
                          description: >-
                            reason contains a programmatic identifier indicating the reason for the
                            condition's last transition. Producers of specific condition types may define expected
                            values and meanings for this field, and whether the values are considered a
                            guaranteed API. The value should be a CamelCase string. This field may not be empty.
                          type: string
                        status:
                          description: status of the condition, one of True, False, Unknown.
                          type: string
                        type:
                          description: type of condition in CamelCase or in foo.example.com/CamelCase.
                          type: string
                      required:
                      - lastTransitionTime
                      - message
                      - reason
                      - status
                      - type
                      type: object
                    maxItems: 32
                    nullable: true
                    type: array
                    x-kubernetes-list-map-keys:
                    - type
                    x-kubernetes-list-type: map
                  url:
                    description: Address of the console, inside Kubernetes.
                    type: string
                required:
                - url
                type: object
              controllers:
                description: State of each node that is only a controller.
                items:
                  description: State of a broker.
                  properties:
                    controller:
                      description: |-
                        Role of a broker in the metadata quorum: Leader is the active controller, a Voter takes part in elections, an Observer only
                        replicates the metadata log.
                      enum:
                      - Leader
                      - Voter
                      - Observer
                      nullable: true
                      type: string
                    directoryId:
                      description: >-
                        Id of the log directory with which the broker is a voter of the metadata
                        quorum. A broker with a new volume is a new voter.
                      nullable: true
                      type: string
                    id:
                      description: Broker id.
                      format: int32
                      type: integer
                    inSync:
                      description: True if the broker is in the ISR of all its partitions.
                      type: boolean
                    pod:
                      description: Name of the broker's pod.
                      type: string
                    pool:
                      description: Name of the broker's pool.
                      type: string
                    rack:
                      description: Rack of the broker, if it is known.
                      nullable: true
                      type: string
                    ready:
                      description: True if the pod is ready.
                      type: boolean
                    revision:
                      description: StatefulSet revision of the pod.
                      nullable: true
                      type: string
                    version:
                      description: Klamm version of the broker.
                      nullable: true
                      type: string
                  required:
                  - id
                  - inSync
                  - pod
                  - pool
                  - ready
                  type: object
                maxItems: 1000
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - id
                x-kubernetes-list-type: map
              deletions:
                description: >-
                  The topics and subjects of deleted Topics and Schemas that are about to be
                  deleted, or are kept for clients.
                items:
                  description: A topic or a subject whose Topic or Schema was deleted.
                  properties:
                    kind:
                      description: Topic or Schema.
                      type: string
                    message:
                      description: What happens to it, and what you can do.
                      type: string
                    name:
                      description: Name of the topic or the subject.
                      type: string
                    time:
                      description: |-
                        Time from which the operator deletes it. Absent for a topic that is kept because clients use it, or that the
                        source of a standby still has.
                      format: date-time
                      nullable: true
                      type: string
                  required:
                  - kind
                  - message
                  - name
                  type: object
                maxItems: 100
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - kind
                - name
                x-kubernetes-list-type: map
              lastRollout:
                description: Result of the last rolling restart that has ended.
                nullable: true
                properties:
                  current:
                    description: Id of the broker that is restarted now or next.
                    format: int32
                    nullable: true
                    type: integer
                  disruption:
                    description: Effect on producers, as the brokers have measured it.
                    nullable: true
                    properties:
                      complete:
                        description: >-
                          False if a broker has stopped without reporting its last figures, or if
                          partitions had no other replica to measure their gap.
                        type: boolean
                      fatalErrors:
                        description: Refused batches whose error reaches the application.
                        format: int64
                        type: integer
                      longestProduceGapMillis:
                        description: >-
                          Longest time for which a busy partition committed no new records. Pauses of its
                          producers count only at a leader change, or up to 250 ms.
                        format: int64
                        type: integer
                      readings:
                        description: >-
                          The counters that the operator has read last. Absent when the measurement has
                          ended.
                        items:
                          description: The counters of a broker process.
                          properties:
                            fatalErrors:
                              description: Number of produced batches with a fatal error.
                              format: int64
                              type: integer
                            gaps:
                              description: Number of produce gaps.
                              format: int64
                              type: integer
                            id:
                              description: Broker id.
                              format: int32
                              type: integer
                            incarnation:
                              description: Id of the process.
                              type: string
                            last:
                              description: True if the operator has stopped the process right after this reading.
                              type: boolean
                            retriableErrors:
                              description: Number of produced batches with a retriable error.
                              format: int64
                              type: integer
                          required:
                          - fatalErrors
                          - gaps
                          - id
                          - incarnation
                          - last
                          - retriableErrors
                          type: object
                        nullable: true
                        type: array
                      retriableErrors:
                        description: >-
                          Refused batches that clients send again by themselves, usually to the new
                          leader.
                        format: int64
                        type: integer
                    required:
                    - complete
                    - fatalErrors
                    - longestProduceGapMillis
                    - retriableErrors
                    type: object
                  done:
                    description: Number of brokers that are up to date.
                    format: int32
                    type: integer
                  finishedAt:
                    description: End time.
                    format: date-time
                    nullable: true
                    type: string
                  reason:
                    description: Reason of the restart, for example a changed setting.
                    type: string
                  startedAt:
                    description: Start time.
                    format: date-time
                    nullable: true
                    type: string
                  total:
                    description: Number of all brokers.
                    format: int32
                    type: integer
                  waitingOn:
                    description: Event that the operator waits for before it continues.
                    nullable: true
                    type: string
                required:
                - done
                - reason
                - total
                type: object
              listeners:
                description: Addresses for clients, one entry per listener.
                items:
                  description: Addresses of a listener.
                  properties:
                    addresses:
                      description: Advertised address of each broker.
                      items:
                        description: A host and a port.
                        properties:
                          broker:
                            description: Broker id. Only set if the address is not that of the broker's internal Service.
                            format: int32
                            nullable: true
                            type: integer
                          host:
                            description: Host name or IP address.
                            type: string
                          port:
                            description: Port number.
                            format: int32
                            type: integer
                        required:
                        - host
                        - port
                        type: object
                      maxItems: 1000
                      nullable: true
                      type: array
                    authentication:
                      description: An authentication mechanism.
                      enum:
                      - none
                      - scram-sha-512
                      - scram-sha-256
                      - plain
                      - mtls
                      - oauth
                      - gssapi
                      nullable: true
                      type: string
                    bootstrapServers:
                      description: >-
                        Value for the client setting bootstrap.servers. It is empty until an external
                        listener has an address.
                      type: string
                    certificates:
                      description: >-
                        CA certificates, as PEM, with which clients verify the brokers. Only set for
                        listeners with TLS.
                      items:
                        type: string
                      maxItems: 8
                      nullable: true
                      type: array
                    name:
                      description: Name of the listener.
                      type: string
                    tls:
                      description: True if the listener has TLS.
                      nullable: true
                      type: boolean
                    type:
                      description: Kind of access to the listener.
                      enum:
                      - internal
                      - nodeport
                      - loadbalancer
                      - sni
                      - cluster-ip
                      type: string
                  required:
                  - bootstrapServers
                  - name
                  - type
                  type: object
                maxItems: 16
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              observedGeneration:
                description: "`metadata.generation` of the spec that this status describes."
                format: int64
                nullable: true
                type: integer
              poolsWithOwnedVolumes:
                description: >-
                  Pools whose volumes Kubernetes would now delete with the Cluster. It follows
                  `storage.onDelete` with a delay.
                items:
                  type: string
                maxItems: 100
                nullable: true
                type: array
              registry:
                description: Address of the schema registry of `spec.registry`.
                nullable: true
                properties:
                  listener:
                    description: Name of the listener whose TLS and authentication the registry uses.
                    type: string
                  url:
                    description: Value for the client setting schema.registry.url, inside Kubernetes.
                    type: string
                required:
                - listener
                - url
                type: object
              restore:
                description: Bytes and time that running restores have left.
                nullable: true
                properties:
                  remainingBytes:
                    description: >-
                      Size of those that are not copied yet. It follows changes of more than a
                      hundredth of the total.
                    format: int64
                    type: integer
                  remainingSeconds:
                    description: >-
                      Estimate from the rate of the last minute, rounded up to minutes. It is absent
                      while a broker copies nothing.
                    format: int64
                    nullable: true
                    type: integer
                  totalBytes:
                    description: Size of the records that are copied.
                    format: int64
                    type: integer
                required:
                - remainingBytes
                - totalBytes
                type: object
              rollout:
                description: Progress of a rolling restart. Absent when no broker has to be restarted.
                nullable: true
                properties:
                  current:
                    description: Id of the broker that is restarted now or next.
                    format: int32
                    nullable: true
                    type: integer
                  disruption:
                    description: Effect on producers, as the brokers have measured it.
                    nullable: true
                    properties:
                      complete:
                        description: >-
                          False if a broker has stopped without reporting its last figures, or if
                          partitions had no other replica to measure their gap.
                        type: boolean
                      fatalErrors:
                        description: Refused batches whose error reaches the application.
                        format: int64
                        type: integer
                      longestProduceGapMillis:
                        description: >-
                          Longest time for which a busy partition committed no new records. Pauses of its
                          producers count only at a leader change, or up to 250 ms.
                        format: int64
                        type: integer
                      readings:
                        description: >-
                          The counters that the operator has read last. Absent when the measurement has
                          ended.
                        items:
                          description: The counters of a broker process.
                          properties:
                            fatalErrors:
                              description: Number of produced batches with a fatal error.
                              format: int64
                              type: integer
                            gaps:
                              description: Number of produce gaps.
                              format: int64
                              type: integer
                            id:
                              description: Broker id.
                              format: int32
                              type: integer
                            incarnation:
                              description: Id of the process.
                              type: string
                            last:
                              description: True if the operator has stopped the process right after this reading.
                              type: boolean
                            retriableErrors:
                              description: Number of produced batches with a retriable error.
                              format: int64
                              type: integer
                          required:
                          - fatalErrors
                          - gaps
                          - id
                          - incarnation
                          - last
                          - retriableErrors
                          type: object
                        nullable: true
                        type: array
                      retriableErrors:
                        description: >-
                          Refused batches that clients send again by themselves, usually to the new
                          leader.
                        format: int64
                        type: integer
                    required:
                    - complete
                    - fatalErrors
                    - longestProduceGapMillis
                    - retriableErrors
                    type: object
                  done:
                    description: Number of brokers that are up to date.
                    format: int32
                    type: integer
                  finishedAt:
                    description: End time.
                    format: date-time
                    nullable: true
                    type: string
                  reason:
                    description: Reason of the restart, for example a changed setting.
                    type: string
                  startedAt:
                    description: Start time.
                    format: date-time
                    nullable: true
                    type: string
                  total:
                    description: Number of all brokers.
                    format: int32
                    type: integer
                  waitingOn:
                    description: Event that the operator waits for before it continues.
                    nullable: true
                    type: string
                required:
                - done
                - reason
                - total
                type: object
              standby:
                description: Role, RPO and stopped partitions of a Cluster that has a source, or was demoted.
                nullable: true
                properties:
                  conditions:
                    description: "Conditions: Ready, Reconciling, Stalled and Applied. They say what a switchover or a new standby waits for."
                    items:
                      description: >-
                        Condition contains details for one aspect of the current state of this API
                        Resource.
                      properties:
                        lastTransitionTime:
                          description: >-
                            lastTransitionTime is the last time the condition transitioned from one status
                            to another. This should be when the underlying condition changed.  If that is not
                            known, then using the time when the API field changed is acceptable.
                          format: date-time
                          type: string
                        message:
                          description: >-
                            message is a human readable message indicating details about the transition.
                            This may be an empty string.
                          type: string
                        observedGeneration:
                          description: >-
                            observedGeneration represents the .metadata.generation that the condition was
                            set based upon. For instance, if .metadata.generation is currently 12, but the
                            .status.conditions[x].observedGeneration is 9, the condition is out of date with
                            respect to the current state of the instance.
                          format: int64
                          type: integer
                        reason:
                          description: >-
                            reason contains a programmatic identifier indicating the reason for the
                            condition's last transition. Producers of specific condition types may define expected
                            values and meanings for this field, and whether the values are considered a
                            guaranteed API. The value should be a CamelCase string. This field may not be empty.
                          type: string
                        status:
                          description: status of the condition, one of True, False, Unknown.
                          type: string
                        type:
                          description: type of condition in CamelCase or in foo.example.com/CamelCase.
                          type: string
                      required:
                      - lastTransitionTime
                      - message
                      - reason
                      - status
                      - type
                      type: object
                    maxItems: 32
                    nullable: true
                    type: array
                    x-kubernetes-list-map-keys:
                    - type
                    x-kubernetes-list-type: map
                  offsetsAgeSeconds:
                    description: The consumer groups have the offsets that they had in the source this long ago.
                    format: int64
                    nullable: true
                    type: integer
                  problems:
                    description: >-
                      The first stopped partitions and other faults, each with its remedy. `klamm
                      standby status` shows all.
                    items:
                      type: string
                    maxItems: 10
                    nullable: true
                    type: array
                  role:
                    description: Primary, Standby or Promoted.
                    enum:
                    - Primary
                    - Standby
                    - Promoted
                    type: string
                  rpoSeconds:
                    description: The standby has all records that the source had this long ago (RPO).
                    format: int64
                    nullable: true
                    type: integer
                  site:
                    description: Name of this site in `spec.sites`.
                    nullable: true
                    type: string
                  stoppedPartitions:
                    description: Number of partitions that cannot follow the source.
                    format: int64
                    nullable: true
                    type: integer
                  workersStopped:
                    description: True while the Connect workers are stopped for a switchover.
                    nullable: true
                    type: boolean
                required:
                - role
                type: object
              summary:
                description: Values for the columns of `kubectl get`.
                nullable: true
                properties:
                  brokers:
                    description: Number of brokers.
                    format: int32
                    type: integer
                  inSync:
                    description: Brokers that are in sync with all their partitions, for example 3/3.
                    type: string
                  rollout:
                    description: >-
                      Restarted brokers, for example 1/3; Forming; Done; or the reason of the
                      condition Stalled.
                    type: string
                required:
                - brokers
                - inSync
                - rollout
                type: object
              version:
                description: "Klamm version of the brokers. During an upgrade: the oldest version that a broker still runs."
                nullable: true
                type: string
              waits:
                description: >-
                  The activities that wait for something. One that makes no progress for too long
                  sets the condition Stalled.
                items:
                  description: The progress of an activity that waits.
                  properties:
                    activity:
                      description: Name of the activity, for example Rollout.
                      type: string
                    lastProgressTime:
                      description: Time of the last progress. It is updated at most every 30 seconds.
                      format: date-time
                      type: string
                    states:
                      description: Hashes of the latest states. A return to one of them does not count as progress.
                      items:
                        type: string
                      maxItems: 16
                      type: array
                  required:
                  - activity
                  - lastProgressTime
                  - states
                  type: object
                maxItems: 32
                nullable: true
                type: array
            type: object
        required:
        - spec
        title: Cluster
        type: object
        x-kubernetes-validations:
        - message: >-
            a Cluster's name has at most 30 lower-case letters, digits and hyphens, and
            begins with a letter
          rule: self.metadata.name.matches('^[a-z][-a-z0-9]{0,29}$')
    served: true
    storage: true
    subresources:
      status: {}
