use super::*;
use base64::{Engine as _, engine::general_purpose::STANDARD};

const NAME: &str = "CN=alice,OU=Eng,O=Acme,C=DE";

#[test]
fn principals_have_a_type_and_a_name() {
    let check = |text: &str, expected: Option<(&str, &str)>| {
        let parsed = text.parse::<Principal>().ok();
        assert_eq!(parsed.as_ref().map(|one| (one.type_name(), one.name())), expected, "{text}");
        assert!(parsed.is_none_or(|one| one.to_string() == text));
    };
    check("User:alice", Some(("User", "alice")));
    check("User:CN=a:b", Some(("User", "CN=a:b")));
    check("User:", Some(("User", "")));
    check("alice", None);
    check("", None);
    assert_eq!(Principal::anonymous(), "User:ANONYMOUS".parse().unwrap());
}

/// Maps a distinguished name. The expected results are those of Kafka 4.3.1 on Java 17.
fn check(rules: &str, name: &str, expected: Option<&str>) {
    let mapped = MappingRules::parse(rules).expect(rules).apply(name);
    assert_eq!(mapped.ok().as_deref(), expected, "{rules}");
}

#[test]
fn rules_map_distinguished_names() {
    check("DEFAULT", NAME, Some(NAME));
    check(",DEFAULT,,", NAME, Some(NAME));
    check("", NAME, None);
    check("RULE:^CN=(.*?),.*$/$1/", NAME, Some("alice"));
    check("RULE:^CN=(.*?),.*$/$1/U", NAME, Some("ALICE"));
    check("RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L, DEFAULT", NAME, Some("alice@eng"));
    check("RULE:^CN=x$/y/,DEFAULT", NAME, Some(NAME));
    check("RULE:^CN=x$/y/", NAME, None);
    check("RULE:CN=alice,OU=Eng/a/", NAME, None);
    check(r"RULE:^CN=(\w+),[^,]*,.*/$1/, RULE:x/y/L", NAME, Some("alice"));
    check("RULE:(?i)cn=([a-z]+),.*/$1/", NAME, Some("alice"));
    check("RULE:CN=([^,]++),.*+/$1/", NAME, Some("alice"));
    check("RULE:^(.*)$/$1/U", "CN=grün", Some("CN=GRÜN"));
}

#[test]
fn replacements_follow_java() {
    check("RULE:.*/fixed/", NAME, Some("fixedfixed"));
    check("RULE:(CN=)(.*?)(,.*)?/$2/", NAME, Some("alice,OU=Eng,O=Acme,C=DE"));
    check("RULE:[ab]*/x/", "aab", Some("xx"));
    check("RULE:b?a*b?/-/", "aab", Some("--"));
    check("RULE:(a)|b/[$1]/", "b", Some("[]"));
    check("RULE:CN=(.*?),.*/$1@$2/", NAME, Some("alice@$2"));
    check("RULE:CN=(.*?),.*/$0/", NAME, Some(NAME));
    check("RULE:CN=(.*?),.*/$12/", NAME, Some("alice2"));
    check("RULE:CN=(.*?),.*/$01/", NAME, Some("alice"));
    check("RULE:CN=(?<n>.*?),.*/${n}/", NAME, Some("alice"));
    check(r"RULE:CN=(.*?),.*/a\$1/", NAME, Some("a$1"));
    check(r"RULE:CN=(.*?),.*/a\/b/", NAME, Some("a/b"));
    check("RULE:.*//", NAME, Some(""));
}

#[test]
fn invalid_rules_are_refused() {
    let check = |rules: &str, place: &str| {
        assert_eq!(MappingRules::parse(rules).expect_err(rules).rule, place);
    };
    for rules in [
        "foo",
        "default",
        "DEFAULTx",
        "DEFAULT DEFAULT",
        "RULE:x/y",
        "RULE:x/y/Z",
        "RULE:x/y/LU",
        "RULE:(x/y/",
    ] {
        check(rules, rules);
    }
    check("DEFAULT, foo", "foo");
    check("RULE:a/b/, RULE:^CN=(.*?),.*$/$1/L RULE:a/b/", "RULE:^CN=(.*?),.*$/$1/L RULE:a/b/");
    // Kafka accepts look-around
    check("RULE:CN=(?=a).*/x/", "RULE:CN=(?=a).*/x/");
    // Kafka refuses these only when a client with a matching certificate connects
    for rules in ["RULE:CN=.*/a$1/", "RULE:CN=(.*?),.*/a$/", "RULE:CN=(.*?),.*/a$x/"] {
        check(rules, rules);
    }
}

