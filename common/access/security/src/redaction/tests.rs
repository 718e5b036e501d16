use super::*;

#[test]
fn settings_lose_their_secrets() {
    for (name, value, expected) in [
        ("database.Password", "x", HIDDEN),
        ("connection.pasword", "x", HIDDEN),
        ("api_key", "x", HIDDEN),
        ("AWS_ACCESS_KEY_ID", "x", HIDDEN),
        ("secret.location", "x", HIDDEN),
        ("key.converter.basic.auth.user-info", "a:b", HIDDEN),
        ("headers", "X-Api-Key:x", HIDDEN),
        ("extra", "X-API-Key: x", "X-API-Key:[hidden]"),
        ("extra", "key:\n  x", HIDDEN),
        ("extra", "mode=a --password x", HIDDEN),
        ("url", "https://host/a?sig=x", "https://host/a?[hidden]"),
        ("url", "https://host/a?user=a@b&code=x", "https://[hidden]"),
        ("sas", "sv=1&sig=x", "sv=1&sig=[hidden]"),
        ("url", "jdbc:mysql://db/shop?user=a&password=b", "jdbc:mysql://db/shop?[hidden]"),
        ("url", "jdbc:sqlserver://db;password=a@b", "jdbc:sqlserver://[hidden]"),
        ("url", "jdbc:oracle:thin:app/\"x y\"@db:1521/shop", "jdbc:oracle:thin:[hidden]@db:1521/shop"),
        ("uri", "mongodb://ann:b@db/shop", "mongodb://[hidden]@db/shop"),
        ("uri", "mongodb://ann:b c@db/shop", HIDDEN),
        ("bus", "Endpoint=sb://bus/;SharedAccessKey=x", "Endpoint=sb://bus/;SharedAccessKey=[hidden]"),
    ] {
        assert_eq!(shown_value(name, value), expected, "{name}={value}");
        assert!(is_secret(name, value), "{name}={value}");
    }
}

#[test]
fn harmless_settings_are_shown() {
    for (name, value) in [
        ("connection.url", "jdbc:mysql://db/shop"),
        ("connection.url", "jdbc:oracle:thin:@db:1521/shop"),
        ("key.converter", "org.apache.kafka.connect.json.JsonConverter"),
        ("key.converter.schema.registry.url", "http://registry:8081"),
        ("key.ignore", "true"),
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", "/tls/store.pem"),
        ("topics", "tokens"),
    ] {
        assert!(!is_secret(name, value), "{name}={value}");
    }
}

#[test]
fn errors_lose_the_secret_parts_of_settings() {
    let mut secrets = Secrets::default();
    secrets.learn("url", "jdbc:oracle:thin:app/first@db");
    secrets.learn("headers", "X-Api-Key: second, Accept: text");
    secrets.learn("uri", "mongodb://ann:third@db");
    assert_eq!(secrets.hide_all("app: first, second, third"), "app: [hidden], [hidden], [hidden]");
}

#[test]
fn known_secrets_can_overlap() {
    let mut secrets = Secrets::default();
    for secret in ["abc", "bcé\n", "hid", " "] {
        secrets.add(secret);
    }
    assert_eq!(secrets.hide_known("password: abcé is short"), "password: [hidden] is short");
}

#[test]
fn logs_lose_their_secrets_and_nothing_else() {
    let mut secrets = Secrets::default();
    secrets.learn("sasl.jaas.config", r#"Module required username="alice" password="tr0ub4dor";"#);
    for (line, expected) in [
        ("12:00:01 INFO listening address=127.0.0.1:9092", "12:00:01 INFO listening address=127.0.0.1:9092"),
        ("alice has sent tr0ub4dor twice", "alice has sent [hidden] twice"),
        ("id=1 ssl.key.Password = a b", "id=1 ssl.key.Password =[hidden]"),
        (r#"{"client_secret": "x"}"#, r#"{"client_secret":[hidden]"#),
        ("GET https://ann:p/w@d@host/path?sig=1 failed", "GET https://[hidden]@host/path?[hidden] failed"),
        ("sent Bearer abc.def", "sent Bearer [hidden]"),
        ("-----BEGIN X-----\nabc\n-----END X-----\nnext", "[hidden]\n[hidden]\n[hidden]\nnext"),
    ] {
        assert_eq!(secrets.hide_all(line), expected);
    }
}
