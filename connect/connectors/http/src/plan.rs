//! Divides the records of one `put` into requests, and decides which of them may be sent.
//!
//! 1. Records with the same key form a lane.
//! 2. A record joins the newest request for its target, unless that is full or its lane already has a later request.
//! 3. A request waits for the previous request of each of its lanes.
//!
//! So a request only waits for earlier ones, and the first unfinished one can always be sent.

use crate::{body::Content, target::Target};
use std::collections::{BTreeSet, HashMap};

/// Many servers refuse more than 8 KiB of headers.
const ID_BYTES_MAX: usize = 4096;

/// A record, ready to be sent.
pub struct Item {
    /// Its position in the argument of `put`.
    pub index: usize,
    pub id: String,
    pub lane: Option<String>,
    pub target: Target,
    pub batch_key: String,
    /// A deletion has none, and shares no request.
    pub content: Option<Content>,
}

pub struct Request {
    pub target: Target,
    pub indexes: Vec<usize>,
    /// With commas between them.
    pub ids: String,
    pub contents: Vec<Content>,
    pub failures: u32,
    /// The receiver may still be working on an attempt that had no answer.
    pub may_be_running: bool,
    awaited: usize,
    /// A request is listed once for each lane in which it follows this one.
    followers: Vec<usize>,
}

pub struct Plan {
    pub requests: Vec<Request>,
    ready: BTreeSet<usize>,
    unfinished: usize,
}

impl Plan {
    pub fn new(items: Vec<Item>, batch_size: usize) -> Self {
        let mut requests: Vec<Request> = Vec::new();
        let mut newest: HashMap<(Target, String), usize> = HashMap::new();
        let mut lanes: HashMap<String, usize> = HashMap::new();

        for Item { index, id, lane, target, batch_key, content } in items {
            let previous = lane.as_ref().and_then(|lane| lanes.get(lane)).copied();
            let group = (batch_size > 1 && content.is_some()).then(|| (target.clone(), batch_key));
            let open = group.as_ref().and_then(|group| newest.get(group)).copied().filter(|at| {
                let Request { indexes, ids, .. } = &requests[*at];
                indexes.len() < batch_size && ids.len() + id.len() < ID_BYTES_MAX && previous <= Some(*at)
            });

            let at = open.unwrap_or(requests.len());
            if open.is_none() {
                newest.extend(group.map(|group| (group, at)));
                requests.push(Request::new(target));
            }
            if let Some(previous) = previous.filter(|previous| *previous != at) {
                debug_assert!(previous < at, "a request waits only for earlier ones");
                requests[previous].followers.push(at);
                requests[at].awaited += 1;
            }
            lanes.extend(lane.map(|lane| (lane, at)));

            let request = &mut requests[at];
            request.ids.extend(open.map(|_| ","));
            request.ids.push_str(&id);
            request.indexes.push(index);
            request.contents.extend(content);
        }

        let ready = (0..requests.len()).filter(|at| requests[*at].awaited == 0).collect();
        Self { unfinished: requests.len(), requests, ready }
    }

    /// Returns the earliest request that may be sent. It must come back through `finish` or `put_back`.
    pub fn take_next(&mut self) -> Option<usize> {
        self.ready.pop_first()
    }

    pub fn put_back(&mut self, at: usize) {
        self.ready.insert(at);
    }

    /// The request is delivered, or its records are skipped.
    pub fn finish(&mut self, at: usize) {
        self.unfinished -= 1;
        for follower in std::mem::take(&mut self.requests[at].followers) {
            self.requests[follower].awaited -= 1;
            if self.requests[follower].awaited == 0 {
                self.ready.insert(follower);
            }
        }
    }

    pub fn unfinished(&self) -> usize {
        self.unfinished
    }
}

impl Request {
    fn new(target: Target) -> Self {
        Self {
            target,
            indexes: Vec::new(),
            ids: String::new(),
            contents: Vec::new(),
            failures: 0,
            may_be_running: false,
            awaited: 0,
            followers: Vec::new(),
        }
    }
}
