//! All that can be said about the settings of a connector without asking another system.

use crate::{HeaderConverter, classes::is_known, converter, find, registry::settings::LATEST};
use klamm_connect_api::{About, Direction};
use klamm_connect_core::{Distortion, Key, Problem, Settings, common, unknown_settings};
use klamm_connect_transforms::Chain;

const CONVERTERS: [Key; 3] = [common::KEY_CONVERTER, common::VALUE_CONVERTER, common::HEADER_CONVERTER];

/// The caller adds what `Plugin::check` and `Plugin::probe` report.
#[must_use]
pub fn check_connector(about: &About, settings: &Settings) -> Vec<Problem> {
    let is_sink = about.direction == Direction::Sink;
    let keys = [common::ALL, if is_sink { common::SINK } else { common::SOURCE }, about.keys];
    let mut problems: Vec<_> = keys.iter().flat_map(|keys| settings.check(keys)).collect();
    problems.extend(unknown_settings(settings, &keys, &[common::PREFIXES, about.prefixes].concat()));
    problems.extend(is_sink.then(|| check_topics(settings)).flatten());
    problems.extend(check_converters(settings));
    problems.extend(CONVERTERS.iter().filter(|_| is_sink).filter_map(|key| check_reader(settings, key)));
    problems.extend(Chain::check(settings));
    problems.extend(check_accepted_changes(settings));
    problems
}

fn check_accepted_changes(settings: &Settings) -> Option<Problem> {
    let known =
        [&Distortion::ALL.map(Distortion::cause)[..], &klamm_connect_core::carried::Cause::ACCEPTABLE]
            .concat();
    let has_unknown = settings.list(&common::ACCEPTED_CHANGES).iter().any(|cause| !known.contains(cause));
    has_unknown
        .then(|| Problem::warning(common::ACCEPTED_CHANGES.name, format!("knows only {}", known.join(", "))))
}

fn check_topics(settings: &Settings) -> Option<Problem> {
    let topics = settings.list(&common::TOPICS);
    let (key, message) = match (topics.is_empty(), settings.text(&common::TOPICS_REGEX).is_empty()) {
        (true, true) => (common::TOPICS, "is missing. A sink needs topics or topics.regex."),
        (false, false) => (common::TOPICS_REGEX, "cannot be used together with topics"),
        _ if topics.contains(&settings.text(&common::DEAD_LETTER_TOPIC)) => {
            (common::DEAD_LETTER_TOPIC.key, "is a topic that the connector reads")
        }
        _ => return None,
    };
    Some(Problem::error(key.name, message))
}

/// Java's deserializers can convert each record to the latest version.
fn check_reader(settings: &Settings, converter: &Key) -> Option<Problem> {
    let prefix = format!("{}.", converter.name);
    let message = "has no effect in a sink, which reads each record with the schema of its writer";
    settings.below(&prefix).flag(&LATEST).then(|| Problem::warning(prefix + LATEST.name, message))
}

/// Checks the converters that the settings of a worker or of a connector name.
#[must_use]
pub fn check_converters(settings: &Settings) -> Vec<Problem> {
    let mut all = Vec::new();
    for key in CONVERTERS {
        let prefix = format!("{}.", key.name);
        let own = settings.below(&prefix);
        let Some(class) = settings.get(&key) else {
            let message = format!("has no effect, because this file does not have {} itself", key.name);
            all.extend(own.0.keys().map(|name| Problem::warning([&*prefix, name].concat(), &message)));
            continue;
        };
        let mut problems = match key.name {
            "header.converter" => HeaderConverter::new(class, &own).err(),
            _ => converter(class, &own, false).err(),
        }
        .unwrap_or_default();
        if let Some(class) = find(class) {
            problems.extend(class.java_only(&own).into_iter().filter(|problem| !problem.is_java_only()));
            // Most files have settings of other converters, such as schemas.enable with StringConverter.
            let mut unknown = unknown_settings(&own, &[class.keys], &[]);
            unknown.retain(|new| !is_known(&new.key) && problems.iter().all(|old| old.key != new.key));
            problems.extend(unknown);
        }
        all.extend(problems.into_iter().map(|problem| {
            if problem.key.is_empty() { problem.with_prefix(key.name) } else { problem.with_prefix(&prefix) }
        }));
    }
    all
}

