//! Reads the access of the source, and shows this cluster's SCRAM keys to a standby.

use super::survey::{NAMES_PER_REQUEST, OPTIONAL_INTERVAL};
use crate::state::Broker;
use klamm_client::{ClientError, check_error_code, if_supported};
use klamm_metadata::ResourceKind;
use klamm_private::{ExportCredentials, ExportedCredential, Outcome};
use klamm_protocol::{
    DescribeConfigsRequest, ErrorCode, ListConfigResourcesRequest, Refused,
    describe_configs_request::DescribeConfigsResource,
};
use klamm_sdk::{Cluster, Metadata};
use klamm_security::{
    Secret,
    scram::{Credential, Mechanism},
};
use klamm_standby::{AccessKey, AccessKind, AccessValue, COMPARED_DEFAULTS, GUARDING_SETTINGS, SourceAccess};
use klamm_types::{Mono, Str};
use std::collections::{BTreeMap, BTreeSet};

/// `DYNAMIC_GROUP_CONFIG` in DescribeConfigs.
const SET_ON_GROUP: i8 = 8;

type Entries = Vec<(AccessKey, AccessValue)>;

/// Without an authorizer, everybody would have the permission.
pub(crate) fn export_credentials(broker: &Broker) -> Outcome<Vec<ExportedCredential>> {
    if broker.authorizer.is_none() {
        return Err(Refused::new(ErrorCode::SecurityDisabled, "this cluster has no authorizer").into());
    }

    let image = broker.metadata.image();
    let all = image.security().scram_credentials().map(|((user, mechanism), keys)| ExportedCredential {
        user: user.to_string(),
        mechanism: mechanism.code(),
        iterations: keys.iterations,
        salt: keys.salt.expose().clone(),
        stored_key: keys.stored_key.expose().clone(),
        server_key: keys.server_key.expose().clone(),
    });
    Ok(all.collect())
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Question {
    Acls,
    Keys,
    Users,
    Quotas,
    GroupSettings,
    Defaults,
}

impl Question {
    /// What it asks for, and the permission for that.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Acls => ("ACLs", "Describe on the cluster"),
            Self::Keys => ("passwords", "Read on the cluster"),
            Self::Users => ("users", "Describe on the cluster"),
            Self::Quotas => ("quotas", "DescribeConfigs on the cluster"),
            Self::GroupSettings => {
                ("group configuration", "DescribeConfigs on the cluster and on all groups")
            }
            Self::Defaults => ("broker settings", "DescribeConfigs on the cluster"),
        }
    }
}

/// A source may log each refusal, so such a question is seldom repeated.
#[derive(Default)]
pub(super) struct AccessReader {
    /// With the time, and the text for the status. There is none if the source lacks the feature.
    refused: BTreeMap<Question, (Mono, Option<String>)>,
}

impl AccessReader {
    /// `groups` are asked for by name if the source cannot list those with settings. With `is_urgent`, it also repeats
    /// the refused questions.
    ///
    /// # Errors
    /// The source cannot answer now.
    pub(super) async fn read(
        &mut self,
        broker: &Broker,
        client: &Cluster,
        metadata: &Metadata,
        groups: BTreeSet<Str>,
        is_urgent: bool,
    ) -> Result<SourceAccess, ClientError> {
        let now = broker.node.now();
        self.refused.retain(|_, (time, _)| !is_urgent && now.since(*time) < OPTIONAL_INTERVAL);

        let (acls, keys, quotas, settings, defaults) = tokio::join!(
            biased;
            self.unless_refused(Question::Acls, read_acls(client)),
            self.unless_refused(Question::Keys, read_keys(client)),
            self.unless_refused(Question::Quotas, read_quotas(client)),
            self.unless_refused(Question::GroupSettings, read_group_settings(broker, client, groups)),
            self.unless_refused(Question::Defaults, read_defaults(client, metadata)),
        );

        let cluster = metadata.cluster_id.as_ref().map(Str::detached).unwrap_or_default();
        let mut access = SourceAccess { cluster, began: now, ..SourceAccess::default() };
        for (question, kind, answer) in [
            (Question::Acls, AccessKind::Acls, acls),
            (Question::Keys, AccessKind::Passwords, keys),
            (Question::Quotas, AccessKind::Quotas, quotas),
            (Question::GroupSettings, AccessKind::GroupSettings, settings),
        ] {
            if let Some(entries) = self.accept(question, answer, now)? {
                access.entries.extend(entries);
                access.complete.insert(kind);
            }
        }
        let settings = self.accept(Question::Defaults, defaults, now)?.into_iter().flatten();
        (access.guarding, access.defaults) =
            settings.partition(|(name, _)| GUARDING_SETTINGS.contains(&name.as_str()));

        if !access.complete.contains(&AccessKind::Passwords) {
            let users = self.unless_refused(Question::Users, async { client.users().await.map(Some) }).await;
            let users = self.accept(Question::Users, users, now)?;
            access.users.extend(users.into_iter().flatten().map(|user| user.name.detached()));
        }

        let refused = self.refused.iter().filter(|(question, _)| **question != Question::Keys);
        access.refusal_of_keys = self.refused.get(&Question::Keys).and_then(|(_, text)| text.clone());
        access.refusals = refused.filter_map(|(_, (_, text))| text.clone()).collect();
        Ok(access)
    }

