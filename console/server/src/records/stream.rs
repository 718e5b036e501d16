//! The rows of a search and of the live view, as server-sent events.
//!
//! Each event has the cursor behind its rows. A browser that reconnects and a person who continues both begin there,
//! so no record is left out or shown twice.

use super::{
    decoder::Decoder,
    row::row,
    scan::{Extent, Scan},
};
use crate::{
    events::{self, Event, Sink},
    gate,
    layout::Answer,
    problem::Problem,
    visit::Visit,
};
use axum::response::Response;
use hyper::HeaderMap;
use klamm_console_core::{
    search::Search,
    selection::{Selection, Start},
    units, url,
};
use klamm_sdk::Fetched;
use maud::{Markup, html};
use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// A search stops after this many matches, and offers to continue.
const MATCHES_MAX: u64 = 100;

/// The live view shows at most this many of the records that arrive between two events.
const LIVE_ROWS_MAX: usize = 50;

const EVENT_EVERY: Duration = Duration::from_millis(200);

/// Proxies close a connection that is silent for long.
const SILENCE_MAX: Duration = Duration::from_secs(15);

struct Stream {
    visit: Visit,
    selection: Selection,
    scan: Scan,
    decoder: Decoder,
    search: Option<Search>,
    /// The offsets that a search had to read at its start.
    total: i64,
    read: u64,
    matches: u64,
    left_out: u64,
    /// The matches for the next event. A record would keep its whole fetch response in memory.
    rows: VecDeque<Markup>,
}

pub async fn start(visit: Visit, headers: HeaderMap) -> Response {
    let resume = gate::header(&headers, "last-event-id").unwrap_or_default().to_owned();
    events::event_stream(events::body(&visit.clone(), |sink| async move {
        let outcome = match Stream::open(visit, &resume).await {
            Ok(stream) => stream.run(&sink).await,
            Err(problem) => Err(problem),
        };
        if let Err(problem) = outcome {
            let parts = html! { div #notices { (problem) } };
            sink.send(Event { parts, is_last: true, ..Event::default() }).await;
        }
        Ok(())
    }))
}

impl Stream {
    async fn open(visit: Visit, resume: &str) -> Answer<Self> {
        let mut selection = Selection::parse(&visit.form, visit.now_millis())?;
        if !resume.is_empty() {
            selection.cursor = resume.parse()?;
        }
        let mut scan = Scan::open(&visit, &selection, Extent::All).await?;
        scan.read_all();
        let (decoder, search) = (Decoder::new(&visit)?, selection.search.as_deref().map(Search::new));
        let (total, rows) = (scan.remaining(), VecDeque::new());
        Ok(Self { visit, selection, scan, decoder, search, total, read: 0, matches: 0, left_out: 0, rows })
    }

    fn is_live(&self) -> bool {
        self.selection.start == Start::Live
    }

    fn is_full(&self) -> bool {
        !self.is_live() && self.matches >= MATCHES_MAX
    }

    async fn run(mut self, sink: &Sink) -> Result<(), Problem> {
        let (mut sent_at, mut sent_bytes) = (Instant::now(), 0);
        sink.send(self.event(false)).await;
        while !self.is_full() && !self.scan.is_finished() {
            if let Some(fetched) = self.scan.next().await? {
                self.take(&fetched).await?;
            }
            if sent_at.elapsed() >= if self.scan.bytes > sent_bytes { EVENT_EVERY } else { SILENCE_MAX } {
                sink.send(self.event(false)).await;
                (sent_at, sent_bytes) = (Instant::now(), self.scan.bytes);
            }
        }
        sink.send(self.event(true)).await;
        Ok(())
    }

    async fn take(&mut self, fetched: &Fetched) -> Answer<()> {
        let (partition, mut next, mut found) = (fetched.partition.1.0, fetched.next.0, VecDeque::new());
        let (kept, before) = (if self.is_live() { LIVE_ROWS_MAX } else { usize::MAX }, self.matches);
        for record in fetched.records() {
            let decoded = self.decoder.decode(record?).await;
            self.read += 1;
            if decoded.matches(&mut self.search) {
                self.matches += 1;
                found.push_back(decoded);
                found.drain(..found.len().saturating_sub(kept));
            }
            if let Some(last) = found.back().filter(|_| self.is_full()) {
                next = last.record.offset.0 + 1;
                break;
            }
        }
        self.scan.advance(partition, next);
        let (topic, search) = (&self.visit.name, self.selection.search.as_deref());
        let offered = self.rows.len() as u64 + self.matches - before;
        self.rows.extend(found.iter().map(|decoded| row(topic, partition, decoded, search)));
        self.rows.drain(..self.rows.len().saturating_sub(kept));
        self.left_out += offered - self.rows.len() as u64;
        Ok(())
    }

    fn event(&mut self, is_last: bool) -> Event {
        let (topic, rows) = (&self.visit.name, html! { @for row in self.rows.drain(..) { (row) } });
        let resume = self.scan.cursor(&self.selection.cursor, |range| range.start).to_string();
        let rest = self.visit.form.link(&(url::page("topics", topic) + "/records"), &[("cursor", &resume)]);
        let is_complete = is_last && (!self.is_full() || self.scan.remaining() == 0);
        let parts = html! {
            div #progress {
                (self.progress(is_complete))
                @if !is_complete { a.button.rest href=(rest) { "Continue" } }
            }
            div #notices { (self.scan.offline_notice()) @if let Some(problem) = &self.decoder.problem { (problem) } }
        };
        Event { parts, rows, resume, is_last }
    }

    fn progress(&self, is_complete: bool) -> Markup {
        let done = if is_complete {
            100
        } else {
            100 - (self.scan.remaining() as f64 * 100.0 / self.total.max(1) as f64).ceil() as i64
        };
        html! {
            @if self.is_live() { span.badge.good.running { "Live" } }
            @else { progress aria-label="Progress" max="100" value=(done) {} b { (done) "%" } }
            span {
                @if self.search.is_some() {
                    b { (units::count(self.matches)) @if self.matches == 1 { " match" } @else { " matches" } } " in "
                }
                (units::counted(self.read, "record")) " (" (units::bytes(self.scan.bytes as f64)) ")"
                @if self.left_out > 0 { ", of which " (units::count(self.left_out)) " came too fast to show" }
                @if is_complete { ". The search is complete." }
            }
        }
    }
}
