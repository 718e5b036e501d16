use super::*;

const ACLS: [&str; 5] = [
    "allow User:alice * Read Topic orders",
    "allow User:bob * Read Topic ord...",
    "deny User:alice 10.0.0.1 Write Topic *",
    "allow User:alice * All Group orders",
    "allow User:alice * Read Topic other",
];

fn check(filter: &AclFilter, expected: &[usize]) {
    let acls = index(&ACLS);
    let found: Vec<_> = acls.select(filter).map(|(id, _)| *id).collect();
    assert_eq!(found, expected.iter().map(|number| id(*number)).collect::<Vec<_>>(), "{filter:?}");
}

#[test]
fn patterns_are_selected() {
    let filter = |pattern_type, name: Option<&str>| AclFilter {
        resource_type: Some(ResourceType::Topic),
        pattern_type,
        name: name.map(Str::from),
        ..AclFilter::default()
    };
    check(&AclFilter::default(), &[0, 1, 2, 3, 4]);
    check(&filter(PatternFilter::Any, None), &[0, 1, 2, 4]);
    check(&filter(PatternFilter::Any, Some("orders")), &[0]);
    check(&filter(PatternFilter::Any, Some("ord")), &[1]);
    check(&filter(PatternFilter::Match, Some("orders")), &[0, 1, 2]);
    check(&filter(PatternFilter::Match, None), &[0, 1, 2, 4]);
    check(&filter(PatternFilter::Is(PatternType::Literal), None), &[0, 2, 4]);
    check(&filter(PatternFilter::Is(PatternType::Prefixed), Some("ord")), &[1]);
    check(&filter(PatternFilter::Is(PatternType::Prefixed), Some("orders")), &[]);
    check(&filter(PatternFilter::Is(PatternType::Literal), Some("*")), &[2]);
}

#[test]
fn entries_are_selected() {
    let all = AclFilter::default;
    check(&AclFilter { principal: Some("User:alice".into()), ..all() }, &[0, 2, 3, 4]);
    check(&AclFilter { host: Some("*".into()), ..all() }, &[0, 1, 3, 4]);
    check(&AclFilter { operation: Some(Operation::Read), ..all() }, &[0, 1, 4]);
    check(&AclFilter { permission: Some(Permission::Deny), ..all() }, &[2]);
}

#[test]
fn numbers_of_requests_are_read() {
    let deny_reads = AclFilter {
        resource_type: Some(ResourceType::Topic),
        pattern_type: PatternFilter::Match,
        operation: Some(Operation::Read),
        permission: Some(Permission::Deny),
        ..AclFilter::default()
    };
    assert_eq!(AclFilter::from_codes(2, 2, 3, 2), Ok(deny_reads));
    assert_eq!(AclFilter::from_codes(1, 1, 1, 1), Ok(AclFilter::default()));
    for codes in [(0, 1, 1, 1), (8, 1, 1, 1), (1, 0, 1, 1), (1, 5, 1, 1), (1, 1, 16, 1), (1, 1, 1, 4)] {
        assert!(AclFilter::from_codes(codes.0, codes.1, codes.2, codes.3).is_err(), "{codes:?}");
    }
}

#[test]
fn invalid_acls_are_refused() {
    let check = |line: &str, expected| assert_eq!(acl(line).validate(), expected);
    check("allow User:alice * Read Topic orders", Ok(()));
    check("allow alice * Read Topic orders", Err(InvalidAcl::Principal("alice".into())));
    check("allow User:alice * Read Topic ", Err(InvalidAcl::EmptyName));
    check("allow User:alice * Create Cluster kafka-cluster", Ok(()));
    check("allow User:alice * Create Cluster mine", Err(InvalidAcl::ClusterName));
}
