# Generated from operator/api by `cargo xtask gen crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: topics.klamm.dev
spec:
  group: klamm.dev
  names:
    categories:
    - klamm
    kind: Topic
    plural: topics
    shortNames:
    - ktp
    singular: topic
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - description: Number of partitions
      jsonPath: .status.partitions
      name: Partitions
      type: integer
    - description: Number of replicas per partition
      jsonPath: .status.replicas
      name: Replicas
      type: integer
    - description: True if the topic exists and every partition has a leader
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
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A Kafka topic of a Cluster.
        properties:
          spec:
            description: Desired state of the topic.
            properties:
              clusterRef:
                description: Cluster of the topic. It cannot be changed once it has taken effect.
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
                description: |-
                  Topic settings, by their Kafka names. A setting that is removed here is reset to its default if this object has set it. All
                  other settings of the topic stay unchanged.
                maxProperties: 512
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              onDelete:
                description: |-
                  Handling of the data when the Kubernetes object is deleted: Retain keeps the data, Delete deletes it. Default for volumes: Retain.
                  Default for topics: Delete if the Topic object created the topic, Retain if the topic existed before.
                enum:
                - Retain
                - Delete
                nullable: true
                type: string
              partitions:
                description: "Number of partitions. It can only be raised. Default: 1, or the current number if the topic existed before the Topic object."
                format: int32
                maximum: 100000.0
                minimum: 1.0
                nullable: true
                type: integer
              readers:
                description: |-
                  Namespaces of other tenants whose Users and Connectors may ask to read the topic and its schemas. A namespace
                  that is removed loses that access.
                items:
                  maxLength: 63
                  minLength: 1
                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                  type: string
                maxItems: 256
                nullable: true
                type: array
                x-kubernetes-list-type: set
              replicas:
                description: |-
                  Number of replicas per partition. Default: 3 (fewer if the Cluster has fewer brokers), or the current number if the topic existed
                  before the Topic object.
                format: int32
                maximum: 1000.0
                minimum: 1.0
                nullable: true
                type: integer
              restoreFrom:
                description: |-
                  Restores the topic and its consumer group offsets from the Cluster's backup, instead of creating it empty. `{}`
                  selects the most recently deleted topic of this name. A topic that was restored in this way is left alone.
                nullable: true
                properties:
                  acceptLoss:
                    description: "Restores the topic even if the backup is known to lack records. Default: false."
                    nullable: true
                    type: boolean
                  replace:
                    description: |-
                      Replaces a topic that has the name, such as one that a producer has recreated. That one stays restorable.
                      It needs `topicId` or `time`. Default: false.
                    nullable: true
                    type: boolean
                  time:
                    description: Restores the topic as it was at this time, such as 2027-01-31T09:30:00Z.
                    maxLength: 64
                    nullable: true
                    type: string
                  topicId:
                    description: >-
                      Restores the deleted topic with this id, from `klamm topics --deleted`. It
                      excludes `time`.
                    maxLength: 64
                    nullable: true
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              table:
                description: |-
                  Keeps a table with the topic's records; `{}` is an Iceberg table in the Cluster's bucket. The table stays when
                  the field or the Topic is removed.
                nullable: true
                properties:
                  catalog:
                    description: >-
                      Iceberg REST catalog that chooses the location and takes the commits. Tenants
                      cannot have one.
                    nullable: true
                    properties:
                      namespace:
                        description: "Namespace in the catalog. Default: klamm."
                        maxLength: 255
                        minLength: 1
                        nullable: true
                        type: string
                      properties:
                        description: >-
                          Properties of Iceberg's clients, such as scope or rest.signing-name. Each
                          becomes table.catalog.NAME.
                        maxProperties: 512
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      secretRef:
                        description: |-
                          Secret with the key token for a bearer token, the key credential with id:secret for OAuth, or properties that
                          begin with rest., s3., adls., gcs. or header., such as rest.secret-access-key.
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
                      tableName:
                        description: "Name of the table in the catalog. Default: that of the topic."
                        maxLength: 255
                        minLength: 1
                        nullable: true
                        type: string
                      url:
                        description: Address of the catalog.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      warehouse:
                        description: Warehouse in the catalog.
                        maxLength: 1024
                        nullable: true
                        type: string
                    required:
                    - url
                    type: object
                  changes:
                    description: "The records are Debezium's change events, and the table has the current rows. Default: false."
                    nullable: true
                    type: boolean
                  columnRenames:
                    description: Renamed fields, such as qty:quantity.
                    items:
                      maxLength: 512
                      minLength: 1
                      type: string
                    maxItems: 256
                    nullable: true
                    type: array
                  columnTypes:
                    description: >-
                      Fixed types of columns, such as price:decimal(12,4) or labels:map. An existing
                      column is rewritten.
                    items:
                      maxLength: 512
                      minLength: 1
                      type: string
                    maxItems: 256
                    nullable: true
                    type: array
                  deletionVectors:
                    description: "Delta marks replaced rows instead of copying their files. Older readers then refuse the table. Default: false."
                    nullable: true
                    type: boolean
                  format:
                    description: Format of a table.
                    enum:
                    - Iceberg
                    - Delta
                    - Hudi
                    nullable: true
                    type: string
                  partitionBy:
                    description: "Partitions of the table: columns, or functions of them such as day(time)."
                    items:
                      maxLength: 256
                      minLength: 1
                      type: string
                    maxItems: 16
                    nullable: true
                    type: array
                  replay:
                    description: Each higher number replays the rejected records once.
                    format: int32
                    minimum: 0.0
                    nullable: true
                    type: integer
                  schemaChangesReviewed:
                    description: >-
                      Dismisses the notices about columns that may differ from their source. A notice
                      has the value.
                    format: int64
                    minimum: 0.0
                    nullable: true
                    type: integer
                  takeover:
                    description: >-
                      Takes the table from another writer. The error in the status has the value,
                      which works once.
                    maxLength: 64
                    nullable: true
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              topicName:
                description: "Name of the topic in Kafka. It cannot be changed. Default: the name of the Topic object."
                maxLength: 249
                minLength: 1
                nullable: true
                pattern: ^[a-zA-Z0-9._-]+$
                type: string
                x-kubernetes-validations:
                - message: Kafka takes no topic of the name ., .. or of one of its internal topics
                  rule: "!(self in ['.', '..', '__cluster_metadata', '__consumer_offsets', '__transaction_state', '__share_group_state'])"
            required:
            - clusterRef
            type: object
          status:
            description: >-
              Observed state of the topic. Message counts and sizes are metrics, so that a
              failed broker does not cause a write for each topic.
            nullable: true
            properties:
              conditions:
                description: "Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus, and FullyReplicated and Adopted."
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
              configKeys:
                description: >-
                  Names of the settings that this object has set. A setting that is removed from
                  the spec is reset to its default.
                items:
                  type: string
                maxItems: 512
                nullable: true
                type: array
                x-kubernetes-list-type: set
              observedGeneration:
                description: "`metadata.generation` of the spec that this status describes."
                format: int64
                nullable: true
                type: integer
              ownNamespace:
                description: Namespace of this object, for the validation of `spec.clusterRef`.
                maxLength: 63
                nullable: true
                type: string
              partitions:
                description: Number of partitions.
                format: int32
                nullable: true
                type: integer
              replicas:
                description: Number of replicas per partition. If partitions differ, the smallest number.
                format: int32
                nullable: true
                type: integer
              table:
                description: State of `spec.table`.
                nullable: true
                properties:
                  conditions:
                    description: >-
                      The conditions Ready and Healthy of the table. The Topic's own conditions
                      describe only the topic.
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
                  lagSeconds:
                    description: Age of the oldest record that the table lacks.
                    format: int64
                    nullable: true
                    type: integer
                  location:
                    description: Address of the table's directory.
                    nullable: true
                    type: string
                  rows:
                    description: Number of rows.
                    format: int64
                    nullable: true
                    type: integer
                type: object
              topicId:
                description: Kafka's topic id.
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: Topic
        type: object
        x-kubernetes-validations:
        - fieldPath: .spec.clusterRef
          message: "clusterRef never changes once it has taken effect: create another Topic"
          reason: FieldValueForbidden
          rule: "!has(oldSelf.status) || (self.spec.clusterRef.name == oldSelf.spec.clusterRef.name && (has(self.spec.clusterRef.__namespace__) ? self.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '') == (has(oldSelf.spec.clusterRef.__namespace__) ? oldSelf.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '')) || (!has(oldSelf.status.topicId) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == 'Ready' && c.reason in ['ClusterAbsent', 'NotPermitted', 'NotWatched']))"
        - fieldPath: .spec.topicName
          message: "topicName never changes: another name is another topic"
          reason: FieldValueForbidden
          rule: "(has(self.spec.topicName) ? self.spec.topicName : self.metadata.name) == (has(oldSelf.spec.topicName) ? oldSelf.spec.topicName : self.metadata.name)"
    selectableFields:
    - jsonPath: .spec.clusterRef.name
    served: true
    storage: true
    subresources:
      status: {}
