//! The settings of a client in Kafka's form (`client.properties`): how it connects and authenticates.

use crate::{
    client_tls::connector,
    msk_iam::MskIam,
    session::{Options, parse_login, parse_mechanism},
};
use klamm_client::{Login, TlsConnector};
use klamm_settings::parse_properties;
use klamm_types::SecurityProtocol;
use klamm_world::Disk;
use std::{collections::BTreeMap, sync::Arc};

/// The connection that a client needs.
#[derive(Clone, Default)]
pub struct ClientSettings {
    pub tls: Option<TlsConnector>,
    pub login: Option<Login>,
}

impl ClientSettings {
    /// Parses a file. Settings that do not concern the connection are ignored, as by Kafka's clients.
    ///
    /// # Errors
    /// The reason, without passwords.
    pub fn parse(content: &[u8], disk: &dyn Disk) -> Result<Self, String> {
        Self::of(&parse_properties(content)?, disk)
    }

    /// Like [`ClientSettings::parse`], for the settings of a file.
    ///
    /// # Errors
    /// The reason, without passwords.
    pub fn of(pairs: &BTreeMap<String, String>, disk: &dyn Disk) -> Result<Self, String> {
        let name = pairs.get("security.protocol").map_or("PLAINTEXT", String::as_str).trim().to_uppercase();
        let protocol = SecurityProtocol::of_name(&name).ok_or_else(|| {
            format!("security.protocol: {name} is not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
        })?;
        Ok(Self {
            tls: protocol.has_tls().then(|| connector(pairs, disk)).transpose()?,
            login: protocol.has_sasl().then(|| login(pairs)).transpose()?,
        })
    }
}

/// Lets the login of the settings `first` take its password from the settings that `read` returns at each login. `read`
/// may block. Settings that name other brokers are ignored, so a password never goes to a cluster that it is not for.
#[must_use]
pub fn follow_password(
    of_first: Login,
    first: &BTreeMap<String, String>,
    read: Box<dyn Fn() -> Option<BTreeMap<String, String>> + Send + Sync>,
) -> Login {
    const BROKERS: &str = "bootstrap.servers";
    let brokers = first.get(BROKERS).cloned();
    of_first.rotating(Arc::new(move || {
        login(&read().filter(|pairs| pairs.get(BROKERS) == brokers.as_ref())?).ok()
    }))
}

fn login(pairs: &BTreeMap<String, String>) -> Result<Login, String> {
    if let Some(iam) = MskIam::of(pairs) {
        return iam.map(Login::new);
    }

    let name = pairs.get("sasl.mechanism").map_or("GSSAPI", String::as_str).trim();
    let mechanism = parse_mechanism("sasl.mechanism", name)?;
    parse_login(mechanism, Options::Client(pairs))
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_security::{Mechanism, scram};
    use klamm_world::real;

    fn check(text: &str, expected: Result<(bool, Option<&str>), &str>) {
        let parsed = ClientSettings::parse(text.as_bytes(), real::world().disk.as_ref());
        let parsed = parsed.map(|one| (one.tls.is_some(), format!("{:?}", one.login)));
        let scram = |user| Login::password(Mechanism::Scram(scram::Mechanism::Sha256), user, "a b");
        let expected = expected.map(|(has_tls, user)| (has_tls, format!("{:?}", user.map(scram))));
        assert_eq!(parsed, expected.map_err(ToOwned::to_owned), "{text}");
    }

    #[tokio::test]
    async fn files_of_kafkas_clients_are_read() {
        let stores = concat!(env!("CARGO_MANIFEST_DIR"), "/../certificates/tests/stores");
        let scram = "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"ann\" password=\"a b\";";
        check("", Ok((false, None)));
        check("\u{feff}security.protocol=PLAINTEXT\r\nbatch.size=1\r\n", Ok((false, None)));
        let sasl = format!(
            "security.protocol = sasl_plaintext\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={scram}\n"
        );
        check(&sasl, Ok((false, Some("ann"))));
        let trust = format!(
            "ssl.truststore.location={stores}/keytool-trust.p12\nssl.truststore.password=store-password\n"
        );
        check(&format!("security.protocol=SSL\n{trust}"), Ok((true, None)));
        check(
            &sasl.replace("plaintext", "ssl").replacen('\n', &format!("\n{trust}"), 1),
            Ok((true, Some("ann"))),
        );
        check(
            "security.protocol=TLS\n",
            Err("security.protocol: TLS is not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"),
        );
        check(
            "security.protocol=SASL_SSL\nssl.truststore.location=/none\n",
            Err("ssl.truststore.location: /none: No such file or directory (os error 2)"),
        );
        check("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n", Err("sasl.jaas.config is missing"));
    }
}
