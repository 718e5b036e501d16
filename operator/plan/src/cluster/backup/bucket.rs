//! `spec.bucket`, `spec.restoreFrom` and `spec.replicationBucket`: their checks, the brokers' settings and the volumes
//! with the keys.

use crate::{
    Reason, Refusal,
    cluster::{Accepted, DATA_FOLDER, backup},
};
use klamm_operator_api::{Cluster, ClusterSpec, SecretRef};
use serde_json::{Value, json};
use std::{collections::BTreeMap, path::Path};

/// One of these fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BucketField {
    pub(crate) name: &'static str,
    /// The word in the names of its settings, its volume and its folder.
    word: &'static str,
}

pub(crate) const BUCKET: BucketField = BucketField { name: "spec.bucket", word: "bucket" };
pub(crate) const RESTORE: BucketField = BucketField { name: "spec.restoreFrom", word: "restore" };
pub(crate) const REPLICATION: BucketField =
    BucketField { name: "spec.replicationBucket", word: "replication-bucket" };

pub(crate) const ALL: [BucketField; 3] = [BUCKET, RESTORE, REPLICATION];

impl BucketField {
    fn value(self, spec: &ClusterSpec) -> Option<(&String, &Option<SecretRef>)> {
        match self {
            BUCKET => spec.bucket.as_ref().map(|one| (&one.url, &one.secret_ref)),
            RESTORE => spec.restore_from.as_ref().map(|one| (&one.url, &one.secret_ref)),
            _ => spec.replication_bucket.as_ref().map(|one| (&one.url, &one.secret_ref)),
        }
    }

    pub(crate) fn url(self, spec: &ClusterSpec) -> Option<&str> {
        Some(self.value(spec)?.0)
    }

    /// The URL in a form that can be compared.
    pub(in crate::cluster) fn place(self, spec: &ClusterSpec) -> Option<&str> {
        Some(self.url(spec)?.trim().trim_start_matches("file://").trim_end_matches('/'))
    }

    pub(crate) fn secret(self, spec: &ClusterSpec) -> Option<&String> {
        Some(&self.value(spec)?.1.as_ref()?.name)
    }

    /// The folder in which pods have the Secret.
    pub(crate) fn folder(self, spec: &ClusterSpec) -> Option<String> {
        self.secret(spec).map(|_| format!("/run/klamm/{}", self.word))
    }

    pub(crate) fn mount(self, spec: &ClusterSpec, template: &mut Value) {
        if let Some(secret) = self.secret(spec) {
            mount_secret(template, self.word, secret);
        }
    }

    /// The error does not contain the URL, in which a user may have put a key.
    fn check(self, spec: &ClusterSpec) -> Result<(), Refusal> {
        match self.url(spec).and_then(url_error) {
            Some(error) => Err(Refusal::new(Reason::InvalidSpec, format!("{}.url {error}", self.name))),
            None => Ok(()),
        }
    }
}

/// Adds a Secret to a pod template, in `/run/klamm/<word>`. It is optional, because a pod that waits for it would stop
/// a rollout.
pub(in crate::cluster) fn mount_secret(template: &mut Value, word: &str, secret: &str) {
    let name = format!("klamm-{word}");
    let source = json!({ "secretName": secret, "optional": true, "defaultMode": 0o440 });
    if let Some(volumes) = template["spec"]["volumes"].as_array_mut() {
        volumes.push(json!({ "name": name, "secret": source }));
    }
    if let Some(mounts) = template["spec"]["containers"][0]["volumeMounts"].as_array_mut() {
        mounts.push(json!({ "name": name, "mountPath": format!("/run/klamm/{word}"), "readOnly": true }));
    }
}

/// Returns the names of the Secrets with the keys of the buckets.
pub fn bucket_secrets(spec: &ClusterSpec) -> impl Iterator<Item = &String> {
    [BUCKET, RESTORE].into_iter().filter_map(|field| field.secret(spec))
}

/// `klamm up` gives a folder as a path.
fn url_error(url: &str) -> Option<&'static str> {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let has_bucket =
        |rest: &str| rest.split('/').next().is_some_and(|one| !one.is_empty() && one.chars().all(is_letter));
    let (scheme, rest) = url.trim().split_once("://").unwrap_or(("", url));
    Some(match scheme.to_ascii_lowercase().as_str() {
        "file" if Path::new(rest).starts_with(DATA_FOLDER) => {
            "is on a broker's own volume, which no other pod has"
        }
        "" | "file" if Path::new(rest).has_root() => return None,
        "file" => "needs three slashes, as in file:///mnt/lake",
        "s3" | "s3a" | "gs" | "gcs" | "az" | "azure" => match rest {
            _ if rest.contains(['@', '?']) => "must have no keys and no options; they belong into the Secret",
            _ if !has_bucket(rest) => "names no bucket; an example is s3://acme/orders",
            _ => return None,
        },
        "http" | "https" => "is s3://BUCKET/PREFIX; the address of the server belongs into AWS_ENDPOINT_URL",
        _ => "must begin with s3://, gs://, az:// or file://",
    })
}

