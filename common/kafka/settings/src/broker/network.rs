//! Settings of the node's identity, its listeners and the limits of connections.

use super::super::{
    ConfigDef, Kind,
    ValidValues::{Any, From, Normal, OneOf},
    definition::{flag, int, list, long, text, unset},
};

const NO_THREAD_POOLS: &str = "Klamm has no thread pools to size: connections share all cores";
const KERNEL_SIZES: &str = "the kernel sizes the buffers of each connection";

pub(super) const NETWORK: &[ConfigDef] = &[
    unset(
        "advertised.listeners",
        Kind::List,
        Normal(normal_listeners, LISTENERS),
        "Addresses that clients use, as NAME://host:port. A listener without an entry is advertised with its own host, or with the machine's host name if it listens on all addresses.",
    ),
    int("background.threads", "10", From(1), "Number of threads for background work.")
        .no_effect(NO_THREAD_POOLS)
        .cluster_wide(),
    int("broker.id", "-1", Any, "Former name of node.id. If both are set, they must be equal."),
    unset(
        "broker.rack",
        Kind::String,
        Any,
        "Rack of the broker. The replicas of a partition are spread over racks.",
    ),
    long("connections.max.idle.ms", "600000", Any, "Time after which an idle connection is closed."),
    unset(
        "early.start.listeners",
        Kind::List,
        Any,
        "Listeners that open before the broker is ready. It may name only controller listeners, which always do.",
    ),
    unset(
        "inter.broker.listener.name",
        Kind::String,
        Normal(upper_case, "the name of a listener"),
        "Listener for connections between brokers. If not set, it is the listener PLAINTEXT, or else the first that is not in controller.listener.names.",
    ),
    text(
        "listener.security.protocol.map",
        "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
        Normal(normal_protocols, "comma-separated NAME:PROTOCOL pairs, PROTOCOL being PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"),
        "Security protocol of each listener: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.",
    ).cluster_wide(),
    list(
        "listeners",
        "PLAINTEXT://:9092",
        Normal(normal_listeners, LISTENERS),
        "Addresses on which the broker listens, as NAME://host:port. A host name is resolved when the broker starts. Without a host it listens on all IPv4 addresses. A dynamic value can add listeners to those of the file; as in Kafka, they are not advertised.",
    ).cluster_wide(),
    unset(
        "klamm.control.listener",
        Kind::String,
        Normal(normal_address, "host:port, such as 0.0.0.0:9644"),
        "Address of the gRPC service for klamm-operator, as host:port. Requires the klamm.tls settings. If set, a broker with an empty log directory waits until the operator formats it. If not set, the service is off.",
    ),
    long(
        "klamm.health.interval.ms",
        "5000",
        From(0),
        "Interval at which this node runs its probes and health checks. 0 switches them off, together with the history \
         of traffic and consumer groups.",
    ),
    unset(
        "klamm.http.listener",
        Kind::String,
        Normal(normal_address, "host:port, such as 0.0.0.0:9644"),
        "Address of the HTTP endpoints /livez, /readyz, /bucketz, /metrics and /version, as host:port. If not set, they are off.",
    ),
    flag(
        "klamm.http.produce.enable",
        "false",
        "Accepts records over HTTP on klamm.registry.listener, with the produce routes of Confluent's REST Proxy and \
         Strimzi's bridge. Callers have the credentials, ACLs and quotas of klamm.registry.security.listener.",
    ),
    long(
        "klamm.memory.budget.bytes",
        "0",
        From(0),
        "Memory for client requests in progress, in bytes; a third of it is for the checks of their records. 0 is a quarter of the memory that the process may use, at most 1 GiB.",
    ),
    flag(
        "klamm.metrics.kafka.names",
        "false",
        "Also exports metrics under the names of Strimzi's JMX exporter rules and of kafka_exporter, so that existing \
         dashboards and alerts keep working.",
    )
    .cluster_wide(),
    unset(
        "klamm.registry.allowed.hosts",
        Kind::String,
        Any,
        "Public host names that the schema registry answers to, separated by commas. This prevents DNS rebinding. \
         IP addresses and private names always work. If not set, all names do.",
    ),
    unset(
        "klamm.registry.listener",
        Kind::String,
        Normal(normal_address, "host:port, such as 0.0.0.0:8081"),
        "Address of the schema registry, as host:port. Set it on all brokers. If not set, the registry is off.",
    ),
    unset(
        "klamm.registry.security.listener",
        Kind::String,
        Any,
        "Name of the listener whose TLS and authentication the schema registry uses. If not set, it is \
         the first one for clients.",
    ),
    list(
        "klamm.replica.listener.names",
        "",
        Normal(upper_case, "a comma-separated list"),
        "Listeners that serve followers in addition to the inter-broker listener. A cluster without an authorizer needs the old and the new listener here while its inter-broker listener is changed.",
    ),
    unset(
        "klamm.tls.certificate.file",
        Kind::String,
        Any,
        "PEM file with the certificate chain of this node, for listeners with the protocol SSL.",
    ),
    unset(
        "klamm.tls.key.file",
        Kind::String,
        Any,
        "PEM file with the private key of klamm.tls.certificate.file.",
    ),
    unset(
        "klamm.tls.trust.file",
        Kind::String,
        Any,
        "PEM file with the certificate authorities of the other nodes and of the operator. If set, SSL listeners accept only clients with a certificate from one of them.",
    ),
    int(
        "max.connection.creation.rate",
        "2147483647",
        From(0),
        "Largest number of new connections per second. Further ones wait up to a second each. It does not apply to a listener that only brokers use.",
    )
    .cluster_wide(),
    int(
        "max.connections",
        "2147483647",
        From(0),
        "Largest number of client connections.",
    )
    .differs("it never exceeds half of the process's limit of open files")
    .cluster_wide(),
    int(
        "max.connections.per.ip",
        "2147483647",
        From(0),
        "Largest number of client connections from one IP address.",
    )
    .cluster_wide(),
    text(
        "max.connections.per.ip.overrides",
        "",
        Normal(normal_address_limits, "comma-separated HOST:NUMBER pairs, such as 192.0.2.1:200"),
        "Values of max.connections.per.ip for single addresses, as HOST:NUMBER. The broker resolves a host name once.",
    )
    .cluster_wide(),
    int(
        "max.incremental.fetch.session.cache.slots",
        "1000",
        From(0),
        "Largest number of cached fetch sessions (KIP-227).",
    ),
    int(
        "max.request.partition.size.limit",
        "2000",
        From(1),
        "Largest number of partitions in one DescribeTopicPartitions response.",
    ),
    list("metric.reporters", "", Any, "Java classes that report metrics.")
        .no_effect("metrics are served at /metrics of klamm.http.listener")
        .cluster_wide(),
    unset("node.id", Kind::Int, From(0), "Id of this node, unique in the cluster.").required(),
    int("num.io.threads", "8", From(1), "Number of threads that process requests.")
        .no_effect(NO_THREAD_POOLS)
        .cluster_wide(),
    int("num.network.threads", "3", From(1), "Number of threads that read and write sockets.")
        .no_effect(NO_THREAD_POOLS)
        .cluster_wide(),
    list(
        "process.roles",
        "broker,controller",
        OneOf(&["broker", "controller"]),
        "Roles of this node. A controller can become a voter of the metadata quorum.",
    ),
    long("queued.max.request.bytes", "-1", Any, "Largest size of all queued requests in bytes.")
        .no_effect("klamm.memory.budget.bytes limits them"),
    int("queued.max.requests", "500", From(1), "Largest number of queued requests.")
        .no_effect("klamm.memory.budget.bytes limits them"),
    int("request.timeout.ms", "30000", Any, "Time that the broker waits for the response of another node."),
    int(
        "socket.listen.backlog.size",
        "50",
        From(1),
        "Largest number of connections that wait to be accepted.",
    )
    .no_effect("it is always 1024"),
    int("socket.receive.buffer.bytes", "102400", Any, "Size of the kernel's receive buffer of a connection.")
        .no_effect(KERNEL_SIZES),
    int("socket.request.max.bytes", "104857600", From(1), "Largest size of a request in bytes."),
    int("socket.send.buffer.bytes", "102400", Any, "Size of the kernel's send buffer of a connection.")
        .no_effect(KERNEL_SIZES),
];

