//! What a client shows to a token endpoint: a secret, or an assertion (KIP-1139, KIP-1258).

use super::endpoint::read_text;
use crate::session::options::{JAAS, Options};
use klamm_certificates::SigningKey;
use klamm_security::{
    Secret,
    jaas::LoginModule,
    oauth::{Assertion, AssertionClaims, TokenRequest},
};
use klamm_settings::keys;
use klamm_types::{Str, Wall};
use klamm_world::{Disk, World};
use std::{path::PathBuf, sync::Arc};

const ASSERTION_FILE: &str = keys::SASL_OAUTHBEARER_ASSERTION_FILE.name;
const KEY_FILE: &str = keys::SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_FILE.name;
const ISSUER: &str = keys::SASL_OAUTHBEARER_ASSERTION_CLAIM_ISS.name;

/// Kafka's class for the grant type `jwt-bearer`.
const GRANT_RETRIEVER: &str = "org.apache.kafka.common.security.oauthbearer.JwtBearerJwtRetriever";

#[derive(Debug)]
pub(super) enum Credentials {
    Secret(TokenRequest),
    /// The assertion takes the place of the secret.
    ClientAssertion {
        source: Arc<Source>,
        id: Option<Str>,
        scope: Option<Str>,
    },
    /// The assertion is the grant.
    Grant {
        source: Arc<Source>,
        scope: Option<Str>,
    },
}

/// The files are read for each request, so that they can be replaced.
#[derive(Debug)]
pub(super) enum Source {
    /// Another program keeps an assertion in the file.
    File(File),
    Key(Signer),
}

#[derive(Debug)]
pub(super) struct Signer {
    key: File,
    passphrase: Secret<Option<Str>>,
    algorithm: String,
    template: Option<File>,
    claims: AssertionClaims,
    has_id: bool,
}

#[derive(Debug)]
pub(super) struct File {
    setting: String,
    path: PathBuf,
}

impl Credentials {
    /// Chooses as Kafka does: by the class of the retriever, and then by the settings that have a value.
    pub(super) fn new(options: Options<'_>, module: &LoginModule) -> Result<Self, String> {
        let value = |setting, option| {
            let value = options.get(setting).or_else(|| module.option(option).map(str::trim).map(Str::from));
            value.ok_or_else(|| format!("{}, or {option} in {JAAS}, is missing", options.full_name(setting)))
        };
        let id = value(keys::SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_ID.name, "clientId");
        let scope = value(keys::SASL_OAUTHBEARER_SCOPE.name, "scope").ok();
        if options.get(keys::SASL_OAUTHBEARER_JWT_RETRIEVER_CLASS.name).as_deref() == Some(GRANT_RETRIEVER) {
            return Ok(Self::Grant { source: Arc::new(Source::new(options)?), scope });
        }
        if options.get(ASSERTION_FILE).or(options.get(ISSUER)).is_some() {
            return Ok(Self::ClientAssertion { source: Arc::new(Source::new(options)?), id: id.ok(), scope });
        }
        let id = id?;
        let secret = value(keys::SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_SECRET.name, "clientSecret")?;
        let encodes_header = is_true(options, "sasl.oauthbearer.header.urlencode");
        Ok(Self::Secret(TokenRequest::new(&id, &secret, scope.as_deref(), encodes_header)))
    }

    pub(super) async fn request(&self, world: &World) -> Result<TokenRequest, String> {
        Ok(match self {
            Self::Secret(request) => request.clone(),
            Self::ClientAssertion { source, id, scope } => TokenRequest::with_client_assertion(
                &source.next(world).await?,
                id.as_deref(),
                scope.as_deref(),
            ),
            Self::Grant { source, scope } => {
                TokenRequest::with_assertion_grant(&source.next(world).await?, scope.as_deref())
            }
        })
    }
}

impl Source {
    fn new(options: Options<'_>) -> Result<Self, String> {
        File::of(options, ASSERTION_FILE)
            .map_or_else(|| Signer::new(options).map(Self::Key), |file| Ok(Self::File(file)))
    }

