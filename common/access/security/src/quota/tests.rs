use super::*;

/// Reads an entity such as `user=alice client-id=*`. `*` is the default.
fn entity(text: &str) -> Result<Entity, InvalidEntity> {
    let parts = text.split_whitespace().map(|part| part.split_once('=').unwrap());
    Entity::from_parts(parts.map(|(part, name)| (part, Some(name).filter(|name| *name != "*"))))
}

#[test]
fn the_most_specific_limit_applies() {
    let levels = [
        ("user=alice client-id=app", Some("alice"), Some("app")),
        ("user=alice client-id=*", Some("alice"), Some("app")),
        ("user=alice", Some("alice"), None),
        ("user=* client-id=app", Some("alice"), Some("app")),
        ("user=* client-id=*", Some("alice"), Some("app")),
        ("user=*", Some("alice"), None),
        ("client-id=app", None, Some("app")),
        ("client-id=*", None, Some("app")),
    ];
    let mut limits = ClientLimits::default();
    for (number, (level, ..)) in levels.iter().enumerate() {
        limits.set(entity(level).unwrap(), Some(number as f64));
    }
    limits.set(entity("user=bob client-id=app").unwrap(), Some(99.0));
    for (number, (level, user, client_id)) in levels.into_iter().enumerate() {
        let shared_by = Sharers { user: user.map(str::to_owned), client_id: client_id.map(str::to_owned) };
        assert_eq!(limits.find("alice", "app"), Some(Limit { value: number as f64, shared_by }), "{level}");
        limits.set(entity(level).unwrap(), None);
    }
    assert_eq!(limits.find("alice", "app"), None);
}

#[test]
fn clients_without_id_have_limits_for_users_only() {
    let mut limits = ClientLimits::default();
    limits.set(entity("user=alice client-id=*").unwrap(), Some(1.0));
    limits.set(entity("client-id=*").unwrap(), Some(2.0));
    assert_eq!(limits.find("alice", ""), None);
    limits.set(entity("user=*").unwrap(), Some(3.0));
    assert_eq!(limits.find("alice", "").map(|limit| limit.value), Some(3.0));
}

#[test]
fn addresses_have_limits() {
    let mut limits = IpLimits::default();
    limits.set(&entity("ip=10.0.0.1").unwrap(), Some(1.0));
    limits.set(&entity("ip=*").unwrap(), Some(2.0));
    let check = |ip: &str, expected| assert_eq!(limits.find(ip.parse().unwrap()), expected, "{ip}");
    check("10.0.0.1", Some(1.0));
    check("10.0.0.2", Some(2.0));
    limits.set(&entity("ip=*").unwrap(), None);
    assert_eq!(limits.find("10.0.0.2".parse().unwrap()), None);
}

#[test]
fn invalid_entities_are_refused() {
    let check = |text: &str, expected| assert_eq!(entity(text).unwrap_err(), expected);
    check("", InvalidEntity::Empty);
    check("user=a user=b", InvalidEntity::Duplicate("user".into()));
    check("group=a", InvalidEntity::UnknownType("group".into()));
    check("user=", InvalidEntity::EmptyName("user".into()));
    check("ip=10.0.0.1 user=a", InvalidEntity::IpWithClient);
    check("ip=example", InvalidEntity::InvalidIp("example".into()));
}

/// Steps of a client: milliseconds since the previous step, value, and the delay in milliseconds that Kafka 4.3.1 computes.
type Steps = [(u64, i32, u64)];

/// Begins at a time that is no whole second.
const START: u64 = 123_456_789;

fn check_rate(samples: u32, steps: &Steps) {
    let (window, mut rate, mut now) = (Window { samples, sample_seconds: 1 }, Rate::default(), Mono(START));
    for (place, (wait, value, expected)) in steps.iter().enumerate() {
        now = now.plus(Duration::from_millis(*wait));
        rate.record(window, f64::from(*value), now);
        assert_eq!(rate.delay(window, 1000.0, now), Duration::from_millis(*expected), "step {place}");
    }
}

#[test]
fn delays_are_those_of_kafka() {
    check_rate(
        11,
        &[
            (0, 500, 0),
            (0, 9000, 0),
            (0, 3000, 2500),
            (1, 1, 2500),
            (400, 20000, 22100),
            (1000, 100, 22200),
            (999, 7, 22208),
            (2500, 0, 21708),
            (5000, 333, 22041),
            (11000, 40000, 30000),
            (1, -40000, 0),
            (60000, 12000, 2000),
            (10000, 12000, 14000),
            (10999, 1, 1002),
        ],
    );
    check_rate(
        2,
        &[
            (0, 500, 0),
            (0, 9000, 8500),
            (0, 3000, 11500),
            (1, 1, 11500),
            (400, 20000, 31100),
            (1000, 100, 31200),
            (999, 7, 30208),
            (2500, 0, 0),
            (5000, 333, 0),
            (11000, 40000, 39000),
            (1, -40000, 0),
            (60000, 12000, 11000),
            (10000, 12000, 11000),
            (10999, 1, 0),
        ],
    );
}

#[test]
fn token_buckets_are_those_of_kafka() {
    let (window, limit, mut now) = (Window::default(), 5.0, Mono(START));
    let mut bucket = TokenBucket::default();
    let steps: &Steps = &[
        (0, 50, 0),
        (0, 10, 0),
        (0, 1, 1000),
        (1000, 3, 0),
        (0, 7, 600),
        (1801, 1, 0),
        (100_000, 200, 0),
        (3333, 1, 25667),
        (29000, 1, 0),
    ];
    for (place, (wait, tokens, expected)) in steps.iter().enumerate() {
        now = now.plus(Duration::from_millis(*wait));
        let delay = bucket.take(window, limit, f64::from(*tokens), now).err().unwrap_or_default();
        assert_eq!(delay, Duration::from_millis(*expected), "step {place}");
    }
}

#[test]
fn charged_tokens_delay_the_client() {
    let mut bucket = TokenBucket::default();
    assert_eq!(bucket.charge(Window::default(), 5.0, 55.0, Mono(START)), Duration::ZERO);
    assert_eq!(bucket.charge(Window::default(), 5.0, 10.0, Mono(START)), Duration::from_secs(2));
}

#[test]
fn windows_limit_values_and_delays() {
    assert_eq!(Window::default().largest_value(1000.0), 10_000.0);
    assert_eq!(Window::default().longest_request_delay(), Duration::from_secs(1));
}
