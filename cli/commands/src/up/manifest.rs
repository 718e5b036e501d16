//! The resources that `klamm up` takes: one Cluster, its Topics, Schemas, Connectors and ConsumerGroups, and Secrets.

use super::contents::{Contents, Origins};
use crate::{input, resources};
use anyhow::{Context, anyhow, bail, ensure};
use k8s_openapi::api::core::v1::Secret;
use klamm_operator_api::{
    AuthenticationType, Authorization, Cluster, ClusterSpec, Connector, ConsumerGroup, Pool, Schema, Topic,
};
use klamm_plan::{
    cluster::{has_authorization, has_tls},
    connect::as_text,
    tenancy::Tenancy,
};
use klamm_types::decode_text;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

const QUICKSTART: &str = include_str!("../../../../manifests/examples/quickstart.yaml");

pub struct Manifest {
    /// The canonical paths of the files and directories that this call names. Standard input and pipes have none.
    paths: Vec<String>,
    origins: Origins,
    /// The text of the files. `None` for the quickstart.
    pub text: Option<String>,
    /// The same for the file from which `cluster` is.
    pub cluster_text: Option<String>,
    /// False if the file only names its Cluster.
    pub has_cluster: bool,
    pub cluster: Cluster,
    pub topics: Vec<Topic>,
    pub schemas: Vec<Schema>,
    pub connectors: Vec<Connector>,
    pub groups: Vec<ConsumerGroup>,
    pub secrets: Vec<Secret>,
    /// The Cluster asks for TLS, passwords or permissions. Its spec no longer has these fields.
    pub is_secure: bool,
    /// The parts of the file that have another effect than on Kubernetes.
    pub notes: BTreeSet<String>,
}

impl Manifest {
    /// The Cluster that starts without a file.
    pub fn quickstart() -> anyhow::Result<Self> {
        Ok(Self { text: None, cluster_text: None, ..Self::parse(QUICKSTART)? })
    }

    /// Reads files, and those in directories, as one manifest. `-` is standard input.
    pub fn read(paths: &[PathBuf]) -> anyhow::Result<Self> {
        let mut contents = Contents::default();
        let mut seen = BTreeSet::new();
        for path in paths {
            let unreadable = |file: &Path| format!("cannot read {} (--file)", name_of(file));
            let files = resources::files(path).with_context(|| unreadable(path))?;
            ensure!(!files.is_empty(), "{} has no .yaml, .yml or .json file (--file)", path.display());

            for file in files {
                let origin = canonical(&file);
                if origin.clone().is_some_and(|origin| !seen.insert(origin)) {
                    continue;
                }
                let bytes = input::read(&file).with_context(|| unreadable(&file))?;
                let text = decode_text(&bytes).with_context(|| name_of(&file))?;
                contents.add(&text, origin.as_deref()).with_context(|| name_of(&file))?;
            }
        }

        let names: Vec<String> = paths.iter().map(|path| name_of(path)).collect();
        let manifest = Self::new(contents).context(names.join(", "))?;
        Ok(Self { paths: paths.iter().filter_map(|path| canonical(path)).collect(), ..manifest })
    }

    /// The name of the new files in messages.
    pub fn title(&self) -> String {
        match (self.paths.as_slice(), &self.text) {
            ([], Some(_)) => "the file from standard input".to_owned(),
            ([], None) => "the quickstart".to_owned(),
            (paths, _) => paths.join(", "),
        }
    }

    /// Returns the canonical path of the file with this resource.
    pub fn origin(&self, kind: &str, name: Option<&String>) -> Option<String> {
        self.origins.get(&(kind.to_owned(), name?.clone())).cloned()
    }

    /// Returns true if this call names the file at this canonical path or its directory, which may have lost it.
    pub fn covers(&self, file: &str) -> bool {
        let is_named = |path: &String| path == file || Path::new(file).parent() == Some(Path::new(path));
        self.paths.iter().any(is_named) || self.origins.values().any(|origin| origin == file)
    }

    /// The name of the Cluster.
    pub fn name(&self) -> &str {
        self.cluster.metadata.name.as_deref().unwrap_or_default()
    }

