//! Changes of the users' SCRAM credentials (KIP-554).

use super::Refused;
use crate::{Image, Record, ScramUser, image::credential_record};
use klamm_protocol::{ErrorCode, RemoveUserScramCredentialRecord};
use klamm_security::scram::Credential;
use klamm_types::Str;
use std::collections::BTreeMap;

/// A requested change of one credential.
#[derive(Clone, Debug)]
pub struct CredentialChange {
    /// Fails if there is no such mechanism.
    pub user: Result<ScramUser, (Str, Refused)>,
    /// `None` deletes the credential.
    pub credential: Option<Result<Credential, Refused>>,
}

impl CredentialChange {
    fn name(&self) -> &Str {
        match &self.user {
            Ok((name, _)) | Err((name, _)) => name,
        }
    }
}

/// The result of the changes of a user.
pub type UserResult = (Str, Result<(), Refused>);

/// Sets and deletes credentials. Returns a result for each user, ordered by name.
#[must_use]
pub fn alter_scram_credentials(
    image: &Image,
    changes: &[CredentialChange],
) -> (Vec<Record>, Vec<UserResult>) {
    let mut by_user: BTreeMap<&Str, Vec<&CredentialChange>> = BTreeMap::new();
    for change in changes {
        by_user.entry(change.name()).or_default().push(change);
    }
    let mut records = Vec::new();
    let mut alter_one = |changes: &[&CredentialChange]| {
        let [change] = changes else {
            let message = "A user credential cannot be altered twice in the same request";
            return Err(Refused::new(ErrorCode::DuplicateResource, message));
        };
        records.push(alter(image, change)?);
        Ok(())
    };
    let results = by_user.into_iter().map(|(user, changes)| (user.clone(), alter_one(&changes))).collect();
    (records, results)
}

fn alter(image: &Image, change: &CredentialChange) -> Result<Record, Refused> {
    if change.name().is_empty() {
        return Err(Refused::new(ErrorCode::UnacceptableCredential, "Username must not be empty"));
    }
    let user = change.user.as_ref().map_err(|(_, error)| error.clone())?;
    match &change.credential {
        Some(credential) => {
            let credential = credential.as_ref().map_err(Clone::clone)?;
            Ok(credential_record(user, credential).into())
        }
        None => {
            let (name, mechanism) = user;
            let known = image.security().scram_credential(name, *mechanism);
            known.ok_or_else(|| {
                Refused::new(
                    ErrorCode::ResourceNotFound,
                    "Attempt to delete a user credential that does not exist",
                )
            })?;
            Ok(RemoveUserScramCredentialRecord { name: name.clone(), mechanism: mechanism.code() }.into())
        }
    }
}
