# Generated from operator/api by `cargo xtask gen crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: users.klamm.dev
spec:
  group: klamm.dev
  names:
    categories:
    - klamm
    kind: User
    plural: users
    shortNames:
    - kus
    singular: user
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - jsonPath: .status.binding.name
      name: Secret
      type: string
    - description: True if clients can use the Secret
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
          A Kafka user of a Cluster. The Secret of the same name has the settings for its
          clients.
        properties:
          spec:
            description: Desired state of the user.
            properties:
              access:
                description: Permissions of producers and consumers, as a short form of `acls`.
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
                maxItems: 1000
                nullable: true
                type: array
              acls:
                description: >-
                  Kafka's ACLs. The operator removes all other ACLs of the user, except those for
                  `access`.
                items:
                  description: Allows or denies operations on resources.
                  properties:
                    effect:
                      description: "Effect of an ACL. Deny has precedence. Default: Allow."
                      enum:
                      - Allow
                      - Deny
                      nullable: true
                      type: string
                    host:
                      description: |-
                        IP address of the client, or a network in CIDR notation such as `10.0.0.0/8`. Default: `*`, all addresses.
                        Users of the console have the console's address, and external clients keep theirs only with
                        `externalTrafficPolicy: Local`.
                      maxLength: 64
                      minLength: 1
                      nullable: true
                      type: string
                    name:
                      description: Name of the resource, or `*` for all. The resource cluster needs no name.
                      maxLength: 512
                      minLength: 1
                      nullable: true
                      type: string
                    operations:
                      description: Kafka's operations.
                      items:
                        description: An operation of Kafka.
                        enum:
                        - All
                        - Read
                        - Write
                        - Create
                        - Delete
                        - Alter
                        - Describe
                        - ClusterAction
                        - DescribeConfigs
                        - AlterConfigs
                        - IdempotentWrite
                        - CreateTokens
                        - DescribeTokens
                        type: string
                      maxItems: 16
                      minItems: 1
                      type: array
                    pattern:
                      description: "Matches the whole name of a resource (literal), or its beginning (prefix). Default: literal."
                      enum:
                      - literal
                      - prefix
                      nullable: true
                      type: string
                    resource:
                      description: Type of the resources.
                      enum:
                      - topic
                      - group
                      - cluster
                      - transactionalId
                      - user
                      - delegationToken
                      type: string
                  required:
                  - operations
                  - resource
                  type: object
                  x-kubernetes-validations:
                  - message: name is required; * stands for all resources
                    rule: has(self.name) || self.resource == 'cluster'
                maxItems: 1000
                nullable: true
                type: array
              authentication:
                description: "Credentials of the user. Default: scram-sha-512 with a generated password."
                nullable: true
                properties:
                  passwordSecretRef:
                    description: "Source of the password. Default: a generated password."
                    nullable: true
                    properties:
                      key:
                        description: Key of the password. A line break at the end of the value is ignored.
                        maxLength: 253
                        minLength: 1
                        type: string
                      name:
                        description: Name of the Secret. It must differ from the name of the User.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - key
                    - name
                    type: object
                  revokeCertificatesBefore:
                    description: |-
                      Revokes the user's client certificates, from any CA, whose validity began before this time. Removing the field
                      does not undo that.
                    format: date-time
                    nullable: true
                    type: string
                  type:
                    description: Kind of the credentials.
                    enum:
                    - scram-sha-512
                    - scram-sha-256
                    - plain
                    - mtls
                    - none
                    type: string
                required:
                - type
                type: object
              clusterRef:
                description: Cluster of the user. It cannot be changed once it has taken effect.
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
              listener:
                description: |-
                  Name of the listener whose address the Secret has. Default: the first listener with the user's type of authentication. Internal
                  listeners come before external ones.
                maxLength: 11
                nullable: true
                type: string
              quotas:
                description: Limits of the user on each broker.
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
              secret:
                description: Labels and annotations of the User's Secret.
                nullable: true
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations, for example for a tool that copies the Secret or restarts its pods.
                    nullable: true
                    type: object
                  labels:
                    additionalProperties:
                      type: string
                    description: >-
                      Labels, except those that begin with klamm.dev/ and
                      app.kubernetes.io/managed-by.
                    nullable: true
                    type: object
                type: object
              username:
                description: "Name of the user in Kafka, without the prefix `User:`. It cannot be changed. Default: the name of the User object."
                maxLength: 253
                minLength: 1
                nullable: true
                type: string
            required:
            - clusterRef
            type: object
          status:
            description: Observed state of the user.
            nullable: true
            properties:
              binding:
                description: Secret with the settings for clients, as servicebinding.io defines it.
                nullable: true
                properties:
                  name:
                    description: Name of the Secret.
                    type: string
                required:
                - name
                type: object
              conditions:
                description: "Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus."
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
              username:
                description: Name of the user in Kafka.
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: User
        type: object
        x-kubernetes-validations:
        - fieldPath: .spec.clusterRef
          message: "clusterRef never changes once it has taken effect: create another User"
          reason: FieldValueForbidden
          rule: "!has(oldSelf.status) || (self.spec.clusterRef.name == oldSelf.spec.clusterRef.name && (has(self.spec.clusterRef.__namespace__) ? self.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '') == (has(oldSelf.spec.clusterRef.__namespace__) ? oldSelf.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '')) || (!has(oldSelf.status.binding) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == 'Ready' && c.reason in ['ClusterAbsent', 'NotPermitted', 'NotWatched']))"
        - fieldPath: .spec.username
          message: "username never changes: another name is another user"
          reason: FieldValueForbidden
          rule: "(has(self.spec.username) ? self.spec.username : self.metadata.name) == (has(oldSelf.spec.username) ? oldSelf.spec.username : self.metadata.name)"
    selectableFields:
    - jsonPath: .spec.clusterRef.name
    served: true
    storage: true
    subresources:
      status: {}
