//! S3, Google Cloud Storage and Azure Blob Storage.

use crate::{
    Options,
    azure::{self, SignedDeleter},
    check_folder, check_key, errors, profile,
    spacing::Spacing,
};
use bytes::Bytes;
use klamm_http::{
    authorities,
    client::{Client, Rules, Url},
};
use klamm_world::{
    ListKind, ListPage, ListedObject, Object, ObjectError, ObjectFuture, ObjectVersion, Objects, When,
};
use object_store::{
    ClientOptions, GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutPayload, PutResult,
    RetryConfig, UpdateVersion,
    aws::{AmazonS3Builder, AmazonS3ConfigKey},
    azure::MicrosoftAzureBuilder,
    client::{HttpClient, HttpConnector},
    gcp::GoogleCloudStorageBuilder,
    list::{PaginatedListOptions, PaginatedListStore},
    path::Path,
};
use std::{
    fs,
    ops::Range,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

/// Ends a call on a dead connection whose caller has no deadline. It also limits the time of one upload.
const SILENCE_MAX: Duration = Duration::from_secs(900);

#[derive(Clone, Copy)]
pub enum Service {
    S3,
    Google,
    Azure,
}

trait PagedStore: ObjectStore + PaginatedListStore {}

impl<T: ObjectStore + PaginatedListStore> PagedStore for T {}

pub struct Cloud {
    store: Box<dyn PagedStore>,
    /// The same S3 bucket, with a checksum header in each put.
    with_checksums: Option<Box<dyn PagedStore>>,
    needs_checksums: AtomicBool,
    /// Empty, or with a slash at the end.
    prefix: String,
    url: String,
    options: Options,
    spacing: Spacing,
    deleter: Option<SignedDeleter>,
}

#[derive(Clone, Debug)]
pub struct Connector(HttpClient);

impl Connector {
    pub fn new(client: Client) -> Self {
        Self(HttpClient::new(client.into_reqwest()))
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(self.0.clone())
    }
}

impl Cloud {
    /// `place` is the URL after its scheme.
    pub fn new(service: Service, place: &str, options: &Options) -> Result<Self, String> {
        if place.contains(['@', '?']) {
            return Err(
                "the URL of a bucket has no credentials and no options: give them as variables".to_owned()
            );
        }
        let place = place.trim_end_matches('/');
        let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
        if bucket.is_empty() || !bucket.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)) {
            return Err(
                "the URL names no bucket: its name has only letters, digits, '-', '_' and '.'".to_owned()
            );
        }
        check_folder(prefix).map_err(|error| error.to_string())?;
        let options = match service {
            Service::S3 => profile::complete(options.clone()).map_err(|error| error.to_string())?,
            Service::Google => options.clone(),
            Service::Azure => azure::complete(options.clone()),
        };
        let client = client(service, &options)?;
        let deleter =
            SignedDeleter::new(&client, bucket, &options).filter(|_| matches!(service, Service::Azure));

        let http = Connector::new(client);
        let (scheme, store) = build(service, bucket, &options, http.clone())?;
        let with_checksums = match service {
            Service::S3 => {
                let options = options.clone().with("AWS_CHECKSUM_ALGORITHM", "sha256");
                Some(build(service, bucket, &options, http)?.1)
            }
            Service::Google | Service::Azure => None,
        };

        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        Ok(Self {
            store,
            with_checksums,
            needs_checksums: AtomicBool::new(false),
            prefix,
            url: format!("{scheme}://{place}"),
            options,
            spacing: Spacing::default(),
            deleter,
        })
    }

    /// Keeps a URL that says more than the usual one.
    pub fn spelled(self, url: &str) -> Self {
        Self { url: url.trim_end_matches('/').to_owned(), ..self }
    }

    fn path(&self, key: &str) -> Result<Path, ObjectError> {
        Path::parse(format!("{}{key}", self.prefix)).map_err(|error| ObjectError::Refused(error.to_string()))
    }

    /// `None` for a URL in another bucket, from which object_store cannot copy.
    fn path_in_bucket(&self, url: &str) -> Option<Path> {
        let own = format!("{}/", self.url);
        let bucket = own.strip_suffix(self.prefix.as_str())?;

        Path::parse(url.strip_prefix(bucket)?).ok()
    }

    fn object(&self, key: &str) -> Result<Path, ObjectError> {
        check_key(key)?;
        self.path(key)
    }

    fn failed(&self, error: &object_store::Error) -> ObjectError {
        match errors::classify(&self.url, error) {
            ObjectError::Unavailable(cause) => ObjectError::Unavailable(self.options.hide_in(cause)),
            ObjectError::Refused(cause) => ObjectError::Refused(self.options.hide_in(cause)),
            other => other,
        }
    }

    /// S3 Object Lock demands a checksum header, which some S3-compatible services reject. So it is sent once the
    /// service has asked for it. The refused put had no effect, and can be repeated even with a condition.
    async fn write(
        &self,
        path: &Path,
        payload: PutPayload,
        mode: PutMode,
    ) -> object_store::Result<PutResult> {
        let Some(with_checksums) = &self.with_checksums else {
            return self.store.put_opts(path, payload, mode.into()).await;
        };

        if !self.needs_checksums.load(Ordering::Relaxed) {
            match self.store.put_opts(path, payload.clone(), mode.clone().into()).await {
                Err(error) if errors::lacks_checksum(&error) => {
                    self.needs_checksums.store(true, Ordering::Relaxed)
                }
                result => return result,
            }
        }

        with_checksums.put_opts(path, payload, mode.into()).await
    }

    async fn list_all(&self, folder: &str, kind: ListKind) -> Result<ListPage, ObjectError> {
        let mut all = self.list_page(folder, kind, None).await?;
        while let Some(token) = all.next.take() {
            let page = self.list_page(folder, kind, Some(token)).await?;
            all.objects.extend(page.objects);
            all.folders.extend(page.folders);
            all.next = page.next;
        }

        all.objects.sort_by(|a, b| a.key.cmp(&b.key));
        all.folders.sort();
        all.folders.dedup();
        Ok(all)
    }

    async fn read(&self, key: &str, range: Option<Range<u64>>) -> Result<Object, ObjectError> {
        let path = self.object(key)?;
        let object = |meta: ObjectMeta, bytes| Object {
            bytes,
            size: meta.size,
            version: ObjectVersion { tag: meta.e_tag, generation: meta.version },
        };
        if !range.as_ref().is_some_and(Range::is_empty) {
            let options = GetOptions { range: range.map(Into::into), ..GetOptions::default() };
            match self.store.get_opts(&path, options).await {
                Ok(found) => {
                    let meta = found.meta.clone();
                    return Ok(object(meta, found.bytes().await.map_err(|error| self.failed(&error))?));
                }
                Err(error) if errors::is_past_the_end(&error) => {}
                Err(error) => return Err(self.failed(&error)),
            }
        }
        Ok(object(self.store.head(&path).await.map_err(|error| self.failed(&error))?, Bytes::new()))
    }
}

