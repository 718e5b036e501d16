//! Changes of settings whose results differ between topics and brokers, or depend on stored settings.

use super::{DEFAULTS, apply_all, brokers, create, refused, wanted};
use crate::{
    Image, Record, Resource, ResourceKind,
    decide::{Alteration, NewTopic, Operation, Refused, SCHEMAS, alter_configs, replace_configs},
};
use klamm_protocol::{ConfigRecord, ErrorCode};
use klamm_settings::Values;
use klamm_types::{BrokerId, Str};

fn set(image: &Image, resource: &Resource, name: &str, value: &str) -> Result<Vec<Record>, Refused> {
    let one = Alteration { name: name.into(), operation: Operation::Set, value: Some(value.into()) };
    alter_configs(image, resource, &[one], &Values::new())
}

#[test]
fn invalid_settings_of_brokers_are_invalid_requests() {
    let image = brokers(&[None]);
    let check = |name, value, part| {
        for resource in [Resource::broker(BrokerId(0)), Resource::all_brokers()] {
            refused(set(&image, &resource, name, value), ErrorCode::InvalidRequest, part);
        }
    };
    check("log.retention.ms", "x", "takes a whole number");
    check("log.message.timestamp.type", "None", "one of: CreateTime");
    check("num.partitions", "4", "Cannot update these configs dynamically");
}

#[test]
fn brokers_accept_custom_settings_and_topics_do_not() {
    let image = create(&brokers(&[None]), DEFAULTS, &wanted("a", 1, 1)).expect("it is new");
    let altered = set(&image, &Resource::all_brokers(), "my.plugin.colour", "red").expect("as in Kafka");
    let none = Values::new();
    let described = apply_all(&image, &altered).layers(BrokerId(0), &none).describe_broker();
    let custom = described.iter().find(|one| one.name == "my.plugin.colour").expect("it is listed");
    assert_eq!(custom.value, None, "it may be a secret");
    let topic = Resource::topic("a".into());
    refused(set(&image, &topic, "my.colour", "red"), ErrorCode::InvalidConfig, "Unknown topic config");
}

#[test]
fn stored_settings_are_not_validated_with_a_change_of_another() {
    let image = create(&brokers(&[None]), DEFAULTS, &wanted("a", 1, 1)).expect("it is new");
    let topic = Resource::topic("a".into());
    let stored = ConfigRecord {
        resource_type: ResourceKind::Topic.wire(),
        resource_name: "a".into(),
        name: "compression.type".into(),
        value: Some(Str::from_static("lzma")),
    };
    let image = apply_all(&image, &[Record::from(stored)]);
    assert_eq!(set(&image, &topic, "retention.ms", "-1").map(|records| records.len()), Ok(1));
    refused(set(&image, &topic, "compression.type", "lzma"), ErrorCode::InvalidConfig, "must be one of");
}

#[test]
fn names_and_settings_are_checked_before_the_existence_of_a_topic() {
    let image = brokers(&[None]);
    let check = |name: &str, value, code, part| {
        refused(set(&image, &Resource::topic(name.into()), "retention.ms", value), code, part);
    };
    check("", "1", ErrorCode::InvalidRequest, "Default topic resources");
    check("a b", "1", ErrorCode::InvalidTopicException, "Topic name is invalid");
    check("a", "x", ErrorCode::InvalidConfig, "takes a whole number");
    check("a", "1", ErrorCode::UnknownTopicOrPartition, "The topic 'a' does not exist.");
}

#[test]
fn no_setting_makes_the_registry_lose_its_schemas() {
    let values = |text: &str| -> Values {
        text.split(' ')
            .filter_map(|pair| pair.split_once('='))
            .map(|(key, value)| (key.into(), value.into()))
            .collect()
    };
    let registry = "klamm.registry.listener=127.0.0.1:8081";
    let compacting = format!("{registry} log.cleanup.policy=compact");
    let topic = Resource::topic(SCHEMAS.into());
    let brokers = Resource::all_brokers();

    for (file, own, resource, new, is_accepted) in [
        (registry, "cleanup.policy=compact", &topic, "cleanup.policy=compact,delete", false),
        (registry, "cleanup.policy=compact", &topic, "segment.ms=60000", false),
        (registry, "cleanup.policy=compact", &topic, "cleanup.policy=compact retention.ms=1", true),
        (registry, "retention.ms=-1", &topic, "retention.ms=-1 retention.bytes=9", false),
        (registry, "retention.ms=-1", &brokers, "log.retention.bytes=9", false),
        (registry, "cleanup.policy=compact", &brokers, "log.retention.bytes=9", true),
        (&compacting, "", &brokers, "log.cleanup.policy=delete", false),
        (registry, "", &topic, "segment.ms=60000", true),
        ("", "cleanup.policy=compact", &topic, "cleanup.policy=delete", true),
    ] {
        let configs = values(own).into_iter().map(|(key, value)| (key, Some(value))).collect();
        let image =
            create(&super::brokers(&[None]), DEFAULTS, &NewTopic { configs, ..wanted(SCHEMAS, 1, 1) })
                .unwrap();

        let result = replace_configs(&image, resource, values(new), &values(file));
        let is_protected = result.is_err_and(|error| error.message.contains("_schemas"));
        assert_eq!(!is_protected, is_accepted, "{file}; {own}; {new}");
    }
}
