//! The settings of one SASL mechanism, from a broker's configuration or from a `client.properties`.

use klamm_security::{Mechanism, jaas::LoginModule};
use klamm_settings::{FromSetting, Key, Layers, broker_def, keys};
use klamm_types::Str;
use std::{collections::BTreeMap, fmt::Display};

pub(super) const JAAS: &str = keys::SASL_JAAS_CONFIG.name;

/// The settings of one mechanism. Errors name the setting and contain no password.
#[derive(Clone, Copy)]
pub enum Options<'a> {
    Listener { layers: Layers<'a>, listener: &'a str, mechanism: Mechanism },
    Client(&'a BTreeMap<String, String>),
}

impl Options<'_> {
    /// The value of a setting or its default, unless it is empty.
    pub(super) fn get(self, name: &str) -> Option<Str> {
        let value = match self {
            Options::Listener { layers, listener, mechanism } => {
                layers.mechanism_value(listener, mechanism.name(), name)
            }
            Options::Client(pairs) => pairs
                .get(name)
                .map(|value| value.trim())
                .or_else(|| broker_def(name).ok()?.default)
                .map(Str::from),
        };
        value.filter(|value| !value.is_empty())
    }

    /// Returns false if the setting only has its default.
    pub(super) fn is_set(self, name: &str) -> bool {
        match self {
            Options::Listener { layers, listener, .. } => {
                let of_listener = format!("listener.name.{listener}.{name}").to_lowercase();
                let names = [name, of_listener.as_str(), &self.full_name(name)].map(Str::from);
                let all = [layers.broker, layers.all_brokers, layers.file];
                all.iter().any(|values| names.iter().any(|name| values.contains_key(name)))
            }
            Options::Client(pairs) => pairs.contains_key(name),
        }
    }

    pub(super) fn read<T: FromSetting>(self, key: Key<T>) -> T {
        key.or_default(self.get(key.name))
    }

    pub(super) fn login_module(self) -> Result<LoginModule, String> {
        let line = self.get(JAAS).ok_or_else(|| format!("{} is missing", self.full_name(JAAS)))?;
        LoginModule::parse(&line).map_err(|error| self.error(JAAS, error))
    }

    /// The login module, or one without options if none is set.
    pub(super) fn optional_login_module(self) -> Result<LoginModule, String> {
        self.get(JAAS).map_or_else(|| Ok(LoginModule::default()), |_| self.login_module())
    }

    pub(super) fn error(self, name: &str, reason: impl Display) -> String {
        format!("{}: {reason}", self.full_name(name))
    }

    pub(super) fn full_name(self, name: &str) -> String {
        match self {
            Options::Listener { listener, mechanism, .. } => {
                format!("listener.name.{listener}.{}.{name}", mechanism.name()).to_lowercase()
            }
            Options::Client(_) => name.to_owned(),
        }
    }
}

#[cfg(not(feature = "gssapi"))]
pub(super) const NO_GSSAPI: &str = "GSSAPI (Kerberos), the default mechanism, needs a build with the feature gssapi, such as the image klamm-broker-gssapi; \
    this build has PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER";

/// Parses the value of a setting that names a mechanism.
///
/// # Errors
/// The reason.
pub fn parse_mechanism(setting: &str, name: &str) -> Result<Mechanism, String> {
    match Mechanism::from_name(name) {
        #[cfg(not(feature = "gssapi"))]
        Some(Mechanism::Gssapi) => Err(format!("{setting}: {NO_GSSAPI}")),
        Some(mechanism) => Ok(mechanism),
        None => Err(format!(
            "{setting}: {name} is not PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI"
        )),
    }
}
