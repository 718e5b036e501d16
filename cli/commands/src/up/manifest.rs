//! The resources that `klamm up` takes: one Cluster and its Topics.

use anyhow::{Context, anyhow, bail};
use klamm_operator_api::{Cluster, GROUP, Pool, Topic};
use klamm_types::decode_text;
use serde_json::Value;
use std::path::Path;

const QUICKSTART: &str = include_str!("../../../../manifests/examples/quickstart.yaml");

pub struct Manifest {
    pub cluster: Cluster,
    pub topics: Vec<Topic>,
}

impl Manifest {
    /// The Cluster that starts without a file.
    pub fn quickstart() -> anyhow::Result<Self> {
        Self::parse(QUICKSTART)
    }

    pub fn read(file: &Path) -> anyhow::Result<Self> {
        let bytes =
            std::fs::read(file).with_context(|| format!("cannot read {} (--file)", file.display()))?;
        let manifest = decode_text(&bytes).map_err(Into::into).and_then(|text| Self::parse(&text));
        manifest.with_context(|| file.display().to_string())
    }

    /// Parses YAML documents. Other resources than `kubectl apply` takes are refused, and so is a second Cluster.
    fn parse(text: &str) -> anyhow::Result<Self> {
        let documents: Vec<Value> = serde_saphyr::from_multiple(text)?;
        let (mut cluster, mut topics) = (None, Vec::<Topic>::new());
        for document in documents.into_iter().filter(|document| !document.is_null()) {
            let text = |key: &str| document[key].as_str().unwrap_or_default().to_owned();
            let (version, kind) = (text("apiVersion"), text("kind"));
            let name = document["metadata"]["name"].as_str().unwrap_or_default().to_owned();
            let resource = || format!("{kind} {name}");
            match (version.split('/').next(), kind.as_str()) {
                (Some(GROUP), "Cluster") if cluster.is_none() => {
                    cluster = Some(serde_json::from_value::<Cluster>(document).with_context(resource)?);
                }
                (Some(GROUP), "Cluster") => bail!("{name} is a second Cluster; `klamm up` starts only one"),
                (Some(GROUP), "Topic") => {
                    topics.push(serde_json::from_value(document).with_context(resource)?);
                }
                _ => bail!(
                    "{kind} {name} of {version}: `klamm up` takes one Cluster and its Topics of {GROUP}/v1alpha1"
                ),
            }
        }
        let cluster: Cluster = cluster.ok_or_else(|| anyhow!("the file has no Cluster"))?;
        if cluster.spec.connect.is_some() {
            crate::output::progress("spec.connect has no effect here; `klamm connect` starts a worker");
        }
        let own = cluster.metadata.name.as_deref().unwrap_or_default();
        if let Some(other) = topics.iter().find(|topic| topic.spec.cluster_ref.name != own) {
            let (name, of) = (klamm_plan::topic::kafka_name(other), &other.spec.cluster_ref.name);
            bail!("Topic {name}: spec.clusterRef.name is {of}, but the Cluster is {own}");
        }
        Ok(Self { cluster, topics })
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
        check(&topic("a"), "the file has no Cluster");
        check("apiVersion: v1\nkind: Pod\nmetadata: {name: p}\n", "Pod p of v1: `klamm up` takes");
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
