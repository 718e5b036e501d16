use super::*;
use crate::{ELR_VERSION, FeatureRange, KRAFT_VERSION, METADATA_VERSION};

#[test]
fn feature_levels_change_if_every_node_supports_them() {
    let image = brokers(&[None, None]);
    let update = |name: &str, level, change: i8| FeatureUpdate {
        name: name.into(),
        level,
        change: FeatureChange::from_wire(change),
    };
    let check_on =
        |image: &Image, updates: &[FeatureUpdate], expected: Result<&[(&str, i16)], (ErrorCode, &str)>| {
            let got = update_features(image, &Values::new(), updates);
            match (got, expected) {
                (Ok(records), Ok(expected)) => {
                    let after = apply_all(image, &records);
                    for (name, level) in expected {
                        assert_eq!(after.features.level(name), *level, "{name}");
                    }
                }
                (Err(refused), Err((code, part))) => {
                    assert!(refused.code == code && refused.message.contains(part), "{refused:?}");
                }
                (got, expected) => panic!("{updates:?}: {got:?} instead of {expected:?}"),
            }
        };
    let check = |updates: &[FeatureUpdate], expected| check_on(&image, updates, expected);
    let (upgrade, safe, unsafe_) = (1, 2, 3);
    let no = |part: &'static str| Err((ErrorCode::InvalidUpdateVersion, part));
    check(&[update(ELR_VERSION, 1, upgrade)], Ok(&[(ELR_VERSION, 1)]));
    check(&[update(ELR_VERSION, 0, safe)], Ok(&[(ELR_VERSION, 0)]));
    check(&[update(ELR_VERSION, 0, upgrade)], no("needs a safe or an unsafe downgrade"));
    check(&[update(ELR_VERSION, 2, upgrade)], no("has levels 0 to 1, not 2"));
    check(&[update(ELR_VERSION, 1, 7)], no("the update type is"));
    check(&[update("tea.version", 1, upgrade)], no("has no feature tea.version"));
    check(&[update(METADATA_VERSION, 32, safe)], no("needs an unsafe downgrade"));
    check(&[update(METADATA_VERSION, 29, safe)], no("needs an unsafe downgrade"));
    check(&[update(METADATA_VERSION, 29, unsafe_)], Ok(&[(METADATA_VERSION, 29)]));
    check(&[update(METADATA_VERSION, 0, unsafe_)], no("has levels 19 to 33, not 0"));
    check(&[update(METADATA_VERSION, 21, unsafe_)], no("needs metadata.version 25"));
    check(&[update(KRAFT_VERSION, 1, upgrade)], Ok(&[]));
    check(&[update(KRAFT_VERSION, 0, safe)], no("cannot be downgraded"));
    let twice = [update(ELR_VERSION, 0, safe), update(ELR_VERSION, 1, upgrade)];
    check(&twice, Err((ErrorCode::InvalidRequest, "twice")));
    // an invalid update fails the whole request
    let half = [update(ELR_VERSION, 0, safe), update("tea.version", 1, upgrade)];
    check(&half, no("tea.version"));

    // an older broker joins while the level is low, and then prevents the upgrade
    let low = apply_all(
        &image,
        &update_features(&image, &Values::new(), &[update(METADATA_VERSION, 27, unsafe_)])
            .expect("it is served"),
    );
    let older =
        Registration {
            id: BrokerId(2),
            directories: vec![volume(2)],
            features: (klamm_settings::SUPPORTED_FEATURES.iter())
                .map(|one| {
                    if one.name == METADATA_VERSION {
                        (one.name, 7, 27)
                    } else {
                        (one.name, one.min, one.max)
                    }
                })
                .map(|(name, min, max)| FeatureRange { name: name.into(), min, max })
                .collect(),
            ..Registration::default()
        };
    let (_, records) =
        register_broker(rules(&low), &older, false, Offset(9)).expect("it supports all finalized levels");
    let mixed = apply_all(&low, &records);
    assert_eq!(mixed.features.record_version(&records[0]), 3, "the older broker can read version 3");
    assert_eq!(image.features.record_version(&records[0]), 4);
    check_on(
        &mixed,
        &[update(METADATA_VERSION, 30, upgrade)],
        no("broker 2 does not support metadata.version 30"),
    );
    check_on(&low, &[update(METADATA_VERSION, 30, upgrade)], Ok(&[(METADATA_VERSION, 30)]));
}

#[test]
fn transactions_need_their_level_and_keep_it() {
    use klamm_settings::TRANSACTION_VERSION;
    let change = |image: &Image, level, change| {
        let update = FeatureUpdate { name: TRANSACTION_VERSION.into(), level, change: Some(change) };
        update_features(image, &Values::new(), &[update]).map(|records| apply_all(image, &records))
    };
    let file = Values::new();
    let topic = |image: &Image| transaction_state_topic(image, image.layers(BrokerId(0), &file));
    let min_isr =
        |image: &Image| topic(image).unwrap().configs.iter().any(|(name, _)| name == "min.insync.replicas");
    let unused = brokers(&[None, None]);
    assert_eq!((min_isr(&unused), min_isr(&brokers(&[None; 3]))), (false, true));
    assert!(topic(&change(&unused, 0, FeatureChange::SafeDowngrade).unwrap()).is_none());

    let defaults = TopicDefaults {
        partitions: 1,
        replication_factor: 1,
        excess: Excess::Reject,
        has_registry: false,
        retention: RetentionDefaults::UNLIMITED,
        redundancy: Redundancy::CONFIGURED,
    };
    let (new, id) = (topic(&unused).unwrap(), TopicId(Uuid([1; 16])));
    let used =
        apply_all(&unused, &create_topic(&unused, &mut Load::of(&unused), defaults, &new, id).unwrap());
    assert!(change(&used, 1, FeatureChange::SafeDowngrade).is_ok());
    assert!(change(&used, 0, FeatureChange::SafeDowngrade).unwrap_err().message.contains("may be in use"));
    assert!(change(&used, 0, FeatureChange::UnsafeDowngrade).is_ok());
}