    async fn next(self: &Arc<Self>, world: &World) -> Result<Assertion, String> {
        let (source, disk) = (Arc::clone(self), Arc::clone(&world.disk));
        let (now, id) = (world.clock.system_time(), world.uuid().to_string());
        let make = move || match &*source {
            Self::File(file) => Assertion::parse(&file.read(disk.as_ref())?)
                .ok_or_else(|| file.error("it is no JSON Web Token")),
            Self::Key(signer) => signer.sign(disk.as_ref(), now, id),
        };
        world.blocking(make).await
    }
}

impl Signer {
    fn new(options: Options<'_>) -> Result<Self, String> {
        let key = File::of(options, KEY_FILE)
            .ok_or_else(|| format!("{}, or {ASSERTION_FILE}, is missing", options.full_name(KEY_FILE)))?;
        let seconds = |setting, most: u32| {
            let seconds =
                options.get(setting).and_then(|text| text.parse().ok()).filter(|seconds| *seconds <= most);
            seconds.ok_or_else(|| options.error(setting, format!("expected a number from 0 to {most}")))
        };
        let fixed = [
            ("iss", ISSUER),
            ("sub", keys::SASL_OAUTHBEARER_ASSERTION_CLAIM_SUB.name),
            ("aud", keys::SASL_OAUTHBEARER_ASSERTION_CLAIM_AUD.name),
        ];
        let fixed =
            fixed.into_iter().filter_map(|(claim, setting)| Some((claim, options.get(setting)?.to_string())));
        Ok(Self {
            key,
            passphrase: Secret::new(
                options.get(keys::SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_PASSPHRASE.name),
            ),
            algorithm: options
                .get(keys::SASL_OAUTHBEARER_ASSERTION_ALGORITHM.name)
                .unwrap_or_default()
                .to_uppercase(),
            template: File::of(options, keys::SASL_OAUTHBEARER_ASSERTION_TEMPLATE_FILE.name),
            claims: AssertionClaims {
                fixed: fixed.collect(),
                lifetime: seconds(keys::SASL_OAUTHBEARER_ASSERTION_CLAIM_EXP_SECONDS.name, 86_400)?,
                leeway: seconds(keys::SASL_OAUTHBEARER_ASSERTION_CLAIM_NBF_SECONDS.name, 3600)?,
            },
            has_id: is_true(options, keys::SASL_OAUTHBEARER_ASSERTION_CLAIM_JTI_INCLUDE.name),
        })
    }

    fn sign(&self, disk: &dyn Disk, now: Wall, id: String) -> Result<Assertion, String> {
        let key = SigningKey::from_pem(self.key.read(disk)?.as_bytes(), self.passphrase.expose().as_deref())
            .map_err(|error| self.key.error(error))?;
        let (algorithm, setting) = (key.algorithm(), keys::SASL_OAUTHBEARER_ASSERTION_ALGORITHM.name);
        if algorithm != self.algorithm {
            return Err(self.key.error(format!("its key needs {setting}={algorithm}")));
        }
        let template = self.template.as_ref().map(|file| file.read(disk)).transpose()?;
        let unsigned = self.claims.assertion(template.as_deref(), algorithm, now, self.has_id.then_some(id));
        let unsigned =
            unsigned.map_err(|reason| self.template.as_ref().unwrap_or(&self.key).error(reason))?;
        let signature = key.sign(unsigned.content()).map_err(|error| self.key.error(error))?;
        Ok(unsigned.with_signature(&signature))
    }
}

impl File {
    fn of(options: Options<'_>, setting: &str) -> Option<Self> {
        Some(Self { path: options.get(setting)?.as_str().into(), setting: options.full_name(setting) })
    }

    fn read(&self, disk: &dyn Disk) -> Result<String, String> {
        read_text(disk, &self.path).map_err(|reason| format!("{}: {reason}", self.setting))
    }

    fn error(&self, reason: impl std::fmt::Display) -> String {
        format!("{}: {}: {reason}", self.setting, self.path.display())
    }
}

fn is_true(options: Options<'_>, setting: &str) -> bool {
    options.get(setting).is_some_and(|flag| flag.eq_ignore_ascii_case("true"))
}
