//! The IAM authentication of Amazon MSK. Its brokers take OAUTHBEARER with a presigned URL as the token, on the same
//! port as the mechanism `AWS_MSK_IAM` of Java's client.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use klamm_bucket::{Options, Signer};
use klamm_client::{ClientError, Login, SaslChannel, SaslClient};
use klamm_http::client::Url;
use klamm_security::{Mechanism, Secret, jaas::LoginModule};
use klamm_world::{BoxFuture, ObjectError};
use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, OnceLock},
    time::{Duration, SystemTime},
};

const MECHANISM: &str = "AWS_MSK_IAM";
const HANDLER_PACKAGE: &str = "software.amazon.msk.auth.iam.";
const SERVICE: &str = "kafka-cluster";
const TOKEN_LIFETIME: Duration = Duration::from_secs(900);

/// The options of Java's login module that choose no other identity.
const HARMLESS_OPTIONS: [&str; 4] =
    ["awsDebugCreds", "awsMaxRetries", "awsMaxBackOffTimeMs", "awsAddDefaultProviders"];

pub(crate) struct MskIam {
    variables: Options,
    /// It is made for the first broker, whose name has the region.
    signer: OnceLock<Signer>,
}

impl MskIam {
    /// Returns `None` unless the settings are one of the two forms that Amazon documents for Java.
    pub(crate) fn of(pairs: &BTreeMap<String, String>) -> Option<Result<Self, String>> {
        let get = |name: &str| pairs.get(name).map_or("", |value| value.trim());
        let is_iam = get("sasl.mechanism") == MECHANISM
            || get("sasl.login.callback.handler.class").starts_with(HANDLER_PACKAGE);

        is_iam.then(|| Self::new(get("sasl.jaas.config")))
    }

    fn new(jaas: &str) -> Result<Self, String> {
        let module = if jaas.is_empty() { Ok(LoginModule::default()) } else { LoginModule::parse(jaas) };
        let module = module.map_err(|error| format!("sasl.jaas.config: {error}"))?;

        let mut variables = Options::from_environment();
        for (name, value) in &module.options {
            if name == "awsProfileName" {
                let keys = [
                    "AWS_ACCESS_KEY_ID",
                    "AWS_SECRET_ACCESS_KEY",
                    "AWS_SESSION_TOKEN",
                    "AWS_WEB_IDENTITY_TOKEN_FILE",
                ];
                variables = variables.without(&keys).with("AWS_PROFILE", value.expose());
            } else if !HARMLESS_OPTIONS.contains(&name.as_str()) {
                return Err(format!(
                    "sasl.jaas.config: {name} is not supported; give the pod or machine the role itself, or set \
                     awsProfileName or the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
                ));
            }
        }
        Ok(Self { variables, signer: OnceLock::new() })
    }

    async fn token(&self, host: &str, now: SystemTime) -> Result<Secret<String>, ObjectError> {
        let signer = match self.signer.get() {
            Some(signer) => signer,
            None => {
                let variables =
                    self.variables.clone().with("AWS_REGION", region_of(host).unwrap_or_default());
                let signer = Signer::new(SERVICE, &variables)?;
                self.signer.get_or_init(|| signer)
            }
        };

        let url = format!("https://kafka.{}.amazonaws.com/?Action=kafka-cluster%3AConnect", signer.region());
        let url =
            Url::parse(&url).map_err(|_| ObjectError::Refused("the region is no valid name".to_owned()))?;
        let mut url = signer.presign(url, now, TOKEN_LIFETIME).await?;

        url.query_pairs_mut().append_pair("User-Agent", concat!("klamm/", env!("CARGO_PKG_VERSION")));
        Ok(Secret::new(BASE64_URL_SAFE_NO_PAD.encode(url.as_str())))
    }
}

/// The names of MSK's brokers end with `.kafka.REGION.amazonaws.com`, or with `kafka-serverless` in that place.
fn region_of(host: &str) -> Option<&str> {
    let name = host.strip_suffix(".cn").unwrap_or(host).strip_suffix(".amazonaws.com")?;
    let (rest, region) = name.rsplit_once('.')?;

    (rest.ends_with(".kafka") || rest.ends_with(".kafka-serverless")).then_some(region)
}

impl SaslClient for MskIam {
    fn mechanism(&self) -> Mechanism {
        Mechanism::OAuthBearer
    }

    fn exchange<'a>(&'a self, channel: &'a mut SaslChannel<'_>) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let millis = channel.world().clock.system_time().0.unsigned_abs();
            let host = channel.host().to_owned();

            let token = self.token(&host, SystemTime::UNIX_EPOCH + Duration::from_millis(millis)).await;
            let token = token.map_err(|error| ClientError::Login(format!("IAM of MSK: {error}")))?;
            Login::bearer(Arc::new(token)).exchange(channel).await
        })
    }
}

impl fmt::Debug for MskIam {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(MECHANISM)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_region_is_in_the_name_of_a_broker() {
        assert_eq!(region_of("b-1.shop.ab12cd.c4.kafka.eu-central-1.amazonaws.com"), Some("eu-central-1"));
        assert_eq!(region_of("boot-ab12.c1.kafka-serverless.us-east-1.amazonaws.com"), Some("us-east-1"));
        assert_eq!(region_of("b-1.shop.c2.kafka.cn-north-1.amazonaws.com.cn"), Some("cn-north-1"));
        assert_eq!(region_of("balancer.elb.us-east-1.amazonaws.com"), None);
    }

    #[test]
    fn a_role_to_assume_is_refused_and_not_ignored() {
        let refusal =
            MskIam::new(r#"software.amazon.msk.auth.iam.IAMLoginModule required awsRoleArn="arn";"#);
        assert!(refusal.unwrap_err().contains("awsRoleArn is not supported"));
    }
}
