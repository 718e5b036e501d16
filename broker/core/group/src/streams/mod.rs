//! Streams groups (KIP-1071): the coordinator knows the topology of a Kafka Streams application, checks its topics, and
//! assigns its tasks. The members reach their targets as those of consumer groups do.

mod assignor;
mod describe;
mod group;
mod heartbeat;
mod persist;
mod plan;
mod requests;
mod task_offsets;
mod topology;

pub use describe::refuse as describe_error;
pub(crate) use group::StreamsGroup;
pub use heartbeat::{StreamsHeartbeatAnswer, refuse as heartbeat_error};

use crate::modern::nest;
use klamm_types::Str;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    Active,
    /// It keeps a copy of the state.
    Standby,
    /// A standby that will become active. Only a later version of Kafka assigns these.
    Warmup,
}

impl Role {
    const ALL: [Self; 3] = [Self::Active, Self::Standby, Self::Warmup];
}

/// The work on the partitions with one index in one subtopology.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Task {
    role: Role,
    subtopology: Str,
    index: i32,
}

impl Task {
    fn in_role(&self, role: Role) -> Self {
        Self { role, ..self.clone() }
    }

    /// The tasks in one entry of a message.
    fn listed<'a>(role: Role, subtopology: &Str, indexes: &'a [i32]) -> impl Iterator<Item = Self> + use<'a> {
        let subtopology = subtopology.detached();
        indexes.iter().map(move |index| Self { role, subtopology: subtopology.clone(), index: *index })
    }
}

/// The entries of a message for each role, from sorted tasks.
fn by_role<'a, T>(
    tasks: impl Iterator<Item = &'a Task> + Clone,
    entry: impl Fn(Str, Vec<i32>) -> T,
) -> [Vec<T>; 3] {
    Role::ALL.map(|role| {
        let tasks =
            tasks.clone().filter(|task| task.role == role).map(|task| (task.subtopology.clone(), task.index));
        nest(tasks).into_iter().map(|(subtopology, indexes)| entry(subtopology, indexes)).collect()
    })
}
