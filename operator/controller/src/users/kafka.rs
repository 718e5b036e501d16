//! Reads and changes users in Kafka.

use crate::{broker_admin::Admin, error::Error};
use klamm_client::check_error_code;
use klamm_plan::{
    cluster::standby::OWN_USERS,
    user::{KafkaUser, Owners, Revocations, Step, principal},
};
use klamm_protocol::{ErrorCode, ListConfigResourcesRequest};
use klamm_sdk::{ConfigResource, QuotaEntity, UserInfo};
use klamm_types::Str;
use std::collections::BTreeMap;

/// The type of topics in Kafka's requests about settings.
const TOPIC: i8 = 2;

/// Returns all users with credentials, ACLs or quotas, by name, and the revoked certificates.
pub(super) async fn read(admin: &Admin) -> Result<(BTreeMap<String, KafkaUser>, Revocations), Error> {
    let client = admin.client().await;
    let mut revocations = Revocations::default();
    let mut users = BTreeMap::<String, KafkaUser>::new();
    for user in client.users().await? {
        users.entry(user.name.to_string()).or_default().mechanisms = user.mechanisms;
    }
    for acl in client.acls().await? {
        revocations.add(&acl);
        let Some(name) = acl.principal.strip_prefix("User:") else { continue };
        users.entry(name.to_owned()).or_default().acls.insert(acl);
    }
    for quota in client.quotas().await? {
        let Some(name) = quota.entity.as_user() else { continue };
        users.entry(name.to_owned()).or_default().quotas = quota.values;
    }
    Ok((users, revocations))
}

pub(super) async fn topics(admin: &Admin) -> Result<Vec<Str>, Error> {
    // Unlike the metadata, the answer does not grow with the partitions.
    let request = ListConfigResourcesRequest { resource_types: vec![TOPIC] };
    let response = admin.client().await.ask(&request).await?;
    check_error_code(response.error_code, None, || "list the topics".to_owned())?;

    Ok(response.config_resources.into_iter().map(|topic| topic.resource_name).collect())
}

/// Tells a standby which users belong to a User object, so that it copies none of their entries from its source.
pub(super) async fn keep_from_source(admin: &Admin, owners: &Owners) -> Result<(), Error> {
    let names = Vec::from_iter(owners.keys().map(String::as_str).filter(|name| !name.contains(',')));
    let wanted = Some(names.join(",")).filter(|list| !list.is_empty());

    if admin.broker_defaults().await?.remove(OWN_USERS).flatten() != wanted {
        admin
            .client()
            .await
            .alter_configs(&ConfigResource::AllBrokers, &[(OWN_USERS.to_owned(), wanted)].into())
            .await?;
    }
    Ok(())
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
