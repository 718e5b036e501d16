use super::*;

#[test]
fn copies_do_not_change() {
    let first = index(&["allow User:alice * Read Topic a", "allow User:alice * Write Topic a"]);
    let mut second = first.clone();
    assert_eq!(second.remove(id(0)).as_deref(), Some(&acl("allow User:alice * Read Topic a")));
    assert_eq!(second.remove(id(0)), None);
    second.insert(id(1), &acl("allow User:bob * Write Topic a"));
    assert_eq!((first.len(), second.len()), (2, 1));
    assert!(first.contains(&acl("allow User:alice * Write Topic a")));
    assert!(!second.contains(&acl("allow User:alice * Write Topic a")));
    assert!(second.contains(&acl("allow User:bob * Write Topic a")));
    assert_ne!(first, second);
}

#[test]
fn an_empty_index_keeps_nothing() {
    let mut acls = index(&["allow User:alice * Read Topic a", "deny User:* * Read Topic a..."]);
    acls.remove(id(0));
    acls.remove(id(1));
    let resource = Resource { resource_type: ResourceType::Topic, name: "a" };
    assert!(acls.is_empty() && !acls.has_acls_for(resource));
    assert_eq!(format!("{acls:?}"), format!("{:?}", AclIndex::default()));
}

#[test]
fn authorization_reads_only_applying_acls() {
    let mut acls = AclIndex::default();
    for number in 0..3000 {
        acls.insert(id(number), &acl(&format!("allow User:u{} * Read Topic t{number}...", number % 100)));
    }
    let resource = Resource { resource_type: ResourceType::Topic, name: "t2345" };
    let applying: Vec<_> =
        acls.applying("User:u45", resource).map(|one| one.pattern.name.to_string()).collect();
    assert_eq!(applying, ["t2345"]);
    let applying: Vec<_> =
        acls.applying("User:u23", resource).map(|one| one.pattern.name.to_string()).collect();
    assert_eq!(applying, ["t23"]);
}
