//! The assignor `range`: each subscriber of a topic gets one range of its partitions.

use super::{Partition, Pool, Subscriber};

pub(super) fn assign(members: &[Subscriber<'_>], pools: Vec<Pool>) -> Vec<Vec<Partition>> {
    let mut targets = vec![Vec::new(); members.len()];
    for Pool { members: mut takers, topics } in pools {
        // static members come first, by instance id, so that they keep their ranges when they restart
        takers.sort_by_key(|index| (members[*index].instance.is_none(), members[*index].instance));

        for (topic, count) in topics {
            let mut rest = 0..count;
            for (place, taker) in takers.iter().enumerate().take(rest.len()) {
                let share = rest.len().div_ceil(takers.len() - place);
                targets[*taker].extend(rest.by_ref().take(share).map(|index| (topic, index)));
            }
        }
    }
    targets
}
