# Generated from operator/api by `cargo xtask gen crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: connectors.klamm.dev
spec:
  group: klamm.dev
  names:
    categories:
    - klamm
    kind: Connector
    plural: connectors
    shortNames:
    - kco
    singular: connector
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - jsonPath: .status.state
      name: State
      type: string
    - jsonPath: .status.runningTasks
      name: Tasks
      type: string
    - description: True if the connector and all its tasks match the spec
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - description: Done if the spec is applied, or the reason why it is not
      jsonPath: .status.conditions[?(@.type=="Applied")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.worker
      name: Worker
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A connector of Kafka Connect on the workers of a Cluster.
        properties:
          spec:
            description: Desired state of the connector.
            properties:
              access:
                description: >-
                  Permissions that the connector needs, in addition to those for the topics in
                  its settings.
                items:
                  description: Permissions of a producer or a consumer. A name that ends with `*` is a prefix.
                  properties:
                    consume:
                      description: Topic from which the user may consume. A trailing `*` makes it a prefix.
                      maxLength: 250
                      minLength: 1
                      nullable: true
                      pattern: ^[a-zA-Z0-9._-]*[*]?$
                      type: string
                    group:
                      description: Consumer group that the consumer may use. A trailing `*` makes it a prefix.
                      maxLength: 512
                      minLength: 1
                      nullable: true
                      type: string
                    produce:
                      description: Topic to which the user may produce. A trailing `*` makes it a prefix.
                      maxLength: 250
                      minLength: 1
                      nullable: true
                      pattern: ^[a-zA-Z0-9._-]*[*]?$
                      type: string
                    transactionalId:
                      description: Transactional id that the producer may use. A trailing `*` makes it a prefix.
                      maxLength: 512
                      minLength: 1
                      nullable: true
                      type: string
                  type: object
                  x-kubernetes-validations:
                  - message: an entry needs produce or consume
                    rule: has(self.produce) || has(self.consume)
                maxItems: 100
                nullable: true
                type: array
              class:
                description: Java class of the connector, or its short name, for example FileStreamSink.
                maxLength: 512
                minLength: 1
                type: string
              clusterRef:
                description: |-
                  Cluster of the connector. If it is in another namespace, a native worker in this one runs the connector. It
                  cannot be changed once it has taken effect.
                properties:
                  name:
                    description: Name of the Cluster.
                    maxLength: 30
                    minLength: 1
                    type: string
                  namespace:
                    description: |-
                      Namespace of the Cluster. Its `spec.tenants` must name the namespace of this object. Default: the same
                      namespace.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - name
                type: object
              config:
                description: Settings of the connector, by their names in Kafka Connect.
                maxProperties: 512
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              offsets:
                description: Request to read or change the offsets.
                nullable: true
                properties:
                  action:
                    description: Action of the request.
                    enum:
                    - Read
                    - Reset
                    - Set
                    type: string
                  id:
                    description: Any text. The operator carries out a request once; a new id repeats it.
                    maxLength: 253
                    nullable: true
                    type: string
                  values:
                    description: New offsets for the action Set, in the format of `status.offsets.values`.
                    items:
                      description: Position of a connector in a partition of its source.
                      properties:
                        offset:
                          description: "Offset, as the connector defines it. For a sink: kafka_offset. Without it, the action Set deletes the offset of the partition."
                          maxProperties: 512
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        partition:
                          description: "Partition, as the connector defines it. For a sink: kafka_topic and kafka_partition."
                          maxProperties: 512
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - partition
                      type: object
                    maxItems: 1000
                    minItems: 1
                    nullable: true
                    type: array
                required:
                - action
                type: object
                x-kubernetes-validations:
                - message: the action Set needs values, and the others have none
                  rule: has(self.values) == (self.action == 'Set')
              restart:
                description: Automatic restarts after failures.
                nullable: true
                properties:
                  maxAttempts:
                    description: "Maximum number of consecutive restarts. The pause between two of them doubles from 10 seconds to 10 minutes. Default: 7."
                    format: int32
                    maximum: 2147483647.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                type: object
              secretConfig:
                description: >-
                  Settings whose values are in Secrets. Kafka stores only references to them. A
                  new value restarts the connector.
                items:
                  description: A setting whose value is in a Secret.
                  properties:
                    key:
                      description: Name of the setting, for example database.password.
                      maxLength: 512
                      minLength: 1
                      type: string
                    secretKeyRef:
                      description: Source of the value.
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
                  required:
                  - key
                  - secretKeyRef
                  type: object
                maxItems: 64
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - key
                x-kubernetes-list-type: map
              state:
                description: "Desired state of a connector. A paused connector keeps its tasks, and a stopped one has none. Default: Running."
                enum:
                - Running
                - Paused
                - Stopped
                nullable: true
                type: string
              tasksMax:
                description: "Maximum number of tasks. Default: 1."
                format: int32
                maximum: 500.0
                minimum: 1.0
                nullable: true
                type: integer
              worker:
                description: "Kind of worker: Java is that of Apache Kafka, and Native is klamm-worker."
                enum:
                - Java
                - Native
                nullable: true
                type: string
              workerResources:
                description: |-
                  Only for tenants: CPU and memory of the namespace's workers. Each amount is the highest that one of its
                  Connectors has, and `{}` leaves all to a LimitRange. Default: `worker.resources` of the tenant in the Cluster.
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
            required:
            - class
            - clusterRef
            type: object
          status:
            description: Observed state of the connector.
            nullable: true
            properties:
              conditions:
                description: "Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus, Healthy and Warning."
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
              earlierRestarts:
                description: Hashes of its earlier values. A revert to one of them restarts nothing.
                items:
                  type: string
                maxItems: 32
                nullable: true
                type: array
              observedGeneration:
                description: "`metadata.generation` of the spec that this status describes."
                format: int64
                nullable: true
                type: integer
              observedRestart:
                description: Last value of the annotation klamm.dev/restart that the operator has handled.
                nullable: true
                type: string
              offsets:
                description: Result of `spec.offsets`.
                nullable: true
                properties:
                  omitted:
                    description: Number of further partitions. `values` has at most 1000.
                    format: int32
                    nullable: true
                    type: integer
                  requestHash:
                    description: Hash of the request.
                    type: string
                  time:
                    description: Time at which the operator has carried out the request.
                    format: date-time
                    type: string
                  values:
                    description: Offsets after the request.
                    items:
                      description: Position of a connector in a partition of its source.
                      properties:
                        offset:
                          description: "Offset, as the connector defines it. For a sink: kafka_offset. Without it, the action Set deletes the offset of the partition."
                          maxProperties: 512
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        partition:
                          description: "Partition, as the connector defines it. For a sink: kafka_topic and kafka_partition."
                          maxProperties: 512
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - partition
                      type: object
                    type: array
                required:
                - requestHash
                - time
                - values
                type: object
              ownNamespace:
                description: Namespace of this object, for the validation of `spec.clusterRef`.
                maxLength: 63
                nullable: true
                type: string
              restarts:
                description: >-
                  Automatic restarts. The field is removed after a change of the spec, or after
                  10 minutes without a failure.
                nullable: true
                properties:
                  attempts:
                    description: Number of restarts.
                    format: int32
                    type: integer
                  lastTime:
                    description: Time of the last restart.
                    format: date-time
                    type: string
                required:
                - attempts
                - lastTime
                type: object
              resync:
                description: Resyncs of a source's tables.
                nullable: true
                properties:
                  observed:
                    description: Last value of the annotation klamm.dev/resync that the workers have accepted.
                    nullable: true
                    type: string
                  tables:
                    description: Name, resync id and progress of up to 20 tables. Those that are done come last.
                    items:
                      type: string
                    type: array
                required:
                - tables
                type: object
              runningTasks:
                description: Tasks that run, for example 2/3.
                nullable: true
                type: string
              state:
                description: State of a connector or task. Unassigned means that no ready worker has it.
                enum:
                - Unassigned
                - Running
                - Paused
                - Stopped
                - Failed
                - Restarting
                nullable: true
                type: string
              tasks:
                description: State of each task.
                items:
                  description: State of a task.
                  properties:
                    id:
                      description: Number of the task.
                      format: int32
                      type: integer
                    state:
                      description: State of the task.
                      enum:
                      - Unassigned
                      - Running
                      - Paused
                      - Stopped
                      - Failed
                      - Restarting
                      type: string
                    trace:
                      description: First lines and causes of the exception of a failed task.
                      nullable: true
                      type: string
                    worker:
                      description: Name of the worker's pod.
                      nullable: true
                      type: string
                  required:
                  - id
                  - state
                  type: object
                nullable: true
                type: array
              worker:
                description: "Kind of worker: Java is that of Apache Kafka, and Native is klamm-worker."
                enum:
                - Java
                - Native
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: Connector
        type: object
        x-kubernetes-validations:
        - fieldPath: .spec.clusterRef
          message: "clusterRef never changes once it has taken effect: create another Connector"
          reason: FieldValueForbidden
          rule: "!has(oldSelf.status) || (self.spec.clusterRef.name == oldSelf.spec.clusterRef.name && (has(self.spec.clusterRef.__namespace__) ? self.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '') == (has(oldSelf.spec.clusterRef.__namespace__) ? oldSelf.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '')) || (!has(oldSelf.status.worker) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == 'Ready' && c.reason in ['ClusterAbsent', 'NotPermitted', 'NotWatched']))"
    selectableFields:
    - jsonPath: .spec.clusterRef.name
    served: true
    storage: true
    subresources:
      status: {}
