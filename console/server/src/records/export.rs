//! The download of all records that a selection covers.

use super::{
    decoder::{Decoded, Decoder, PARTS, View},
    outcomes::{Origin, Outcome, Outcomes},
    scan::{Extent, Scan},
    sieve::Sieve,
};
use crate::{
    events::{self, Sink},
    layout::Answer,
    problem::Problem,
    visit::Visit,
};
use axum::response::Response;
use hyper::StatusCode;
use klamm_console_core::{
    export::{Exported, Format},
    selection::{Selection, Start},
};
use klamm_sdk::Fetched;
use klamm_types::Str;
use std::time::Duration;

const PIECE_BYTES: usize = 256 << 10;

/// An export has time, also when a quota slows it down.
const OUTCOME_PATIENCE: Duration = Duration::from_secs(60);

struct Export {
    topic: Str,
    format: Format,
    scan: Scan,
    decoder: Decoder,
    sieve: Sieve,
    out: String,
}

pub async fn start(visit: Visit) -> Answer<Response> {
    let selection = Selection::parse(&visit.form, visit.now_millis())?;
    if selection.start == Start::Live {
        return Err(Problem::invalid("The live view has no end, so it cannot be exported."));
    }
    let format = if visit.form.text("format") == "csv" { Format::Csv } else { Format::Json };
    let (mut scan, decoder) = (Scan::open(&visit, &selection, Extent::All).await?, Decoder::new(&visit)?);
    if let Some(partition) = scan.offline.first() {
        let message = format!("The export would be incomplete: no leader answers for partition {partition}.");
        return Err(Problem::new(StatusCode::BAD_GATEWAY, message));
    }
    scan.read_all();
    // a missing permission shows only now, and must become a page, not a broken download
    let mut next = scan.next().await?;

    let sieve = Sieve::new(&visit.name, &selection);
    let out = format.first_line().to_owned();
    let mut export = Export { topic: visit.name.clone(), format, scan, decoder, sieve, out };
    let body = events::body(&visit, |sink| async move {
        loop {
            if let Some(fetched) = next {
                export.write(&fetched, &sink).await?;
            }
            if export.scan.is_finished() {
                sink.write(export.out).await;
                return Ok(());
            }
            next = export.scan.next().await?;
        }
    });
    Ok(events::download(&format!("{}.{}", visit.name, format.extension()), body))
}

impl Export {
    async fn write(&mut self, fetched: &Fetched, sink: &Sink) -> Answer<()> {
        let partition = fetched.partition.1.0;
        let mut outcomes: Option<Outcomes> = None;
        for record in fetched.records() {
            let decoded = self.decoder.decode(record?).await;
            let passes = self.sieve.passes(partition, &decoded);
            if passes == Ok(false) {
                continue;
            }

            // Only the responses with a match in a transaction are read a second time.
            let origin = self.scan.origin(fetched, decoded.record.offset);
            if origin.is_some() && outcomes.is_none() {
                outcomes = Some(self.scan.outcomes(Origin::all_of(fetched), OUTCOME_PATIENCE).await);
            }
            let outcome = origin.zip(outcomes.as_ref()).map(|(origin, outcomes)| outcomes.of(origin));

            let place = Exported {
                topic: &self.topic,
                partition,
                offset: decoded.record.offset.0,
                timestamp: decoded.record.timestamp.0,
                transaction: outcome.filter(|outcome| *outcome != Outcome::Committed).map(Outcome::name),
                ..Exported::default()
            };
            let line = match passes {
                Ok(_) => with_content(place, &decoded),
                Err(reason) => Exported { undecided: Some(reason.to_string()), ..place },
            };
            self.format.write(&line, &mut self.out);

            if self.out.len() >= PIECE_BYTES {
                sink.write(std::mem::take(&mut self.out)).await;
            }
        }
        Ok(())
    }
}

fn with_content<'a>(mut line: Exported<'a>, decoded: &'a Decoded) -> Exported<'a> {
    let mut notes = Vec::new();
    for part in PARTS {
        let index = part as usize;
        match decoded.view(part) {
            View::Schema(shown) => line.schema_hashes[index] = shown.hash.as_deref(),
            View::Chosen(codec, _) => line.codecs[index] = Some(*codec),
            View::Misfit(_, reason) => notes.push(format!("the {} {reason}", part.name())),
            View::Raw | View::NoSchema(_) => {}
        }
        line.encoded[index] = decoded.view(part).text().and(decoded.stored(part));
    }

    let [key, value] = PARTS.map(|part| decoded.shown(part));
    let headers = decoded.record.headers.iter().map(|header| (&header.key[..], header.value.as_deref()));
    Exported { key, value, headers: headers.collect(), note: notes.join(", "), ..line }
}
