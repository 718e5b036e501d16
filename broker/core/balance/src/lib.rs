//! Places new replicas, and computes reassignments that empty leaving brokers and distribute replicas, bytes, traffic and leaders evenly.
//!
//! The moves of one result are safe in any order and at the same time: they fit into the free space, and a partition loses a rack only if
//! the remaining brokers have too few racks. A caller carries out some moves and calls [`solve`] again, until no move remains.

mod goals;
mod layout;
mod placement;
mod traffic;

pub use placement::Placement;

use klamm_types::BrokerId;
use layout::Layout;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Broker {
    pub id: BrokerId,
    /// A broker without a rack counts as a rack of its own.
    pub rack: Option<String>,
    /// Space for further replicas.
    pub free_bytes: u64,
    pub is_leaving: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    /// The first one is the preferred leader. A partition with a replica on an unknown broker is not moved.
    pub replicas: Vec<BrokerId>,
    /// Size of one replica.
    pub bytes: u64,
    pub traffic: Traffic,
}

/// The rates of a partition's clients, in bytes per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    pub produced: u64,
    pub consumed: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// Only replicas on leaving brokers move.
    Drain,
    /// Replicas also move to racks that their partitions lack.
    Racks,
    /// Other replicas move too, in this order of importance: racks, number of replicas, bytes, bytes in, preferred leaders, bytes out.
    Balance,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// Position in the input.
    pub partition: usize,
    pub replicas: Vec<BrokerId>,
}

/// Returns the next moves. Replicas stay on a leaving broker if no other broker can take them.
#[must_use]
pub fn solve(brokers: &[Broker], partitions: &[Partition], goal: Goal) -> Vec<Move> {
    let goals: &[fn(&mut Layout)] = match goal {
        Goal::Drain => &[goals::drain],
        Goal::Racks => &[goals::drain, goals::spread_over_racks],
        Goal::Balance => &[
            goals::drain,
            goals::spread_over_racks,
            goals::even_replicas,
            goals::even_bytes,
            traffic::even_bytes_in,
            goals::even_leaders,
            traffic::even_bytes_out,
        ],
    };
    let mut layout = Layout::new(brokers, partitions);
    let mut moves = goals.iter().map(|goal| {
        goal(&mut layout);
        layout.moves(brokers, partitions)
    });
    moves.find(|moves| !moves.is_empty()).unwrap_or_default()
}
