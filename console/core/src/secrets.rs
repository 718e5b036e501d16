//! Kafka Connect returns the settings of a connector with their passwords. Pages leave those out.

const WORDS: [&str; 14] = [
    "password",
    "passwd",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "credential",
    "jaas",
    "user.info",
    "authorization",
    "apikey",
    "keyfile",
    "privatekey",
    "accountkey",
];

/// Returns true if the name or the value suggests a secret.
pub fn is_secret(name: &str, value: &str) -> bool {
    let (name, value) = (name.to_lowercase().replace(['_', '-'], "."), value.to_lowercase());
    let mut authorities = value.split("://").skip(1).filter_map(|rest| rest.split(['/', '?']).next());
    WORDS.iter().any(|word| name.contains(word))
        || name.ends_with(".key")
        || (value.contains(['=', ':']) && WORDS.iter().any(|word| value.contains(word)))
        || authorities.any(|authority| authority.contains('@'))
}

#[cfg(test)]
mod tests {
    #[test]
    fn secrets_are_recognised() {
        let check =
            |name, value, expected| assert_eq!(super::is_secret(name, value), expected, "{name}={value}");
        check("database.Password", "x", true);
        check("api_key", "x", true);
        check("connection.url", "jdbc:mysql://db/shop?user=a&password=b", true);
        check("connection.uri", "mongodb://ann:b@db/shop", true);
        check("connection.url", "jdbc:mysql://db/shop", false);
        check("key.converter", "org.apache.kafka.connect.json.JsonConverter", false);
    }
}
