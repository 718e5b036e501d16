//! Prepares the programs and images of other projects and of the last release for the long tests that use them.

use std::path::PathBuf;

use anyhow::Result;

use super::selection::{
    ARGO_ADOPTION, ARGO_CD, BACKUP, CERT_MANAGER, DEBEZIUM, GATEWAY_API, KEDA, NATIVE_WORKERS,
    SHARED_PLATFORM, SITES, STRIMZI, UPGRADE, is_named,
};
use super::{REGISTRY, go};
use crate::{images, maven, pinned, revision, shell};

#[derive(Default)]
pub struct OtherProjects {
    /// Image archives for the nodes.
    pub images: Vec<PathBuf>,
    /// Folders for the tests' PATH.
    pub programs: Vec<PathBuf>,
    /// Environment variables that name the projects' manifests, or the source folders with them.
    pub sources: Vec<(&'static str, PathBuf)>,
}

impl OtherProjects {
    pub fn prepare(tests: &[String]) -> Result<Self> {
        let mut others = Self::default();
        if is_named(tests, DEBEZIUM) {
            others.images.push(images::from_tar(&maven::debezium()?, DEBEZIUM)?);
        }
        let has_kustomize = [ARGO_CD, ARGO_ADOPTION, SITES].iter().any(|long| is_named(tests, long));
        if has_kustomize {
            others.programs.push(go::kustomize()?.programs);
        }
        if has_kustomize || is_named(tests, SHARED_PLATFORM) {
            let argo_cd = go::argo_cd()?;
            others.programs.push(argo_cd.programs);
            others.sources.push(("KLAMM_E2E_ARGO_CD", argo_cd.source));
        }
        if is_named(tests, KEDA) || is_named(tests, SHARED_PLATFORM) {
            let (keda, content) = (go::keda()?, shell::cache().join("keda.tar"));
            shell::run(shell::command("tar").arg("-cf").arg(&content).arg("-C").arg(keda.programs).arg("."))?;
            others.images.push(images::from_tar(&content, "keda")?);
            others.sources.push(("KLAMM_E2E_KEDA", keda.source));
        }
        if is_named(tests, BACKUP) || is_named(tests, NATIVE_WORKERS) {
            others.images.push(images::from_program(&pinned::SEAWEEDFS.install()?, "seaweedfs")?);
        }
        if is_named(tests, CERT_MANAGER) {
            others.sources.push(("KLAMM_E2E_CERT_MANAGER", go::cert_manager()?.source));
        }
        if is_named(tests, GATEWAY_API) {
            others.sources.push(("KLAMM_E2E_GATEWAY_API", go::gateway_api()?.source));
        }
        if is_named(tests, STRIMZI) || is_named(tests, ARGO_ADOPTION) {
            others.images.push(images::kafka::archive()?);
        }
        if is_named(tests, UPGRADE) {
            others.add_last_release()?;
        }
        Ok(others)
    }

    fn add_last_release(&mut self) -> Result<()> {
        let source = revision::unpack()?;
        let programs = revision::build(&["klamm", "klamm-broker", "klamm-operator"])?;
        let tag = format!("0.1.0-{}", revision::LAST_RELEASE); // a version before all releases
        self.images.extend(images::from_programs(&source, &programs, REGISTRY, &tag)?);

        let manifest = source.with_file_name("install.yaml");
        let text = std::fs::read_to_string(source.join("manifests/install.yaml"))?;
        std::fs::write(&manifest, text.replace("/klamm-operator:0.1.0", &format!("/klamm-operator:{tag}")))?;
        self.sources.push(("KLAMM_E2E_RELEASED_MANIFEST", manifest));
        Ok(())
    }
}
