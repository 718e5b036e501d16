//! TLS with the `ssl.*` settings of a client: from a `client.properties`, or from the options of a login module.

use crate::tls::{SslSettings, Stores, TlsError, ssl_client_config};
use klamm_client::TlsConnector;
use klamm_settings::{Layers, Values, broker_def, keys};
use klamm_types::Str;
use klamm_world::Disk;
use std::{collections::BTreeMap, sync::Arc};

pub fn connector(pairs: &BTreeMap<String, String>, disk: &dyn Disk) -> Result<TlsConnector, String> {
    Ok(TlsConnector::new(Arc::new(config(pairs, disk)?)))
}

pub fn config(pairs: &BTreeMap<String, String>, disk: &dyn Disk) -> Result<rustls::ClientConfig, String> {
    let mut file = Values::new();
    for (name, value) in pairs.iter().filter(|(name, _)| name.starts_with("ssl.")) {
        if let Ok(definition) = broker_def(name) {
            definition.check(value).map_err(|error| error.to_string())?;
            file.insert(Str::from(name.as_str()), Str::from(value.as_str()));
        }
    }
    let has_store = [keys::SSL_TRUSTSTORE_LOCATION.name, keys::SSL_TRUSTSTORE_CERTIFICATES.name]
        .iter()
        .any(|name| file.contains_key(*name));
    let none = Values::new();
    let ssl = SslSettings::of(Layers { broker: &none, all_brokers: &none, file: &file }, "CLIENT");
    let made = Stores::read(disk, &ssl).and_then(|mut stores| {
        if !has_store {
            stores.trusted = klamm_http::authorities::load();
        }
        ssl_client_config(&ssl, &stores)
    });
    made.map_err(|error| match error {
        TlsError::Listener { reason, .. } => reason,
        other => other.to_string(),
    })
}
