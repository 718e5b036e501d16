//! The listeners of a Kafka, with their Services and addresses.

use super::{
    field::{Field, Weight, compact, extend},
    logins,
    pools::Broker,
    resource::texts,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The port of the proxy in front of a route or an ingress.
const PROXY_PORT: i64 = 443;

pub struct Surroundings<'a> {
    pub cluster: &'a str,
    pub brokers: &'a [Broker],
    /// The annotations of each external bootstrap Service.
    pub bootstrap_annotations: Value,
    pub adopts: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Internal,
    NodePort,
    LoadBalancer,
    ClusterIp,
    TlsRoute,
    /// A route of OpenShift, or an ingress.
    Proxied,
}

const KINDS: [(&str, Kind); 7] = [
    ("cluster-ip", Kind::ClusterIp),
    ("ingress", Kind::Proxied),
    ("internal", Kind::Internal),
    ("loadbalancer", Kind::LoadBalancer),
    ("nodeport", Kind::NodePort),
    ("route", Kind::Proxied),
    ("tlsroute", Kind::TlsRoute),
];

impl Kind {
    fn name(self) -> Option<&'static str> {
        match self {
            Self::Internal => None,
            Self::NodePort => Some("nodeport"),
            Self::LoadBalancer => Some("loadbalancer"),
            Self::ClusterIp | Self::Proxied => Some("cluster-ip"),
            Self::TlsRoute => Some("sni"),
        }
    }

    fn has_hosts(self) -> bool {
        matches!(self, Self::TlsRoute | Self::Proxied)
    }
}

/// Adds the settings of the listeners to `config`.
pub fn translate(listeners: Field, surroundings: &Surroundings<'_>, config: &mut Value) -> Vec<Value> {
    // Without listeners a Cluster would get the default one, which is open to all.
    if listeners.peek().as_array().is_none_or(Vec::is_empty) {
        listeners.remark(Weight::Obstacle, "the Kafka needs a list of listeners");
    }
    listeners.items().into_iter().map(|one| listener(one, surroundings, config)).collect()
}

fn listener(mut field: Field, surroundings: &Surroundings<'_>, config: &mut Value) -> Value {
    let name = field.take("name").text().unwrap_or_default();
    let kind = field.take("type").choice(&KINDS).unwrap_or(Kind::Internal);
    // An adoption keeps Strimzi's TLSRoutes. Further ones would compete for their host names.
    let kind = if kind == Kind::TlsRoute && surroundings.adopts { Kind::Proxied } else { kind };
    let is_sni = kind == Kind::TlsRoute;
    if kind == Kind::Proxied {
        let text = match surroundings.adopts {
            true => "Strimzi's routes or ingresses stay, but a new broker gets only a Service: add its route",
            false => {
                "Klamm creates only the Services: lead your own routes or ingresses to them, or use the type sni"
            }
        };
        field.remark(Weight::Lost, text);
    }

    let prefix = format!("listener.name.{name}.");
    let mut options = field.take("configuration");
    for (option, setting) in
        [("maxConnections", "max.connections"), ("maxConnectionCreationRate", "max.connection.creation.rate")]
    {
        let text =
            format!("Klamm has this limit only for all listeners; move it to {setting} in spec.kafka.config");
        options.take(option).skip(Weight::Obstacle, &text);
    }

    let mut bootstrap = options.take("bootstrap");
    let bootstrap_host = if kind.has_hosts() { bootstrap.take("host").text() } else { None };
    let extra_name = bootstrap_host.clone().filter(|_| !is_sni);
    let tls = tls(
        field.take("tls"),
        options.take("brokerCertChainAndKey"),
        bootstrap.take("alternativeNames"),
        extra_name,
    );

    let mut of_brokers = BTreeMap::new();
    for mut one in options.take("brokers").items() {
        match one
            .take("broker")
            .number()
            .filter(|id| surroundings.brokers.iter().any(|broker| broker.id == *id))
        {
            Some(id) => drop(of_brokers.insert(id, one)),
            None => one.skip(Weight::Note, &format!("{} has no broker of this id", surroundings.cluster)),
        }
    }

    let mut advertised = advertised(kind, &mut options, &mut of_brokers, surroundings);
    advertised["bootstrapHost"] = json!(bootstrap_host.filter(|_| is_sni));

    if surroundings.adopts {
        let text = "Strimzi's Services and routes stay as they are";
        options.skip_all(&["createBootstrapService", "parentRefs"], Weight::Note, text);
    }

    compact(json!({
        "name": name,
        "type": kind.name(),
        "tls": tls,
        "advertised": compact(advertised),
        "gatewayRef": gateway(options.take("parentRefs")),
        "service": service(kind, &mut options, bootstrap, of_brokers, surroundings),
        "port": field.take("port").number(),
        "authentication": logins::of_listener(field.take("authentication"), &prefix, config),
        "networkPolicyPeers": compact(field.take("networkPolicyPeers").carry()),
    }))
}

