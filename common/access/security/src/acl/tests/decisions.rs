use super::*;

/// Asks for an operation of alice, for example `Read Topic orders`.
fn check(acls: &[&str], request: &str, expected: bool) {
    let words: Vec<&str> = request.split(' ').collect();
    let [operation, resource_type, name] = words[..] else { panic!("{request}") };
    let (principal, acls) = (alice(), index(acls));
    let client = Client { principal: &principal, host: HOST };
    let resource = Resource { resource_type: named(resource_type, ResourceType::from_code), name };
    let decision =
        Authorizer::default().authorize(&acls, client, named(operation, Operation::from_code), resource);
    assert_eq!(decision.is_allowed, expected, "{request}: {decision:?}");
}

#[test]
fn patterns_select_resources() {
    check(&["allow User:alice * Read Topic orders"], "Read Topic orders", true);
    check(&["allow User:alice * Read Topic orders"], "Read Topic orders-eu", false);
    check(&["allow User:alice * Read Topic orders..."], "Read Topic orders-eu", true);
    check(&["allow User:alice * Read Topic orders..."], "Read Topic order", false);
    check(&["allow User:alice * Read Topic *"], "Read Topic orders", true);
    check(&["allow User:alice * Read Topic *..."], "Read Topic orders", false);
    check(&["allow User:alice * Read Group orders"], "Read Topic orders", false);
    let between = [
        "deny User:bob * All Topic or...",
        "deny User:bob * All Topic ordera...",
        "deny User:bob * All Topic orders-a...",
    ];
    check(&[&["allow User:alice * Read Topic o..."], &between[..]].concat(), "Read Topic orders-eu", true);
    // a name that is sorted before the wildcard
    check(&["allow User:alice * Read Group !a...", "allow User:bob * Read Group !z"], "Read Group !ab", true);
}

#[test]
fn principals_and_hosts_select_clients() {
    check(&["allow User:* * Read Topic orders"], "Read Topic orders", true);
    check(&["allow User:bob * Read Topic orders"], "Read Topic orders", false);
    check(&["allow Group:alice * Read Topic orders"], "Read Topic orders", false);
    check(&["allow User:alice 10.0.0.1 Read Topic orders"], "Read Topic orders", true);
    check(&["allow User:alice 10.0.0.2 Read Topic orders"], "Read Topic orders", false);
}

#[test]
fn only_permissions_imply_operations() {
    for operation in ["Read", "Write", "Delete", "Alter", "Describe", "All"] {
        check(&[&format!("allow User:alice * {operation} Topic a")], "Describe Topic a", true);
    }
    check(&["allow User:alice * Create Topic a"], "Describe Topic a", false);
    check(&["allow User:alice * AlterConfigs Topic a"], "DescribeConfigs Topic a", true);
    check(&["allow User:alice * Alter Topic a"], "DescribeConfigs Topic a", false);
    check(
        &["allow User:alice * Describe Topic a", "deny User:alice * Read Topic a"],
        "Describe Topic a",
        true,
    );
}

#[test]
fn denial_has_precedence() {
    let allow = "allow User:alice * All Topic orders";
    for deny in
        ["User:alice * Read Topic orders", "User:* * All Topic o...", "User:alice 10.0.0.1 Read Topic *"]
    {
        check(&[allow, &format!("deny {deny}")], "Read Topic orders", false);
        check(&[&format!("deny {deny}"), allow], "Read Topic orders", false);
    }
    check(&[allow, "deny User:alice 10.0.0.2 Read Topic orders"], "Read Topic orders", true);
}

#[test]
fn super_users_and_resources_without_acls() {
    let check = |authorizer: &Authorizer, name: &str, expected: (bool, Reason)| {
        let (acls, principal) = (index(&["deny User:* * All Topic orders"]), alice());
        let resource = Resource { resource_type: ResourceType::Topic, name };
        let client = Client { principal: &principal, host: HOST };
        let decision = authorizer.authorize(&acls, client, Operation::Read, resource);
        assert_eq!((decision.is_allowed, decision.reason), expected);
    };
    let denied = Reason::Acl(acl("deny User:* * All Topic orders").into());
    check(&Authorizer::new(" User:bob; User:alice ;", false).unwrap(), "orders", (true, Reason::SuperUser));
    check(&Authorizer::new("", true).unwrap(), "orders", (false, denied));
    check(&Authorizer::new("", true).unwrap(), "other", (true, Reason::ResourceWithoutAcls));
    check(&Authorizer::new("", false).unwrap(), "other", (false, Reason::ResourceWithoutAcls));
    assert!(Authorizer::new("alice", false).is_err());
}

#[test]
fn authorized_operations_are_bits() {
    let check = |acls: &[&str], resource_type, expected| {
        let (acls, principal) = (index(acls), alice());
        let client = Client { principal: &principal, host: HOST };
        let resource = Resource { resource_type, name: CLUSTER_NAME };
        assert_eq!(Authorizer::default().authorized_operations(&acls, client, resource), expected);
    };
    check(&[], ResourceType::Topic, 0);
    check(&["allow User:alice * Read Topic *"], ResourceType::Topic, 1 << 3 | 1 << 8);
    // 3576 and 3400
    check(&["allow User:alice * All Topic *"], ResourceType::Topic, 0b1101_1111_1000);
    check(&["allow User:alice * All Group *"], ResourceType::Group, 0b1101_0100_1000);
}

#[test]
fn hosts_are_written_as_in_java() {
    for (address, expected) in [
        ("10.0.0.1", "10.0.0.1"),
        ("::1", "0:0:0:0:0:0:0:1"),
        ("2001:db8::A", "2001:db8:0:0:0:0:0:a"),
        ("::ffff:10.0.0.1", "10.0.0.1"),
    ] {
        assert_eq!(host_of(address.parse().unwrap()), expected);
    }
}
