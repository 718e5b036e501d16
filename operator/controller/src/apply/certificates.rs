//! Carries out the steps that change the certificates of a Cluster.

use super::{endorsements::changed, write_secret};
use crate::{
    certificates::{self, CERTIFICATE, KEY, Keys, REQUEST},
    context::Context,
    error::{During, Error},
    managers::{self, CERTIFICATES},
    observe::{AuthoritySecrets, ClusterView, issuer, parse_referenced, secrets},
};
use k8s_openapi::api::core::v1::Pod;
use klamm_operator_api::annotation;
use klamm_plan::{
    HASH_ANNOTATION,
    cluster::{
        Authority, CERTIFICATES_ANNOTATION, CertificateRequest, CertificateStep, INSTANCE_LABEL, RenewalStep,
        ValidatedCluster, listener_certificate_file, requests_hash,
    },
};
use kube::{
    Api, Resource, ResourceExt,
    api::{ObjectMeta, Patch},
};
use serde_json::json;
use std::collections::BTreeMap;

pub(super) struct CertificateWriter<'a> {
    pub(super) context: &'a Context,
    pub(super) view: &'a ClusterView,
    pub(super) valid: &'a ValidatedCluster,
}

pub(super) fn describe(step: &CertificateStep) -> String {
    match step {
        CertificateStep::CreateAuthority(authority) => {
            format!("created the certificate authority {authority:?}")
        }
        CertificateStep::Renew(authority, step) => {
            format!("renewal of the certificate authority {authority:?}: {step:?}")
        }
        CertificateStep::Endorse(step) => format!("endorsement of a certificate authority: {step:?}"),
        CertificateStep::CopyClientsAuthority => "changed the trusted CAs of clients".to_owned(),
        CertificateStep::Publish(authority) => format!("published the certificate authority {authority:?}"),
        CertificateStep::IssueForBrokers(requests) => format!("issued {} certificates", requests.len()),
        CertificateStep::IssueForListener { listener, .. } => {
            format!("issued the certificate of listener {listener}")
        }
        CertificateStep::CopyForListener { listener, secret } => {
            format!("copied Secret {secret} for listener {listener}")
        }
        CertificateStep::RemoveForListener { listener } => {
            format!("removed the certificate of listener {listener}")
        }
        CertificateStep::RefreshPod { pod, .. } => format!("annotated pod {pod}, to update its certificates"),
    }
}

