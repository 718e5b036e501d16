//! Reads and changes users in Kafka.

use crate::{broker_admin::Admin, error::Error};
use klamm_plan::user::{KafkaUser, Step, principal};
use klamm_protocol::ErrorCode;
use klamm_sdk::{QuotaEntity, UserInfo};
use std::collections::BTreeMap;

/// Returns all users with credentials, ACLs or quotas, by name.
pub(super) async fn read(admin: &Admin) -> Result<BTreeMap<String, KafkaUser>, Error> {
    let client = admin.client().await;
    let mut users = BTreeMap::<String, KafkaUser>::new();
    for user in client.users().await? {
        users.entry(user.name.to_string()).or_default().mechanisms = user.mechanisms;
    }
    for acl in client.acls().await? {
        let Some(name) = acl.principal.strip_prefix("User:") else { continue };
        users.entry(name.to_owned()).or_default().acls.insert(acl);
    }
    for quota in client.quotas().await? {
        let Some(name) = quota.entity.as_user() else { continue };
        users.entry(name.to_owned()).or_default().quotas = quota.values;
    }
    Ok(users)
}

pub(super) async fn metadata_version(admin: &Admin) -> Result<i16, Error> {
    Ok(admin.client().await.metadata_version().await?)
}

pub(super) async fn carry_out(admin: &Admin, name: &str, steps: &[Step]) -> Result<(), Error> {
    for step in steps {
        let client = admin.client().await;
        match step {
            Step::SetPassword(mechanism, password) => {
                client.set_password(name, *mechanism, password.expose()).await?
            }
            Step::DeletePassword(mechanism) => {
                match client.delete_user(&UserInfo { name: name.into(), mechanisms: vec![*mechanism] }).await
                {
                    Err(error) if error.code() == Some(ErrorCode::ResourceNotFound) => {}
                    outcome => outcome?,
                }
            }
            Step::CreateAcls(acls) => client.create_acls(acls).await?,
            Step::DeleteAcls(acls) => client.delete_acls(acls).await?,
            Step::DeleteAllAcls => client.delete_acls_of(principal(name)).await?,
            Step::AlterQuotas(quotas) => {
                let changes = quotas.iter().map(|(key, value)| ((*key).to_owned(), *value)).collect();
                client.alter_quotas(&QuotaEntity::user(name), &changes).await?
            }
        }
    }
    Ok(())
}
