use super::*;
use crate::QuotaEntity;
use klamm_security::{
    acl::{
        Acl, AclFilter, Operation as AclOperation, Pattern, PatternFilter, PatternType, Permission,
        ResourceType,
    },
    scram::{Credential, Mechanism},
};
use klamm_types::Uuid;

fn acl(topic: &str, principal: &str) -> Acl {
    Acl {
        pattern: Pattern {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            name: topic.into(),
        },
        principal: principal.into(),
        host: "*".into(),
        operation: AclOperation::Read,
        permission: Permission::Allow,
    }
}

#[test]
fn acls_are_created_once_and_deleted_by_filters() {
    let image = Image::default();
    let mut numbers = 1..;
    let requested =
        [acl("a", "User:x"), acl("a", "User:x"), acl("b", "User:x"), acl("", "User:x"), acl("a", "x")];
    let requested = requested.map(Ok);
    let (records, results) = create_acls(&image, &requested, || Uuid([numbers.next().expect("endless"); 16]));
    let codes: Vec<_> = results.iter().map(|one| one.as_ref().err().map(|error| error.code)).collect();
    let invalid = Some(ErrorCode::InvalidRequest);
    assert_eq!(codes, [None, None, None, invalid, invalid]);
    assert_eq!(records.len(), 2, "one record for each valid ACL");
    let image = apply_all(&image, &records);
    let (again, _) = create_acls(&image, &requested, || Uuid([9; 16]));
    assert!(again.is_empty(), "they exist");

    let of_a = AclFilter { name: Some("a".into()), ..AclFilter::default() };
    let (records, selected) = delete_acls(&image, &[of_a, AclFilter::default()]).expect("they are few");
    assert_eq!(selected.iter().map(Vec::len).collect::<Vec<_>>(), [1, 2]);
    assert_eq!(records.len(), 2, "an ACL that two filters select is deleted once");
    assert!(apply_all(&image, &records).security().acls().is_empty());
}

/// Returns an image with one ACL for each of `count` topics and users.
fn image_with_acls(count: u128) -> (Image, Vec<Acl>) {
    let acls: Vec<_> =
        (0..count).map(|number| acl(&format!("t{number}"), &format!("User:{number}"))).collect();
    let mut ids = (1..).map(|number: u128| Uuid(number.to_be_bytes()));
    let requested: Vec<_> = acls.iter().cloned().map(Ok).collect();
    let (records, _) = create_acls(&Image::default(), &requested, || ids.next().expect("endless"));
    (apply_all(&Image::default(), &records), acls)
}

#[test]
fn each_kind_of_filter_deletes_what_it_selects() {
    let (image, acls) = image_with_acls(20);
    let filter = |bits: usize| AclFilter {
        name: (bits & 1 > 0).then(|| acls[3].pattern.name.clone()),
        principal: (bits & 2 > 0).then(|| acls[3 + bits / 16].principal.clone()),
        host: (bits & 4 > 0).then(|| "*".into()),
        pattern_type: if bits & 8 > 0 { PatternFilter::Match } else { PatternFilter::Any },
        ..AclFilter::default()
    };
    let filters: Vec<_> = (0..32).map(filter).collect();
    let (_, selected) = delete_acls(&image, &filters).expect("they are few");
    for (filter, selected) in filters.iter().zip(selected) {
        let expected: Vec<_> = image.security().acls().select(filter).map(|(_, acl)| acl.clone()).collect();
        assert_eq!(selected, expected, "{filter:?}");
    }
}

#[test]
fn a_deletion_of_acls_is_bounded_as_a_whole() {
    let (image, acls) = image_with_acls(10_001);
    let outcome = |filters: &[AclFilter]| {
        delete_acls(&image, filters).map(|(records, _)| records.len()).map_err(|error| error.message)
    };
    // a comparison of each ACL with each filter would exceed the limit of comparisons
    let exact = |acl: &Acl| AclFilter { name: Some(acl.pattern.name.clone()), ..AclFilter::default() };
    let filters: Vec<_> = acls.iter().map(exact).collect();
    assert_eq!(outcome(&filters[1..]), Ok(10_000));
    assert!(outcome(&filters).unwrap_err().contains("more than 10000 acls"));
    assert!(outcome(&vec![AclFilter::default(); 100]).unwrap_err().contains("at most 100000 ACLs"));
    let none = AclFilter { resource_type: Some(ResourceType::Group), ..AclFilter::default() };
    assert!(outcome(&vec![none; 1100]).unwrap_err().contains("comparisons"));
}