/// Writes one element of DER with a content below 128 bytes.
fn der(tag: u8, content: &[u8]) -> Vec<u8> {
    [&[tag, u8::try_from(content.len()).unwrap()], content].concat()
}

/// Reads the subject of a certificate whose name has one attribute.
fn subject(identifier: &[u8], tag: u8, value: &[u8]) -> String {
    let attribute = der(SEQUENCE, &[der(6, identifier), der(tag, value)].concat());
    let name = der(SEQUENCE, &der(0x31, &attribute));
    let before = [der(2, &[1]), der(SEQUENCE, &[]), der(SEQUENCE, &[]), der(SEQUENCE, &[])].concat();
    subject_of(&der(SEQUENCE, &der(SEQUENCE, &[before, name].concat()))).unwrap()
}

const SEQUENCE: u8 = 0x30;
const CN: &[u8] = &[0x55, 4, 3];

#[test]
fn subjects_read_as_in_java() {
    let check =
        |tag, value: &[u8], expected: &str| assert_eq!(subject(CN, tag, value), format!("CN={expected}"));
    check(12, b"A, B+C=\"D\" <x>;#\\", r#"A\, B\+C\=\"D\" \<x\>\;\#\\"#);
    check(12, b" lead and trail ", r"\ lead and trail\ ");
    check(12, b"  ", r"\ \ ");
    check(12, "München".as_bytes(), "München");
    check(12, b"nul\0x", r"nul\00x");
    check(30, b"\0b\0m", r"\00b\00m");
    check(3, b"\0x", "#03020078");
    assert_eq!(subject(&[0x55, 4, 5], 19, b"42"), "2.5.4.5=#13023432");
    let email = [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 9, 1];
    assert_eq!(subject(&email, 22, b"a@b.c"), "1.2.840.113549.1.9.1=#16056140622e63");
}

#[test]
fn the_subject_of_a_certificate_is_found() {
    let certificate = STANDARD.decode(CERTIFICATE).unwrap();
    assert_eq!(subject_of(&certificate).unwrap(), r"CN=alice,OU=Ops+UID=7,O=Example\, Inc.,C=DE");
    for end in 0..150 {
        assert_eq!(subject_of(&certificate[..end]), Err(InvalidCertificate), "{end}");
    }
}

/// Made with `openssl req -x509` for /C=DE/O=Example, Inc./OU=Ops+UID=7/CN=alice.
const CERTIFICATE: &str = "\
    MIICADCCAaWgAwIBAgIUWFNLbVXueDpZqqwk8uLgGx76gP8wCgYIKoZIzj0EAwIwVDELMAkGA1UEBhMCREUxFjAUBgNVBAoMDUV4\
    YW1wbGUsIEluYy4xHTAKBgNVBAsMA09wczAPBgoJkiaJk/IsZAEBDAE3MQ4wDAYDVQQDDAVhbGljZTAgFw0yNjEyMjQxODMzMjJa\
    GA8yMTI2MTEzMDE4MzMyMlowVDELMAkGA1UEBhMCREUxFjAUBgNVBAoMDUV4YW1wbGUsIEluYy4xHTAKBgNVBAsMA09wczAPBgoJ\
    kiaJk/IsZAEBDAE3MQ4wDAYDVQQDDAVhbGljZTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABHDc56RotM5tZKq4xnt7uVVTDAv9\
    LpGDh0aSYBgvbvBC+1AZEmW21YzBWfHjbcXSoTp63fCliT//GdZGavi428mjUzBRMB0GA1UdDgQWBBQuWEERoyXE4SZy8UXuS9JQ\
    4z3dWTAfBgNVHSMEGDAWgBQuWEERoyXE4SZy8UXuS9JQ4z3dWTAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0kAMEYCIQCZ\
    2aNN3R5XhmZ/3VfcAGcNr6x7B/UActVwIQ2CfANI6AIhANobCnb6HDFX2Ey/ih/cvinAZJacpOwJkM+O/AdirUnA";
