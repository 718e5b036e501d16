//! The objects of the console. Its pod complies with the restricted Pod Security Standard. Its only Secret is that of
//! its client for single sign-on.

use super::{
    COMPONENT, PORT, SECRET_VARIABLE, ValidatedConsole, name, selector, sso_settings, validated::is_usable,
};
use crate::{
    Kind, Resource,
    cluster::{
        CONFIG_FOLDER, ValidatedCluster, ValidatedListener,
        config::security_config::{mechanism, protocol},
        has_network_policies, merge, registry,
    },
    connect::{PoolNames, Settings, demand, properties},
    resources::metadata,
};
use klamm_operator_api::{AuthenticationType, ConnectStatus, ListenerStatus, WorkerKind};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// User id in the broker's image.
const USER: i64 = 65532;

/// Pod annotation with the client settings, which the pod mounts as a file. A new CA therefore replaces the pod.
const PROPERTIES_ANNOTATION: &str = "klamm.dev/client-properties";

/// The mount of the records of owners, by which pages say what a resource manages.
const RECORDS_FOLDER: &str = "/var/run/klamm/owners";

/// A pod must name each ConfigMap in advance. These have the owners of 10,000 topics.
const TOPIC_MAPS: usize = 20;

/// Returns the addresses of the pools of workers: those that the spec names, and those that run for a Connector.
pub(super) fn pool_urls(cluster: &ValidatedCluster, status: Option<&ConnectStatus>) -> Vec<String> {
    let mut urls = Vec::new();
    for kind in WorkerKind::ALL {
        let url = PoolNames { cluster: cluster.names.clone(), tenant: None }.url(kind);
        let is_named =
            cluster.accepted.spec.connect.as_ref().is_some_and(|spec| demand::is_named(spec, kind));
        let runs = status.is_some_and(|status| {
            status.url == url || status.native.as_ref().is_some_and(|native| native.url == url)
        });
        urls.extend((is_named || runs).then_some(url));
    }
    urls
}

/// Returns `None` until the status has the address and the certificates of the console's listener.
pub(super) fn all(
    cluster: &ValidatedCluster,
    console: &ValidatedConsole,
    listeners: &[ListenerStatus],
    pools: &[String],
) -> Option<Vec<Resource>> {
    let (name, selector) = (name(&cluster.names), selector(&cluster.names));
    let labels = cluster.names.labels().into_iter().chain(selector.clone()).collect();
    let object = |kind, spec: Value| {
        Resource::new(
            kind,
            name.clone(),
            json!({ "metadata": metadata(cluster, &name, &labels), "spec": spec }),
        )
    };
    let bootstrap = status_of(&console.listener, listeners)?.bootstrap_servers.as_str();
    let mut template = pod_template(cluster, console, bootstrap, pools);
    template["metadata"] = json!({
        "labels": labels,
        "annotations": { PROPERTIES_ANNOTATION: properties(&client_settings(cluster, console, listeners)) },
    });
    merge(&mut template, &console.template, cluster.assigned_ids);
    let port = json!({ "name": "http", "port": PORT, "protocol": "TCP", "appProtocol": "http" });
    // Logins are in memory, so there is one pod. With Recreate, an old pod never outlasts a stricter spec.
    let deployment = json!({
        "replicas": 1,
        "revisionHistoryLimit": 1,
        "strategy": { "type": "Recreate" },
        "selector": { "matchLabels": selector },
        "template": template,
    });
    let mut all = vec![
        object(Kind::NetworkPolicy, network_policy(cluster, console)),
        object(Kind::Service, json!({ "selector": selector, "ports": [port] })),
        object(Kind::Deployment, deployment),
    ];
    all.retain(|one| one.kind != Kind::NetworkPolicy || has_network_policies(&cluster.accepted.spec));
    Some(all)
}

fn status_of<'a>(listener: &ValidatedListener, all: &'a [ListenerStatus]) -> Option<&'a ListenerStatus> {
    let status = all.iter().find(|one| one.name == listener.name)?;
    // The user's own certificate may come without its authority.
    let lacks_authority =
        listener.tls && listener.certificate_secret.is_none() && status.certificates.is_none();
    (!status.bootstrap_servers.is_empty() && !lacks_authority).then_some(status)
}

/// The registry's listener, if the console can log in to it.
fn registry_listener(cluster: &ValidatedCluster) -> Option<&ValidatedListener> {
    let has_sso = cluster.console.as_ref().is_some_and(|console| console.oidc.is_some());
    registry::listener(&cluster.accepted.spec, &cluster.listeners).filter(|one| match has_sso {
        true => matches!(one.authentication, AuthenticationType::Oauth | AuthenticationType::None),
        false => is_usable(one),
    })
}

/// One trust store verifies the brokers and the registry.
fn client_settings(
    cluster: &ValidatedCluster,
    console: &ValidatedConsole,
    listeners: &[ListenerStatus],
) -> Settings {
    let ValidatedListener { tls, authentication, .. } = console.listener;
    let used = [&console.listener].into_iter().chain(registry_listener(cluster));
    let trusted: BTreeSet<&str> = used
        .filter_map(|one| status_of(one, listeners)?.certificates.as_ref())
        .flat_map(|certificates| certificates.iter().map(|one| one.trim_end()))
        .collect();
    let has_store = !trusted.is_empty();
    let trusted = Vec::from_iter(trusted).join("\n");
    let settings = [
        ("security.protocol", Some(protocol(tls, authentication))),
        ("sasl.mechanism", mechanism(authentication)),
        ("ssl.truststore.type", has_store.then_some("PEM")),
        ("ssl.truststore.certificates", has_store.then_some(&trusted)),
    ];
    let settings =
        settings.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())));
    settings.chain(sso_settings(&cluster.accepted.spec)).collect()
}

