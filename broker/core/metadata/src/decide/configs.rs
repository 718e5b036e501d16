//! Changes of the dynamic settings of topics, groups and brokers.

use super::{
    Refused,
    hidden::{self, Class},
    minimum::{MIN_IN_SYNC, check_cluster_wide, clear_elr, forget_file},
    topic_name::check_legal,
};
use crate::{Image, Record, Resource, ResourceKind};
use klamm_protocol::{ConfigRecord, ErrorCode};
use klamm_security::{jaas::LoginModule, plain};
use klamm_settings::{
    ConfigDef, ConfigError, GROUP_VERSION, Kind, Layers, SHARE_VERSION, STREAMS_VERSION, Scope, Values,
    broker_def, check_group_together, check_topic_together, client_metrics_def, elements, group_def,
    topic_def,
};
use klamm_telemetry::Subscription;
use klamm_types::{BrokerId, Str};
use std::collections::BTreeSet;

/// Change of a setting (KIP-339). The values are Kafka's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Set = 0,
    /// Removes the dynamic value, so that the next one in order of precedence is effective.
    Delete = 1,
    /// Adds elements to a list.
    Append = 2,
    /// Removes elements from a list.
    Subtract = 3,
}

impl Operation {
    #[must_use]
    pub fn from_wire(number: i8) -> Option<Self> {
        [Operation::Set, Operation::Delete, Operation::Append, Operation::Subtract]
            .into_iter()
            .find(|operation| *operation as i8 == number)
    }
}

/// A requested change of one setting.
#[derive(Clone, Debug)]
pub struct Alteration {
    pub name: Str,
    pub operation: Operation,
    /// `None` for [`Operation::Delete`].
    pub value: Option<Str>,
}

/// Records that change some settings of a resource and keep the others (IncrementalAlterConfigs). `file` is the broker's
/// configuration file, whose lists can be appended to.
pub fn alter_configs(
    image: &Image,
    resource: &Resource,
    alterations: &[Alteration],
    file: &Values,
) -> Result<Vec<Record>, Refused> {
    check_name(resource)?;
    let mut values = image.config(resource).clone();
    let mut names = BTreeSet::new();
    for alteration in alterations {
        let name = &alteration.name;
        if !names.insert(name) {
            return Err(Refused::new(
                ErrorCode::InvalidRequest,
                format!("Error due to duplicate config keys: {name}"),
            ));
        }
        match altered(image, resource, alteration, file)? {
            Some(value) => values.insert(name.clone(), value),
            None => values.remove(name),
        };
    }
    let touched = alterations.iter().map(|alteration| &alteration.name);
    if touched.clone().any(|name| name.as_str() == MIN_IN_SYNC) {
        forget_file(&mut values);
    }
    super::standby::check_settings(image, resource, &values)?;
    let records = changed_to(image, resource, values, touched.collect::<Vec<_>>().as_slice(), file)?;
    check_existence(image, resource).map(|()| records)
}

/// Records that replace all dynamic settings of a resource (the older AlterConfigs).
pub fn replace_configs(
    image: &Image,
    resource: &Resource,
    mut values: Values,
    file: &Values,
) -> Result<Vec<Record>, Refused> {
    check_name(resource)?;
    for name in values.keys() {
        dynamic_definition(resource, name)?;
    }
    let touched: Vec<Str> = values.keys().cloned().collect();
    // Clients do not see these markers, so they cannot send them back.
    let markers = image.config(resource).iter().filter(|(name, _)| hidden::class(name).is_some());
    values.extend(markers.map(|(name, value)| (name.clone(), value.clone())));
    forget_file(&mut values);
    super::standby::check_settings(image, resource, &values)?;
    let records = changed_to(image, resource, values, touched.iter().collect::<Vec<_>>().as_slice(), file)?;
    check_existence(image, resource).map(|()| records)
}

fn check_name(resource: &Resource) -> Result<(), Refused> {
    let name = &resource.name;
    match resource.kind {
        ResourceKind::Topic if name.is_empty() => {
            Err(Refused::new(ErrorCode::InvalidRequest, "Default topic resources are not allowed."))
        }
        ResourceKind::Group if name.is_empty() => {
            Err(Refused::new(ErrorCode::InvalidRequest, "Default group resources are not allowed."))
        }
        ResourceKind::ClientMetrics if name.is_empty() => {
            Err(Refused::new(ErrorCode::InvalidRequest, "Subscription name can't be empty"))
        }
        ResourceKind::Topic => check_legal(name),
        ResourceKind::Broker if !name.is_empty() && name.parse::<i32>().is_err() => {
            let text = "Unable to parse broker name as a base 10 number. An empty name means all brokers.";
            Err(Refused::new(ErrorCode::InvalidRequest, text))
        }
        _ => Ok(()),
    }
}