    pub fn with_cluster_of(mut self, other: Self) -> Self {
        self.notes.remove(&default_cluster_note(self.name()));
        Self { cluster: other.cluster, cluster_text: other.cluster_text, is_secure: other.is_secure, ..self }
    }

    /// The number of brokers in the Cluster. It is 0 if the pools are invalid, which the validation explains.
    pub fn broker_count(&self) -> usize {
        let spec = ClusterSpec { pools: self.cluster.spec.pools.clone(), ..ClusterSpec::default() };
        super::validate_cluster(&Cluster::new(self.name(), spec))
            .map_or(0, |cluster| cluster.brokers().count())
    }

    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let mut contents = Contents::default();
        contents.add(text, None)?;
        Self::new(contents)
    }

    fn new(contents: Contents) -> anyhow::Result<Self> {
        let named = contents.named_cluster().cloned();
        let Contents {
            text, origins, cluster, topics, schemas, connectors, groups, secrets, mut notes, ..
        } = contents;

        let has_cluster = cluster.is_some();
        let mut cluster = match (cluster, named) {
            (Some(cluster), _) => cluster,
            (None, Some(name)) => {
                notes.insert(default_cluster_note(&name));
                Cluster::new(&name, ClusterSpec::default())
            }
            (None, None) if secrets.is_empty() => bail!("the file has neither a Cluster nor a Topic"),
            (None, None) => bail!("a Secret names no Cluster; add the file of its Connector with another -f"),
        };
        if secrets.iter().any(|secret| !is_read(secret, &connectors, &topics)) {
            let note = "resources of the kind Secret serve only Connectors and catalogs here";
            notes.insert(note.to_owned());
        }
        let has_tables = topics.iter().any(|topic| topic.spec.table.is_some());
        check_connectors(&cluster, has_tables, &connectors, &mut notes)?;
        note_storage(&cluster, &mut notes);
        notes.extend(fields_for_kubernetes(&cluster.spec));
        let is_secure = take_security(&mut cluster);
        if is_secure {
            notes.insert(
                "the Cluster has TLS, authentication or ACLs: all listeners get those of --secure".to_owned(),
            );
        }
        let own = cluster.metadata.name.as_deref().unwrap_or_default();
        if let Some(other) = topics.iter().find(|topic| topic.spec.cluster_ref.name != own) {
            let (name, of) = (klamm_plan::topic::kafka_name(other), &other.spec.cluster_ref.name);
            bail!("Topic {name}: spec.clusterRef.name is {of}, but the Cluster is {own}");
        }
        if has_cluster {
            topics.iter().try_for_each(|topic| check_tenant(&cluster, topic))?;
        }
        let text = Some(text);
        Ok(Self {
            paths: Vec::new(),
            origins,
            cluster_text: text.clone(),
            text,
            has_cluster,
            cluster,
            topics,
            schemas,
            connectors,
            groups,
            secrets,
            is_secure,
            notes,
        })
    }

    /// Adds a note for each Topic that asks for more replicas than there are `brokers`.
    pub fn note_missing_replicas(&mut self, brokers: usize) {
        for topic in &self.topics {
            if let Some(wanted) = topic.spec.replicas.filter(|wanted| *wanted as usize > brokers) {
                let name = klamm_plan::topic::kafka_name(topic);
                self.notes.insert(format!(
                    "topic {name} asks for {wanted} replicas and gets {brokers}, one on each broker"
                ));
            }
        }
    }

    /// Changes the number of brokers of the only pool.
    pub fn set_broker_count(&mut self, count: u8) -> anyhow::Result<()> {
        let default = || vec![Pool { name: "brokers".to_owned(), ..Pool::default() }];
        match self.cluster.spec.pools.get_or_insert_with(default).as_mut_slice() {
            [pool] => pool.replicas = Some(count.into()),
            pools => bail!("--brokers works with one pool of brokers, and the Cluster has {}", pools.len()),
        }
        Ok(())
    }
}

fn name_of(path: &Path) -> String {
    if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() }
}

fn canonical(path: &Path) -> Option<String> {
    let found = klamm_world::real::platform::canonical(path).ok();
    let found = found.filter(|found| path != Path::new("-") && (found.is_file() || found.is_dir()));
    found.map(|found| found.display().to_string())
}

