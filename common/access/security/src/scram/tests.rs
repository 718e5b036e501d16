use super::{messages::BASE64, *};
use crate::Secret;
use base64::Engine as _;

/// A whole exchange with fixed nonces.
struct Example {
    mechanism: Mechanism,
    user: &'static str,
    password: &'static str,
    is_token: bool,
    nonces: [&'static str; 2],
    salt: &'static str,
    messages: [&'static str; 4],
}

/// RFC 7677 §3.
const RFC: Example = Example {
    mechanism: Mechanism::Sha256,
    user: "user",
    password: "pencil",
    is_token: false,
    nonces: ["rOprNGfwEbeRWgbNEkqO", "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"],
    salt: "W22ZaJ0SNY7soEsUEjb6gQ==",
    messages: [
        "n,,n=user,r=rOprNGfwEbeRWgbNEkqO",
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
        "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
    ],
};

/// Computed with the classes of Kafka 4.3.1.
const KAFKA: Example = Example {
    mechanism: Mechanism::Sha512,
    user: "a,b",
    password: "pässword=,",
    is_token: true,
    nonces: ["cnonce", "snonce"],
    salt: "a2Fma2FzYWx0",
    messages: [
        "n,,n=a=2Cb,r=cnonce,tokenauth=true",
        "r=cnoncesnonce,s=a2Fma2FzYWx0,i=4096",
        "c=biws,r=cnoncesnonce,p=0+YdguPVBpVHsQf4qo2CVwlpjD154wX45lEVYWU4UxjPM5f9mcarDJmujWddO3jBIlP19ORNEBAVbdXDSHeLcA==",
        "v=eA9gTePO0U1T7TKn2tw353oBFX2uWrX9U4EuGgT1tevBDzbV4OCnmPF420VbxVXnxM7hqtHr25Lct5P1Z6w55A==",
    ],
};

impl Example {
    fn credential(&self) -> Credential {
        Credential::from_password(self.mechanism, self.password, &BASE64.decode(self.salt).unwrap(), 4096)
            .unwrap()
    }

    fn client(&self, password: &str) -> Client {
        let password = Secret::new(password.to_owned());
        Client::new(self.mechanism, self.user, password, self.is_token, self.nonces[0].to_owned())
    }

    fn server(&self, first: &str) -> Result<(Exchange, String), crate::AuthenticationError> {
        let first = ClientFirst::parse(first.as_bytes())?;
        Exchange::start(self.mechanism, &first, Some(&self.credential()), self.nonces[1])
    }
}

#[test]
fn exchanges_follow_the_examples() {
    for example in [RFC, KAFKA] {
        let [client_first, server_first, client_final, server_final] = example.messages;
        let client = example.client(example.password);
        assert_eq!(client.first_message(), client_first);
        let parsed = ClientFirst::parse(client_first.as_bytes()).unwrap();
        assert_eq!((parsed.user.as_str(), parsed.is_token), (example.user, example.is_token));

        let (exchange, answer) = example.server(client_first).unwrap();
        assert_eq!(answer, server_first);
        let (check, answer) = client.answer(server_first.as_bytes()).unwrap();
        assert_eq!(answer, client_final);
        assert_eq!(exchange.finish(client_final.as_bytes()).unwrap(), server_final);
        assert_eq!(check.verify(server_final.as_bytes()), Ok(()));
        assert!(check.verify(b"v=AAAA").is_err() && check.verify(b"e=other-error").is_err());
    }
}

#[test]
fn credentials_are_those_of_kafka() {
    let credential = KAFKA.credential();
    let stored_key =
        "eGz2V/qutKdxXrBLzsDcReeK4eUygT2EJAePI1C9bSx5CjPxgrKvJyX4k28eyPj1afHM81LuC8X89YoDkDSkgw==";
    assert_eq!(BASE64.encode(credential.stored_key.expose()), stored_key);
    assert_eq!(
        format!("{credential:?}"),
        "Credential { salt: [hidden], stored_key: [hidden], server_key: [hidden], iterations: 4096 }"
    );
}

#[test]
fn iterations_are_limited() {
    let check = |iterations, expected| {
        let credential = Credential::from_salted_password(Mechanism::Sha256, b"salted", b"salt", iterations);
        assert_eq!(credential.err(), expected, "{iterations}");
    };
    check(4095, Some(UnacceptableCredential::TooFewIterations));
    check(-1, Some(UnacceptableCredential::TooFewIterations));
    check(4096, None);
    check(16384, None);
    check(16385, Some(UnacceptableCredential::TooManyIterations));
}

const HIDDEN: &str = "Authentication failed during authentication due to invalid credentials \
                      with SASL mechanism SCRAM-SHA-256";

#[test]
fn first_messages_are_checked() {
    let check = |first: &str, expected: Option<&str>| {
        let message = RFC.server(first).err().map(|error| error.for_client(RFC.mechanism.name()));
        assert_eq!(message.as_deref(), expected, "{first}");
    };
    check("n,a=user,n=user,r=abc", None);
    check("n,,n=user,r=abc,other=x", None);
    let other_id =
        "Authentication failed: Client requested an authorization id that is different from username";
    check("n,a=admin,n=user,r=abc", Some(other_id));
    for invalid in [
        "",
        "y,,n=user,r=abc",
        "p=tls,,n=user,r=abc",
        "n,,n=,r=abc",
        "n,,n=user,r=",
        "n,,n=user",
        "n,,m=x,n=user,r=abc",
    ] {
        check(invalid, Some(HIDDEN));
    }
    check("n,,n=grün,r=abc", Some(HIDDEN));
}

#[test]
fn unknown_users_and_wrong_proofs_read_alike() {
    let first = ClientFirst::parse(RFC.messages[0].as_bytes()).unwrap();
    let unknown = Exchange::start(RFC.mechanism, &first, None, "nonce").unwrap_err();
    assert_eq!(unknown.for_client(RFC.mechanism.name()), HIDDEN);

    let (_, wrong) = RFC.client("pen").answer(RFC.messages[1].as_bytes()).unwrap();
    let other_nonce = RFC.messages[2].replace("r=r", "r=x");
    for message in [
        wrong.as_str(),
        &other_nonce,
        "c=biws,r=a",
        "",
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=AAAA",
    ] {
        let (exchange, _) = RFC.server(RFC.messages[0]).unwrap();
        assert_eq!(
            exchange.finish(message.as_bytes()).unwrap_err().for_client(RFC.mechanism.name()),
            HIDDEN,
            "{message}"
        );
    }
}

#[test]
fn clients_check_the_server() {
    for message in [
        "r=other,s=YWJj,i=4096",
        "r=rOprNGfwEbeRWgbNEkqOx,s=YWJj,i=4095",
        "r=rOprNGfwEbeRWgbNEkqOx,s=YWJj,i=x",
        "e=no",
    ] {
        assert!(RFC.client("pencil").answer(message.as_bytes()).is_err(), "{message}");
    }
}

#[test]
fn mechanisms_have_names_and_numbers() {
    for (mechanism, name, code) in
        [(Mechanism::Sha256, "SCRAM-SHA-256", 1), (Mechanism::Sha512, "SCRAM-SHA-512", 2)]
    {
        assert_eq!(
            (Mechanism::from_name(name), Mechanism::from_code(code)),
            (Some(mechanism), Some(mechanism))
        );
    }
    assert_eq!((Mechanism::from_name("SCRAM-SHA-1"), Mechanism::from_code(0)), (None, None));
    assert_eq!(nonce([1; 16]), "01010101010101010101010101010101");
}
