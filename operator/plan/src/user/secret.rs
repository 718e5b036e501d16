//! The content of a User's Secret: a service binding, Strimzi's keys, and `client.properties`.
//!
//! Spring Cloud Bindings reads `bootstrap-servers`. Quarkus also reads `securityProtocol`, `saslMechanism`, `user` and
//! `password`.

use crate::cluster::config::security_config::{PLAIN_MODULE, mechanism, protocol};
use klamm_operator_api::{AuthenticationType, ListenerStatus};
use std::collections::BTreeMap;

const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";

pub const PASSWORD: &str = "password";
pub const CERTIFICATE: &str = "user.crt";
pub const KEY: &str = "user.key";
/// Password of `user.p12`. That file is not text, so the controller adds it.
pub const KEY_STORE_PASSWORD: &str = "user.password";

pub type SecretData = BTreeMap<String, String>;

pub(super) enum Credentials {
    None,
    Password(String),
    Certificate { chain: String, key: String, password: String },
}

pub(super) fn data(
    username: &str,
    credentials: &Credentials,
    listener: Option<&ListenerStatus>,
) -> SecretData {
    let mut data = SecretData::new();
    let mut set = |keys: &[&str], value: &str| {
        data.extend(keys.iter().map(|key| ((*key).to_owned(), value.to_owned())))
    };
    set(&["type"], "kafka");
    set(&["provider"], "klamm");
    set(&["username", "user"], username);
    let authentication = listener.and_then(|listener| listener.authentication).unwrap_or_default();
    if let Some(listener) = listener {
        set(&["bootstrapServers", "bootstrap-servers"], &listener.bootstrap_servers);
        set(&["security.protocol", "securityProtocol"], protocol(listener.tls == Some(true), authentication));
        mechanism(authentication)
            .into_iter()
            .for_each(|mechanism| set(&["sasl.mechanism", "saslMechanism"], mechanism));
        listener.certificates.iter().for_each(|all| set(&["ca.crt", "ssl.truststore.crt"], &all.concat()));
    }
    match credentials {
        Credentials::None => {}
        Credentials::Password(password) => {
            set(&[PASSWORD], password);
            let module =
                if authentication == AuthenticationType::Plain { PLAIN_MODULE } else { SCRAM_MODULE };
            let [username, password] =
                [username, password].map(|text| text.replace('\\', r"\\").replace('"', "\\\""));
            set(
                &["sasl.jaas.config"],
                &format!("{module} required username=\"{username}\" password=\"{password}\";"),
            );
        }
        Credentials::Certificate { chain, key, password } => {
            set(&[KEY_STORE_PASSWORD], password);
            set(&[CERTIFICATE, "ssl.keystore.crt"], chain);
            set(&[KEY, "ssl.keystore.key"], key);
        }
    }
    data.insert("client.properties".to_owned(), client_properties(&data));
    data
}

/// The file contains the certificates, so that it works at any mount path.
fn client_properties(data: &SecretData) -> String {
    let settings = [
        ("bootstrapServers", "bootstrap.servers"),
        ("security.protocol", "security.protocol"),
        ("sasl.mechanism", "sasl.mechanism"),
        ("sasl.jaas.config", "sasl.jaas.config"),
        ("ca.crt", "ssl.truststore.type=PEM\nssl.truststore.certificates"),
        (CERTIFICATE, "ssl.keystore.type=PEM\nssl.keystore.certificate.chain"),
        (KEY, "ssl.keystore.key"),
    ];
    let line = |(key, setting)| Some(format!("{setting}={}\n", escape_property(data.get::<str>(key)?)));
    settings.into_iter().filter_map(line).collect()
}

/// Escapes a value for `java.util.Properties`, which reads ISO 8859-1.
pub(crate) fn escape_property(value: &str) -> String {
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(b'\\') => r"\\".to_owned(),
        Ok(b'\n') => r"\n".to_owned(),
        Ok(byte @ b' '..=b'~') => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    value.encode_utf16().map(escape).collect()
}