const LISTENERS: &str = "comma-separated NAME://host:port, each name once";

/// One element of `listeners` or `advertised.listeners`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListenerAddress<'a> {
    pub name: &'a str,
    /// Empty in `listeners` means all addresses.
    pub host: &'a str,
    pub port: u16,
}

/// Parses `listeners` or `advertised.listeners`. `None` if an element is not `NAME://host:port`.
#[must_use]
pub fn parse_listeners(value: &str) -> Option<Vec<ListenerAddress<'_>>> {
    super::super::elements(value).map(parse_listener).collect()
}

fn parse_listener(element: &str) -> Option<ListenerAddress<'_>> {
    let (name, address) = element.split_once("://")?;
    let (host, port) = address.rsplit_once(':')?;
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    let letters = |letter: char| letter.is_ascii_alphanumeric() || letter == '_' || letter == '-';
    (!name.is_empty() && name.chars().all(letters)).then_some(())?;
    Some(ListenerAddress { name, host, port: port.parse().ok()? })
}

/// Listener names are in upper case, as in Kafka.
pub(super) fn upper_case(value: &str) -> Option<String> {
    Some(value.to_uppercase())
}

fn normal_listeners(value: &str) -> Option<String> {
    let mut names = Vec::new();
    let mut normal = Vec::new();
    for ListenerAddress { name, host, port } in parse_listeners(value)? {
        let name = name.to_uppercase();
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        normal.push(format!("{name}://{host}:{port}"));
        names.push(name);
    }
    names.sort();
    let is_unique = names.windows(2).all(|pair| pair[0] != pair[1]);
    (is_unique && !names.is_empty()).then(|| normal.join(","))
}

