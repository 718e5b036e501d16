//! The settings `klamm.otlp.*`. Errors contain no values, which may be secret.

use anyhow::{Context, anyhow, ensure};
use klamm_auth::client_tls;
use klamm_client::TlsConnector;
use klamm_otlp::{Collector, KeyValue, Protocol, Signal, number_attribute, text_attribute};
use klamm_settings::{OtlpEndpoint, Settings, elements, otlp_headers};
use klamm_world::Disk;
use std::{collections::BTreeMap, sync::Arc};

/// The registered port of OTLP/gRPC.
const GRPC_PORT: u16 = 4317;

pub fn collector(settings: &Settings, disk: &dyn Disk) -> anyhow::Result<Option<Collector>> {
    let Some(url) = settings.get("klamm.otlp.endpoint") else { return Ok(None) };
    let OtlpEndpoint { tls, host, port, path } = OtlpEndpoint::parse(&url)
        .with_context(|| format!("klamm.otlp.endpoint: expected {}", OtlpEndpoint::FORMS))?;
    let is_grpc = settings.get("klamm.otlp.protocol").map_or(port == GRPC_PORT, |name| name == "grpc");
    let protocol = if is_grpc { Protocol::Grpc } else { Protocol::Http };
    let headers =
        otlp_headers(&settings.get("klamm.otlp.headers").unwrap_or_default()).map_err(anyhow::Error::msg)?;
    let trust = settings.get("klamm.otlp.trust.file");
    ensure!(tls || trust.is_none(), "klamm.otlp.trust.file needs https:// in klamm.otlp.endpoint");
    let tls = tls.then(|| connector(trust.as_deref(), protocol, disk)).transpose()?;
    Ok(Some(Collector { host: host.to_owned(), port, path: path.to_owned(), protocol, tls, headers }))
}

fn connector(trust: Option<&str>, protocol: Protocol, disk: &dyn Disk) -> anyhow::Result<TlsConnector> {
    let mut ssl = BTreeMap::new();
    if let Some(file) = trust {
        ssl.insert("ssl.truststore.type".to_owned(), "PEM".to_owned());
        ssl.insert("ssl.truststore.location".to_owned(), file.to_owned());
    }
    let mut config =
        client_tls::config(&ssl, disk).map_err(|reason| anyhow!("klamm.otlp.trust.file: {reason}"))?;
    config.alpn_protocols = vec![protocol.alpn().to_vec()];
    Ok(TlsConnector::new(Arc::new(config)))
}

pub fn has_signal(settings: &Settings, signal: Signal) -> bool {
    elements(&settings.get("klamm.otlp.signals").unwrap_or_default()).any(|name| name == signal.name())
}

pub fn resource(settings: &Settings, host: &str) -> Vec<KeyValue> {
    let id = settings.node_id();
    let mut attributes = vec![
        text_attribute("service.name", "klamm-broker"),
        text_attribute("service.version", env!("CARGO_PKG_VERSION")),
        text_attribute("service.instance.id", &format!("{host}/{id}")),
        text_attribute("host.name", host),
        number_attribute("klamm.node.id", id.0.into()),
    ];
    let own = settings.get("klamm.otlp.resource.attributes").unwrap_or_default();
    for (name, value) in elements(&own).filter_map(|pair| pair.split_once('=')) {
        attributes.retain(|other| other.key != name.trim());
        attributes.push(text_attribute(name.trim(), value.trim()));
    }
    attributes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn settings_select_the_protocol_or_are_refused() {
        let check = |url: &str, more: &[(&str, &str)], expected: &str| {
            let settings =
                Settings::new([&[("node.id", "1"), ("klamm.otlp.endpoint", url)], more].concat()).unwrap();
            let found = collector(&settings, klamm_world::real::world().disk.as_ref());
            let found = format!("{:?}", found.map(|collector| collector.map(|one| one.protocol)));
            assert!(found.contains(expected) && !found.contains("hidden"), "{found}");
        };
        check("", &[], "Ok(None)");
        check("localhost:4317", &[], "Some(Grpc)");
        check("localhost:4318", &[], "Some(Http)");
        check("localhost:4317", &[("klamm.otlp.protocol", "http/protobuf")], "Some(Http)");
        check("http://ann:hidden@localhost", &[], "klamm.otlp.endpoint: expected");
        check("localhost:1", &[("klamm.otlp.headers", "hidden")], "klamm.otlp.headers: expected");
        check("localhost:1", &[("klamm.otlp.trust.file", "absent.pem")], "needs https://");
        check("https://localhost", &[("klamm.otlp.trust.file", "absent.pem")], "absent.pem");
    }
}
