//! Observes, plans and changes one User.

use super::{
    certificate::{KEY_STORE, KEY_STORE_ANNOTATION, KeyStore, UserAuthority, start_seconds},
    kafka,
};
use crate::{
    apply::write_secret_with,
    broker_admin::Admin,
    context::Context,
    error::{During, Error},
    managers,
    observe::secrets::{self, Files},
};
use k8s_openapi::{api::core::v1::Secret, apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{ListenerStatus, PasswordSecretRef, User};
use klamm_plan::tenancy::Tenancy;
use klamm_plan::user::{
    KafkaUser, MetadataChanges, Observed, Outcome, Owner, PASSWORD, Passwords, Revocations, WorkerNames,
    has_generated_password, kafka_name, plan, secret_conflict,
};
use kube::{Api, Resource, ResourceExt, api::ObjectMeta};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use tracing::info;

/// The state that the Users of a Cluster share during one reconciliation.
pub(super) struct UserWriter<'a> {
    pub(super) context: &'a Context,
    pub(super) admin: Admin,
    pub(super) tenancy: &'a Tenancy,
    pub(super) listeners: &'a [ListenerStatus],
    pub(super) registry: Option<&'a klamm_operator_api::RegistryStatus>,
    pub(super) authority: UserAuthority,
    pub(super) actual: BTreeMap<String, KafkaUser>,
    pub(super) revocations: Revocations,
    pub(super) workers: WorkerNames,
    pub(super) metadata_version: i16,
    pub(super) passwords: Mutex<Passwords>,
}

pub(super) fn password_reference(user: &User) -> Option<&PasswordSecretRef> {
    user.spec.authentication.as_ref()?.password_secret_ref.as_ref()
}

