use super::*;

/// Parses a line. The expected results are those of Kafka 4.3.1.
fn check(text: &str, expected: Result<&[(&str, &str)], InvalidJaas>) {
    let parsed = LoginModule::parse(text).map(|module| {
        assert_eq!(module.class, "a.B");
        module.options.into_iter().map(|(name, value)| (name, value.expose().clone())).collect::<Vec<_>>()
    });
    let owned = |options: &[(&str, &str)]| {
        options.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect::<Vec<_>>()
    };
    assert_eq!(parsed, expected.map(owned), "{text}");
}

#[test]
fn options_are_words_or_quoted() {
    check("a.B required;", Ok(&[]));
    check(
        r#"a.B required username="admin" password="a\"b" user_admin='x y' ;"#,
        Ok(&[("password", "a\"b"), ("user_admin", "x y"), ("username", "admin")]),
    );
    check(
        "a.B required username=admin password=ad-min$_1;",
        Ok(&[("password", "ad-min$_1"), ("username", "admin")]),
    );
    check("a.B Required u=a1.5-x;", Ok(&[("u", "a1.5-x")]));
    check("a.B required u=grün v=日本;", Ok(&[("u", "grün"), ("v", "日本")]));
    check("\"a.B\" requisite \"user_a@b\"=\"x\";", Ok(&[("user_a@b", "x")]));
    check("a.B OPTIONAL u=\"x\"v=\"\";", Ok(&[("u", "x"), ("v", "")]));
    check("a.B required \nu\t=\r\n \"x\";", Ok(&[("u", "x")]));
    check("a.B required u=\"x\" u=\"y\";", Ok(&[("u", "y")]));
}

#[test]
fn escapes_follow_java() {
    check(r#"a.B required u="\101\7\477\n\q\\";"#, Ok(&[("u", "A\x07'7\nq\\")]));
    check(r#"a.B required u="\3x\38\400";"#, Ok(&[("u", "\x03x\x038 0")]));
}

#[test]
fn comments_are_skipped() {
    check("a.B required // c\n u=\"x\" /* y ; */ v=\"//no\";", Ok(&[("u", "x"), ("v", "//no")]));
    check("a.B required u=a / b\n;", Ok(&[("u", "a")]));
    check("a.B required u=x; // end", Ok(&[("u", "x")]));
    check("a.B required u=x /* open", Err(InvalidJaas::NoSemicolon));
    check("a.B required u=a/b;", Err(InvalidJaas::NoSemicolon));
}

#[test]
fn invalid_lines_are_refused() {
    check("", Err(InvalidJaas::NoModule));
    check("; required;", Err(InvalidJaas::NoModule));
    check("a.B", Err(InvalidJaas::NoControlFlag));
    check("a.B maybe;", Err(InvalidJaas::NoControlFlag));
    check("a.B required; a.C required;", Err(InvalidJaas::SeveralModules));
    check("a.B required u=\"x\"", Err(InvalidJaas::NoSemicolon));
    check("a.B required u=\"x;", Err(InvalidJaas::NoSemicolon));
    for text in
        ["u;", "u=;", "=x;", "u=1secret;", "u=-a;", "u=.5;", "-x=\"y\";", "1x=\"y\";", "user_a@b=\"x\";"]
    {
        check(&format!("a.B required {text}"), Err(InvalidJaas::InvalidOption { number: 1 }));
    }
    for text in ["u=a@b;", "u=a#b;", "u=x,v=y;", "u=\"a\nb\";", "u=a/*c*/b;"] {
        check(&format!("a.B required {text}"), Err(InvalidJaas::InvalidOption { number: 2 }));
    }
}

#[test]
fn no_value_is_printed() {
    let module = LoginModule::parse("a.B required password=\"secret\";").unwrap();
    assert_eq!(format!("{module:?}"), "LoginModule { class: \"a.B\", options: {\"password\": [hidden]} }");
    let error = LoginModule::parse("a.B required password=\"se\"cret\";").unwrap_err();
    assert!(!format!("{error} {error:?}").contains("cret"));
}
