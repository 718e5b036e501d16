//! The cluster-wide default of `min.insync.replicas`.

use super::*;
use crate::ELR_VERSION;
use klamm_protocol::{ConfigRecord, FeatureLevelRecord};
use klamm_settings::Source;

const NAME: &str = "min.insync.replicas";

fn file(minimum: Option<&str>) -> Values {
    minimum.map(|value| (Str::from(NAME), Str::from(value))).into_iter().collect()
}

/// The image after a controller with this minimum in its file has become active.
fn activated(image: &Image, minimum: Option<&str>) -> Image {
    apply_all(image, &agree_on_minimum(image, &file(minimum)))
}

fn alter(image: &Image, resource: &Resource, value: Option<&str>) -> Result<Image, Refused> {
    let operation = if value.is_some() { Operation::Set } else { Operation::Delete };
    let one = Alteration { name: NAME.into(), operation, value: value.map(Str::from) };
    alter_configs(image, resource, &[one], &Values::new()).map(|records| apply_all(image, &records))
}

/// The minimum on brokers with different configuration files. It must be the same.
fn minimum(image: &Image) -> usize {
    let files = [file(None), file(Some("7"))];
    let all: Vec<_> = (0..2)
        .map(|id| Rules { image, me: BrokerId(id), file: &files[id as usize] }.min_in_sync("a"))
        .collect();
    assert_eq!(all[0], all[1], "all nodes use the same minimum");
    all[0]
}

fn level(image: &Image, level: i16) -> Image {
    apply_all(image, &[FeatureLevelRecord { name: ELR_VERSION.into(), feature_level: level }.into()])
}

/// Broker 1 has its own minimum, as former versions of Klamm permitted.
fn with_own_minimum(image: &Image) -> Image {
    let record = ConfigRecord {
        resource_type: 4,
        resource_name: "1".into(),
        name: NAME.into(),
        value: Some("3".into()),
    };
    apply_all(image, &[record.into()])
}

#[test]
fn the_file_of_the_first_active_controller_sets_the_minimum() {
    let image = brokers(&[None, None]);
    assert_eq!(minimum(&activated(&image, None)), 1);
    let two = activated(&image, Some("2"));
    assert_eq!(minimum(&two), 2);
    let file = file(Some("5"));
    let described = two.layers(BrokerId(1), &file).describe_broker();
    let setting = described.iter().find(|one| one.definition.name == NAME).expect("it is a setting");
    assert_eq!((setting.value.as_deref(), setting.source), (Some("2"), Source::AllBrokers));
    // minimums of single brokers are removed
    let own = with_own_minimum(&two);
    assert_eq!(minimum(&activated(&own, Some("2"))), 2);
    assert!(activated(&own, None).config(&Resource::broker(BrokerId(1))).is_empty());
}

#[test]
fn a_later_file_replaces_the_minimum_unless_it_was_set_dynamically() {
    let all = Resource::all_brokers();
    let grown = activated(&activated(&brokers(&[None, None]), None), Some("2"));
    assert_eq!(minimum(&grown), 2, "the new file has another minimum");
    assert_eq!(minimum(&activated(&grown, None)), 2, "a file without the setting changes nothing");
    assert_eq!(minimum(&activated(&grown, Some("1"))), 1);
    let set = alter(&grown, &all, Some("3")).expect("it can be set for all brokers");
    assert_eq!(minimum(&activated(&set, Some("1"))), 3);
    let pinned = alter(&grown, &all, Some("2")).expect("it can be set to the same value");
    assert_eq!(minimum(&activated(&pinned, Some("1"))), 2);
    let replaced = replace_configs(&grown, &all, file(Some("2")), &Values::new())
        .expect("it can be set to the same value");
    assert_eq!(minimum(&activated(&apply_all(&grown, &replaced), Some("1"))), 2);
}

#[test]
fn another_minimum_clears_the_elr() {
    let image = activated(&brokers(&[None, None, None]), Some("2"));
    let new = NewTopic {
        assignments: vec![(PartitionIndex(0), vec![BrokerId(1), BrokerId(2)])],
        ..wanted("a", -1, -1)
    };
    let image = create(&image, DEFAULTS, &new).expect("there are brokers");
    let left = fence_broker(rules(&image), BrokerId(2), BrokerEpoch(5)).expect("it is registered");
    let image = apply_all(&image, &left);
    let eligible = |image: &Image| image.partition("a", PartitionIndex(0)).map(|one| one.elr.clone());
    assert_eq!(eligible(&image), Some(vec![BrokerId(2)]));
    assert_eq!(eligible(&activated(&image, Some("2"))), Some(vec![BrokerId(2)]));
    assert_eq!(eligible(&activated(&image, Some("1"))), Some(vec![]));
    assert_eq!(eligible(&activated(&with_own_minimum(&image), None)), Some(vec![]));
}

#[test]
fn single_brokers_cannot_have_their_own_minimum_with_elr() {
    let (all, one) = (Resource::all_brokers(), Resource::broker(BrokerId(1)));
    let image = activated(&brokers(&[None, None]), None);
    let code = ErrorCode::InvalidConfig;
    refused(alter(&image, &one, Some("2")), code, "cannot be altered");
    refused(replace_configs(&image, &one, file(Some("2")), &Values::new()), code, "cannot be altered");
    refused(alter(&image, &all, None), code, "cannot be removed");
    refused(replace_configs(&image, &all, Values::new(), &Values::new()), code, "cannot be removed");
    assert!(alter(&image, &one, None).is_ok());
    // without ELR single brokers may have their own
    let without = level(&image, 0);
    assert!(alter(&without, &one, Some("2")).is_ok() && alter(&without, &all, None).is_ok());
}

#[test]
fn the_minimum_becomes_cluster_wide_when_elr_is_enabled() {
    let without = with_own_minimum(&level(&brokers(&[None, None]), 0));
    assert_eq!(agree_on_minimum(&without, &file(Some("2"))), []);
    let upgrade = FeatureUpdate { name: ELR_VERSION.into(), level: 1, change: FeatureChange::from_wire(1) };
    let records = update_features(&without, &file(Some("2")), &[upgrade]).expect("all nodes support it");
    assert!(matches!(records.last(), Some(Record::FeatureLevel(_))), "{records:?}");
    let with = apply_all(&without, &records);
    assert_eq!(minimum(&with), 2);
    assert_eq!(agree_on_minimum(&with, &file(Some("2"))), []);
}