fn normal_protocols(value: &str) -> Option<String> {
    let pair = |pair: &str| {
        let (name, protocol) = pair.split_once(':')?;
        let protocol = protocol.trim().to_uppercase();
        let is_known = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&protocol.as_str());
        is_known.then(|| format!("{}:{protocol}", name.trim().to_uppercase()))
    };
    let pairs: Option<Vec<_>> = super::super::elements(value).map(pair).collect();
    Some(pairs?.join(","))
}

fn normal_address(value: &str) -> Option<String> {
    let (host, port) = value.rsplit_once(':')?;
    (!host.is_empty() && port.parse::<u16>().is_ok()).then(|| value.to_owned())
}

/// Parses `max.connections.per.ip.overrides`: hosts and their numbers of connections. `None` if an element is not `HOST:NUMBER`.
#[must_use]
pub fn parse_address_limits(value: &str) -> Option<Vec<(&str, u64)>> {
    super::super::elements(value).map(parse_address_limit).collect()
}

fn parse_address_limit(element: &str) -> Option<(&str, u64)> {
    let (host, number) = element.rsplit_once(':')?;
    let is_valid = |letter: char| letter.is_ascii_alphanumeric() || "-%._:".contains(letter);
    let number = number.trim().parse::<i32>().ok().and_then(|number| u64::try_from(number).ok())?;
    (!host.is_empty() && host.chars().all(is_valid)).then_some((host, number))
}

fn normal_address_limits(value: &str) -> Option<String> {
    let pairs = parse_address_limits(value)?;
    Some(pairs.iter().map(|(host, number)| format!("{host}:{number}")).collect::<Vec<_>>().join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_listener_names_hosts_and_ports() {
        let check = |value, expected: Option<&[(&str, &str, u16)]>| {
            let parsed = parse_listeners(value);
            let parsed =
                parsed.as_ref().map(|all| all.iter().map(|l| (l.name, l.host, l.port)).collect::<Vec<_>>());
            assert_eq!(parsed.as_deref(), expected, "{value}");
        };
        check("PLAINTEXT://:9092", Some(&[("PLAINTEXT", "", 9092)]));
        check("A://h:1, B://[::1]:2", Some(&[("A", "h", 1), ("B", "::1", 2)]));
        check("A://h", None);
        check("h:1", None);
        check("A://h:70000", None);
    }

    #[test]
    fn parses_limits_of_addresses() {
        let check = |value, expected: Option<&[(&str, u64)]>| {
            assert_eq!(parse_address_limits(value).as_deref(), expected, "{value}");
        };
        check("", Some(&[]));
        check("host-name:100, 127.0.0.1:200", Some(&[("host-name", 100), ("127.0.0.1", 200)]));
        check("2001:db8::1:0", Some(&[("2001:db8::1", 0)]));
        check("127.0.0.1", None);
        check(":1", None);
        check("127.0.0.1:many", None);
        check("127.0.0.1:-1", None);
        check("http://h:1", None);
    }

    #[test]
    fn rejects_duplicate_listener_names() {
        let check = |value, expected: Option<&str>| assert_eq!(normal_listeners(value).as_deref(), expected);
        check("A://h:1,A://h:2", None);
        check("A://h:1,a://h:2", None);
        check("", None);
        check("A://h:1,b://h:1", Some("A://h:1,B://h:1"));
    }
}
