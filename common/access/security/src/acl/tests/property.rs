//! Decisions are equal to those of a model that reads all ACLs and follows the documented rules.

use super::*;
use proptest::{prelude::*, sample::select};

const HOSTS: [&str; 3] = ["*", HOST, "10.0.0.2"];
const PRINCIPALS: [&str; 3] = ["User:alice", "User:*", "User:bob"];
const OPERATIONS: [Operation; 6] = [
    Operation::All,
    Operation::Read,
    Operation::Write,
    Operation::Describe,
    Operation::AlterConfigs,
    Operation::DescribeConfigs,
];

fn any_acl() -> impl Strategy<Value = Acl> {
    let pattern = (select(vec![ResourceType::Topic, ResourceType::Group]), any::<bool>(), "[ab]{1,4}|\\*");
    let entry =
        (select(&PRINCIPALS[..]), select(&HOSTS[..]), select(&OPERATIONS[..]), prop::bool::weighted(0.8));
    (pattern, entry).prop_map(
        |((resource_type, is_literal, name), (principal, host, operation, is_allowed))| Acl {
            pattern: Pattern {
                resource_type,
                pattern_type: if is_literal { PatternType::Literal } else { PatternType::Prefixed },
                name: name.into(),
            },
            principal: principal.into(),
            host: host.into(),
            operation,
            permission: if is_allowed { Permission::Allow } else { Permission::Deny },
        },
    )
}

/// The documented rules, applied to every ACL.
fn model(acls: &[Acl], operation: Operation, name: &str, allow_everyone: bool) -> bool {
    let on_resource: Vec<_> = acls.iter().filter(|acl| applies(&acl.pattern, name)).collect();
    let for_client = on_resource.iter().filter(|acl| acl.principal != "User:bob" && acl.host != "10.0.0.2");
    let (allow, deny): (Vec<&Acl>, Vec<&Acl>) =
        for_client.partition(|acl| acl.permission == Permission::Allow);
    let names = |acl: &&Acl| acl.operation == operation || acl.operation == Operation::All;
    let implies = |acl: &&Acl| match operation {
        Operation::Describe => matches!(acl.operation, Operation::Read | Operation::Write),
        Operation::DescribeConfigs => acl.operation == Operation::AlterConfigs,
        _ => false,
    };
    let is_allowed = allow.iter().any(|acl| names(acl) || implies(acl));
    !deny.iter().any(names) && (is_allowed || (on_resource.is_empty() && allow_everyone))
}

fn applies(pattern: &Pattern, name: &str) -> bool {
    pattern.resource_type == ResourceType::Topic
        && match pattern.pattern_type {
            PatternType::Literal => pattern.name == name || pattern.name == "*",
            PatternType::Prefixed => name.starts_with(pattern.name.as_str()),
        }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn decisions_follow_the_documented_rules(
        acls in prop::collection::vec(any_acl(), 0..12),
        removed in prop::collection::vec(any_acl(), 0..4),
        name in "[ab]{1,5}",
        allow_everyone: bool,
    ) {
        let mut index = AclIndex::default();
        removed.iter().chain(&acls).enumerate().for_each(|(number, acl)| index.insert(id(number), acl));
        (0..removed.len()).for_each(|number| _ = index.remove(id(number)));

        let (authorizer, principal) = (Authorizer::new("", allow_everyone).unwrap(), alice());
        let client = Client { principal: &principal, host: HOST };
        let resource = Resource { resource_type: ResourceType::Topic, name: &name };
        for operation in &OPERATIONS[1..] {
            let decision = authorizer.authorize(&index, client, *operation, resource);
            prop_assert_eq!(decision.is_allowed, model(&acls, *operation, &name, allow_everyone), "{:?}", decision);
        }
    }
}