fn tls(switch: Field, mut certificate: Field, names: Field, extra_name: Option<String>) -> Value {
    let is_enabled = switch.flag().unwrap_or_default();
    if !is_enabled || certificate.exists() {
        names.skip(Weight::Note, "the operator issues no certificate for this listener");

        for (key, own) in [("certificate", "tls.crt"), ("key", "tls.key")] {
            if certificate.take(key).text().is_some_and(|given| given != own) {
                certificate.remark(
                    Weight::Lost,
                    &format!("Klamm reads the {key} from the key {own}: add it to the Secret"),
                );
            }
        }
        let secret = compact(json!({ "name": certificate.take("secretName").text() }));
        return compact(json!({ "enabled": is_enabled.then_some(true), "certificateRef": secret }));
    }

    let names = names.items().into_iter().filter_map(Field::text).chain(extra_name);
    compact(json!({ "enabled": true, "alternativeNames": compact(names.collect()) }))
}

fn advertised(
    kind: Kind,
    options: &mut Field,
    of_brokers: &mut BTreeMap<i64, Field>,
    surroundings: &Surroundings<'_>,
) -> Value {
    let host_template = if kind.has_hosts() { options.take("hostTemplate").text() } else { None };
    let pattern = options.take("advertisedHostTemplate").text().or(host_template);
    let pattern = pattern.map(|text| text.replace("{nodeId}", "{id}").replace("{nodePodName}", "{pod}"));

    let ports: Option<BTreeMap<i64, i64>> = options.take("advertisedPortTemplate").convert(|template| {
        let template = template.as_str()?;
        surroundings.brokers.iter().map(|broker| Some((broker.id, evaluate(template, broker.id)?))).collect()
    });

    let mut brokers = Vec::new();
    for Broker { id, .. } in surroundings.brokers {
        let mut host = None;
        let mut port = None;
        if let Some(own) = of_brokers.get_mut(id) {
            let proxy = if kind.has_hosts() { own.take("host").text() } else { None };

            host = own.take("advertisedHost").text().or(proxy);
            port = own.take("advertisedPort").number();
        }

        let port = port.or(ports.as_ref().and_then(|ports| ports.get(id).copied()));
        if host.is_some() || port.is_some() {
            brokers.push(compact(json!({ "id": id, "host": host, "port": port })));
        }
    }

    let node_address = options.take("preferredNodePortAddressType");
    let has_hosts = pattern.is_some() || brokers.iter().any(|broker| broker["host"].is_string());
    if kind == Kind::NodePort && !has_hosts && !node_address.exists() {
        let text = "Strimzi prefers a node's external address, and Klamm its internal one; if your nodes have both, \
                    set advertised.nodeAddress";
        node_address.remark(Weight::Lost, text);
    }
    let node_address = match kind == Kind::NodePort && pattern.is_none() {
        true => node_address.text(),
        false => {
            node_address.skip(Weight::Note, "the listener advertises no address of a node");
            None
        }
    };
    let port = kind.has_hosts().then_some(PROXY_PORT);
    json!({ "host": pattern, "port": port, "nodeAddress": node_address, "brokers": compact(brokers.into()) })
}

/// Computes a template of a port, which is a sum of products such as `9000 + {nodeId} * 10`.
fn evaluate(template: &str, id: i64) -> Option<i64> {
    let text = template.replace("{nodeId}", &id.to_string()).replace(' ', "").replace('-', "+-");
    let product =
        |term: &str| term.split('*').try_fold(1, |all: i64, factor| all.checked_mul(factor.parse().ok()?));
    text.split('+').try_fold(0, |sum: i64, term| sum.checked_add(product(term)?))
}