/// Kafka checks this after the settings.
fn check_existence(image: &Image, resource: &Resource) -> Result<(), Refused> {
    let name = &resource.name;
    match resource.kind {
        ResourceKind::Topic if image.topic(name).is_none() => Err(Refused::new(
            ErrorCode::UnknownTopicOrPartition,
            format!("The topic '{name}' does not exist."),
        )),
        ResourceKind::Broker if name.parse().is_ok_and(|id| image.broker(BrokerId(id)).is_none()) => {
            Err(Refused::new(ErrorCode::BrokerIdNotRegistered, format!("No node with id {name} found.")))
        }
        _ => Ok(()),
    }
}

/// Definition of a setting that can be changed. `None` is a custom setting of brokers. Kafka accepts these for plug-ins.
fn dynamic_definition(resource: &Resource, name: &str) -> Result<Option<&'static ConfigDef>, Refused> {
    let found = match (resource.kind, broker_def(name)) {
        (ResourceKind::Topic, _) => topic_def(name).map(Some),
        (ResourceKind::Group, _) => group_def(name).map(Some),
        (ResourceKind::ClientMetrics, _) => client_metrics_def(name).map(Some),
        (ResourceKind::Broker, Err(ConfigError::Unknown { .. })) => Ok(None),
        (ResourceKind::Broker, found) => found.map(Some),
    };
    let definition = found.map_err(|error| invalid(resource, error))?;
    if let Some(definition) = definition {
        definition.check_dynamic(name).map_err(|error| invalid(resource, error))?;
        if definition.scope == Scope::Listener && resource.name.is_empty() {
            let text = format!(
                "Cannot update these configs at default cluster level, broker id must be specified: [{name}]"
            );
            return Err(invalid(resource, ConfigError::Together(text)));
        }
    }
    Ok(definition)
}

/// The codes of Kafka: an invalid setting of a broker is an invalid request, one of a topic an invalid configuration.
fn invalid(resource: &Resource, error: ConfigError) -> Refused {
    match resource.kind {
        ResourceKind::Topic | ResourceKind::Group => error.into(),
        ResourceKind::Broker | ResourceKind::ClientMetrics => {
            Refused { code: ErrorCode::InvalidRequest, ..error.into() }
        }
    }
}

/// Value of a setting after a change. `None` if it is deleted.
fn altered(
    image: &Image,
    resource: &Resource,
    alteration: &Alteration,
    file: &Values,
) -> Result<Option<Str>, Refused> {
    let name = &alteration.name;
    // without validation, so that a setting of an older version can be removed
    if alteration.operation == Operation::Delete {
        return Ok(None);
    }
    let definition = dynamic_definition(resource, name)?;
    let value = alteration.value.as_ref().ok_or_else(|| {
        Refused::new(
            ErrorCode::InvalidRequest,
            format!("Null value not supported for : {name}; use the operation DELETE to remove it"),
        )
    })?;
    if alteration.operation == Operation::Set {
        return Ok(Some(value.clone()));
    }
    let Some(definition) = definition.filter(|definition| definition.kind == Kind::List) else {
        let verb = if alteration.operation == Operation::Append { "append" } else { "subtract" };
        let text = match resource.kind {
            ResourceKind::Broker => format!("Config value {verb} is not allowed for config key: {name}"),
            _ => format!("Can't {} to key {name} because its type is not LIST.", verb.to_uppercase()),
        };
        return Err(Refused::new(ErrorCode::InvalidConfig, text));
    };
    let current = current_value(image, resource, definition, file);
    let mut list: Vec<&str> = elements(&current).collect();
    if alteration.operation == Operation::Append {
        let mut present: BTreeSet<&str> = list.iter().copied().collect();
        list.extend(elements(value).filter(|element| present.insert(*element)));
    } else {
        let taken: BTreeSet<&str> = elements(value).collect();
        list.retain(|element| !taken.contains(element));
    }
    Ok(Some(Str::from(list.join(","))))
}

fn current_value(image: &Image, resource: &Resource, definition: &'static ConfigDef, file: &Values) -> Str {
    let own = image.config(resource);
    let all_brokers = image.config(&Resource::all_brokers());
    match resource.kind {
        ResourceKind::Topic | ResourceKind::Group | ResourceKind::ClientMetrics => {
            Layers { broker: &Values::new(), all_brokers, file }.topic_value(definition, own)
        }
        ResourceKind::Broker => Layers { broker: own, all_brokers, file }.broker_value(definition),
    }
    .unwrap_or_default()
}

fn check_login_module(line: &str) -> Result<(), String> {
    let module = LoginModule::parse(line).map_err(|error| error.to_string())?;
    plain::Users::from_login_module(&module).map(drop).map_err(|error| error.to_string())
}

