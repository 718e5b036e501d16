//! The expected results for addresses are those of Kafka 4.4.0.

use super::*;
use crate::acl::entry::check_host;

/// Asks whether alice may write from `address`, with an ACL that allows the network and one that denies it.
fn check(network: &str, address: &str, is_inside: bool) {
    let principal = alice();
    let host = address.parse().map_or(address.to_owned(), host_of);
    let client = Client { principal: &principal, host: &host };
    let topic = Resource { resource_type: ResourceType::Topic, name: "orders" };
    let allowing = index(&[&format!("allow User:alice {network} Write Topic orders")]);
    let denying = index(&[
        "allow User:alice * Write Topic orders",
        &format!("deny User:* {network} Write Topic orders"),
    ]);

    assert_eq!(check_host(network), Ok(()));
    for (acls, expected) in [(allowing, is_inside), (denying, !is_inside)] {
        let authorizer = Authorizer::default();
        let for_one = authorizer.authorize(&acls, client, Operation::Write, topic).is_allowed;
        let for_any =
            authorizer.authorize_by_resource_type(&acls, client, Operation::Write, ResourceType::Topic);
        assert_eq!((for_one, for_any), (expected, expected), "{address} in {network}");
    }
}

#[test]
fn a_network_has_all_addresses_with_its_prefix() {
    check("10.0.2.0/23", "10.0.1.255", false);
    check("10.0.2.0/23", "10.0.2.0", true);
    check("10.0.2.0/23", "10.0.3.255", true);
    check("10.0.2.0/23", "10.0.4.0", false);
    check("10.0.0.1/32", "10.0.0.1", true);
    check("10.0.0.1/32", "10.0.0.0", false);
    check("0.0.0.0/0", "192.0.2.1", true);
    check("2001:db8::/32", "2001:db8:ffff::1", true);
    check("2001:db8::/32", "2001:db9::", false);
    check("::1/128", "::1", true);
}

/// The restore of a topic asks this for the hosts of all ACLs.
#[test]
fn a_network_has_its_subnets() {
    check("10.0.0.0/8", "10.1.0.0/16", true);
    check("10.0.0.0/16", "10.0.0.0/8", false);
    check("0.0.0.0/0", "*", false);
}

#[test]
fn a_network_has_one_family() {
    check("0.0.0.0/0", "::1", false);
    check("::/0", "10.0.0.1", false);
    check("10.0.0.0/8", "::ffff:10.0.0.1", true);
}

#[test]
fn the_spellings_of_kafka_are_understood() {
    check("10.9.9.9/8", "10.0.0.1", true);
    check("010.000.0.0/08", "10.0.0.1", true);
    check("[2001:DB8::]/+032", "2001:db8::1", true);
    check("fe80::%1/10", "fe80::1", true);
}

#[test]
fn invalid_networks_are_refused() {
    let v4 = ["10.0.0.0/33", "10.0.0/8", "10.0.0.0.0/8", "10.0.0.256/8", "10.0.0.0/", "10.0.0.0/+8", "*/8"];
    let v6 = ["::/129", "::/-1", ":::/8", "::ffff:10.0.0.0/104"];
    for host in v4.into_iter().chain(v6) {
        assert_eq!(check_host(host), Err(InvalidAcl::Network(host.into())));
    }
    assert_eq!(check_host(""), Err(InvalidAcl::EmptyHost));
}
