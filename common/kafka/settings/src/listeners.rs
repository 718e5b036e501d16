//! The protocols and roles of a broker's listeners.

use crate::{Settings, elements, keys, parse_listeners};
use klamm_types::{SecurityProtocol, Str};

/// The protocol and the listener that brokers use if no setting names another.
const PLAINTEXT: &str = "PLAINTEXT";

impl Settings {
    /// The security protocol of a listener, by `listener.security.protocol.map`.
    #[must_use]
    pub fn listener_protocol(&self, name: &str) -> SecurityProtocol {
        let map = self.read(keys::LISTENER_SECURITY_PROTOCOL_MAP);
        let found =
            elements(&map).filter_map(|pair| pair.split_once(':')).find(|(listener, _)| *listener == name);
        found.and_then(|(_, protocol)| SecurityProtocol::of_name(protocol)).unwrap_or_default()
    }

    /// The value of `inter.broker.listener.name`, or of `security.inter.broker.protocol` if it is not the default.
    #[must_use]
    pub fn named_inter_broker_listener(&self) -> Option<Str> {
        let protocol =
            || Some(self.read(keys::SECURITY_INTER_BROKER_PROTOCOL)).filter(|name| *name != PLAINTEXT);
        self.read(keys::INTER_BROKER_LISTENER_NAME).filter(|name| !name.is_empty()).or_else(protocol)
    }

    /// The listener for requests between brokers. If no setting names it, it is PLAINTEXT, as in Kafka, or the first
    /// that is not for controllers.
    #[must_use]
    pub fn inter_broker_listener(&self) -> Str {
        if let Some(name) = self.named_inter_broker_listener() {
            return name;
        }
        let controllers = self.read(keys::CONTROLLER_LISTENER_NAMES);
        let text = self.read(keys::LISTENERS);
        let all = parse_listeners(&text).unwrap_or_default();
        let mut names =
            all.iter().map(|one| one.name).filter(|name| elements(&controllers).all(|one| one != *name));
        let first = names.clone().next().unwrap_or(PLAINTEXT);
        Str::from(names.find(|name| *name == PLAINTEXT).unwrap_or(first))
    }
}
