//! Finds partitions with two owners in a consumer group (KIP-848).

use std::collections::BTreeMap;

use super::{Action, Anomaly, Kind, Operation};

/// The consumer whose members use the consumer protocol. Their sessions are longer than any fault, so the coordinator
/// must wait for each to give its partitions up. A member prints that before it tells the coordinator.
pub const CONSUMER: &str = "consumer";

pub fn two_owners<'h>(history: &'h [Operation], found: &mut Vec<Anomaly<'h>>) {
    let mut operations: Vec<&Operation> = history.iter().filter(|one| one.consumer() == CONSUMER).collect();
    operations.sort_by_key(|operation| operation.end);
    let mut owners: BTreeMap<i32, &Operation> = BTreeMap::new();
    for operation in operations {
        match &operation.action {
            Action::Assign { partitions } => {
                for (partition, _) in partitions {
                    let other = owners
                        .insert(*partition, operation)
                        .filter(|other| other.process != operation.process);
                    found.extend(other.map(|other| Anomaly {
                        kind: Kind::TwoOwners,
                        what: format!(
                            "{} still has partition {partition} when {} gets it",
                            other.process, operation.process
                        ),
                        operations: vec![other, operation],
                    }));
                }
            }
            Action::Revoke { partitions } => {
                owners.retain(|partition, owner| {
                    owner.process != operation.process || !partitions.contains(partition)
                });
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_is_revoked_before_it_is_assigned_again() {
        let check = |revoked_at: u64, expected: usize| {
            let at = |end, member, action| Operation {
                process: format!("{CONSUMER}/{member}"),
                begin: end,
                end,
                action,
            };
            let assign = || Action::Assign { partitions: vec![(0, None)] };
            let history = [
                at(1, 1, assign()),
                at(revoked_at, 1, Action::Revoke { partitions: vec![0] }),
                at(5, 2, assign()),
            ];
            let mut found = Vec::new();
            two_owners(&history, &mut found);
            assert_eq!(found.len(), expected);
        };
        check(4, 0);
        check(6, 1);
    }
}
