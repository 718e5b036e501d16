//! DescribeUserScramCredentials (KIP-554): the mechanisms and iterations of users' credentials.

use crate::api::call::Call;
use klamm_metadata::Image;
use klamm_protocol::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, ErrorCode,
    describe_user_scram_credentials_response::{CredentialInfo, DescribeUserScramCredentialsResult},
};
use klamm_security::scram::Mechanism;
use klamm_types::Str;
use std::{collections::BTreeMap, sync::Arc};

pub async fn handle(
    call: Arc<Call>,
    request: DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let image = call.broker.metadata.image();
    let mut users: BTreeMap<Str, usize> = BTreeMap::new();
    match request.users.filter(|users| !users.is_empty()) {
        Some(requested) => requested.into_iter().for_each(|user| *users.entry(user.name).or_default() += 1),
        None => {
            users.extend(image.security().scram_credentials().map(|((name, _), _)| (name.clone(), 1)));
        }
    }
    let results = users.into_iter().map(|(user, count)| match count {
        1 => describe(&image, user),
        _ => refused(
            user,
            ErrorCode::DuplicateResource,
            "Cannot describe SCRAM credentials for the same user twice in a single request",
        ),
    });
    DescribeUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
}

fn describe(image: &Image, user: Str) -> DescribeUserScramCredentialsResult {
    let info = [Mechanism::Sha256, Mechanism::Sha512].into_iter().filter_map(|mechanism| {
        let iterations = image.security().scram_credential(&user, mechanism)?.iterations;
        Some(CredentialInfo { mechanism: mechanism.code(), iterations })
    });
    let credential_infos: Vec<_> = info.collect();
    if credential_infos.is_empty() {
        return refused(
            user,
            ErrorCode::ResourceNotFound,
            "Attempt to describe a user credential that does not exist",
        );
    }
    DescribeUserScramCredentialsResult { user, credential_infos, ..Default::default() }
}

fn refused(user: Str, error: ErrorCode, message: &str) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult {
        error_code: error.code(),
        error_message: Some(Str::from(format!("{message}: {user}"))),
        user,
        ..Default::default()
    }
}
