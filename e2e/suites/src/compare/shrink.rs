//! Shrinks a sequence that shows a difference: drops requests, then simplifies their bodies.

use super::request::{Request, without};
use serde_json::{Value, json};

/// Returns a shorter sequence for which `fails` is still true. `runs` limits the calls of `fails`.
pub fn shrink(
    sequence: Vec<Request>,
    mut runs: usize,
    fails: &mut dyn FnMut(&[Request]) -> bool,
) -> Vec<Request> {
    let mut limited = |candidate: &[Request]| {
        runs = runs.saturating_sub(1);
        runs > 0 && fails(candidate)
    };
    let mut best = sequence;
    loop {
        let shorter = simplify_bodies(drop_requests(best.clone(), &mut limited), &mut limited);
        if shorter == best {
            return best;
        }
        best = shorter;
    }
}

/// Drops groups of requests, from halves to single ones.
fn drop_requests(mut best: Vec<Request>, fails: &mut dyn FnMut(&[Request]) -> bool) -> Vec<Request> {
    let mut size = best.len() / 2;
    while size > 0 {
        let mut end = best.len();
        while end > 0 {
            let start = end.saturating_sub(size);
            let candidate = without(&best, start..end);
            if !candidate.is_empty() && fails(&candidate) {
                best = candidate;
            }
            end = start;
        }
        size /= 2;
    }
    best
}

fn simplify_bodies(mut best: Vec<Request>, fails: &mut dyn FnMut(&[Request]) -> bool) -> Vec<Request> {
    for at in (0..best.len()).rev() {
        let mut next = 0;
        while let Some(body) = simpler(&best[at].body).into_iter().nth(next) {
            let mut candidate = best.clone();
            candidate[at].body = body;
            match fails(&candidate) {
                true => best = candidate,
                false => next += 1,
            }
        }
    }
    best
}

/// Returns all values that are simpler by one step: without a field, without an element, or with a smaller number.
fn simpler(value: &Value) -> Vec<Value> {
    match value {
        Value::Object(fields) => {
            let shorter = fields.keys().map(|name| {
                let mut fields = fields.clone();
                fields.remove(name);
                Value::Object(fields)
            });
            let inner = fields.iter().flat_map(|(name, value)| {
                simpler(value).into_iter().map(move |value| {
                    let mut fields = fields.clone();
                    fields.insert(name.clone(), value);
                    Value::Object(fields)
                })
            });
            shorter.chain(inner).collect()
        }
        Value::Array(values) => {
            let shorter = (0..values.len()).map(|at| {
                let mut values = values.clone();
                values.remove(at);
                Value::Array(values)
            });
            let inner = values.iter().enumerate().flat_map(|(at, value)| {
                simpler(value).into_iter().map(move |value| {
                    let mut values = values.clone();
                    values[at] = value;
                    Value::Array(values)
                })
            });
            shorter.chain(inner).collect()
        }
        Value::Number(number) if number.as_i64().is_some_and(|number| !(0..=1).contains(&number)) => {
            vec![json!(0), json!(1)]
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::{difference, generate::Generator, schema::tests::all_apis};

    /// A broker that answers each request with its body, and one with a bug in ListOffsets.
    fn find_seeded_bug(sequence: &[Request]) -> Option<difference::Difference> {
        let answer = |request: &Request| request.body.clone();
        let wrong = |request: &Request| match request.body["Topics"][0]["Partitions"][0]["Timestamp"].as_i64()
        {
            Some(-1) if request.api == "ListOffsets" => json!("wrong"),
            _ => answer(request),
        };
        let answers = |of: &dyn Fn(&Request) -> Value| sequence.iter().map(of).collect::<Vec<_>>();
        difference::first(sequence, &answers(&answer), &answers(&wrong), &[])
    }

    #[test]
    fn a_seeded_difference_is_found_and_shrunk() {
        let apis = all_apis();
        let sequences = (0..1000).map(|seed| Generator::new(&apis, seed).sequence(20));
        let found = sequences.into_iter().find(|sequence| find_seeded_bug(sequence).is_some()).unwrap();
        let shrunk = shrink(found, 1000, &mut |candidate| find_seeded_bug(candidate).is_some());
        let body = json!({ "Topics": [{ "Partitions": [{ "Timestamp": -1 }] }] });
        assert_eq!(
            shrunk.iter().map(|request| (&*request.api, &request.body)).collect::<Vec<_>>(),
            [("ListOffsets", &body)]
        );
    }

    #[test]
    fn shrinking_ends_after_the_given_runs() {
        let sequence = vec![Request { api: "Metadata".into(), version: 0, body: json!({}) }; 50];
        let mut runs = 0;
        shrink(sequence, 10, &mut |_| {
            runs += 1;
            false
        });
        assert!(runs < 10);
    }
}
