# Generated from operator/api by `cargo xtask gen crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: consumergroups.klamm.dev
spec:
  group: klamm.dev
  names:
    categories:
    - klamm
    kind: ConsumerGroup
    plural: consumergroups
    shortNames:
    - kcg
    singular: consumergroup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - jsonPath: .status.members
      name: Members
      type: integer
    - description: Messages that wait for the group
      jsonPath: .status.lagMessages
      name: Lag
      type: integer
    - description: Age of the oldest message that waits
      jsonPath: .status.lagSeconds
      name: Seconds
      type: integer
    - jsonPath: .status.trend
      name: Trend
      type: string
    - description: True if the lag is within the limit
      jsonPath: .status.conditions[?(@.type=="KeepingUp")].status
      name: KeepingUp
      type: string
    - description: True if the group has the settings of the spec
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
          The allowed lag and the settings of a consumer, share or streams group. Its
          deletion keeps the offsets.
        properties:
          spec:
            description: Desired state of the group.
            properties:
              clusterRef:
                description: Cluster of the group. It cannot be changed once it has taken effect.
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
                  Group settings, by their Kafka names. A setting that is removed here is reset to its default if this object has
                  set it. The settings stay when the object is deleted.
                maxProperties: 512
                nullable: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              groupId:
                description: "The consumers' `group.id`. It cannot be changed. Default: the name of the ConsumerGroup object."
                maxLength: 255
                minLength: 1
                nullable: true
                type: string
              maxLag:
                description: |-
                  Longest time for which a record may wait for the group, such as 30s, 5m or 1h30m. It is the group setting
                  `klamm.max.lag.ms`, and the default target of autoscalers. It ends when the object is deleted. Default: none.
                maxLength: 32
                nullable: true
                pattern: ^([0-9]+(ms|s|m|h))+$
                type: string
            required:
            - clusterRef
            type: object
          status:
            description: >-
              Observed state of the group. A large change of a number shows within about a
              minute, and any other within ten.
            nullable: true
            properties:
              conditions:
                description: "Conditions: Applied; Ready, Reconciling and Stalled with the meanings of kstatus, and KeepingUp."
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
                description: Names of the settings that this object has set.
                items:
                  type: string
                maxItems: 512
                nullable: true
                type: array
                x-kubernetes-list-type: set
              lagMessages:
                description: >-
                  Number of messages after the committed offsets. Absent without offsets, and
                  while a leader does not answer.
                format: int64
                nullable: true
                type: integer
              lagSeconds:
                description: Age of the oldest message that waits for the group.
                format: int64
                nullable: true
                type: integer
              measuredAt:
                description: >-
                  Time at which the members, the lag and the trend were written. It stays while
                  they do not change.
                format: date-time
                nullable: true
                type: string
              members:
                description: Number of members.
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
              trend:
                description: >-
                  The trend as the console shows it, such as Keeping up, Catching up, Falling
                  behind or Stuck.
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: ConsumerGroup
        type: object
        x-kubernetes-validations:
        - fieldPath: .spec.clusterRef
          message: "clusterRef never changes once it has taken effect: create another ConsumerGroup"
          reason: FieldValueForbidden
          rule: "!has(oldSelf.status) || (self.spec.clusterRef.name == oldSelf.spec.clusterRef.name && (has(self.spec.clusterRef.__namespace__) ? self.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '') == (has(oldSelf.spec.clusterRef.__namespace__) ? oldSelf.spec.clusterRef.__namespace__ : has(oldSelf.status.ownNamespace) ? oldSelf.status.ownNamespace : '')) || (!has(oldSelf.status.configKeys) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == 'Ready' && c.reason in ['ClusterAbsent', 'NotPermitted', 'NotWatched']))"
        - fieldPath: .spec.groupId
          message: "groupId never changes: another id is another group"
          reason: FieldValueForbidden
          rule: "(has(self.spec.groupId) ? self.spec.groupId : self.metadata.name) == (has(oldSelf.spec.groupId) ? oldSelf.spec.groupId : self.metadata.name)"
    selectableFields:
    - jsonPath: .spec.clusterRef.name
    served: true
    storage: true
    subresources:
      status: {}