/// A version of Klamm without these features stops at a record of such a setting, and must be able to take over
/// until one of them is finalized.
fn check_group_features(image: &Image) -> Result<(), Refused> {
    if [GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION].iter().any(|name| image.features.level(name) > 0) {
        return Ok(());
    }
    let text = "settings of groups and client metrics need group.version, share.version or streams.version at level 1";
    Err(Refused::new(ErrorCode::InvalidRequest, text))
}

/// Hidden settings decide what is kept and what is deleted. A client can only repair a malformed one, and give up
/// the group offsets of a restored topic.
fn check_hidden(image: &Image, resource: &Resource, name: &Str, value: Option<&Str>) -> Result<(), Refused> {
    let is_repair = image.malformed.contains(&(resource.clone(), name.clone()));
    let gives_up_offsets = *name == super::GroupRestore::SETTING && value.is_none();

    let text = match hidden::class(name).filter(|_| !is_repair && !gives_up_offsets) {
        None => return Ok(()),
        Some(Class::Migration) => format!("only `klamm migrate` changes {name}"),
        Some(_) => format!("{name} is an internal setting, which only the cluster itself changes"),
    };
    Err(Refused::new(ErrorCode::InvalidRequest, text))
}

/// Validates the `touched` settings and their combination. Returns the records from the present settings to `values`.
pub(super) fn changed_to(
    image: &Image,
    resource: &Resource,
    values: Values,
    touched: &[&Str],
    file: &Values,
) -> Result<Vec<Record>, Refused> {
    if matches!(resource.kind, ResourceKind::Topic | ResourceKind::Group) {
        super::migration::check_settings(image, image.config(resource), &values)?;
    }
    for name in touched {
        check_hidden(image, resource, name, values.get(*name))?;
        let Some(value) = values.get(*name) else { continue };
        if hidden::is_malformed(resource, name, value) {
            let text = format!("{name} is an internal setting, and this value is malformed");
            return Err(Refused::new(ErrorCode::InvalidRequest, text));
        }
        if let Some(definition) = dynamic_definition(resource, name)? {
            definition.check(value).map_err(|error| invalid(resource, error))?;
            if definition.name == "sasl.jaas.config" {
                let named = |error| ConfigError::Together(format!("{name}: {error}"));
                check_login_module(value).map_err(|error| invalid(resource, named(error)))?;
            }
        }
    }
    if resource.kind == ResourceKind::Topic {
        check_topic_together(&values)?;
        let all_brokers = image.config(&Resource::all_brokers());
        let defaults = super::RetentionDefaults::of(Layers { broker: &Values::new(), all_brokers, file });
        super::bucket::check_tiering(image, &resource.name, &values, defaults)?;
        super::bucket::check_transport(&resource.name, &values)?;
    }
    if resource.kind == ResourceKind::Group && !values.is_empty() {
        check_group_features(image)?;
        let all_brokers = image.config(&Resource::all_brokers());
        check_group_together(Layers { broker: &Values::new(), all_brokers, file }, &values)?;
    }
    if resource.kind == ResourceKind::ClientMetrics && !values.is_empty() {
        if !super::migration::is_trial(image) {
            check_group_features(image)?; // Kafka 3.9 has subscriptions, and none of these features
        }
        Subscription::parse(&values).map_err(|text| Refused::new(ErrorCode::InvalidConfig, text))?;
    }
    super::schemas_topic::check_settings(image, resource, &values, file)?;
    super::restored_compaction::check(image, resource, &values, file)?;
    let before = image.config(resource);
    check_cluster_wide(image, resource, before, &values)?;
    let record = |name: &Str, value: Option<&Str>| {
        Record::from(ConfigRecord {
            resource_type: resource.kind.wire(),
            resource_name: resource.name.clone(),
            name: name.clone(),
            value: value.cloned(),
        })
    };
    // the present ELR was determined with another minimum (KIP-966)
    let clears =
        image.features.level(crate::ELR_VERSION) > 0 && before.get(MIN_IN_SYNC) != values.get(MIN_IN_SYNC);
    let topic = (resource.kind == ResourceKind::Topic).then_some(&resource.name);
    let cleared = if clears { clear_elr(image, topic, true) } else { Vec::new() };
    let removed = before.keys().filter(|name| !values.contains_key(*name)).map(|name| record(name, None));
    // as in Kafka, a broker's setting is written again without a change, so that the broker reads the file that it names again
    let touched: BTreeSet<&Str> = touched.iter().copied().collect();
    let repeats = |name: &Str| resource.kind == ResourceKind::Broker && touched.contains(name);
    let set = values.iter().filter(|(name, value)| before.get(*name) != Some(value) || repeats(name));
    Ok(removed.chain(set.map(|(name, value)| record(name, Some(value)))).chain(cleared).collect())
}