/// Checks the options on which object_store would panic, and makes the client for them.
pub fn client(service: Service, options: &Options) -> Result<Client, String> {
    let in_headers: &[&str] = match service {
        Service::S3 => &["AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN", "AWS_REGION"],
        Service::Google => &["GOOGLE_BEARER_TOKEN"],
        Service::Azure => &["AZURE_STORAGE_TOKEN"],
    };
    for name in in_headers {
        if options.get(name).is_some_and(|text| text.contains(char::is_control)) {
            return Err(format!("{name} has a control character"));
        }
    }
    for name in ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT", "AZURE_STORAGE_ENDPOINT"] {
        let is_valid = |text| Url::parse(text).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
        if options.get(name).is_some_and(|text| !is_valid(text) || text.contains(char::is_whitespace)) {
            return Err(format!("{name} must be a URL that begins with http:// or https://"));
        }
    }
    let pem = options.get("CA.CRT").unwrap_or_default();
    let mut own = authorities::parse(pem.as_bytes());
    if own.is_empty() && pem.contains("BEGIN CERTIFICATE") {
        return Err("ca.crt has no certificate in PEM".to_owned());
    }
    if let (Service::S3, Some(path)) = (service, options.get("AWS_CA_BUNDLE")) {
        // the value is not shown, because somebody may have put the text of a file with its key there
        let pem = fs::read(path)
            .map_err(|error| format!("cannot read the file that AWS_CA_BUNDLE names: {error}"))?;
        let bundle = authorities::parse(&pem);
        if bundle.is_empty() {
            return Err(format!("AWS_CA_BUNDLE: {path} has no certificate in PEM"));
        }
        own.extend(bundle);
    }
    Ok(Client::new(Rules { idle_max: Some(SILENCE_MAX), ..Rules::for_cloud(own) }))
}