fn arguments(
    cluster: &ValidatedCluster,
    console: &ValidatedConsole,
    bootstrap: &str,
    pools: &[String],
) -> Vec<String> {
    let (names, spec) = (&cluster.names, &cluster.accepted.spec);
    let (service, domain) = (name(names), spec.cluster_domain.as_deref().unwrap_or("cluster.local"));
    let host = names.host(&service);
    let own = [format!("{service}.{}", names.namespace), format!("{host}.{domain}"), host, service];
    let registry = registry_listener(cluster).and_then(|_| registry::status(cluster));
    let always = [
        format!("--bootstrap={bootstrap}"),
        format!("--command-config={CONFIG_FOLDER}/client.properties"),
        format!("--listen=0.0.0.0:{PORT}"),
        format!("--allow-host={}", [&own[..], &console.hosts].concat().join(",")),
        format!("--name={}", names.cluster),
    ];
    let of_host = console.hosts.first().map(|host| format!("https://{host}"));
    let public_url = console.oidc.as_ref().and_then(|oidc| oidc.public_url.clone().or(of_host));
    let optional = [
        public_url.map(|url| format!("--public-url={url}")),
        registry.map(|registry| format!("--registry={}", registry.url)),
        pools.first().map(|url| format!("--connect={url}")),
        pools.get(1).map(|url| format!("--connect={url}")),
        console.base_path.as_ref().map(|path| format!("--base-path={path}")),
        console.is_read_only.then(|| "--read-only".to_owned()),
    ];
    always.into_iter().chain(optional.into_iter().flatten()).collect()
}

/// Returns the names of the folders with the records of owners, and their ConfigMaps. A map exists from its first
/// record on. If two have a topic, the later one is valid, for the operator as for the kubelet.
fn records(cluster: &ValidatedCluster) -> [(&'static str, Vec<String>); 3] {
    let first = cluster.names.topic_owners(&cluster.uid);
    let further = (1..TOPIC_MAPS).map(|number| format!("{first}-{number}"));
    [
        ("topics", [first.clone()].into_iter().chain(further).collect()),
        ("users", vec![cluster.names.user_owners(&cluster.uid)]),
        ("schemas", vec![cluster.names.schema_owners(&cluster.uid)]),
    ]
}

fn pod_template(
    cluster: &ValidatedCluster,
    console: &ValidatedConsole,
    bootstrap: &str,
    pools: &[String],
) -> Value {
    let mut variables = vec![json!({ "name": "KLAMM_CONSOLE_OPERATOR_RECORDS", "value": RECORDS_FOLDER })];
    if let Some(secret) = console.oidc.as_ref().and_then(|oidc| oidc.client_secret_ref.as_ref()) {
        variables.push(json!({ "name": SECRET_VARIABLE, "valueFrom": { "secretKeyRef": secret } }));
    }

    let field = format!("metadata.annotations['{PROPERTIES_ANNOTATION}']");
    let file = json!({ "path": "client.properties", "fieldRef": { "fieldPath": field } });
    let mut volumes = vec![json!({ "name": "config", "downwardAPI": { "items": [file] } })];
    let mut mounts = vec![json!({ "name": "config", "mountPath": CONFIG_FOLDER, "readOnly": true })];
    for (folder, maps) in records(cluster) {
        let name = format!("owners-of-{folder}");
        let sources = maps.iter().map(|map| json!({ "configMap": { "name": map, "optional": true } }));
        volumes.push(json!({ "name": name, "projected": { "sources": Vec::from_iter(sources) } }));
        mounts.push(
            json!({ "name": name, "mountPath": format!("{RECORDS_FOLDER}/{folder}"), "readOnly": true }),
        );
    }

    let probe = |period: i32, failures: i32| {
        let request = json!({ "path": "/healthz", "port": "http" });
        json!({ "httpGet": request, "periodSeconds": period, "timeoutSeconds": 5, "failureThreshold": failures })
    };
    let container = json!({
        "name": COMPONENT,
        "image": cluster.image,
        "command": ["klamm", "console"],
        "args": arguments(cluster, console, bootstrap, pools),
        "env": variables,
        "ports": [{ "name": "http", "containerPort": PORT, "protocol": "TCP" }],
        "livenessProbe": probe(10, 6),
        "readinessProbe": probe(2, 3),
        "resources": console.resources,
        "securityContext": {
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "capabilities": { "drop": ["ALL"] },
        },
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": mounts,
    });
    json!({ "spec": {
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "securityContext": {
            "runAsNonRoot": true,
            "runAsUser": USER,
            "runAsGroup": USER,
            "seccompProfile": { "type": "RuntimeDefault" },
        },
        "containers": [container],
        "volumes": volumes,
    } })
}

/// The console leads to Connect's REST API, which other pods cannot reach, and it may have no login. So only its
/// namespace reaches it, unless the user publishes it. `kubectl port-forward` is not subject to policies.
fn network_policy(cluster: &ValidatedCluster, console: &ValidatedConsole) -> Value {
    let mut rule = json!({ "ports": [{ "port": PORT, "protocol": "TCP" }] });
    if let Some(peers) =
        cluster.accepted.spec.network_policy.as_ref().and_then(|one| one.console_peers.as_ref())
    {
        rule["from"] = json!(peers);
    } else if console.hosts.is_empty() {
        rule["from"] = json!([{ "podSelector": {} }]);
    }
    json!({
        "podSelector": { "matchLabels": selector(&cluster.names) },
        "policyTypes": ["Ingress"],
        "ingress": [rule],
    })
}
