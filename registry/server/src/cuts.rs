//! The schemas of the records that a rejoin has cut (docs/internals/standby.md).
//!
//! The source may use their ids for other schemas, or not at all. But a deserializer names the subject of its topic
//! when it looks an id up. So a subject with the name of a [`CutTopic`] is answered from `_schemas` as it was before
//! that rejoin.

use crate::{LogChunk, Registry, peers::Failure, replica::Snapshot};
use klamm_registry_core::Store;
use klamm_types::{CutTopic, Mono};
use serde_json::Value;
use std::sync::Arc;

pub(crate) struct CutRequest {
    pub rejoin: u64,
    /// With the subject of the topic that had the records.
    pub target: String,
}

impl CutRequest {
    pub fn of(target: &str) -> Option<Self> {
        let subject = target.split(['/', '?', '&', '=']).find(|part| part.starts_with(CutTopic::PREFIX))?;
        let topic =
            subject.strip_suffix("-value").or_else(|| subject.strip_suffix("-key")).unwrap_or(subject);
        let CutTopic { origin, rejoin } = CutTopic::parse(topic)?;

        Some(Self { rejoin, target: target.replacen(topic, origin, 1) })
    }

    /// Renames the references in an answer, so that the client's next requests get the same state.
    pub fn with_own_references(&self, answer: String) -> String {
        let Ok(mut schema) = serde_json::from_str::<Value>(&answer) else { return answer };
        let Some(references) = schema.get_mut("references").and_then(Value::as_array_mut) else {
            return answer;
        };

        for subject in references.iter_mut().filter_map(|reference| reference.get_mut("subject")) {
            let origin = subject.as_str().unwrap_or_default();
            *subject = CutTopic { origin, rejoin: self.rejoin }.to_string().into();
        }
        schema.to_string()
    }
}

impl Registry {
    /// If the rejoin has cut no schema, the present state has all.
    pub(crate) async fn store_of_cut(&self, rejoin: u64, deadline: Mono) -> Result<Arc<Store>, Failure> {
        let Some((_, leader)) = self.host.leaders_of_cuts().into_iter().find(|(id, _)| *id == rejoin) else {
            return self.catch_up(deadline).await;
        };

        let reading = async {
            let mut last = self.state.cut.lock().await;
            if let Some((_, store)) = last.as_ref().filter(|(topic, _)| *topic == leader.topic) {
                return Ok(Arc::clone(store));
            }

            let end = self.ask_end(leader).await?;
            let mut snapshot = Snapshot::default();
            while snapshot.position.next < end {
                let chunk = self.ask_chunk(leader, snapshot.position).await?;
                let LogChunk::Batches { start, bytes } = chunk else {
                    return Err(Failure::not_done("its log has changed"));
                };
                if bytes.is_empty() {
                    return Err(Failure::not_done("its log ends too early"));
                }

                let applying = move || snapshot.apply(start, bytes, &[]).map(|_| snapshot);
                snapshot = self.state.world.blocking(applying).await.map_err(Failure::not_done)?;
            }
            Ok(Arc::clone(&last.insert((leader.topic, snapshot.store)).1))
        };
        let read = self.state.world.deadline(deadline, reading).await;
        read.unwrap_or_else(|_| Err(Failure::not_done("its leader does not answer")))
    }
}