impl UserWriter<'_> {
    /// Returns `None` if the User turns out to be deleted, or its Secret to have changed.
    pub(super) async fn reconcile(&self, user: &User, owner: &mut Owner) -> Result<Option<Outcome>, Error> {
        let (namespace, name) = (user.namespace().unwrap_or_default(), user.name_any());
        let grant = match self.tenancy.admit_user(user) {
            Ok(grant) => grant,
            Err(refusal) => return Ok(Some(Outcome::Stalled(refusal))),
        };
        let secret = secrets::watched(self.context, &namespace, &name).await?;
        // The Secret may be newer than the batch.
        if let Some(conflict) = secret.as_ref().and_then(|secret| secret_conflict(user, &secret.metadata)) {
            return Ok(Some(Outcome::Stalled(conflict)));
        }

        // A missing Secret asks for a new password, unless Kubernetes has deleted it with the User.
        let has_own = self.passwords.lock().has_own(user);
        if secret.is_none() && has_own && self.is_deleted(user).await? {
            return Ok(None);
        }
        let is_generated = has_generated_password(user);
        let inherited = self.passwords.lock().inherited(user).filter(|_| is_generated).map(str::to_owned);

        let mut secret_data = secrets::files(secret.as_deref());
        secret_data.remove(KEY_STORE);
        let kafka_name = kafka_name(user, self.tenancy.mtls_principal);
        let now = Time(Timestamp::now());
        let mut certificates =
            self.revocations.of((&kafka_name, self.tenancy.mtls_principal), owner, Some(user), &now);
        certificates.present = start_seconds(&secret_data);
        certificates.is_sole_issuer = self.authority.is_sole_issuer;
        let plan = plan(&Observed {
            user,
            listeners: self.listeners,
            grant: &grant,
            workers: &self.workers,
            registry: self.registry,
            mtls_principal: self.tenancy.mtls_principal,
            owner,
            actual: self.actual.get(&kafka_name).unwrap_or(&KafkaUser::default()),
            metadata_version: self.metadata_version,
            secret: secret.as_ref().map(|secret| &secret.metadata),
            referenced_password: self.referenced_password(user, &namespace).await?,
            fresh_password: inherited.clone().unwrap_or_else(|| self.random_password()),
            fresh_certificate: self.authority.fresh_certificate(user, &secret_data, &certificates)?,
            certificates,
            secret_data: secret_data.clone(),
        });

        if !plan.revocation.is_empty() {
            if !self.is_current(user, secret.as_deref()).await? {
                return Ok(None);
            }
            kafka::carry_out(&self.admin, &kafka_name, &plan.revocation).await?;
            info!(namespace, user = name, "revoked the earlier certificates of the user");
        }

        let data = plan.secret.as_ref().unwrap_or(&secret_data);
        let present_store = KeyStore::present(secret.as_deref(), data);
        let new_store = present_store.is_none().then(|| KeyStore::create(user, data)).flatten();
        let version = if plan.secret.is_some() || (new_store.is_some() && plan.outcome == Outcome::Ready) {
            let store = present_store.or(new_store);
            self.write_secret(user, secret.as_deref(), plan.metadata.clone(), data, store).await?
        } else {
            secret.and_then(|secret| secret.resource_version())
        };

        if owner.is(user) && !data.is_empty() {
            let password = data.get(PASSWORD).filter(|_| is_generated);
            if plan.secret.is_some() && password.is_some() && password == inherited.as_ref() {
                self.report_inherited_password(user).await;
            }
            self.passwords.lock().set(user, password.cloned());
        }

        kafka::carry_out(&self.admin, &kafka_name, &plan.steps).await?;
        if !plan.steps.is_empty() {
            info!(namespace, user = name, steps = ?plan.steps, "changed the user in Kafka");
        }
        plan.update_owner(owner, version);
        Ok(Some(plan.outcome))
    }

    /// Asks the API server, because the watch of Secrets may be ahead of that of Users.
    async fn is_deleted(&self, user: &User) -> Result<bool, Error> {
        let users: Api<User> =
            Api::namespaced(self.context.client.clone(), &user.namespace().unwrap_or_default());
        let name = user.name_any();
        let found = users.get_metadata_opt(&name).await.during(|| format!("read User {name}"))?;

        Ok(found.is_none_or(|one| {
            one.metadata.uid != user.metadata.uid || one.metadata.deletion_timestamp.is_some()
        }))
    }

    /// Asks the API server, because a Secret that the cache lacks is no proof of a lost certificate.
    async fn is_current(&self, user: &User, secret: Option<&Secret>) -> Result<bool, Error> {
        let secrets: Api<Secret> =
            Api::namespaced(self.context.client.clone(), &user.namespace().unwrap_or_default());
        let name = user.name_any();
        let found = secrets.get_metadata_opt(&name).await.during(|| format!("read Secret {name}"))?;

        Ok(found.and_then(|one| one.resource_version()) == secret.and_then(ResourceExt::resource_version))
    }

    /// Somebody may have recreated the User to get rid of its password.
    async fn report_inherited_password(&self, user: &User) {
        let note = format!(
            "The User has the password of its deleted predecessor. For a new one, run `kubectl delete secret {}`",
            user.name_any()
        );
        self.context.announce(&user.object_ref(&()), "PasswordKept", "WriteSecret", note).await;
    }

    async fn referenced_password(
        &self,
        user: &User,
        namespace: &str,
    ) -> Result<Option<Result<String, String>>, Error> {
        let Some(PasswordSecretRef { name, key }) = password_reference(user) else { return Ok(None) };
        let files = secrets::referenced(self.context, namespace, name).await?;
        let password = files.and_then(|mut files| {
            files.remove(key).ok_or_else(|| format!("has no key {key} with UTF-8 text"))
        });
        Ok(Some(password.map_err(|error| format!("Secret {name} {error}"))))
    }

    fn random_password(&self) -> String {
        let mut bytes = [0; 16];
        self.context.world.entropy.fill(&mut bytes);
        format!("{:032x}", u128::from_be_bytes(bytes))
    }

    async fn write_secret(
        &self,
        user: &User,
        present: Option<&Secret>,
        mut changes: MetadataChanges,
        data: &Files,
        store: Option<KeyStore>,
    ) -> Result<Option<String>, Error> {
        let metadata = ObjectMeta {
            name: user.metadata.name.clone(),
            namespace: user.namespace(),

            owner_references: user.controller_owner_ref(&()).map(|owner| vec![owner]),
            resource_version: present.and_then(ResourceExt::resource_version),
            ..ObjectMeta::default()
        };
        let mut files: BTreeMap<_, _> =
            secrets::files(present).into_keys().map(|file| (file, None)).collect();
        files.extend(data.iter().map(|(file, text)| (file.clone(), Some(text.clone().into_bytes()))));

        let (bytes, hash) = store.map(|store| (store.bytes, store.hash)).unzip();
        files.insert(KEY_STORE.to_owned(), bytes);
        changes.annotations.insert(KEY_STORE_ANNOTATION.to_owned(), hash);

        write_secret_with(self.context, managers::USER, metadata, &changes, files).await
    }
}
