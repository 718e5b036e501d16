//! The reasons of conditions.

/// Defines the enum, its text and the list of all its variants from one list of names.
macro_rules! reasons {
    ($($reason:ident),* $(,)?) => {
        /// Reason of a condition of a custom resource. The manual explains each of them. Users and their alerts rely on the
        /// names: never change one.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Reason {
            $($reason),*
        }

        impl Reason {
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$reason => stringify!($reason)),*
                }
            }

            #[cfg(test)]
            const ALL: &[Self] = &[$(Self::$reason),*];
        }
    };
}

reasons! {
    AccessUndecided,
    AddressPending,
    Adopting,
    AdoptionBlocked,
    AllReplicas,
    AuthorityLost,
    BrokerFailed,
    BrokerInUse,
    BrokersAway,
    BrokerUnreachable,
    BucketFailed,
    BucketUnread,
    BucketWorks,
    BudgetExceeded,
    CanaryFailed,
    ChecksPassed,
    ClusterAbsent,
    ClusterNotReady,
    Configuring,
    CopyStopped,
    DiskFull,
    Done,
    FailedOver,
    Forming,
    FoundExisting,
    FullyReplicated,
    ImmutableField,
    Incompatible,
    InvalidCertificate,
    InvalidConfig,
    InvalidPassword,
    InvalidSpec,
    InvalidTemplate,
    LagUnknown,
    LimitExceeded,
    MadeHere,
    MixedVolumes,
    NameConflict,
    NewerOperator,
    NoDamage,
    NodePerBroker,
    NoEffect,
    NoEvidence,
    NoLimit,
    NoListener,
    NoQuorumLeader,
    NoRegistry,
    NoSource,
    NotEnoughBrokers,
    NotPermitted,
    NotRestored,
    NotSupportedYet,
    NotWatched,
    NoWorkers,
    PartitionsLost,
    PartitionsOffline,
    PartitionsShrink,
    PasswordInConfig,
    Paused,
    PodPending,
    PodsDisplaced,
    ProgressDeadlineExceeded,
    Progressing,
    QuorumLost,
    Ready,
    Reassigning,
    RecordsInBucket,
    RecordsLost,
    RecordsUnavailable,
    Recovering,
    ReferenceAbsent,
    Refused,
    RenewalNeedsConsent,
    Repaired,
    Repairing,
    RequestFailed,
    Resizing,
    RestartsExhausted,
    Restored,
    RestoringOffsets,
    Retrying,
    Returned,
    RollingOut,
    RolloutPaused,
    RouteNotAccepted,
    Scaling,
    SecretUnusable,
    SetByHand,
    SharedNode,
    SizeBelowVolumes,
    SourceInUse,
    SourcePending,
    Stalled,
    Standby,
    Starting,
    SwitchingOver,
    TaskFailed,
    TwoOperators,
    TwoPrimaries,
    UnderReplicated,
    UnknownClass,
    UnknownSettings,
    UpdatingListeners,
    VolumeClaimDeleted,
    WasReady,
    WithinLimit,
    WorkerFailed,
}

impl std::fmt::Display for Reason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::Reason;

    #[test]
    fn the_manual_explains_every_reason() {
        let page = include_str!("../../../docs/reference/conditions.md");
        for reason in Reason::ALL {
            assert!(page.contains(&format!("| `{reason}` |")), "the manual lacks the reason {reason}");
        }
    }
}