fn set(user: &str, iterations: i32) -> CredentialChange {
    let made = Credential::from_password(Mechanism::Sha256, "secret", b"salt", iterations);
    let made = made.map_err(|error| Refused::new(ErrorCode::UnacceptableCredential, error.to_string()));
    CredentialChange { user: Ok((user.into(), Mechanism::Sha256)), credential: Some(made) }
}

fn delete(user: &str) -> CredentialChange {
    CredentialChange { user: Ok((user.into(), Mechanism::Sha256)), credential: None }
}

#[test]
fn scram_credentials_are_set_and_deleted() {
    let check = |image: &Image, changes: &[CredentialChange], expected: &[(&str, ErrorCode)]| {
        let (records, results) = alter_scram_credentials(image, changes);
        let codes: Vec<_> = results
            .iter()
            .map(|(user, result)| {
                (user.as_str(), result.as_ref().err().map_or(ErrorCode::None, |one| one.code))
            })
            .collect();
        assert_eq!(codes, expected);
        apply_all(image, &records)
    };
    let (fine, bad) = (ErrorCode::None, ErrorCode::UnacceptableCredential);
    let changes = [set("b", 4096), set("a", 100), set("", 4096), delete("c")];
    let expected = [("", bad), ("a", bad), ("b", fine), ("c", ErrorCode::ResourceNotFound)];
    let image = check(&Image::default(), &changes, &expected);
    assert_eq!(image.security().scram_credentials().count(), 1);
    let image = check(&image, &[set("b", 4096), delete("b")], &[("b", ErrorCode::DuplicateResource)]);
    let image = check(&image, &[delete("b")], &[("b", fine)]);
    assert_eq!(image.security().scram_credentials().count(), 0);
}

#[test]
fn quotas_are_checked_and_changed() {
    let entity = |parts: &[(&str, Option<&str>)]| -> QuotaEntity {
        parts.iter().map(|(kind, name)| (Str::from(*kind), name.map(Str::from))).collect()
    };
    let alter = |image: &Image, parts: &[(&str, Option<&str>)], key: &str, value: Option<f64>| {
        alter_quotas(image, &entity(parts), &[(key.into(), value)])
    };
    let image = Image::default();
    let user: &[(&str, Option<&str>)] = &[("user", Some("alice"))];
    for (parts, key, value) in [
        (&[][..], "producer_byte_rate", 1.0),
        (&[("user", Some(""))], "producer_byte_rate", 1.0),
        (&[("host", Some("a"))], "producer_byte_rate", 1.0),
        (&[("ip", Some("10.0.0.1")), ("user", None)], "connection_creation_rate", 1.0),
        (&[("ip", Some("not an address"))], "connection_creation_rate", 1.0),
        (user, "connection_creation_rate", 1.0),
        (user, "producer_byte_rate", 0.0),
        (user, "producer_byte_rate", 1.5),
        (user, "producer_byte_rate", f64::NAN),
    ] {
        let refused = alter(&image, parts, key, Some(value)).expect_err("it is invalid");
        assert_eq!(refused.code, ErrorCode::InvalidRequest, "{parts:?} {key} {value}");
    }
    let image =
        apply_all(&image, &alter(&image, user, "producer_byte_rate", Some(7.0)).expect("it is valid"));
    assert_eq!(alter(&image, user, "producer_byte_rate", Some(7.0)), Ok(vec![]), "nothing changes");
    assert_eq!(image.security().quota(&entity(user)).map(|values| values.len()), Some(1));
    let image = apply_all(&image, &alter(&image, user, "producer_byte_rate", None).expect("it is valid"));
    assert_eq!(image.security().quotas().count(), 0);
}

#[test]
fn acls_for_networks_need_their_level_and_keep_it() {
    let lower = |image: &Image, level| {
        let update = FeatureUpdate {
            name: crate::METADATA_VERSION.into(),
            level,
            change: Some(FeatureChange::UnsafeDowngrade),
        };
        update_features(image, &Values::new(), &[update]).map(|records| apply_all(image, &records))
    };
    let add = |image: &Image, host: &str| {
        let requested = [Ok(Acl { host: host.into(), ..acl("a", "User:x") })];
        let (records, mut results) = create_acls(image, &requested, || Uuid([1; 16]));
        results.remove(0).map(|()| apply_all(image, &records))
    };
    let new = brokers(&[None]);
    refused(add(&new, "10.0.0.0/33"), ErrorCode::InvalidRequest, "CIDR");
    refused(add(&lower(&new, 31).unwrap(), "10.0.0.0/8"), ErrorCode::UnsupportedVersion, "finalize-upgrade");

    let with_acl = lower(&add(&new, "10.0.0.0/8").unwrap(), 32).unwrap();
    refused(lower(&with_acl, 31), ErrorCode::InvalidUpdateVersion, "10.0.0.0/8");
}
