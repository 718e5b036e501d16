//! Checks of the settings of listeners against each other.

use super::{ConfigError, Settings, elements, parse_listeners};
use crate::keys;

/// The settings that these checks read.
pub(super) const LISTENER_SETTINGS: &[&str] = &[
    "advertised.listeners",
    "controller.listener.names",
    "inter.broker.listener.name",
    "klamm.registry.security.listener",
    "listener.security.protocol.map",
    "listeners",
    "process.roles",
    "security.inter.broker.protocol",
];

impl Settings {
    /// The contradictions between the settings of listeners.
    pub(super) fn listener_errors(&self) -> Vec<ConfigError> {
        let listeners = self.read(keys::LISTENERS);
        let names: Vec<&str> =
            parse_listeners(&listeners).unwrap_or_default().iter().map(|one| one.name).collect();
        let controllers = self.read(keys::CONTROLLER_LISTENER_NAMES);
        let texts = [
            self.advertised_error(&names),
            self.role_error(&names, &controllers),
            self.early_error(&controllers),
            self.internal_error(&names),
            self.protocol_error(&names, &controllers),
            self.registry_error(&names, &controllers),
        ];
        texts.into_iter().flatten().map(ConfigError::Together).collect()
    }

    fn advertised_error(&self, names: &[&str]) -> Option<String> {
        let advertised = self.read(keys::ADVERTISED_LISTENERS).unwrap_or_default();
        let advertised = parse_listeners(&advertised).unwrap_or_default();
        let unknown = advertised.iter().find(|one| !names.contains(&one.name))?;
        Some(format!(
            "advertised.listeners contains {}, which is not one of the listeners {}",
            unknown.name,
            names.join(", ")
        ))
    }

    /// Every broker, and no other node, has a listener for clients. Only a controller may have controller listeners (KIP-631).
    fn role_error(&self, names: &[&str], controllers: &str) -> Option<String> {
        let is_controllers = |name: &&&str| elements(controllers).any(|controller| controller == **name);
        let (internal, clients): (Vec<&str>, Vec<&str>) = names.iter().partition(is_controllers);
        if !self.is_broker() {
            let extra = clients.join(", ");
            return match (self.is_controller(), extra.as_str()) {
                (false, _) => Some("process.roles is empty: use broker, controller or both".to_owned()),
                (true, "") => None,
                (true, _) => Some(format!(
                    "listeners contains {extra}, which is not in controller.listener.names, but process.roles is controller"
                )),
            };
        }
        if clients.is_empty() {
            return Some("listeners contains only controller listeners: add one for clients".to_owned());
        }
        (!self.is_controller() && !internal.is_empty()).then(|| {
            format!(
                "listeners contains {}, which controller.listener.names reserves for controllers, but process.roles is broker",
                internal.join(", ")
            )
        })
    }

    fn registry_error(&self, names: &[&str], controllers: &str) -> Option<String> {
        let name =
            self.read(keys::KLAMM_REGISTRY_SECURITY_LISTENER).filter(|name| !name.trim().is_empty())?;
        let mut usable = names.iter().filter(|one| !elements(controllers).any(|other| other == **one));
        (!usable.any(|one| one.eq_ignore_ascii_case(name.trim()))).then(|| {
            format!(
                "klamm.registry.security.listener is {name}, but listeners has no such listener for clients"
            )
        })
    }

    fn early_error(&self, controllers: &str) -> Option<String> {
        let early = self.read(keys::EARLY_START_LISTENERS)?;
        let other =
            elements(&early).find(|name| !elements(controllers).any(|one| one.eq_ignore_ascii_case(name)))?;
        Some(format!(
            "early.start.listeners contains {other}, but only controller listeners open early: remove it"
        ))
    }

    /// Checks that the node has the listeners that other nodes use.
    fn internal_error(&self, names: &[&str]) -> Option<String> {
        let set = |setting: &'static str| Some((setting, self.values().get(setting)?));
        let controllers = set("controller.listener.names").filter(|_| self.is_controller());
        let brokers = set("inter.broker.listener.name");
        let protocol =
            set("security.inter.broker.protocol").filter(|(_, protocol)| **protocol != "PLAINTEXT");
        if brokers.is_some() && protocol.is_some() {
            return Some("inter.broker.listener.name and security.inter.broker.protocol exclude each other: remove one".to_owned());
        }
        // a controller's file often names the listener of the brokers
        let (brokers, protocol) = if self.is_broker() { (brokers, protocol) } else { (None, None) };
        [controllers, brokers, protocol].into_iter().flatten().find_map(|(setting, value)| {
            let unknown = elements(value).find(|name| !names.contains(name))?;
            Some(format!(
                "{setting} contains {unknown}, which is not one of the listeners {}",
                names.join(", ")
            ))
        })
    }

    /// Every listener needs a security protocol that Klamm supports. Without an explicit map, controller listeners are PLAINTEXT (KIP-631).
    fn protocol_error(&self, names: &[&str], controllers: &str) -> Option<String> {
        let map = self.read(keys::LISTENER_SECURITY_PROTOCOL_MAP);
        let is_map_set = self.values().contains_key("listener.security.protocol.map");
        names.iter().find_map(|name| {
            let mut pairs = elements(&map).filter_map(|pair| pair.split_once(':'));
            match pairs.find(|(one, _)| one == name) {
                Some(_) => None,
                None if !is_map_set && elements(controllers).any(|controller| controller == *name) => None,
                None => Some(format!(
                    "listener.security.protocol.map has no entry for the listener {name}: add {name}:PLAINTEXT or {name}:SSL"
                )),
            }
        })
    }
}
