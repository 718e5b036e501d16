//! The decisions of the sink. `e2e/connect/test_http_sink.py` has the tests with a receiver.

use crate::{
    config::Config,
    ids::RecordIds,
    plan::{Item, Plan},
    plugins,
    receiver::retry_after,
    retries::Verdict::{Delivered, Rejected, Retry},
    window::Window,
};
use klamm_connect_api::{Log, LogId, Origin};
use klamm_connect_core::{Data, Problem, Record, Settings, Value};
use klamm_http::header::{DATE, HeaderMap, HeaderValue, RETRY_AFTER};
use std::{collections::BTreeMap, time::Duration};

const URL: &str = "http.api.url";

/// The pairs are separated by ` & `.
fn settings(pairs: &str) -> Settings {
    let mut settings = Settings::from([(URL, "https://example.com/hook")]);
    let pairs = pairs.split(" & ").filter_map(|pair| pair.split_once('='));
    settings.0.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
    settings
}

fn config(pairs: &str) -> Config {
    Config::new(&settings(pairs)).unwrap()
}

fn text(text: &str) -> Value {
    Value::String(text.to_owned())
}

fn record(key: &str, value: Value) -> Record {
    Record {
        topic: "t".into(),
        key: Data::schemaless(text(key)),
        value: Data::schemaless(value),
        ..Record::default()
    }
}

fn order(id: Value) -> Value {
    Value::Map(vec![(text("order"), Value::Map(vec![(text("id"), id)]))])
}