fn build(
    service: Service,
    bucket: &str,
    options: &Options,
    http: Connector,
) -> Result<(&'static str, Box<dyn PagedStore>), String> {
    // A repeated conditional write would conflict with its own first attempt.
    let once = RetryConfig { max_retries: 0, ..RetryConfig::default() };
    let failed =
        |error: object_store::Error| options.hide_in(format!("cannot use the bucket {bucket}: {error}"));
    macro_rules! configured {
        ($builder:expr, $prefix:literal, $with_name:ident) => {{
            let builder = options.known($prefix).fold($builder, |b, (key, value)| b.with_config(key, value));
            // last, so that the URL wins over variables such as AWS_BUCKET
            let builder = builder.$with_name(bucket);
            Box::new(builder.with_retry(once).with_http_connector(http).build().map_err(failed)?)
        }};
    }
    Ok(match service {
        Service::S3 => {
            // Google's and other stores with the API of S3 lack the request for several objects.
            let builder = AmazonS3Builder::new().with_config(AmazonS3ConfigKey::DisableBulkDelete, "true");
            ("s3", configured!(builder, "AWS_", with_bucket_name))
        }
        Service::Google => ("gs", configured!(GoogleCloudStorageBuilder::new(), "GOOGLE_", with_bucket_name)),
        Service::Azure => ("az", configured!(MicrosoftAzureBuilder::new(), "AZURE_", with_container_name)),
    })
}

impl Objects for Cloud {
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> ObjectFuture<'a, Object> {
        Box::pin(self.read(key, range))
    }

    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: When) -> ObjectFuture<'a, ObjectVersion> {
        Box::pin(async move {
            let mode = match when {
                When::Always => PutMode::Overwrite,
                When::Absent => PutMode::Create,
                When::Unchanged(old) => {
                    PutMode::Update(UpdateVersion { e_tag: old.tag, version: old.generation })
                }
            };

            self.spacing.wait_for_turn(key).await;
            let put = self.write(&self.object(key)?, parts.into_iter().collect(), mode).await;
            match &put {
                Ok(_) => self.spacing.note_write(key),
                Err(error) if errors::is_too_frequent(error) => self.spacing.note_refusal(key),
                Err(_) => {}
            }

            match put.map_err(|error| self.failed(&error)) {
                Ok(put) => Ok(ObjectVersion { tag: put.e_tag, generation: put.version }),
                Err(ObjectError::NotFound) => {
                    Err(ObjectError::Refused(format!("{}: the bucket does not exist (404)", self.url)))
                }
                Err(error) => Err(error),
            }
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<ListedObject>> {
        Box::pin(async move { Ok(self.list_all(folder, ListKind::Objects).await?.objects) })
    }

    fn folders<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<String>> {
        Box::pin(async move { Ok(self.list_all(folder, ListKind::Folders).await?.folders) })
    }

    fn list_page<'a>(
        &'a self,
        folder: &'a str,
        kind: ListKind,
        token: Option<String>,
    ) -> ObjectFuture<'a, ListPage> {
        Box::pin(async move {
            let path = self.path(check_folder(folder)?)?;
            let prefix = (!path.as_ref().is_empty()).then(|| format!("{path}/"));
            let options = PaginatedListOptions {
                delimiter: (kind == ListKind::Folders).then_some("/".into()),
                page_token: token,
                ..PaginatedListOptions::default()
            };
            let page = self.store.list_paginated(prefix.as_deref(), options).await;
            let page = page.map_err(|error| self.failed(&error))?;

            let objects = page.result.objects.into_iter().map(|meta| ListedObject {
                key: meta.location.as_ref().strip_prefix(&self.prefix).unwrap_or_default().to_owned(),
                size: meta.size,
                modified_ms: meta.last_modified.timestamp_millis(),
            });
            let folders = page.result.common_prefixes.iter().filter_map(Path::filename);

            Ok(ListPage {
                objects: objects
                    .filter(|object| kind == ListKind::Objects && !object.key.is_empty())
                    .collect(),
                folders: folders.map(str::to_owned).collect(),
                // some services end with an empty token
                next: page.page_token.filter(|token| !token.is_empty()),
            })
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> ObjectFuture<'a, ()> {
        Box::pin(async move {
            if let Some(deleter) = &self.deleter {
                return deleter.delete(&self.url, self.object(key)?.as_ref()).await;
            }
            match self.store.delete(&self.object(key)?).await.map_err(|error| self.failed(&error)) {
                Err(ObjectError::NotFound) => Ok(()),
                outcome => outcome,
            }
        })
    }

    fn url(&self) -> &str {
        &self.url
    }

    fn can_copy(&self, url: &str) -> bool {
        self.path_in_bucket(url).is_some()
    }

    fn copy<'a>(&'a self, url: &'a str, key: &'a str) -> ObjectFuture<'a, ()> {
        Box::pin(async move {
            let source = self.path_in_bucket(url);
            let source = source.ok_or_else(|| ObjectError::Refused(format!("{url} is in another bucket")))?;

            self.store.copy(&source, &self.object(key)?).await.map_err(|error| self.failed(&error))
        })
    }
}
