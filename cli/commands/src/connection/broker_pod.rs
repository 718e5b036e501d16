//! The connection of a command that `kubectl exec` runs in the pod of a broker. Whoever can do that can read the
//! broker's key, so its use gives no further rights.

use super::{DEFAULT_PORT, Properties};
use anyhow::Context;
use klamm_plan::cluster::CONFIG_FOLDER;

/// The settings for the inter-broker listener, with the certificate of this broker.
pub fn certificate(broker: &str) -> anyhow::Result<Properties> {
    let pem = |suffix: &str| {
        let file = format!("{CONFIG_FOLDER}/broker-{broker}.{suffix}");
        std::fs::read_to_string(&file).context(file)
    };
    let settings = [
        ("security.protocol", "SSL".to_owned()),
        ("ssl.truststore.type", "PEM".to_owned()),
        ("ssl.truststore.location", format!("{CONFIG_FOLDER}/certs/ca.crt")),
        ("ssl.keystore.type", "PEM".to_owned()),
        ("ssl.keystore.key", pem("key")?),
        ("ssl.keystore.certificate.chain", pem("crt")?),
    ];
    Ok(settings.map(|(name, value)| (name.to_owned(), value)).into())
}

/// Returns `None` elsewhere, and if the default address serves the command.
pub(super) fn properties() -> anyhow::Result<Option<Properties>> {
    let Ok(broker) = std::env::var("KLAMM_BROKER_ID") else { return Ok(None) };
    let Ok(files) = std::fs::read_dir(CONFIG_FOLDER) else { return Ok(None) };

    // During a restart it has a file for each template. All have the same inter-broker listener.
    let is_own = |name: &str| {
        let rest = name.strip_prefix(&format!("broker-{broker}")).and_then(|rest| rest.strip_suffix(".yaml"));
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
    };
    let Some(file) = files.flatten().find(|file| file.file_name().to_str().is_some_and(is_own)) else {
        return Ok(None);
    };
    let settings: Properties = serde_saphyr::from_str(&std::fs::read_to_string(file.path())?)?;

    let Some(address) = inter_broker_address(&settings) else { return Ok(None) };
    let mut properties = certificate(&broker)?;
    properties.insert("bootstrap.servers".to_owned(), address.to_owned());
    Ok(Some(properties))
}

/// Returns `None` if an anonymous client may do everything at the default port.
fn inter_broker_address(settings: &Properties) -> Option<&str> {
    let list = |name: &str, separator: char| settings.get(name).map_or("", String::as_str).split(separator);

    let default = list("listeners", ',').find_map(|one| one.strip_suffix(&format!("://:{DEFAULT_PORT}")));
    let is_plain = |name: &str| {
        list("listener.security.protocol.map", ',').any(|one| one == format!("{name}:PLAINTEXT"))
    };
    let may_do_all = settings.get("authorizer.class.name").is_none_or(String::is_empty)
        || list("super.users", ';').any(|user| user == "User:ANONYMOUS");

    let address = list("advertised.listeners", ',').find_map(|one| one.strip_prefix("BROKERS://"));
    address.filter(|_| !(default.is_some_and(is_plain) && may_do_all))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_certificate_is_used_unless_the_default_port_is_open() {
        let address = |port: u16, protocol: &str, more: &str| {
            let yaml = format!(
                "listeners: 'A://:{port},BROKERS://:9091'\nadvertised.listeners: 'A://h:{port},BROKERS://h:9091'\n\
                 listener.security.protocol.map: 'A:{protocol},BROKERS:SSL'\n{more}"
            );
            inter_broker_address(&serde_saphyr::from_str(&yaml).unwrap()).map(str::to_owned)
        };
        let (own, acls) = (Some("h:9091".to_owned()), "authorizer.class.name: a\n");

        assert_eq!(address(9092, "PLAINTEXT", ""), None);
        assert_eq!(address(9092, "PLAINTEXT", &format!("{acls}super.users: 'User:a;User:ANONYMOUS'")), None);
        assert_eq!(address(9092, "PLAINTEXT", acls), own);
        assert_eq!(address(9092, "SASL_SSL", ""), own);
        assert_eq!(address(9093, "PLAINTEXT", ""), own);
    }
}
