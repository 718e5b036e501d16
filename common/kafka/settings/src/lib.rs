//! Definitions of all settings: Kafka's names, defaults and validators, and Klamm's own settings.
//!
//! The broker's configuration file, DescribeConfigs and the operator use the same table. A value that requests a feature without
//! support in Klamm is rejected with the reason. A setting without effect in Klamm is accepted, and its documentation says why.
//!
//! Feature levels are the settings of a whole cluster: they select the formats that all its brokers can read.

mod broker;
mod check;
mod client_metrics;
mod definition;
mod effective;
mod features;
mod group;
mod group_settings;
pub mod kafka_file;
mod key;
pub mod migration;
#[rustfmt::skip]
#[path = "generated_keys.rs"]
pub mod keys;
mod listener_checks;
mod listeners;
pub mod mutants;
mod properties;
mod refusal;
mod release;
mod settings;
mod skipped;
mod throttled;
mod topic;
mod topic_settings;
mod value;

pub use broker::{
    ListenerAddress, OtlpEndpoint, definitions as broker_definitions, otlp_headers, parse_address_limits,
    parse_listeners,
};
pub use check::{ConfigError, ConfigErrors, broker_def, client_metrics_def, group_def, topic_def};
pub use definition::{ConfigDef, Kind, Scope, Support, Synonym, ValidValues};
pub use effective::{ConfigDescription, Layers, Source, SynonymValue, Values};
pub use features::{
    DURABILITY_VERSION, ELR_VERSION, Features, GROUP_VERSION, KRAFT_VERSION, METADATA_VERSION,
    METADATA_VERSION_3_7, METADATA_VERSION_4_0, METADATA_VERSION_4_3, METADATA_VERSION_4_4,
    METADATA_VERSION_NETWORK_ACLS, SHARE_VERSION, STREAMS_VERSION, SUPPORTED as SUPPORTED_FEATURES,
    SupportedFeature, TRANSACTION_VERSION,
};
pub use group::{GROUP, OffsetReset};
pub use group_settings::{GroupSettings, Timing, check_group_together};
pub use key::{FromSetting, Key};
pub use properties::{parse as parse_properties_text, parse_properties};
pub use release::{Release, UnsupportedFeature};
pub use settings::Settings;
pub use skipped::{SKIP_DAMAGED, skipped_offsets};
pub use throttled::ThrottledReplicas;
pub use topic::TOPIC;
pub use topic_settings::{
    MAX_IDLE, SchemaValidation, TRANSPORT, TimestampType, TopicSettings, check_topic, check_topic_together,
};
pub use value::{Value, elements};
