//! Decisions are equal to those of Kafka 4.3.1 for random ACLs.

use super::*;

/// Each line has ACLs, `allow.everyone.if.no.acl.found`, an operation of alice, the name of a topic, and Kafka's answers of
/// `authorize` for this topic and of `authorizeByResourceType`.
const CASES: &str = include_str!("kafka.txt");

#[test]
fn decisions_are_those_of_kafka() {
    for line in CASES.lines() {
        let fields: Vec<&str> = line.split('|').collect();
        let [acls, allow_everyone, operation, name, for_topic, for_any] = fields[..] else {
            panic!("{line}")
        };
        let acls = index(&acls.split(';').filter(|acl| !acl.is_empty()).collect::<Vec<_>>());
        let (authorizer, principal) = (Authorizer::new("", allow_everyone == "true").unwrap(), alice());
        let client = Client { principal: &principal, host: HOST };
        let operation = named(operation, Operation::from_code);
        let resource = Resource { resource_type: ResourceType::Topic, name };
        let answers = (
            authorizer.authorize(&acls, client, operation, resource).is_allowed,
            authorizer.authorize_by_resource_type(&acls, client, operation, ResourceType::Topic),
        );
        assert_eq!(answers, (for_topic == "true", for_any == "true"), "{line}");
    }
}
