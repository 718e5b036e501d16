use crate::{generator::Generator, schema::QUICKSTARTS};
use fastrand::Rng;
use klamm_connect_core::{Problem, java, pattern::Pattern};
use std::collections::BTreeSet;

fn generator(kind: &str, properties: &str) -> Result<Generator, Problem> {
    let field = format!(r#"{{"name": "f", "type": {{"type": {kind}, "arg.properties": {{{properties}}}}}}}"#);
    let schema = format!(r#"/* a comment */ {{"type": "record", "name": "R", "fields": [{field}]}}"#);
    Generator::new(&[("schema.string", &*schema), ("schema.keyfield", "f")].into())
}

fn draw(generator: &mut Generator, count: usize) -> Vec<String> {
    let mut random = Rng::with_seed(1);
    (0..count).map(|_| java::text(&generator.generate(&mut random).unwrap().key.value)).collect()
}

#[test]
fn each_quickstart_gives_records_with_keys() {
    for sample in QUICKSTARTS {
        let mut generator = Generator::new(&[("quickstart", &*sample.name.to_uppercase())].into()).unwrap();
        assert_eq!(generator.warnings, [], "{}", sample.name);
        assert!(BTreeSet::from_iter(draw(&mut generator, 50)).len() > 3, "{}", sample.name);
    }
}

#[test]
fn an_iteration_counts_and_goes_on_after_a_restart() {
    for (kind, iteration, expected) in [
        ("int", r#"{"start": 1, "restart": 8, "step": 3}"#, "1 4 7 3"),
        ("int", r#"{"start": 2, "restart": -1, "initial": 1}"#, "1 0 2 1"),
        ("long", r#"{"start": 9007199254740993}"#, "9007199254740993 9007199254740994"),
        ("double", r#"{"start": 0, "step": 0.1}"#, "0.0 0.1 0.2 0.3"),
        ("boolean", r#"{"start": true}"#, "true false true"),
        ("string", r#"{"start": 9}, "prefix": "a", "suffix": "z""#, "a9z a10z"),
    ] {
        let mut generator = generator(&format!("{kind:?}"), &format!(r#""iteration": {iteration}"#)).unwrap();
        let expected: Vec<_> = expected.split(' ').collect();
        assert_eq!(draw(&mut generator, expected.len()), expected);

        generator.skip(1);
        assert_eq!(draw(&mut generator, 1), [expected[1]]);
    }
}

#[test]
fn values_follow_their_properties() {
    let decimal = r#""fixed", "name": "D", "size": 4, "logicalType": "decimal", "precision": 4, "scale": 2"#;
    let record = r#""record", "name": "I", "fields": [{"name": "a", "type": ["int", "null"], "default": 7}]"#;

    for (kind, properties, pattern, least_distinct) in [
        (r#""int""#, r#""range": {"min": -2, "max": 2}"#, "-2|-1|0|1", 4),
        (r#""float""#, r#""range": {"min": 1.5, "max": 1.7}"#, r"1\.[56]\d*", 150),
        (decimal, r#""range": {"min": -0.02, "max": 0.01}"#, r"-0.0[12]|0.00", 3),
        (r#""boolean""#, r#""odds": 1"#, "true", 1),
        (r#""string""#, "", r"\w{8,15}", 200),
        (r#""string""#, r#""regex": "^\\d{2}(é|xy)?.$""#, "[0-9]{2}(é|xy)?[ -~]", 150),
        (r#""string""#, r#""regex": "(aa|bbb)+-[cd]*", "length": 40"#, "(?=.{40}$)(aa|bbb)+-[cd]*", 150),
        (r#""bytes""#, r#""length": 3"#, ".{4}", 150),
        (r#""enum", "name": "E", "symbols": ["A", "B", "C"]"#, r#""options": ["A", "C"]"#, "A|C", 2),
        (r#""array", "items": ["null", "boolean"]"#, r#""length": {"max": 2}"#, r"\[(null|true|false|)\]", 4),
        (r#""map", "values": "boolean""#, r#""keys": {"options": ["k"]}"#, r"\{k=(true|false)\}", 2),
        (record, r#""options": [{}, {"a": 1}]"#, r"Struct\{a=[17]\}", 2),
    ] {
        let values = BTreeSet::from_iter(draw(&mut generator(kind, properties).unwrap(), 200));
        let pattern = Pattern::new("", pattern).unwrap();
        assert!(values.iter().all(|value| pattern.matches(value).unwrap()), "{properties}: {values:?}");
        assert!(values.len() >= least_distinct, "{properties}: {values:?}");
    }
}

#[test]
fn what_cannot_work_is_named() {
    let nested = r#""array", "items": {"type": "bytes", "arg.properties": {"length": 100000}}"#;

    for (kind, properties, expected) in [
        (r#""int""#, r#""range": {"min": 2, "max": 2}"#, "field f: range must"),
        (r#""int""#, r#""range": {"max": 3000000000}"#, "max does not fit"),
        (r#""int""#, r#""iteration": {"start": 1, "restart": 0, "step": 1}"#, "must lead"),
        (r#""int""#, r#""options": [1, "a"]"#, "option 2 does not fit"),
        (r#""int""#, r#""options": []"#, "at least one"),
        (r#""int""#, r#""options": {"file": "a"}"#, "needs Kafka's Java worker"),
        (r#""int""#, r#""regex": "a""#, "regex in the arg.properties"),
        (r#""array", "items": "R""#, "", "contains itself"),
        (r#""string""#, r#""regex": "(a{9999}){9999}""#, "matches no text of"),
        (r#""string""#, r#""regex": "(aa)+", "length": 3"#, "no text of the length"),
        (nested, r#""length": 100000"#, "the record has more than"),
    ] {
        let message = match generator(kind, properties) {
            Err(problem) => problem.message,
            Ok(mut made) => format!("{:?} {:?}", made.generate(&mut Rng::with_seed(1)).err(), made.warnings),
        };
        assert!(message.contains(expected), "{properties}: {message}");
    }
}
