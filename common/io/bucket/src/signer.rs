//! Amazon's Signature Version 4 for other services than S3.

use crate::{Options, cloud, errors, options::REGIONS, profile};
use aws_credential_types::Credentials;
use aws_sigv4::{
    http_request::{SignableBody, SignableRequest, SignatureLocation, SigningSettings},
    sign::v4::SigningParams,
};
use bytes::Bytes;
use klamm_http::{
    Method,
    client::Url,
    header::{HeaderMap, HeaderValue},
};
use klamm_world::ObjectError;
use object_store::{
    RetryConfig,
    aws::{AmazonS3Builder, AwsAuthorizer, AwsCredentialProvider},
    client::HttpRequest,
};
use std::time::{Duration, SystemTime};

/// Finds and renews its keys as a bucket does: from variables, a profile, or the role of the pod or machine.
pub struct Signer {
    keys: AwsCredentialProvider,
    service: String,
    region: String,
}

impl Signer {
    /// `service` is the name in the signature, such as `glue`. It sends no request.
    pub fn new(service: &str, options: &Options) -> Result<Self, ObjectError> {
        let options = profile::complete(options.clone()).map_err(refused)?;
        let region = REGIONS.iter().find_map(|name| options.get(name));
        let region = region.ok_or_else(|| refused("no region is set"))?;
        let http = cloud::client(cloud::Service::S3, &options).map_err(refused)?;

        // object_store gives its providers of keys only with a store. This one is never called.
        let store = options
            .known("AWS_")
            .fold(AmazonS3Builder::new(), |builder, (key, value)| builder.with_config(key, value))
            .with_bucket_name("unused")
            .with_s3_express(false)
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
            .with_http_connector(cloud::Connector::new(http))
            .build()
            .map_err(|error| refused(options.hide_in(error.to_string())))?;
        Ok(Self { keys: store.credentials().clone(), service: service.to_owned(), region: region.to_owned() })
    }

    /// Returns `headers` together with those of the signature.
    pub async fn sign(
        &self,
        method: &Method,
        url: &Url,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<HeaderMap, ObjectError> {
        let keys = self.keys.get_credential().await;
        let keys = keys.map_err(|error| errors::classify("the keys of AWS", &error))?;

        // The library panics on a text that no header can hold.
        let mut texts = [&keys.key_id, &self.service, &self.region].into_iter().chain(&keys.token);
        if texts.any(|text| HeaderValue::from_str(text).is_err()) {
            return Err(refused("the key, token, service or region has a control character"));
        }

        let mut request = HttpRequest::new(body.into());
        *request.method_mut() = method.clone();
        *request.uri_mut() = url.as_str().parse().map_err(refused)?;
        *request.headers_mut() = headers;
        AwsAuthorizer::new(&keys, &self.service, &self.region)
            .try_authorize(&mut request, None)
            .map_err(refused)?;
        Ok(request.into_parts().0.headers)
    }

    #[must_use]
    pub fn region(&self) -> &str {
        &self.region
    }

    /// Adds the signature of a GET to the query of `url`. object_store does that only for S3.
    pub async fn presign(
        &self,
        mut url: Url,
        now: SystemTime,
        lifetime: Duration,
    ) -> Result<Url, ObjectError> {
        let keys = self.keys.get_credential().await;
        let keys = keys.map_err(|error| errors::classify("the keys of AWS", &error))?;
        let identity =
            Credentials::new(&keys.key_id, &keys.secret_key, keys.token.clone(), None, "klamm").into();

        let mut settings = SigningSettings::default();
        settings.signature_location = SignatureLocation::QueryParams;
        settings.expires_in = Some(lifetime);
        let parameters =
            SigningParams::builder().identity(&identity).region(&self.region).name(&self.service);
        let parameters = parameters.time(now).settings(settings).build().map_err(refused)?.into();

        let request = SignableRequest::new("GET", url.as_str(), std::iter::empty(), SignableBody::Bytes(&[]));
        let signed =
            aws_sigv4::http_request::sign(request.map_err(refused)?, &parameters).map_err(refused)?;
        url.query_pairs_mut().extend_pairs(signed.output().params());
        Ok(url)
    }
}

fn refused(cause: impl ToString) -> ObjectError {
    ObjectError::Refused(cause.to_string())
}