#[test]
fn a_record_changes_only_its_own_part_of_the_url() {
    let url = |template: &str, key: &str, value: Value| {
        let target = config(&format!("{URL}=https://h{template}")).targets.of(&record(key, value));
        target.ok().map(|target| target.url["https://h".len()..].to_owned())
    };

    for (template, key, expected) in [
        ("/${topic}/${key}", "a b/ü?#@:%", Some("/t/a%20b%2F%C3%BC%3F%23%40%3A%25")),
        ("?k=${key}&x=1", "a&x=2", Some("?k=a%26x%3D2&x=1")),
        ("?k=${key}", "..", Some("?k=..")),
        ("/a/${key}", "v1..2", Some("/a/v1..2")),
        ("/a/${key}", "%2e%2e", Some("/a/%252e%252e")),
        ("/a/${key}", "..", None),
        ("/a/${key}/b", ".", None),
        ("/a/.${key}", ".", None),
        ("/a/${key}", "x/../../b", None),
        ("/a/${key}", "..\\b", None),
        ("/a/${key}", "..;", None),
        ("/a/${key}", "", None),
        ("/a/${key}", "/", None),
        ("/a/${key}", &"k".repeat(3000), None),
    ] {
        assert_eq!(url(template, key, text("v")).as_deref(), expected, "{template} {key}");
    }

    for value in [order(Value::Int64(7)), text(r#"{"order":{"id":7}}"#)] {
        assert_eq!(url("/${order.id}", "k", value.clone()).as_deref(), Some("/7"));
        assert_eq!(url("/${order}", "k", value.clone()), None);
        assert_eq!(url("/${absent}", "k", value), None);
    }
    assert_eq!(url("/a/?q=1", "k", Value::Null).as_deref(), Some("/a/k?q=1"));
    assert_eq!(url("/${key}/a", "k", Value::Null).as_deref(), Some("/k/a"));
}

#[test]
fn a_record_adds_no_header() {
    let targets = config("headers=X-Key: <${key}>|X-Fixed: a:b").targets;
    assert_eq!(targets.constant_headers["x-fixed"], "a:b");

    let headers = targets.of(&record("a|X-Other: b", text("v"))).unwrap().headers;
    assert!(headers.len() == 1 && headers[0].1 == "<a|X-Other: b>");
    assert!(targets.of(&record("a\r\nX-Other: b", text("v"))).is_err());
}

#[test]
fn a_refusal_names_its_setting_and_no_secret() {
    let plugin = &plugins()[0];
    for (pairs, key, needs_java) in [
        ("http.api.url=https://${key}.example.com/s3cret", URL, false),
        ("http.api.url=https://example.com${key}/s3cret", URL, false),
        ("http.api.url=https://example.com:${port}/s3cret", URL, false),
        ("http.api.url=https://example.com/${file:s3cret}", URL, false),
        ("http.api.url=https://example.com/s3cret/../a", URL, false),
        ("http.api.url=ftp://example.com/s3cret", URL, false),
        ("http.api.url=http:///${key}", URL, false),
        ("http.api.url=example.com/s3cret", URL, false),
        ("headers=Bearer s3cret", "headers", false),
        ("headers=Host: ${key}", "headers", false),
        ("headers=Content-Length: 1", "headers", false),
        ("auth.type=oauth2", "oauth2.token.url", false),
        ("retry.on.status.codes=5xx", "retry.on.status.codes", false),
        ("request.body.format=json & batch.prefix=[", "request.body.format", false),
        (
            "request.body.format=json & batch.json.as.array=false & batch.max.size=2",
            "batch.json.as.array",
            false,
        ),
        ("http.api.url=http://h/${id} & behavior.on.null.values=delete", "behavior.on.null.values", false),
        ("regex.patterns=a~b & regex.replacements=c", "regex.replacements", false),
        ("regex.patterns=a & regex.replacements=${key}", "regex.replacements", true),
        ("http.proxy.host=proxy", "http.proxy.host", true),
        ("connection.disallow.local.ips=true", "connection.disallow.local.ips", true),
        ("reporter.bootstrap.servers=b:9092", "reporter.bootstrap.servers", true),
        ("reporter.result.topic.name= & reporter.error.topic.name=e", "reporter.error.topic.name", true),
    ] {
        let settings = settings(pairs);
        let problems = [plugin.java_only(&settings), plugin.check(&settings)].concat();
        let first: Option<&Problem> = problems.first();
        assert_eq!(
            first.map(|one| (one.key.as_str(), one.is_java_only())),
            Some((key, needs_java)),
            "{pairs}"
        );
        assert!(!format!("{problems:?}").contains("s3cret"), "{problems:?}");
    }

    let silent =
        settings("reporter.bootstrap.servers=b & reporter.result.topic.name= & reporter.error.topic.name=");
    assert_eq!(plugin.java_only(&silent), []);
}

#[test]
fn settings_shape_the_body() {
    let price = || Value::Map(vec![(text("a"), Value::Decimal("1.50".parse().unwrap()))]);
    for (pairs, values, expected, is_json) in [
        ("", vec![price()], r#"{"a":1.50}"#, true),
        ("", vec![text("{ }")], "{ }", false),
        ("batch.max.size=2", vec![price()], r#"[{"a":1.50}]"#, true),
        ("batch.max.size=2", vec![text("1"), text("2")], "1,2", false),
        (
            "batch.max.size=2 & batch.separator=\n",
            vec![price(), price()],
            "{\"a\":1.50}\n{\"a\":1.50}",
            false,
        ),
        ("request.body.format=string", vec![price()], "{a=1.50}", false),
        ("request.body.format=json", vec![text("x")], r#"["x"]"#, true),
        ("request.body.format=JSON & batch.json.as.array=false", vec![price()], r#"{"a":1.50}"#, true),
        ("regex.patterns=^~$ & regex.replacements=<~> & batch.prefix=(", vec![text("x")], "(<x>", false),
    ] {
        let bodies = config(pairs).bodies;
        let contents =
            Vec::from_iter(values.into_iter().map(|one| bodies.content(&Data::schemaless(one)).unwrap()));
        let (body, media_type) = bodies.join(&contents);
        assert_eq!(
            (str::from_utf8(&body).unwrap(), media_type == "application/json"),
            (expected, is_json),
            "{pairs}"
        );
    }
}

fn item(config: &Config, index: usize, record: &Record) -> Item {
    Item {
        index,
        id: format!("{index:030}"),
        lane: Some(klamm_connect_core::java::text(&record.key.value)),
        target: config.targets.of(record).unwrap(),
        batch_key: String::new(),
        content: (!record.value.value.is_null()).then(|| config.bodies.content(&record.value).unwrap()),
    }
}

#[test]
fn each_key_keeps_its_order_whichever_request_ends_first() {
    let config = config("http.api.url=http://h/${topic}");
    let mut seed = 1_u64;
    let mut random = |most: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) as usize % most
    };

    for (keys, batch_size) in [(1, 1), (7, 1), (300, 1), (1, 5), (7, 5), (300, 5), (300, 1000)] {
        let records = Vec::from_iter((0..1000).map(|_| {
            let value = if random(20) == 0 { Value::Null } else { text("v") };
            Record { topic: random(3).to_string().into(), ..record(&random(keys).to_string(), value) }
        }));
        let items = records.iter().enumerate().map(|(index, record)| item(&config, index, record));
        let mut plan = Plan::new(items.collect(), batch_size);
        assert!(batch_size == 1 || plan.requests.len() < 900, "records share requests");

        let mut flying = Vec::new();
        let mut arrived: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        while plan.unfinished() > 0 {
            flying.extend(std::iter::from_fn(|| plan.take_next()));
            let at = flying.swap_remove(random(flying.len()));
            if random(4) == 0 {
                plan.put_back(at);
                continue;
            }

            let request = &plan.requests[at];
            assert!(request.indexes.len() <= batch_size && request.ids.len() <= 4096);
            assert_eq!(
                request.ids.split(',').map(|id| id.parse().unwrap()).collect::<Vec<usize>>(),
                request.indexes
            );
            for index in &request.indexes {
                assert!(config.targets.of(&records[*index]).unwrap() == request.target);
                arrived.entry(format!("{:?}", records[*index].key)).or_default().push(*index);
            }
            plan.finish(at);
        }
        assert!(arrived.values().all(|indexes| indexes.is_sorted()));
        assert_eq!(arrived.values().map(Vec::len).sum::<usize>(), records.len());
    }
}

#[test]
fn only_the_fault_of_a_record_or_a_setting_rejects_it() {
    for (pairs, status, failures, expected) in [
        ("", Some(204), 0, Delivered),
        ("", None, 1000, Retry),
        ("", Some(500), 1000, Retry),
        ("", Some(429), 1000, Retry),
        ("", Some(401), 1000, Retry),
        ("", Some(302), 1000, Retry),
        ("", Some(404), 1000, Retry),
        ("http.api.url=http://h/${key}", Some(404), 0, Rejected),
        ("", Some(400), 0, Rejected),
        ("", Some(409), 0, Rejected),
        ("max.retries=2", None, 1, Retry),
        ("max.retries=2", Some(503), 2, Rejected),
        ("retry.on.status.codes=400-", Some(400), 4, Retry),
        ("retry.on.status.codes=400-", Some(400), 5, Rejected),
        ("retry.on.status.codes=400-", Some(503), 1000, Retry),
        ("retry.on.status.codes=429, 502-504", Some(500), 0, Rejected),
    ] {
        let config = config(pairs);
        let mut plan = Plan::new(vec![item(&config, 0, &record("k", text("v")))], 1);
        plan.requests[0].failures = failures;
        assert_eq!(config.retries.judge(&plan.requests[0], status), expected, "{pairs} {status:?}");
    }
}

#[test]
fn retry_after_is_seconds_or_a_date() {
    for (value, seconds) in
        [("7", Some(7)), ("Sat, 01 Aug 2026 10:01:00 GMT", Some(60)), ("-1", None), ("inf", None)]
    {
        let headers = [(RETRY_AFTER, value), (DATE, "Sat, 01 Aug 2026 10:00:00 GMT")];
        let headers =
            HeaderMap::from_iter(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
        assert_eq!(retry_after(&headers), seconds.map(Duration::from_secs), "{value}");
    }
}

#[test]
fn an_id_outlasts_a_restore_and_belongs_to_one_record() {
    let log = |cluster: &str, topic: &str| LogId {
        cluster: cluster.into(),
        topic: topic.into(),
        generation: Some(0),
    };
    let origin = Origin {
        partition: ("t".into(), 0),
        offset: 7,
        log: log("a", "first").into(),
        leader_epoch: Some(0),
        ..Origin::default()
    };
    let ids = RecordIds::new("hook");
    let id = ids.of(&origin);
    assert_eq!(id, "73329825b06bc042-7");

    assert_ne!(RecordIds::new("other").of(&origin), id);
    for other in [
        Origin { partition: ("t".into(), 1), ..origin.clone() },
        Origin { log: log("a", "recreated").into(), ..origin.clone() },
        Origin { generation: 1, ..origin.clone() },
        Origin { leader_epoch: Some(1), ..origin.clone() },
    ] {
        assert_ne!(ids.of(&other), id);
    }

    let restored =
        Log { id: log("b", "second").into(), ancestors: vec![(log("a", "first"), 8)], leader_epoch: 1000 };
    let mut ids = RecordIds::new("hook");
    ids.learn(&BTreeMap::from([(origin.partition.clone(), restored.clone())]));
    assert_eq!(ids.of(&Origin { log: restored.id, ..origin }), id);
}

#[test]
fn the_window_grows_slowly_after_overload_and_quickly_after_an_outage() {
    let grown = |halvings: usize| {
        let mut window = Window::new(256);
        (0..1000).for_each(|_| window.grow());
        (0..halvings).for_each(|_| window.halve());
        (0..255).for_each(|_| window.grow());
        window.size()
    };
    assert_eq!([grown(0), grown(1), grown(20)], [256, 129, 256]);
}