    async fn unless_refused<T>(&self, question: Question, asking: impl Future<Output = T>) -> Option<T> {
        if self.refused.contains_key(&question) { None } else { Some(asking.await) }
    }

    fn accept<T>(
        &mut self,
        question: Question,
        answer: Option<Result<Option<T>, ClientError>>,
        now: Mono,
    ) -> Result<Option<T>, ClientError> {
        let text = match answer {
            None => return Ok(None),
            Some(Ok(Some(found))) => return Ok(Some(found)),
            Some(Err(error)) if error.is_retriable() => return Err(error),
            Some(Ok(None)) => None,
            Some(Err(error)) if error.code() == Some(ErrorCode::SecurityDisabled) => None,
            Some(Err(error)) => {
                let (subject, permission) = question.words();
                Some(format!("the source does not show its {subject}, which needs {permission}: {error}"))
            }
        };
        self.refused.insert(question, (now, text));
        Ok(None)
    }
}

async fn read_acls(client: &Cluster) -> Result<Option<Entries>, ClientError> {
    Ok(Some(
        client.acls().await?.into_iter().map(|acl| (AccessKey::Acl(acl), AccessValue::Present)).collect(),
    ))
}

/// Apache Kafka reveals none.
async fn read_keys(client: &Cluster) -> Result<Option<Entries>, ClientError> {
    let entry = |one: ExportedCredential| {
        let keys = Credential {
            salt: Secret::new(one.salt),
            stored_key: Secret::new(one.stored_key),
            server_key: Secret::new(one.server_key),
            iterations: one.iterations,
        };
        Some((
            AccessKey::Password((one.user.into(), Mechanism::from_code(one.mechanism)?)),
            AccessValue::Keys(keys),
        ))
    };

    let exported = if_supported(client.call(None, &ExportCredentials).await?, "export the SCRAM keys")?;
    Ok(exported.map(|all| all.into_iter().filter_map(entry).collect()))
}

async fn read_quotas(client: &Cluster) -> Result<Option<Entries>, ClientError> {
    let mut entries = Entries::new();
    for quota in client.quotas().await? {
        let entity = quota.entity.0.into_iter().map(|(kind, name)| (kind.into(), name.map(Str::from)));
        let entity = BTreeMap::from_iter(entity);
        for (name, limit) in quota.values {
            entries.push((AccessKey::Quota(entity.clone(), name.into()), AccessValue::Limit(limit)));
        }
    }
    Ok(Some(entries))
}

/// Kafka has settings for groups since 4.0, and lists these groups since 4.1.
async fn read_group_settings(
    broker: &Broker,
    client: &Cluster,
    mut groups: BTreeSet<Str>,
) -> Result<Option<Entries>, ClientError> {
    let resource_type = ResourceKind::Group.wire();
    match client.ask(&ListConfigResourcesRequest { resource_types: vec![resource_type] }).await {
        Err(ClientError::NotServed { .. }) => return Ok(None),
        Err(ClientError::Encode { .. }) => {
            let image = broker.metadata.image();
            let own = image.configs().filter(|(resource, _)| resource.kind == ResourceKind::Group);
            groups.extend(own.map(|(group, _)| group.name.clone()));
        }
        response => {
            let response = response?;
            check_error_code(response.error_code, None, || "list the groups with settings".to_owned())?;
            groups = response.config_resources.into_iter().map(|group| group.resource_name).collect();
        }
    }

    let mut entries = Entries::new();
    for groups in Vec::from_iter(groups).chunks(NAMES_PER_REQUEST) {
        let describe = |group: &Str| DescribeConfigsResource {
            resource_type,
            resource_name: group.clone(),
            configuration_keys: None,
        };
        let request =
            DescribeConfigsRequest { resources: groups.iter().map(describe).collect(), ..Default::default() };

        for result in client.ask(&request).await?.results {
            if result.error_code == ErrorCode::InvalidRequest.code() {
                return Ok(None);
            }
            let group = result.resource_name.detached();
            check_error_code(result.error_code, None, || format!("the settings of the group {group}"))?;

            for one in result.configs.into_iter().filter(|one| one.config_source == SET_ON_GROUP) {
                let key = AccessKey::GroupSetting(group.clone(), one.name.detached());
                entries.extend(one.value.map(|value| (key, AccessValue::Text(value.detached()))));
            }
        }
    }
    Ok(Some(entries))
}

async fn read_defaults(
    client: &Cluster,
    metadata: &Metadata,
) -> Result<Option<BTreeMap<Str, Str>>, ClientError> {
    let Some(any) = metadata.brokers.first() else { return Ok(None) };
    let resource = DescribeConfigsResource {
        resource_type: ResourceKind::Broker.wire(),
        resource_name: any.id.to_string().into(),
        configuration_keys: Some(
            COMPARED_DEFAULTS.into_iter().chain(GUARDING_SETTINGS).map(Str::from_static).collect(),
        ),
    };

    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let Some(result) = client.ask_broker(any.id, &request).await?.results.pop() else { return Ok(None) };
    check_error_code(result.error_code, None, || format!("the settings of broker {}", any.id))?;
    Ok(Some(
        result
            .configs
            .into_iter()
            .filter_map(|one| Some((one.name.detached(), one.value?.detached())))
            .collect(),
    ))
}