fn is_read(secret: &Secret, connectors: &[Connector], topics: &[Topic]) -> bool {
    let settings = connectors.iter().flat_map(|connector| connector.spec.secret_config.iter().flatten());
    let catalogs =
        topics.iter().filter_map(|topic| topic.spec.table.as_ref()?.catalog.as_ref()?.secret_ref.as_ref());

    let mut names = settings.map(|one| &one.secret_key_ref.name).chain(catalogs.map(|one| &one.name));
    names.any(|name| Some(name) == secret.metadata.name.as_ref())
}

fn note_storage(cluster: &Cluster, notes: &mut BTreeSet<String>) {
    let mut storages = cluster.spec.pools.iter().flatten().filter_map(|pool| pool.storage.as_ref());
    if storages.any(|one| one.volumes.is_some() || one.ephemeral == Some(true) || one.annotations.is_some()) {
        let note = "volumes, ephemeral and annotations of spec.pools[].storage have no effect here; each broker has \
                    one directory, which stays";
        notes.insert(note.to_owned());
    }
}

fn default_cluster_note(name: &str) -> String {
    format!("the file has no Cluster, so {name} starts with the default settings")
}

fn check_connectors(
    cluster: &Cluster,
    has_tables: bool,
    connectors: &[Connector],
    notes: &mut BTreeSet<String>,
) -> anyhow::Result<()> {
    let own = cluster.metadata.name.as_deref().unwrap_or_default();
    let mut names = BTreeSet::new();
    for connector in connectors {
        let (name, of) =
            (connector.metadata.name.as_deref().unwrap_or_default(), &connector.spec.cluster_ref.name);
        if of != own {
            bail!("Connector {name}: spec.clusterRef.name is {of}, but the Cluster is {own}");
        }
        ensure!(names.insert(name), "the file has two Connectors named {name}");
        as_text(&format!("Connector {name}: spec.config"), connector.spec.config.as_ref())
            .map_err(|refusal| anyhow!(refusal.message))?;
        if connector.spec.worker_resources.is_some() {
            notes.insert("spec.workerResources has no effect here".to_owned());
        }
    }
    let note = match &cluster.spec.connect {
        Some(_) if connectors.is_empty() && !has_tables => {
            "without a Connector, only spec.connect.config applies, to the worker for the console"
        }
        Some(pool) if pool.image.is_some() || pool.plugins.is_some() || pool.volumes.is_some() => {
            "the image, plug-ins and volumes of spec.connect need Kubernetes; CLASSPATH adds jars to the local worker"
        }
        _ => return Ok(()),
    };
    notes.insert(note.to_owned());
    Ok(())
}

/// A Topic that the operator would not admit is refused here too.
fn check_tenant(cluster: &Cluster, topic: &Topic) -> anyhow::Result<()> {
    let name = klamm_plan::topic::kafka_name(topic);

    if let (Some(own), Some(wanted)) = (&cluster.metadata.namespace, &topic.spec.cluster_ref.namespace)
        && own != wanted
    {
        bail!("Topic {name}: spec.clusterRef.namespace is {wanted}, but the Cluster is in {own}");
    }
    Tenancy::new(&cluster.spec).admit_topic(topic).with_context(|| format!("Topic {name}"))
}

/// Returns a note for each field about pods and their certificates.
fn fields_for_kubernetes(spec: &ClusterSpec) -> impl Iterator<Item = String> {
    let listeners = || spec.listeners.iter().flatten();
    let has_peers = listeners().any(|one| one.network_policy_peers.is_some());
    let has_names =
        listeners().any(|one| one.tls.as_ref().is_some_and(|tls| tls.alternative_names.is_some()));
    let notes = [
        (
            spec.log_level.is_some(),
            "spec.logLevel has no effect here; the variable KLAMM_LOG takes its place",
        ),
        (
            spec.connect.as_ref().is_some_and(|connect| connect.oauth.is_some()),
            "spec.connect.oauth has no effect here; the worker logs in as admin",
        ),
        (
            spec.console
                .as_ref()
                .and_then(|console| console.oidc.as_ref()?.client_secret_ref.as_ref())
                .is_some(),
            "clientSecretRef of the console has no effect here; the variable KLAMM_OIDC_CLIENT_SECRET takes its place",
        ),
        (spec.mtls_principal.is_some(), "spec.mtlsPrincipal has no effect here"),
        (spec.network_policy.is_some() || has_peers, "NetworkPolicies and their peers have no effect here"),
        (has_names, "tls.alternativeNames has no effect here"),
    ];

    notes.into_iter().filter(|(applies, _)| *applies).map(|(_, note)| note.to_owned())
}

