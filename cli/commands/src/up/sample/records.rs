//! The content of the sample data. It is a function of the time, so a restart needs no state.

use serde_json::json;

pub const ORDERS: &str = "sample-orders";
pub const PAGE_VIEWS: &str = "sample-page-views";

const ORDER_SCHEMA: &str = r#"{"type": "record", "name": "Order", "namespace": "com.example.shop", "fields": [
  {"name": "id", "type": "long"},
  {"name": "customer", "type": "string"},
  {"name": "product", "type": "string"},
  {"name": "quantity", "type": "int"},
  {"name": "totalCents", "type": "long", "doc": "The price of all items"},
  {"name": "payment", "type": {"type": "enum", "name": "Payment", "symbols": ["CARD", "INVOICE", "WALLET"]}}
]}"#;

/// Names, with prices in cents.
const PRODUCTS: [(&str, u64); 8] = [
    ("backpack", 8900),
    ("boots", 14900),
    ("compass", 2450),
    ("headlamp", 3499),
    ("map", 1190),
    ("rope", 12900),
    ("tent", 32900),
    ("water-bottle", 1995),
];
const CITIES: [&str; 6] = ["Graz", "Kraków", "Lyon", "Osaka", "São Paulo", "Tromsø"];
const SOURCES: [&str; 4] = ["web", "web", "android", "ios"];
const CUSTOMERS: u64 = 500;

pub struct Stream {
    pub topic: &'static str,
    pub partitions: i32,
    pub cleanup: &'static str,
    /// The Avro schema of the values.
    pub schema: Option<&'static str>,
    /// The time between two records in the busiest minute.
    interval_ms: i64,
    /// Returns the key and the value.
    record: fn(&mut Dice, i64) -> (String, String),
}

pub static STREAMS: [Stream; 4] = [
    Stream {
        topic: ORDERS,
        partitions: 6,
        cleanup: "delete",
        schema: Some(ORDER_SCHEMA),
        interval_ms: 700,
        record: order,
    },
    Stream {
        topic: PAGE_VIEWS,
        partitions: 6,
        cleanup: "delete",
        schema: None,
        interval_ms: 200,
        record: page_view,
    },
    Stream {
        topic: "sample-customers",
        partitions: 3,
        cleanup: "compact",
        schema: None,
        interval_ms: 3000,
        record: customer,
    },
    Stream {
        topic: "sample-logs",
        partitions: 3,
        cleanup: "delete",
        schema: None,
        interval_ms: 1100,
        record: log_line,
    },
];

pub struct Event {
    pub time: i64,
    pub key: String,
    pub value: String,
    pub source: &'static str,
}

impl Stream {
    /// The records of the time from `from` to before `until`, in milliseconds since the Unix epoch.
    pub fn events(&self, from: i64, until: i64) -> impl Iterator<Item = Event> {
        let slots = from / self.interval_ms..=until / self.interval_ms;
        let times =
            slots.map(|slot| slot * self.interval_ms).filter(move |time| (from..until).contains(time));
        times.filter_map(|time| {
            let mut dice = Dice((time + self.interval_ms).cast_unsigned());
            // The traffic rises and falls within five minutes.
            let percent = 100 - (time / 1000 % 300).abs_diff(150) * 2 / 5;
            let (key, value) = (dice.below(100) < percent).then(|| (self.record)(&mut dice, time))?;
            Some(Event { time, key, value, source: dice.pick(&SOURCES) })
        })
    }
}

fn order(dice: &mut Dice, time: i64) -> (String, String) {
    let (customer, (product, price), quantity) = (dice.customer(), dice.pick(&PRODUCTS), 1 + dice.below(3));
    let value = json!({
        "id": time / 100 % 1_000_000_000,
        "customer": customer,
        "product": product,
        "quantity": quantity,
        "totalCents": price * quantity,
        "payment": dice.pick(&["CARD", "CARD", "INVOICE", "WALLET"]),
    });
    (customer, value.to_string())
}

fn page_view(dice: &mut Dice, _: i64) -> (String, String) {
    let (customer, product) = (dice.customer(), format!("/products/{}", dice.pick(&PRODUCTS).0));
    let path = dice.pick(&["/", "/search", "/cart", &product, &product]);
    let value = json!({"customer": customer, "path": path, "loadMs": 40 + dice.below(400)});
    (customer, value.to_string())
}

fn customer(dice: &mut Dice, _: i64) -> (String, String) {
    let id = dice.customer();
    let value = json!({
        "email": format!("{id}@example.com"),
        "address": {"city": dice.pick(&CITIES)},
        "newsletter": dice.below(3) == 0,
    });
    (id, value.to_string())
}

fn log_line(dice: &mut Dice, _: i64) -> (String, String) {
    let line = match dice.below(20) {
        0 => format!("ERROR the card of {} was declined", dice.customer()),
        1 | 2 => format!("WARN only {} of {} left in stock", 2 + dice.below(5), dice.pick(&PRODUCTS).0),
        _ => format!("INFO checkout of {} took {} ms", dice.customer(), 80 + dice.below(900)),
    };
    (format!("checkout-{}", dice.below(12)), line)
}

/// Pseudo-random numbers: the high bits of a multiplicative hash of a counter.
struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: u64) -> u64 {
        const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
        self.0 = self.0.wrapping_add(ODD);
        let mixed = self.0.wrapping_mul(ODD);
        ((mixed ^ mixed >> 32).wrapping_mul(ODD) >> 32) % limit
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len() as u64) as usize]
    }

    fn customer(&mut self) -> String {
        format!("customer-{:03}", self.below(CUSTOMERS))
    }
}

#[cfg(test)]
mod tests {
    use super::STREAMS;

    #[test]
    fn adjacent_periods_have_each_record_once() {
        let start = 1_800_000_000_000;
        for stream in &STREAMS {
            let times = |from, until| stream.events(from, until).map(|event| event.time).collect::<Vec<_>>();
            let seconds =
                (0..600).flat_map(|second| times(start + second * 1000, start + second * 1000 + 1000));
            assert_eq!(seconds.collect::<Vec<_>>(), times(start, start + 600_000));
            assert!(times(start, start + 600_000).len() > 100, "{}", stream.topic);
        }
    }
}
