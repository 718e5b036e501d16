//! TLS handshakes between nodes over real sockets. The certificates are like those of the operator.

use super::*;
use klamm_net::tls::{ClientNames, TlsConnector};
use klamm_world::{World, real};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, SanType, string::Ia5String};
use std::path::PathBuf;

/// A temporary folder that is deleted at the end of the test.
struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

struct Authority {
    pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    fn new() -> Self {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::new(Vec::<String>::new()).expect("no names");
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        let certificate = params.self_signed(&key).expect("a certificate");
        Self { pem: certificate.pem(), issuer: Issuer::new(params, key) }
    }
}

impl Folder {
    fn new(test: &str) -> Self {
        let path = std::env::temp_dir().join(format!("klamm-tls-{test}-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        std::fs::create_dir_all(&path).expect("a folder");
        Self(path)
    }

    /// Creates the certificate and the settings of a node. Names with a scheme become URIs, others DNS names.
    fn node(&self, node: &str, names: &[&str], authority: &Authority) -> Settings {
        let mut params = CertificateParams::new(Vec::<String>::new()).expect("no names");
        for name in names {
            let text = Ia5String::try_from(*name).expect("ASCII");
            let is_uri = name.contains("://");
            params.subject_alt_names.push(if is_uri { SanType::URI(text) } else { SanType::DnsName(text) });
        }
        let key = KeyPair::generate().expect("a key");
        let certificate = params.signed_by(&key, &authority.issuer).expect("a certificate");
        let file = |kind: &str, pem: &str| {
            let path = self.0.join(format!("{node}-{kind}.pem"));
            std::fs::write(&path, pem).expect("a file");
            path.display().to_string()
        };
        let pairs = [
            ("node.id".to_owned(), "1".to_owned()),
            ("klamm.tls.certificate.file".to_owned(), file("certificate", &certificate.pem())),
            ("klamm.tls.key.file".to_owned(), file("key", &key.serialize_pem())),
            ("klamm.tls.trust.file".to_owned(), file("trust", &authority.pem)),
        ];
        Settings::new(pairs).expect("good settings")
    }
}

/// Returns true if the node `from` can connect to the node `to`, whose host is `host`. Both run on the loopback address.
async fn can_connect(world: &World, from: &Settings, to: &Settings, host: &str) -> bool {
    let acceptor = acceptor(world.disk.as_ref(), to).expect("good files");
    let connector = connector(world.disk.as_ref(), from).expect("good files");
    shake_hands(world, &acceptor, &connector, host).await.is_some()
}

/// Returns the names of the client if both sides of a connection accept each other.
async fn shake_hands(
    world: &World,
    acceptor: &TlsAcceptor,
    connector: &TlsConnector,
    host: &str,
) -> Option<ClientNames> {
    let mut listener = world.network.listen(([127, 0, 0, 1], 0).into()).expect("a port");
    let port = listener.local_address().expect("it is bound").port();
    let accepting = async { acceptor.accept(listener.accept().await.expect("a connection")).await.ok() };
    let connecting = async {
        let connection = world.network.connect("127.0.0.1", port).await.expect("it listens");
        connector.connect(host, connection).await.is_ok()
    };
    let (accepted, connected) = tokio::join!(accepting, connecting);
    accepted.filter(|_| connected).map(|(_, names)| names)
}

#[tokio::test]
async fn nodes_connect_to_brokers_of_their_cluster_at_any_host() {
    let (world, folder) = (real::world(), Folder::new("members"));
    let (ours, other) = (Authority::new(), Authority::new());
    let me = folder.node("me", &["klamm://shop/orders/broker/0", "orders-0.shop"], &ours);
    for (node, authority, host, expected) in [
        ("klamm://shop/orders/broker/1", &ours, "127.0.0.1", true),
        ("klamm://shop/orders/broker/1", &ours, "orders-1.shop", true),
        ("klamm://shop/orders/operator", &ours, "127.0.0.1", false),
        ("klamm://shop/invoices/broker/1", &ours, "127.0.0.1", false),
        ("klamm://shop/orders/broker/1", &other, "127.0.0.1", false),
    ] {
        let to = folder.node("to", &[node], authority);
        assert_eq!(can_connect(&world, &me, &to, host).await, expected, "{node} at {host}");
    }
}

#[tokio::test]
async fn without_a_cluster_uri_the_host_name_must_match() {
    let (world, folder) = (real::world(), Folder::new("hosts"));
    let ours = Authority::new();
    let me = folder.node("me", &["one.example"], &ours);
    let to = folder.node("to", &["two.example"], &ours);
    assert!(can_connect(&world, &me, &to, "two.example").await);
    assert!(!can_connect(&world, &me, &to, "three.example").await);
}

#[tokio::test]
async fn hosts_are_checked_as_the_algorithm_says() {
    let (world, folder) = (real::world(), Folder::new("ssl"));
    let ours = Authority::new();
    let files = folder.node("me", &["one.example"], &ours);
    let file = |setting: &str| files.values().get(setting).expect("node() has set it").to_string();
    let read = |setting: &str| std::fs::read_to_string(file(setting)).expect("node() has written it");
    let key_store = folder.0.join("store.pem");
    std::fs::write(&key_store, read("klamm.tls.key.file") + &read("klamm.tls.certificate.file"))
        .expect("a file");
    for (algorithm, host, expected) in
        [("https", "one.example", true), ("HTTPS", "two.example", false), ("", "two.example", true)]
    {
        let settings = Settings::new([
            ("node.id", "1"),
            ("ssl.endpoint.identification.algorithm", algorithm),
            ("ssl.client.auth", "required"),
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.location", &key_store.display().to_string()),
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.location", &file("klamm.tls.trust.file")),
        ]);
        let ssl = SslSettings::of(settings.expect("they are valid").layers(), "BROKERS");
        let stores = Stores::read(world.disk.as_ref(), &ssl).expect("good files");
        let acceptor = TlsAcceptor::new(Arc::new(ssl_server_config(&ssl, &stores).expect("good files")));
        let connector = TlsConnector::new(Arc::new(ssl_client_config(&ssl, &stores).expect("good files")));
        let names = shake_hands(&world, &acceptor, &connector, host).await;
        let subject = names.and_then(|names| names.subject);
        let expected = expected.then_some("CN=rcgen self signed cert"); // rcgen's default
        assert_eq!(subject.as_deref(), expected, "{algorithm:?}, {host}");
    }
}
