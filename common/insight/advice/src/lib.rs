//! The judgement of `klamm doctor`, `klamm cluster` and the console. [`advise`] turns an observed [`State`] into its
//! [`Health`], and into findings, each with its evidence, its effect and the change to make. `klamm-observer` reads the
//! state from a cluster.
//!
//! A rule says only what its evidence shows. Without evidence it is skipped, and the advice names it.

mod catalogue;
mod connect;
mod finding;
mod health;
mod lasting;
mod recent;
mod report;
mod rules;
mod state;
mod text;
mod traffic;
mod trend;

pub use catalogue::{Alert, Cause, Component, OPERATOR_ALERTS, Rule};
pub use connect::{Losses, Misfits, Notice, Rejections};
pub use finding::{Advice, Area, FailingTopic, Finding, Outcome, Severity, Skipped, Subject};
pub use health::{Health, HealthCheck, Status, Verdict};
pub use klamm_evidence::{GroupReport, LagSample, MembershipChange, RecordLoss, Trend};
pub use lasting::LastingFaults;
pub use recent::Recent;
pub use report::{FailingCheck, HealthReport};
pub use rules::{INTERVAL_MIN, advise, monitor, rule_names, rules};
pub use state::{
    Activity, Broker, Condition, Connect, Connector, Disk, Group, Member, Partition, PartitionName, Place,
    Progress, Quorum, Seen, ShareProgress, State, Topic, TopicSettings, Transaction, Voter,
};
pub use traffic::{BrokerTraffic, Counters, Rate, Rates, Traffic, is_internal};
pub use trend::{CoordinatorFacts, ExitFacts, GroupHistories, GroupSize, GroupStatus, LAG_MIN, TopicFacts};

/// The `client.id` of `klamm bench`. It tries bad settings on purpose, so the rules ignore it.
pub const BENCH_CLIENT_ID: &str = "klamm-bench";

/// The beginning of each reason that names a missing permission.
pub const DENIED: &str = "the user lacks the permission";

/// The reason for a rule that needs more than Kafka's protocol shows.
pub const NO_EVIDENCE: &str = "Apache Kafka does not report the evidence";