impl CertificateWriter<'_> {
    pub(super) async fn carry_out(&self, step: &CertificateStep) -> Result<(), Error> {
        match step {
            CertificateStep::CreateAuthority(authority) => self.create_authority(*authority).await,
            CertificateStep::Renew(authority, step) => self.renew(*authority, *step).await,
            CertificateStep::Publish(authority) => {
                self.publish(*authority, self.view.authorities.get(*authority).keys()?.bundle()).await
            }
            CertificateStep::Endorse(step) => self.endorse(step).await,
            CertificateStep::CopyClientsAuthority => self.copy_clients_authority().await,
            CertificateStep::IssueForBrokers(requests) => self.issue_for_brokers(requests).await,
            CertificateStep::IssueForListener { listener, hosts } => {
                self.issue_for_listener(listener, hosts.iter().cloned().collect()).await
            }
            CertificateStep::CopyForListener { listener, secret } => {
                let files = secrets::referenced(self.context, &self.valid.names.namespace, secret).await?;
                let unreadable = |error| Error::Unreadable(format!("Secret {secret} {error}"));
                let (text, _) = files.and_then(parse_referenced).map_err(unreadable)?;
                self.write_for_listener(listener, Some(text)).await
            }
            CertificateStep::RemoveForListener { listener } => self.write_for_listener(listener, None).await,
            CertificateStep::RefreshPod { pod, annotation } => self.annotate_pod(pod, annotation).await,
        }
    }

    async fn issue_for_listener(&self, listener: &str, hosts: Vec<String>) -> Result<(), Error> {
        let name = format!("{} listener {listener}", self.valid.names.cluster);
        let pair = match &self.view.observed.certificates.listeners_root {
            Some(_) => {
                let own = issuer::own_authority(self.context, self.valid).await?;
                let signer = own.and_then(|own| own.ok()?.signer().ok()).ok_or_else(changed)?;
                certificates::server(&signer, &name, hosts)?
            }
            None => {
                certificates::listener(self.read_authority(Authority::Cluster).await?.keys()?, &name, hosts)?
            }
        };

        self.write_for_listener(listener, Some(pair.certificate + &pair.key)).await
    }

    async fn copy_clients_authority(&self) -> Result<(), Error> {
        let namespace = &self.valid.names.namespace;
        let clients = issuer::clients_authority(self.context, namespace, &self.valid.accepted.spec).await?;

        let mut keys = self.view.authorities.get(Authority::Clients).keys()?.clone();
        keys.foreign = clients.transpose().map_err(|_| changed())?.map(|clients| clients.trusted);

        self.write_keys(Authority::Clients, keys).await
    }

    /// An earlier step may have created the authority after it was observed.
    async fn read_authority(&self, authority: Authority) -> Result<AuthoritySecrets, Error> {
        AuthoritySecrets::read(self.context, &self.valid.names, &self.valid.uid, authority).await
    }

    /// Creates the key, then the certificate. If the operator stops in between, the next one creates the certificate from the existing key.
    /// An existing certificate never gets another key.
    async fn create_authority(&self, authority: Authority) -> Result<(), Error> {
        let (name, present) = (authority.private(&self.valid.names), self.read_authority(authority).await?);
        if present.published.is_some() {
            return present.keys().map(drop);
        }
        let key = match present.key {
            Some(key) => key,
            None => {
                let key = certificates::authority_key()?;
                let files =
                    [(KEY.to_owned(), Some(key.clone())), (REQUEST.to_owned(), self.renewal_annotation())];
                self.write(self.metadata(name.clone(), None), files.into()).await?;
                key
            }
        };
        self.publish(authority, certificates::authority_certificate(&name, &key)?).await
    }

    async fn renew(&self, authority: Authority, step: RenewalStep) -> Result<(), Error> {
        let (name, observed) = (authority.private(&self.valid.names), self.view.authorities.get(authority));
        let mut keys = observed.keys()?.clone();
        keys.renew(step, &name, self.renewal_annotation())?;
        self.write_keys(authority, keys).await?;

        let (reason, event) = match step {
            RenewalStep::CreateNext => {
                ("RenewalStarted", "has a successor, which the brokers learn to trust")
            }
            RenewalStep::Switch => {
                ("AuthorityRenewed", "is renewed; the previous one stays trusted for 90 days")
            }
            RenewalStep::DropPrevious => ("PreviousAuthorityDropped", "no longer trusts its predecessor"),
        };
        let (cluster, action) =
            (self.view.observed.cluster.object_ref(&()), format!("Renew{authority:?}Authority"));
        self.context.announce(&cluster, reason, &action, format!("The CA {name} {event}")).await;
        Ok(())
    }

    /// Fails if the Secret has changed since it was observed.
    pub(super) async fn write_keys(&self, authority: Authority, keys: Keys) -> Result<(), Error> {
        let (name, observed) = (authority.private(&self.valid.names), self.view.authorities.get(authority));
        let files = keys.into_files().map(|(file, text)| (file.to_owned(), text));
        self.write(self.metadata(name, observed.version.clone()), files.into()).await
    }

    fn renewal_annotation(&self) -> Option<String> {
        self.valid.accepted.commands.last(annotation::RENEW_CERTIFICATES).cloned()
    }

    async fn publish(&self, authority: Authority, bundle: String) -> Result<(), Error> {
        let metadata = self.latest_metadata(authority.public(&self.valid.names)).await?;
        self.write(metadata, [(CERTIFICATE.to_owned(), Some(bundle))].into()).await
    }

    async fn issue_for_brokers(&self, requests: &[CertificateRequest]) -> Result<(), Error> {
        let authority = self.read_authority(Authority::Cluster).await?;
        let mut files = BTreeMap::new();
        for request in requests {
            let pair = certificates::broker(&authority.keys()?.signer(), request)?;
            files.insert(format!("{}.crt", request.file), Some(pair.certificate));
            files.insert(format!("{}.key", request.file), Some(pair.key));
        }
        let mut metadata = self.latest_metadata(self.valid.names.broker_certificates()).await?;
        metadata.annotations = Some([(HASH_ANNOTATION.to_owned(), requests_hash(requests))].into());
        self.write(metadata, files).await
    }

    async fn write_for_listener(&self, listener: &str, text: Option<String>) -> Result<(), Error> {
        let metadata = self.latest_metadata(self.valid.names.broker_certificates()).await?;
        self.write(metadata, [(listener_certificate_file(listener), text)].into()).await
    }

    async fn annotate_pod(&self, name: &str, value: &str) -> Result<(), Error> {
        let pods: Api<Pod> = Api::namespaced(self.context.client.clone(), &self.valid.names.namespace);
        let patch =
            Patch::Merge(json!({ "metadata": { "annotations": { CERTIFICATES_ANNOTATION: value } } }));
        let written = pods.patch(name, &managers::patches(CERTIFICATES), &patch).await;
        self.context.caches.pods.add(written.during(|| format!("annotate pod {name}"))?);
        Ok(())
    }

    async fn write(
        &self,
        metadata: ObjectMeta,
        files: BTreeMap<String, Option<String>>,
    ) -> Result<(), Error> {
        write_secret(self.context, CERTIFICATES, metadata, files).await.map(drop)
    }

    async fn latest_metadata(&self, name: String) -> Result<ObjectMeta, Error> {
        let present = secrets::ours(self.context, &self.valid.names, &self.valid.uid, &name).await?;
        Ok(self.metadata(name, present.and_then(|secret| secret.resource_version())))
    }

    fn metadata(&self, name: String, resource_version: Option<String>) -> ObjectMeta {
        let (is_kept, mut labels) = (self.valid.keeps_secret(&name), self.valid.names.labels());
        labels.retain(|label, _| !is_kept || label != INSTANCE_LABEL);
        let owner = self.view.observed.cluster.controller_owner_ref(&()).filter(|_| !is_kept);
        ObjectMeta {
            name: Some(name),
            namespace: Some(self.valid.names.namespace.clone()),
            labels: Some(labels),
            owner_references: owner.map(|owner| vec![owner]),
            resource_version,
            ..ObjectMeta::default()
        }
    }
}