/// The converters, transformations and predicates that only Java's worker can have, and such settings of converters.
#[must_use]
pub fn missing_classes(settings: &Settings) -> Vec<String> {
    let named = CONVERTERS.iter().filter_map(|key| settings.get(key));
    let missing = named
        .filter(|class| find(class).is_none() && crate::classes::meant(class).is_none())
        .map(str::to_owned);
    let features = CONVERTERS.iter().flat_map(|key| {
        let own = settings.below(&format!("{}.", key.name));
        let problems =
            settings.get(key).and_then(find).map(|class| class.java_only(&own)).unwrap_or_default();
        problems
            .into_iter()
            .filter(Problem::is_java_only)
            .map(|problem| format!("{}.{}", key.name, problem.key))
    });
    missing.chain(features).chain(klamm_connect_transforms::missing_classes(settings)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_connect_core::Type;

    #[tokio::test]
    async fn no_setting_is_dropped_in_silence() {
        for (class, given, expected) in [
            ("String", "converter.encoding=windows-1252", "java"),
            ("String", "value.serializer.encoding=UTF-16", "java"),
            ("String", "converter.encoding=latin1 schemas.enable=false", ""),
            ("Protobuf", "wrapper.for.nullables=true optional.for.proto2=TRUE", ""),
            ("Protobuf", "optional.for.proto2=false", "java"),
            ("Avro", "basic.auth.credentials.source=USER_INFO schema.registry.basic.auth.user.info=a:b", ""),
            ("Avro", "schema.registry.basic.auth.credentials.source=SASL_INHERIT", "java"),
            ("Avro", "bearer.auth.token=t max.retries=9 proxy.host=", ""),
            ("Avro", "rule.executors._default_.param.secret=s", "java"),
            ("Avro", "value.subject.name.strategy=com.shop.Strategy", "java"),
            ("Avro", "value.schema.id.serializer=io.confluent.HeaderSchemaIdSerializer", "java"),
            ("JsonSchema", "of.a.later.version=true", "warning"),
        ] {
            let mut settings = Settings::from([("value.converter", class)]);
            for (name, value) in given
                .split(' ')
                .chain(["schema.registry.url=http://127.0.0.1:1"])
                .filter_map(|one| one.split_once('='))
            {
                settings.0.insert(format!("value.converter.{name}"), value.to_owned());
            }

            let found = check_converters(&settings).into_iter().map(|problem| match problem.is_java_only() {
                true => "java".to_owned(),
                false => format!("{:?}", problem.severity).to_lowercase(),
            });
            assert_eq!(found.collect::<String>(), expected, "{given}");
            assert_eq!(missing_classes(&settings).len(), usize::from(expected == "java"), "{given}");
        }
    }

    #[test]
    fn all_problems_are_reported_at_once() {
        const KEYS: &[Key] = &[
            Key::required("mode", Type::String, ""),
            Key::optional("connection.password", Type::Password, ""),
        ];
        let about = About {
            classes: &[],
            direction: Direction::Sink,
            keys: KEYS,
            prefixes: &[],
            takes_bytes: false,
            reads_committed: false,
        };
        let settings = Settings::from([
            ("name", "a"),
            ("connector.class", "A"),
            ("connection.passsword", "hunter2"),
            ("key.converter", "org.apache.kafka.connect.json.StringConverter"),
            ("value.converter", "JsonConverter"),
            ("value.converter.schema.enable", "false"),
            ("transforms", "a,b"),
            ("transforms.a.type", "org.apache.kafka.connect.transforms.Cast"),
            ("transforms.b.type", "org.apache.kafka.connect.transforms.HoistField$Value"),
        ]);
        let problems = check_connector(&about, &settings);
        let keys: Vec<_> = problems.iter().map(|problem| problem.key.as_str()).collect();
        let expected = "mode connection.passsword topics key.converter value.converter.schema.enable \
                        transforms.a.type transforms.b.field";
        assert_eq!(keys.join(" "), expected);
        assert!(!format!("{problems:?}").contains("hunter2"));
    }
}
