use super::*;

/// Asks whether alice may write to any topic.
fn check(acls: &[&str], expected: bool) {
    let (index, principal) = (index(acls), alice());
    let client = Client { principal: &principal, host: HOST };
    let authorizer = Authorizer::default();
    let allowed =
        authorizer.authorize_by_resource_type(&index, client, Operation::Write, ResourceType::Topic);
    assert_eq!(allowed, expected, "{acls:?}");
}

#[test]
fn one_permission_is_enough() {
    check(&[], false);
    check(&["allow User:alice * Write Topic a"], true);
    check(&["allow User:alice * All Topic a..."], true);
    check(&["allow User:* 10.0.0.1 Write Topic *"], true);
    for other in [
        "User:alice * Read Topic a",
        "User:bob * Write Topic a",
        "User:alice 10.0.0.2 Write Topic a",
        "User:alice * Write Group a",
    ] {
        check(&[&format!("allow {other}")], false);
    }
}

#[test]
fn denials_must_cover_all_permissions() {
    check(&["allow User:alice * Write Topic abc", "deny User:alice * Write Topic abc"], false);
    check(&["allow User:alice * Write Topic abc", "deny User:* * All Topic ab..."], false);
    check(&["allow User:alice * Write Topic abc", "deny User:alice * Write Topic abcd..."], true);
    check(&["allow User:alice * Write Topic ab...", "deny User:alice * Write Topic abc..."], true);
    check(&["allow User:alice * Write Topic ab...", "deny User:alice * Write Topic a..."], false);
    check(&["allow User:alice * Write Topic ab...", "deny User:alice * Write Topic ab"], true);
    check(&["allow User:alice * Write Topic *", "deny User:alice * Write Topic a..."], true);
    check(&["allow User:alice * Write Topic *", "deny User:* * Write Topic *"], false);
}

#[test]
fn defaults_apply_without_acls() {
    let (acls, principal) = (index(&["deny User:* * All Topic orders"]), alice());
    let client = Client { principal: &principal, host: HOST };
    for (super_users, allow_everyone, expected) in
        [("User:alice", false, true), ("", true, true), ("", false, false)]
    {
        let authorizer = Authorizer::new(super_users, allow_everyone).unwrap();
        let allowed =
            authorizer.authorize_by_resource_type(&acls, client, Operation::Write, ResourceType::Topic);
        assert_eq!(allowed, expected);
    }
}
