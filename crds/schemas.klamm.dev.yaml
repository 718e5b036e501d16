# Generated from operator/api by `cargo xtask gen crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: schemas.klamm.dev
spec:
  group: klamm.dev
  names:
    categories:
    - klamm
    kind: Schema
    plural: schemas
    shortNames:
    - ksc
    singular: schema
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - jsonPath: .status.version
      name: Version
      type: integer
    - jsonPath: .status.id
      name: Id
      type: integer
    - description: True if the subject has the schema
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
        description: >-
          A subject in the schema registry of a Cluster. Each change of the schema adds a
          version.
        properties:
          spec:
            description: Desired state of the subject.
            properties:
              clusterRef:
                description: Cluster with the registry. It cannot be changed once it has taken effect.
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
              compatibility:
                description: The versions that a new schema must be compatible with.
                enum:
                - None
                - Backward
                - BackwardTransitive
                - Forward
                - ForwardTransitive
                - Full
                - FullTransitive
                nullable: true
                type: string
              onDelete:
                description: |-
                  Handling of the data when the Kubernetes object is deleted: Retain keeps the data, Delete deletes it. Default for volumes: Retain.
                  Default for topics: Delete if the Topic object created the topic, Retain if the topic existed before.
                enum:
                - Retain
                - Delete
                nullable: true
                type: string
              references:
                description: Schemas of other subjects that this one uses.
                items:
                  description: A version of another subject.
                  properties:
                    name:
                      description: "Name in the schema: the full name of an Avro type, the path of a Protobuf import, or the URI of a $ref."
                      maxLength: 1000
                      minLength: 1
                      type: string
                    subject:
                      description: Name of the other subject.
                      maxLength: 255
                      minLength: 1
                      type: string
                    version:
                      description: "Its version. Default: the latest, so that each new version of it adds a version to this subject."
                      format: int32
                      minimum: 1.0
                      nullable: true
                      type: integer
                  required:
                  - name
                  - subject
                  type: object
                maxItems: 100
                nullable: true
                type: array
              schema:
                description: "Text of the schema: the content of an .avsc, .proto or .json file."
                maxLength: 1048576
                minLength: 1
                type: string
              subject:
                description: |-
                  Name of the subject; for the values of a topic it is TOPIC-value. It cannot be changed. Default: the name of
                  the Schema object.
                maxLength: 255
                minLength: 1
                nullable: true
                type: string
              type:
                description: Format of a schema.
                enum:
                - Avro
                - Protobuf
                - Json
                nullable: true
                type: string
            required:
            - clusterRef
            - schema
            type: object
          status:
            description: Observed state of the subject.
            nullable: true
            properties:
              conditions:
                description: |-
                  Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus. A refusal names each incompatible
                  change.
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
              id:
                description: Id of the last schema of this object that the registry has accepted.
                format: int32
                nullable: true
                type: integer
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
              version:
                description: Version of that schema in the subject.
                format: int32
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: Schema
        type: object
        x-kubernetes-validations:
        - fieldPath: .spec.clusterRef
          message: "clusterRef never changes once it has taken effect: create another Schema"
          reason: FieldValueForbidden
          rule: "!has(oldSelf.status) || (self.spec.clusterRef.name == oldSelf.spec.clusterRef.name && (has(self.spec.clusterRef.__namespace__) ? self.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '') == (has(oldSelf.spec.clusterRef.__namespace__) ? oldSelf.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '')) || (!has(oldSelf.status.id) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == 'Ready' && c.reason in ['ClusterAbsent', 'NotPermitted', 'NotWatched']))"
        - fieldPath: .spec.subject
          message: "subject never changes: create another Schema for another subject"
          reason: FieldValueForbidden
          rule: "(has(self.spec.subject) ? self.spec.subject : self.metadata.name) == (has(oldSelf.spec.subject) ? oldSelf.spec.subject : self.metadata.name)"
    selectableFields:
    - jsonPath: .spec.clusterRef.name
    served: true
    storage: true
    subresources:
      status: {}