/// An age such as `1h` would mean another moment at each start.
pub(in crate::cluster) fn restore_millis(spec: &ClusterSpec) -> Result<Option<i64>, Refusal> {
    let Some(text) = spec.restore_from.as_ref().and_then(|source| source.time.as_ref()) else {
        return Ok(None);
    };
    let millis = klamm_units::parse_time(text, 0).ok().filter(|millis| *millis > 0);
    let message = || format!("spec.restoreFrom.time: {text:?} is not a time such as 2027-01-31T09:30:00Z");
    millis.map(Some).ok_or_else(|| Refusal::new(Reason::InvalidSpec, message()))
}

pub(in crate::cluster) fn history_millis(spec: &ClusterSpec) -> Result<Option<u64>, Refusal> {
    let text = spec.bucket.as_ref().and_then(|bucket| bucket.history.as_ref());
    text.map(|text| crate::cluster::validated::duration::millis("spec.bucket.history", text)).transpose()
}

pub(in crate::cluster) fn check(
    cluster: &Cluster,
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
) -> Result<(), Refusal> {
    ALL.into_iter().try_for_each(|field| field.check(spec))?;
    let transit = REPLICATION.place(spec);
    if let Some(other) =
        [BUCKET, RESTORE].into_iter().find(|one| transit.is_some() && one.place(spec) == transit)
    {
        let message = format!(
            "spec.replicationBucket.url must differ from {}.url; choose a bucket without versioning, in the region of \
             the brokers",
            other.name
        );
        return Err(Refusal::new(Reason::InvalidSpec, message));
    }

    let source = RESTORE.place(spec);
    if source.is_some() && source == BUCKET.place(spec) {
        let message = "spec.bucket.url must differ from spec.restoreFrom.url, because a restore never writes to its \
                       source; choose another prefix";
        return Err(Refusal::new(Reason::InvalidSpec, message));
    }
    let Some(accepted) = accepted else { return Ok(()) };
    let message = match (RESTORE.place(&accepted.spec), source) {
        (None, Some(_)) => "spec.restoreFrom is only for a new Cluster; create one with another name",
        // A Cluster with a misspelled source is never ready.
        (Some(old), Some(new)) if old != new && backup::has_served(cluster) => {
            "spec.restoreFrom.url cannot change, because the Cluster has started with that backup"
        }
        (Some(_), Some(_))
            if restore_millis(&accepted.spec)? != restore_millis(spec)? && backup::has_served(cluster) =>
        {
            "spec.restoreFrom.time cannot change, because the Cluster has started with that moment"
        }
        (Some(_), None) if backup::is_restoring(cluster) => {
            "spec.restoreFrom must stay until the condition Restoring is False, because the brokers read records there"
        }
        _ => return Ok(()),
    };
    Err(Refusal::new(Reason::ImmutableField, message))
}

pub(in crate::cluster) fn add_settings(
    config: &mut BTreeMap<String, String>,
    spec: &ClusterSpec,
) -> Result<(), Refusal> {
    for field in ALL {
        let url = field.url(spec).map(|url| url.trim().to_owned());
        let own = match field {
            BUCKET => Some((
                "klamm.backup.history.ms".to_owned(),
                history_millis(spec)?.map(|millis| millis.to_string()),
            )),
            RESTORE => Some((
                "klamm.restore.time".to_owned(),
                restore_millis(spec)?.map(|millis| format!("@{millis}")),
            )),
            _ => None,
        };
        let key = |setting| format!("klamm.{}.{setting}", field.word.replace('-', "."));
        for (key, value) in
            [(key("url"), url), (key("credentials.dir"), field.folder(spec))].into_iter().chain(own)
        {
            if config.contains_key(&key) {
                let message = format!("spec.config: the operator sets {key}; use {} instead", field.name);
                return Err(Refusal::new(Reason::InvalidConfig, message));
            }
            config.extend(value.map(|value| (key, value)));
        }
    }

    if spec.restore_from.as_ref().is_some_and(|source| source.accept_loss == Some(true)) {
        config.insert("klamm.restore.accept.loss".to_owned(), "true".to_owned());
    }
    Ok(())
}
