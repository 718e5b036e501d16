//! The bucket that the settings of a class name.

use crate::keys;
use klamm_bucket::Options;
use klamm_connect_core::{Key, Problem, Settings};
use klamm_world::Objects;
use std::{path::Path, sync::Arc};

const GOOGLE_KEY: &str = "GOOGLE_SERVICE_ACCOUNT_KEY";
const WITHOUT_CREDENTIALS: &[&str] = &[
    "AWS_REGION",
    "AWS_DEFAULT_REGION",
    "AWS_ENDPOINT",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
    "AWS_CA_BUNDLE",
];

const TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";
const ROLE: &str = "AWS_ROLE_ARN";

/// The identity that `s3.credentials.provider.class` selects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Provider {
    Default,
    WebIdentity,
    InstanceProfile,
}

impl Provider {
    /// `None` for a class that needs Java.
    pub fn of(settings: &Settings) -> Option<Self> {
        let class = settings.text(&keys::S3_PROVIDER);
        let packages = ["com.amazonaws.auth.", "software.amazon.awssdk.auth.credentials."];

        match packages.iter().find_map(|package| class.strip_prefix(package)) {
            Some("WebIdentityTokenCredentialsProvider" | "WebIdentityTokenFileCredentialsProvider") => {
                Some(Self::WebIdentity)
            }
            Some("InstanceProfileCredentialsProvider") => Some(Self::InstanceProfile),
            _ => (class.is_empty() || class.contains(".Default") || class.contains(".EnvironmentVariable"))
                .then_some(Self::Default),
        }
    }

    /// Removes the variables of the identities that the client would prefer.
    fn select(self, options: Options) -> Result<Options, Problem> {
        let keys = [
            "AWS_ACCESS_KEY_ID",
            "AWS_SECRET_ACCESS_KEY",
            "AWS_PROFILE",
            "AWS_CONFIG_FILE",
            "AWS_SHARED_CREDENTIALS_FILE",
        ];
        let of_pod =
            [TOKEN_FILE, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"];

        match self {
            Self::Default => Ok(options),
            Self::InstanceProfile => Ok(options.without(&keys).without(&of_pod)),
            Self::WebIdentity if options.get(TOKEN_FILE).and(options.get(ROLE)).is_some() => {
                Ok(options.without(&keys))
            }
            Self::WebIdentity => Err(Problem::error(
                keys::S3_PROVIDER.name,
                format!("needs the variables {TOKEN_FILE} and {ROLE}"),
            )),
        }
    }
}

#[derive(Clone, Copy)]
pub enum Service {
    S3,
    Google,
    Azure,
    Any,
}

impl Service {
    pub fn bucket_key(self) -> &'static Key {
        match self {
            Self::S3 => &keys::S3_BUCKET,
            Self::Google => &keys::GCS_BUCKET,
            Self::Azure => &keys::AZURE_CONTAINER,
            Self::Any => &keys::URL,
        }
    }

    pub fn compression_key(self) -> &'static Key {
        match self {
            Self::S3 => &keys::S3_COMPRESSION,
            Self::Google => &keys::GCS_COMPRESSION,
            Self::Azure => &keys::AZURE_COMPRESSION,
            Self::Any => &keys::COMPRESSION,
        }
    }

    fn scheme(self) -> &'static str {
        match self {
            Self::S3 => "s3://",
            Self::Google => "gs://",
            Self::Azure => "az://",
            Self::Any => "",
        }
    }

    fn variables(self) -> &'static [(Key, &'static str)] {
        match self {
            Self::S3 => &[
                (keys::S3_REGION, "AWS_REGION"),
                (keys::STORE_URL, "AWS_ENDPOINT"),
                (keys::STORE_URL, "AWS_ENDPOINT_URL"),
                (keys::STORE_URL, "AWS_ENDPOINT_URL_S3"),
                (keys::S3_KEY_ID, "AWS_ACCESS_KEY_ID"),
                (keys::S3_SECRET, "AWS_SECRET_ACCESS_KEY"),
                (keys::S3_ENCRYPTION, "AWS_SERVER_SIDE_ENCRYPTION"),
                (keys::S3_KMS_KEY, "AWS_SSE_KMS_KEY_ID"),
            ],
            Self::Google => &[(keys::GCS_KEY, GOOGLE_KEY)],
            Self::Azure => &[
                (keys::AZURE_ACCOUNT, "AZURE_STORAGE_ACCOUNT_NAME"),
                (keys::AZURE_KEY, "AZURE_STORAGE_ACCOUNT_KEY"),
                (keys::STORE_URL, "AZURE_STORAGE_ENDPOINT"),
            ],
            Self::Any => &[],
        }
    }

    pub fn open(self, settings: &Settings) -> Result<Arc<dyn Objects>, Problem> {
        let given = |key: &Key| settings.get(key).filter(|value| !value.is_empty());
        let mut options = Options::from_environment();
        // The worker's session token belongs to the worker's key.
        if given(&keys::S3_KEY_ID).is_some() {
            let kept = |own: Options, name: &&str| own.with(name, options.get(name).unwrap_or_default());
            options = WITHOUT_CREDENTIALS.iter().fold(Options::default(), kept);
        } else if let Some(provider) = Provider::of(settings) {
            options = provider.select(options)?;
        }
        if let Some(folder) = given(&keys::CREDENTIALS) {
            options = options
                .with_folder(Path::new(folder))
                .map_err(|cause| Problem::error(keys::CREDENTIALS.name, cause))?;
        }
        if let Some(file) = given(&keys::GCS_KEY_FILE) {
            let unreadable =
                |error| Problem::error(keys::GCS_KEY_FILE.name, format!("cannot be read: {error}"));
            let key = klamm_types::decode_text(&std::fs::read(file).map_err(unreadable)?)
                .map_err(|error| Problem::error(keys::GCS_KEY_FILE.name, error.to_string()))?;
            options = options.with(GOOGLE_KEY, key);
        }
        for (key, variable) in self.variables() {
            if let Some(value) = given(key) {
                options = options.with(*variable, value);
            }
        }
        // Confluent's connector has this default.
        if matches!(self, Self::S3)
            && options.get("AWS_REGION").or(options.get("AWS_DEFAULT_REGION")).is_none()
        {
            options = options.with("AWS_REGION", "us-west-2");
        }
        let url = format!("{}{}", self.scheme(), settings.text(self.bucket_key()));
        klamm_bucket::open(&url, &options).map_err(|cause| Problem::error(self.bucket_key().name, cause))
    }
}
