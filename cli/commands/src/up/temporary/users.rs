//! Creates the Users of a file in a new cluster. The operator's plan decides about credentials, ACLs and quotas.

use crate::{
    local::write_secret,
    resources,
    up::{
        deployment::Deployment,
        endpoints::{Credentials, Endpoints},
        manifest::Manifest,
        security::{ADMIN, BROKER},
    },
    users::random_password,
};
use anyhow::{Context, bail, ensure};
use k8s_openapi::api::core::v1::Secret;
use klamm_operator_api::{
    AuthenticationType, CredentialType, GROUP, ListenerStatus, MtlsPrincipal, PasswordSecretRef,
    RegistryStatus, User,
};
use klamm_plan::{
    tenancy::Tenancy,
    user::{KafkaUser, Observed, Outcome, Owners, Plan, SecretData, Step, assign_owners, plan, username},
};
use klamm_sdk::{Cluster, QuotaEntity};
use std::{collections::BTreeMap, path::Path};

#[derive(Default)]
pub struct Users {
    users: Vec<User>,
    secrets: Vec<Secret>,
    owners: Owners,
}

impl Users {
    pub fn read(manifest: &Manifest) -> anyhow::Result<Self> {
        let mut all = Self { secrets: manifest.secrets.clone(), ..Self::default() };
        for resource in resources::parse(manifest.text.as_deref().unwrap_or_default())? {
            let name = resource.name().to_owned();
            if resource.kind() == "User" && resource.api_version().starts_with(GROUP) {
                all.add(resource.read()?, manifest.name()).with_context(|| format!("User {name}"))?;
            }
        }

        assign_owners(&mut all.owners, &Vec::from_iter(&all.users), MtlsPrincipal::default());
        Ok(all)
    }

    fn add(&mut self, user: User, cluster: &str) -> anyhow::Result<()> {
        let name = object_name(&user); // it becomes a path
        let is_simple = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'));
        ensure!(
            is_simple && name.starts_with(char::is_alphanumeric),
            "metadata.name takes lowercase letters, digits, - and .; spec.username takes other names"
        );
        ensure!(self.users.iter().all(|other| object_name(other) != name), "the file has two with this name");

        let wanted = &user.spec.cluster_ref.name;
        ensure!(wanted == cluster, "spec.clusterRef.name is {wanted}, but the Cluster is {cluster}");
        ensure!(![ADMIN, BROKER].contains(&username(&user)), "the name is reserved for a superuser");
        authentication(&user)?;

        self.users.push(user);
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.users.is_empty()
    }

    /// Returns the users that have a password, by their name in Kafka.
    pub async fn create(&self, deployment: &Deployment) -> anyhow::Result<BTreeMap<String, Credentials>> {
        let client = deployment.client()?;
        let mut created = BTreeMap::new();

        for user in &self.users {
            let title = || format!("User {}", object_name(user));
            let plan = self.plan(user, deployment, client.metadata_version().await?).with_context(title)?;
            for step in plan.steps {
                execute(&client, username(user), step).await.with_context(title)?;
            }

            let directory = deployment.folder.data().join("users").join(object_name(user));
            let credentials = write_files(&directory, &plan.secret.unwrap_or_default())?;
            created.extend(credentials.map(|credentials| (username(user).to_owned(), credentials)));
        }
        Ok(created)
    }

