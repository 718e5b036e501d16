//! The receivers of traces: recordings, and the export of spans.

use super::{BatchTrace, TraceQuery, TraceReport, recording::Recording};
use klamm_records::Batch;
use klamm_types::Str;
use parking_lot::{Mutex, MutexGuard};
use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicUsize, Ordering::Relaxed},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

const RECORDINGS_MAX: usize = 16;

/// An answered request whose records have not been searched for `traceparent` yet.
pub struct RetainedRequest {
    pub client_id: Str,
    pub batches: Vec<(BatchTrace, Batch)>,
    pub memory: OwnedSemaphorePermit,
}

/// The input of the task that creates spans.
pub struct SpanInput {
    /// One permit for each byte. It also limits the length of the channel.
    pub memory: Arc<Semaphore>,
    pub requests: mpsc::UnboundedSender<RetainedRequest>,
}

#[derive(Default)]
pub struct Tracer {
    receivers: AtomicUsize,
    recordings: Mutex<[Option<Recording>; RECORDINGS_MAX]>,
    spans: OnceLock<SpanInput>,
}

impl Tracer {
    pub fn is_on(&self) -> bool {
        self.receivers.load(Relaxed) > 0
    }

    /// Only the first call has an effect.
    pub fn export_spans(&self, input: SpanInput) {
        if self.spans.set(input).is_ok() {
            self.receivers.fetch_add(1, Relaxed);
        }
    }

    pub fn span_input(&self) -> Option<&SpanInput> {
        self.spans.get()
    }

    pub fn add_to_recordings(&self, batch: &BatchTrace) {
        self.recordings().iter_mut().flatten().for_each(|recording| recording.add(batch));
    }

    /// Records the slowest batches until `end` completes.
    ///
    /// # Errors
    /// The reason, if too many recordings are running.
    pub async fn record(&self, query: TraceQuery, end: impl Future) -> Result<TraceReport, String> {
        let slot =
            self.occupy_slot(query).ok_or_else(|| format!("{RECORDINGS_MAX} recordings are running"))?;
        end.await;
        let mut recordings = self.recordings();
        let recording = recordings[slot.index].as_mut().expect("only the drop of the slot frees it");
        Ok(std::mem::take(&mut recording.report))
    }

    fn occupy_slot(&self, query: TraceQuery) -> Option<Slot<'_>> {
        let mut recordings = self.recordings();
        let index = recordings.iter().position(Option::is_none)?;
        recordings[index] = Some(Recording::new(query));
        self.receivers.fetch_add(1, Relaxed);
        Some(Slot { tracer: self, index })
    }

    fn recordings(&self) -> MutexGuard<'_, [Option<Recording>; RECORDINGS_MAX]> {
        self.recordings.lock()
    }
}

/// Ends a recording on drop, also that of a cancelled request.
struct Slot<'a> {
    tracer: &'a Tracer,
    index: usize,
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.tracer.recordings()[self.index] = None;
        self.tracer.receivers.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn recordings_are_limited_and_end_with_their_requests() {
        let tracer = Tracer::default();
        let query = TraceQuery { seconds: 1, slowest: 1, topic: None, without_client: false };
        let record = |_| tracer.record(query.clone(), std::future::pending::<()>()).boxed();
        let mut running: Vec<_> = (0..RECORDINGS_MAX).map(record).collect();
        assert!(running.iter_mut().all(|one| one.now_or_never().is_none()));
        assert!(tracer.is_on());
        assert!(record(0).now_or_never().unwrap().is_err());
        drop(running);
        assert!(tracer.record(query.clone(), async {}).now_or_never().unwrap().is_ok());
        assert!(!tracer.is_on());
    }
}
