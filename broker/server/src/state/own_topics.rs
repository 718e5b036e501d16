//! The topics that a broker creates in its own name.

use super::Broker;
use klamm_metadata::decide::NewTopic;
use klamm_protocol::{ErrorCode, Refused};
use klamm_world::BoxFuture;
use std::sync::Arc;

/// The broker creates a topic as a client does, through the handler of CreateTopics, so that the same checks and the
/// same forwarding apply. The handlers are the top layer, so the start of the broker passes this access down.
pub trait OwnTopics: Sync {
    /// Creates the topic of a coordinator or of the schema registry, and waits until this broker knows it.
    fn create_internal(
        &self,
        broker: Arc<Broker>,
        name: &'static str,
    ) -> BoxFuture<'static, Result<(), ErrorCode>>;

    /// Creates a topic, and waits until this broker knows it. A topic that exists is no error.
    fn create(&self, broker: Arc<Broker>, new: NewTopic) -> BoxFuture<'static, Result<(), Refused>>;

    /// Waits until this broker knows the registry's topic, if it exists. Returns false if that is uncertain.
    fn learn_schemas(&self, broker: Arc<Broker>) -> BoxFuture<'static, bool>;
}