/// Removes the fields that `--secure` fulfils, and returns true if there were any. OAuth stays for
/// [`super::oauth`]. Others stay, and are refused.
fn take_security(cluster: &mut Cluster) -> bool {
    use AuthenticationType::{Mtls, Oauth, Plain, ScramSha256, ScramSha512};
    let spec = &mut cluster.spec;
    // The authorizer comes from `--secure`, so the logins and tenants that stay must not imply another.
    let mut is_secure =
        has_authorization(spec) && spec.authorization.as_ref().is_none_or(|one| one.super_users.is_none());
    if is_secure {
        spec.authorization = Some(Authorization { enabled: Some(false), super_users: None });
    }

    for listener in spec.listeners.iter_mut().flatten() {
        is_secure |= listener.authentication.as_ref().is_some_and(|one| one.kind == Oauth);
        // These need their TLS to be valid, and are then refused for their own reason.
        let is_local = listener.gateway_ref.is_none()
            && listener.authentication.as_ref().is_none_or(|one| one.kind != Mtls);
        let is_encrypted = has_tls(listener);
        is_secure |=
            listener.tls.take_if(|tls| is_local && is_encrypted && tls.certificate_ref.is_none()).is_some();

        let login = listener.authentication.as_mut();
        if let Some(login) = login.filter(|one| matches!(one.kind, Plain | ScramSha256 | ScramSha512)) {
            login.kind = AuthenticationType::None;
            is_secure = true;
        }
    }
    is_secure
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: &str) {
        let outcome = match Manifest::parse(text) {
            Ok(manifest) => format!("{} topics", manifest.topics.len()),
            Err(error) => format!("{error:#}"),
        };
        assert!(outcome.contains(expected), "{outcome}");
    }

    const CLUSTER: &str = "apiVersion: klamm.dev/v1alpha1\nkind: Cluster\nmetadata: {name: a}\nspec: {}\n";

    #[test]
    fn manifest_is_one_cluster_and_its_topics() {
        let topic = |of: &str| {
            format!(
                "---\napiVersion: klamm.dev/v1alpha1\nkind: Topic\nmetadata: {{name: t}}\nspec: {{clusterRef: {{name: {of}}}}}\n"
            )
        };
        check(CLUSTER, "0 topics");
        check(&CLUSTER.replace('\n', "\r\n"), "0 topics");
        check(&format!("{CLUSTER}{}", topic("a")), "1 topics");
        check(
            &format!("{CLUSTER}{}", topic("b")),
            "Topic t: spec.clusterRef.name is b, but the Cluster is a",
        );
        check(&format!("{CLUSTER}---\n{CLUSTER}"), "a second Cluster");
        check(&topic("a"), "1 topics");
        check(&format!("{}{}", topic("a"), topic("b")), "is b, but the Cluster is a");
        let tenant = topic("a, namespace: kafka").replace("{name: t}", "{name: t, namespace: shop}");
        check(
            &format!("{CLUSTER}{tenant}"),
            "Topic t: spec.tenants of the Cluster does not name the namespace shop",
        );
        let secret = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: s}\n";
        check(secret, "a Secret names no Cluster");
        check(&format!("{CLUSTER}{secret}data: {{a: no base64}}"), "Secret s: data must be Base64");
        check(&format!("{CLUSTER}{secret}stringData: {{a: \"tea}}"), "this is not valid YAML");
        check("kind: Pod", "the file has neither a Cluster nor a Topic");
        check(&topic("a").replace("klamm.dev", "klam.dev"), "Topic t of klam.dev/v1alpha1: `klamm up` takes");
        check(&topic("a").replace("Topic", "Topik"), "Topik t of klamm.dev/v1alpha1: `klamm up` takes");
        check(&format!("{CLUSTER}{}", topic("a").repeat(1100)), "1100 topics");
    }

    #[test]
    fn errors_name_the_field_or_its_line() {
        let topic = |fields: &str| {
            let head = "apiVersion: klamm.dev/v1alpha1\nkind: Topic\nmetadata: {name: t}\nspec:\n";
            format!("{CLUSTER}---\n{head}  clusterRef: {{name: a}}\n{fields}\n---\nkind: Pod\n")
        };
        check(&topic("  partitions: 3"), "1 topics");
        check(&topic("  partitions: many"), "line 11: Topic t: invalid type: string \"many\"");
        check(&topic("  partition: 3"), "line 6: Topic t: a Topic has no field spec.partition");
        check(&topic("config: {a: b}"), "a Topic has no field config");
        let listener = "spec: {listeners: [{name: a, port: 1, ssl: {enabled: true}}]}";
        check(&CLUSTER.replace("spec: {}", listener), "a Cluster has no field spec.listeners[0].ssl");
    }

    #[test]
    fn examples_start_and_say_what_differs() {
        let check = |name: &str, is_secure: bool, notes: usize| {
            let file = format!("{}/../../manifests/examples/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
            let manifest = Manifest::read(&[file.into()]).unwrap();
            super::super::validate(&manifest).unwrap();
            assert_eq!(
                (manifest.is_secure, manifest.notes.len()),
                (is_secure, notes),
                "{:?}",
                manifest.notes
            );
        };
        check("quickstart", false, 0);
        check("one-broker", false, 0);
        check("connect", false, 0);
        check("settings", false, 0);
        check("lake", false, 0);
        check("tenants", true, 4);
        check("autoscaling", false, 4);
        check("secure", true, 3);
        check("console", true, 2);
        check("single-sign-on", true, 4);
    }

    #[test]
    fn what_implies_protection_on_kubernetes_secures_a_local_cluster() {
        let tenants = "tenants: [{namespace: a, prefix: a.}]";
        let login = "listeners: [{name: a, port: 9092, authentication: {type: plain}}]";
        for (spec, is_secure) in [
            ("authorization: {}", true),
            ("listeners: [{name: a, port: 9092, tls: {}}]", true),
            ("listeners: [{name: a, port: 9092, tls: {enabled: false}}]", false),
            (tenants, true),
            (&format!("{tenants}, authorization: {{enabled: false}}"), false),
            (&format!("{login}, console: {{hosts: [kafka.example.com]}}"), true),
        ] {
            let manifest =
                Manifest::parse(&CLUSTER.replace("spec: {}", &format!("spec: {{{spec}}}"))).unwrap();
            super::super::validate(&manifest).unwrap();
            assert_eq!(manifest.is_secure, is_secure, "{spec}");
        }
    }

    #[test]
    fn examples_that_need_kubernetes_say_why() {
        for (name, expected) in [
            ("gateway", "spec.listeners[outside]"),
            ("own-ca", "spec.certificates"),
            ("cert-manager", "spec.certificates"),
        ] {
            let file = format!("{}/../../manifests/examples/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
            let error =
                super::super::validate(&Manifest::read(&[file.into()]).unwrap()).unwrap_err().to_string();
            assert!(error.starts_with(expected) && error.contains(" Kubernetes"), "{name}: {error}");
        }
    }

    #[test]
    fn missing_replicas_are_named() {
        let mut manifest = Manifest::quickstart().unwrap();
        manifest.topics[0].spec.replicas = Some(3);
        manifest.note_missing_replicas(3);
        assert!(manifest.notes.is_empty());
        manifest.note_missing_replicas(2);
        assert!(manifest.notes.contains("topic hello asks for 3 replicas and gets 2, one on each broker"));
    }

    #[test]
    fn broker_count_can_be_set() {
        let mut quickstart = Manifest::quickstart().unwrap();
        quickstart.set_broker_count(1).unwrap();
        let pools = quickstart.cluster.spec.pools.as_mut().unwrap();
        assert_eq!(pools[0].replicas, Some(1));
        pools.push(pools[0].clone());
        assert!(quickstart.set_broker_count(1).is_err());

        let mut empty = Manifest::parse(CLUSTER).unwrap();
        empty.set_broker_count(3).unwrap();
        assert_eq!(empty.cluster.spec.pools.unwrap()[0].replicas, Some(3));
    }
}