/// Further Gateways are left over, and so are named.
fn gateway(references: Field) -> Value {
    let Some(mut first) = references.items().into_iter().next() else { return Value::Null };
    let _ = first.take("kind").choice(&[("Gateway", ())]);
    let _ = first.take("group").choice(&[("gateway.networking.k8s.io", ())]);

    compact(
        ["name", "namespace", "sectionName"].into_iter().map(|key| (key, first.take(key).carry())).collect(),
    )
}

fn service(
    kind: Kind,
    options: &mut Field,
    mut bootstrap: Field,
    mut of_brokers: BTreeMap<i64, Field>,
    surroundings: &Surroundings<'_>,
) -> Value {
    let lacking = [
        "createBootstrapService",
        "finalizers",
        "ipFamilies",
        "perBrokerLabelsTemplate",
        "publishNotReadyAddresses",
        "useServiceDnsDomain",
    ];
    options.skip_all(&lacking, Weight::Lost, "Klamm's Services have no such option");
    if kind == Kind::Internal {
        return Value::Null;
    }

    // The annotations of a proxied listener belong to its routes or ingresses.
    let per_broker = options.take("perBrokerAnnotationsTemplate");
    if kind.has_hosts() {
        // Klamm opens a Gateway by itself, so there their loss could admit more clients.
        let weight = if kind == Kind::TlsRoute { Weight::Obstacle } else { Weight::Lost };
        let text = "it belongs to the routes or ingresses, for which Klamm has no options";
        options.take("class").skip(Weight::Lost, text);
        per_broker.skip(weight, text);
        of_brokers
            .values_mut()
            .chain([&mut bootstrap])
            .for_each(|one| one.take("annotations").skip(weight, text));
        return options_of_services(kind, options, bootstrap, of_brokers, &Value::Null, surroundings);
    }
    options_of_services(kind, options, bootstrap, of_brokers, &texts(per_broker), surroundings)
}

fn options_of_services(
    kind: Kind,
    options: &mut Field,
    mut bootstrap: Field,
    mut of_brokers: BTreeMap<i64, Field>,
    per_broker: &Value,
    surroundings: &Surroundings<'_>,
) -> Value {
    let mut brokers = Vec::new();
    for Broker { id, pod, annotations } in surroundings.brokers {
        let mut annotations = annotations.clone();
        for (key, text) in per_broker.as_object().into_iter().flatten() {
            let text = text
                .as_str()
                .map(|text| text.replace("{nodeId}", &id.to_string()).replace("{nodePodName}", pod));
            annotations[key] = json!(text);
        }

        let mut own = match of_brokers.get_mut(id) {
            Some(field) => one_service(field, annotations),
            None => compact(json!({ "annotations": annotations })),
        };
        if !own.is_null() {
            own["id"] = json!(id);
            brokers.push(own);
        }
    }

    let mut service = json!({
        "bootstrap": one_service(&mut bootstrap, surroundings.bootstrap_annotations.clone()),
        "brokers": compact(brokers.into()),
        "externalTrafficPolicy": options.take("externalTrafficPolicy").text(),
        "ipFamilyPolicy": options.take("ipFamilyPolicy").text(),
    });
    if kind == Kind::LoadBalancer {
        service["loadBalancerClass"] = options.take("class").carry();
        service["loadBalancerSourceRanges"] = compact(options.take("loadBalancerSourceRanges").carry());
        service["allocateLoadBalancerNodePorts"] = options.take("allocateLoadBalancerNodePorts").carry();
    }
    compact(service)
}

fn one_service(field: &mut Field, mut annotations: Value) -> Value {
    const ADDRESSES: [&str; 3] = ["externalIPs", "loadBalancerIP", "nodePort"];
    field.take("labels").skip(Weight::Lost, "service.labels applies to all Services of a listener");
    extend(&mut annotations, &texts(field.take("annotations")));

    let mut service: Value = ADDRESSES.into_iter().map(|key| (key, field.take(key).carry())).collect();
    service["annotations"] = annotations;
    compact(service)
}
