use super::*;
use crate::principal::why_unmatched;

#[test]
fn acls_of_a_group_apply_to_its_members() {
    let authorizer = Authorizer::new("Group:admins", false).unwrap();
    let acls = index(&[
        "allow Group:shop * Write Topic orders",
        "allow Group:alice * Write Topic orders",
        "allow User:pay * Write Topic orders",
        "deny Group:guests * All Topic *",
    ]);

    for (groups, expected) in [
        ("", false),
        ("pay", false),
        ("Shop", false),
        ("pay shop", true),
        ("shop guests", false),
        ("guests admins", true),
    ] {
        let principal = alice().with_groups(&Vec::from_iter(groups.split_whitespace().map(String::from)));
        let client = Client { principal: &principal, host: HOST };
        let topic = Resource { resource_type: ResourceType::Topic, name: "orders" };

        let on_topic = authorizer.authorize(&acls, client, Operation::Write, topic).is_allowed;
        let on_any =
            authorizer.authorize_by_resource_type(&acls, client, Operation::Write, ResourceType::Topic);
        assert_eq!((on_topic, on_any), (expected, expected), "{groups}");
    }
}

#[test]
fn principals_that_match_nobody_are_recognized() {
    for principal in
        ["User:*", "User:bob", "User:CN=*.example.com", "User:system:serviceaccount:a:b", "Group:pay"]
    {
        assert_eq!(why_unmatched(principal, true), None, "{principal}");
    }
    for principal in ["user:bob", "User:contractor-*", "Group:*", "system:serviceaccount:a:b"] {
        assert!(why_unmatched(principal, true).is_some(), "{principal}");
    }
    assert!(why_unmatched("Group:pay", false).is_some());
}
