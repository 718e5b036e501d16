use super::*;

fn check(message: &str, expected: Result<&str, &str>) {
    let line =
        format!("{MODULE} required username=\"admin\" password=\"x\" user_alice=\"a b\" user_grün=\"ß\";");
    let users = Users::from_login_module(&LoginModule::parse(&line).unwrap()).unwrap();
    let result = Message::parse(message.as_bytes()).and_then(|message| {
        users.authenticate(&message)?;
        Ok(message.user)
    });
    let result = result.map_err(|error| error.for_client(MECHANISM));
    assert_eq!(result.as_deref().map_err(String::as_str), expected, "{message:?}");
}

#[test]
fn users_authenticate_with_their_password() {
    check("\0alice\0a b", Ok("alice"));
    check("alice\0alice\0a b", Ok("alice"));
    check("\0grün\0ß", Ok("grün"));
}

#[test]
fn unknown_users_and_wrong_passwords_read_alike() {
    let invalid = Err("Authentication failed: Invalid username or password");
    check("\0alice\0a", invalid);
    check("\0alice\0a b ", invalid);
    check("\0bob\0a b", invalid);
    check("\0admin\0x", invalid);
    check("bob\0alice\0a", invalid);
    check(
        "bob\0alice\0a b",
        Err("Authentication failed: Client requested an authorization id that is different from username"),
    );
}

#[test]
fn incomplete_messages_are_refused() {
    let parts = Err("Authentication failed: expected authorization id, user name and password");
    check("", parts);
    check("alice\0a b", parts);
    check("\0alice\0a b\0", parts);
    check("\0\0a b", Err("Authentication failed: username not specified"));
    check("\0alice\0", Err("Authentication failed: password not specified"));
}

#[test]
fn other_login_modules_define_no_users() {
    let module = LoginModule::parse("a.OtherLoginModule required user_alice=\"a\";").unwrap();
    assert_eq!(Users::from_login_module(&module), Ok(Users::default()));
}

#[test]
fn messages_are_written_as_they_are_read() {
    let message = Message::parse(b"\0alice\0secret").unwrap();
    assert_eq!(message.write(), "\0alice\0secret");
    assert!(!format!("{message:?}").contains("secret"));
}