    fn plan(&self, user: &User, deployment: &Deployment, metadata_version: i16) -> anyhow::Result<Plan> {
        let endpoints = Endpoints::of_brokers(deployment)?;
        let security = deployment.access.security.as_ref().context("the cluster has no authentication")?;
        // Each listener of a local cluster accepts all mechanisms.
        let listener = ListenerStatus {
            name: user.spec.listener.clone().unwrap_or_default(),
            tls: Some(true),
            authentication: Some(authentication(user)?),
            bootstrap_servers: endpoints.bootstrap_servers,
            certificates: Some(vec![std::fs::read_to_string(&security.certificate)?]),
            ..ListenerStatus::default()
        };
        let registry =
            endpoints.registry_url.map(|url| RegistryStatus { url, listener: listener.name.clone() });

        let manifest = &deployment.wanted.manifest;
        let tenancy = Tenancy::new(&manifest.cluster.spec).with_readers(&manifest.topics);
        let grant = manifest.has_cluster.then(|| tenancy.admit_user(user));
        let reference = user.spec.authentication.as_ref().and_then(|one| one.password_secret_ref.as_ref());

        let plan = plan(&Observed {
            user,
            listeners: &[listener],
            registry: registry.as_ref(),
            mtls_principal: MtlsPrincipal::default(),
            owner: &self.owners[username(user)],
            grant: &grant.transpose()?.unwrap_or_default(),
            workers: &Default::default(),
            actual: &KafkaUser::default(),
            metadata_version,
            secret: None,
            secret_data: SecretData::new(),
            referenced_password: reference.map(|reference| self.password(user, reference)),
            fresh_password: random_password(),
            certificates: Default::default(),
            fresh_certificate: None,
        });
        match plan.outcome {
            Outcome::Stalled(refusal) => Err(refusal.into()),
            _ => Ok(plan),
        }
    }

    fn password(
        &self,
        user: &User,
        PasswordSecretRef { name, key }: &PasswordSecretRef,
    ) -> Result<String, String> {
        let mut visible =
            self.secrets.iter().filter(|secret| secret.metadata.namespace == user.metadata.namespace);
        let secret = visible.find(|secret| secret.metadata.name.as_ref() == Some(name));
        let secret =
            secret.ok_or_else(|| format!("the file has no Secret {name} in the User's namespace"))?;

        let text = || String::from_utf8(secret.data.as_ref()?.get(key)?.0.clone()).ok();
        text().ok_or_else(|| format!("the Secret {name} has no text with the key {key}"))
    }
}

fn object_name(user: &User) -> &str {
    user.metadata.name.as_deref().unwrap_or_default()
}

fn authentication(user: &User) -> anyhow::Result<AuthenticationType> {
    match user.spec.authentication.as_ref().map(|one| one.kind).unwrap_or_default() {
        CredentialType::ScramSha512 => Ok(AuthenticationType::ScramSha512),
        CredentialType::ScramSha256 => Ok(AuthenticationType::ScramSha256),
        CredentialType::Plain => Ok(AuthenticationType::Plain),
        CredentialType::None => Ok(AuthenticationType::None),
        CredentialType::Mtls => bail!("the type mtls needs Kubernetes"),
    }
}

async fn execute(client: &Cluster, name: &str, step: Step) -> anyhow::Result<()> {
    match step {
        Step::SetPassword(mechanism, password) => {
            client.set_password(name, mechanism, password.expose()).await?
        }
        Step::CreateAcls(acls) => client.create_acls(&acls).await?,
        Step::AlterQuotas(quotas) => {
            let changes = quotas.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
            client.alter_quotas(&QuotaEntity::user(name), &changes).await?;
        }
        Step::DeletePassword(_) | Step::DeleteAcls(_) | Step::DeleteAllAcls => {
            bail!("a new user needs no {step:?}")
        }
    }
    Ok(())
}

/// Writes a file for each key, as Kubernetes does when it mounts the Secret.
fn write_files(directory: &Path, secret: &SecretData) -> anyhow::Result<Option<Credentials>> {
    std::fs::create_dir_all(directory).with_context(|| directory.display().to_string())?;
    secret.iter().try_for_each(|(key, value)| write_secret(&directory.join(key), value))?;

    Ok(secret.get("sasl.mechanism").map(|mechanism| Credentials {
        mechanism: mechanism.clone(),
        password_file: directory.join("password"),
        client_properties: directory.join("client.properties"),
    }))
}
