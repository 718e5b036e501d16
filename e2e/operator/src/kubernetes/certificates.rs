//! Certificates of the components: one certificate per component for both clients and servers.

use anyhow::Result;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    IsCa, KeyPair, KeyUsagePurpose,
};

use super::folder::Folder;

/// The subject of a certificate. Kubernetes uses it as the user and its group.
pub struct Identity<'a> {
    /// The files are `pki/<file>.{crt,key}`.
    pub file: &'a str,
    pub user: &'a str,
    pub group: Option<&'a str>,
    pub names: &'a [&'a str],
}

/// The certificate authority of one cluster.
pub struct Authority<'a> {
    issuer: CertifiedIssuer<'static, KeyPair>,
    folder: &'a Folder,
}

impl<'a> Authority<'a> {
    /// Creates the authority with the files `pki/ca.{crt,key}`, and the keys of service accounts in `pki/sa.{pub,key}`.
    pub fn create(folder: &'a Folder) -> Result<Authority<'a>> {
        let authority = Self::named(folder, "ca")?;
        let accounts = KeyPair::generate()?;
        folder.write("pki/sa.key", accounts.serialize_pem())?;
        folder.write("pki/sa.pub", accounts.public_key_pem())?;
        Ok(authority)
    }

    /// Creates the authority of the aggregation layer, with the files `pki/front-proxy-ca.{crt,key}`.
    pub fn front_proxy(&self) -> Result<Authority<'a>> {
        Self::named(self.folder, "front-proxy-ca")
    }

    fn named(folder: &'a Folder, file: &str) -> Result<Authority<'a>> {
        let mut params = CertificateParams::default();
        params.distinguished_name = name(&format!("klamm-e2e-{file}"), None);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages =
            vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign, KeyUsagePurpose::DigitalSignature];
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate()?)?;
        folder.write(&format!("pki/{file}.crt"), issuer.pem())?;
        folder.write(&format!("pki/{file}.key"), issuer.key().serialize_pem())?;
        Ok(Authority { issuer, folder })
    }

    /// Issues a certificate and writes its kubeconfig to `pki/<file>.kubeconfig`.
    pub fn issue(&self, identity: &Identity<'_>) -> Result<()> {
        let names: Vec<String> = identity.names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names)?;
        params.distinguished_name = name(identity.user, identity.group);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ClientAuth, ExtendedKeyUsagePurpose::ServerAuth];
        let key = KeyPair::generate()?;
        let file = identity.file;
        self.folder.write(&format!("pki/{file}.crt"), params.signed_by(&key, &self.issuer)?.pem())?;
        self.folder.write(&format!("pki/{file}.key"), key.serialize_pem())?;
        let template = include_str!("../../../kubernetes/config/kubeconfig.yaml");
        self.folder.fill(&format!("pki/{file}.kubeconfig"), template, &[("user", file)])?;
        Ok(())
    }
}

fn name(user: &str, group: Option<&str>) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    if let Some(group) = group {
        name.push(DnType::OrganizationName, group);
    }
    name.push(DnType::CommonName, user);
    name
}
