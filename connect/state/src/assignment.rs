//! Divides the jobs among the workers of a group.
//!
//! Workers keep running their jobs during a rebalance, and report them when they join. A job that must move is given to
//! nobody at first. Its worker stops it and joins again, and only that rebalance gives it to the new worker. So a job
//! has stored its offsets before it starts elsewhere.

use crate::{Job, Jobs};
use std::cmp::Reverse;

/// Returns the jobs of each worker, given those that each one still runs.
#[must_use]
pub fn assign(jobs: &Jobs, running: &[Jobs]) -> Vec<Jobs> {
    let mut shares = balance(jobs, running);
    for (worker, share) in shares.iter_mut().enumerate() {
        share.retain(|job| running[worker].contains(job) || !running.iter().any(|other| other.contains(job)));
    }
    shares
}

/// Tasks and connectors are balanced separately, because only tasks have real work.
fn balance(jobs: &Jobs, running: &[Jobs]) -> Vec<Jobs> {
    let (tasks, connectors) = jobs.iter().cloned().partition(|job| job.task.is_some());
    let pairs = spread(tasks, running).into_iter().zip(spread(connectors, running));
    pairs.map(|(tasks, connectors)| &tasks | &connectors).collect()
}

/// The shares differ by at most one job, and as few jobs as possible move.
fn spread(mut free: Jobs, running: &[Jobs]) -> Vec<Jobs> {
    let mut order: Vec<usize> = (0..running.len()).collect();
    order.sort_by_cached_key(|worker| Reverse(running[*worker].intersection(&free).count()));
    let (total, mut shares) = (free.len(), vec![Jobs::new(); running.len()]);
    for (rank, &worker) in order.iter().enumerate() {
        let most = total / running.len() + usize::from(rank < total % running.len());
        shares[worker] = running[worker].intersection(&free).take(most).cloned().collect();
        free.retain(|job| !shares[worker].contains(job));
    }
    for job in free {
        let siblings =
            |share: &Jobs| share.iter().filter(|one: &&Job| one.connector == job.connector).count();
        if let Some(share) = shares.iter_mut().min_by_key(|share| (share.len(), siblings(share))) {
            share.insert(job);
        }
    }
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    type Assignor = fn(&Jobs, &[Jobs]) -> Vec<Jobs>;

    /// Workers and jobs come and go. A worker starts its new jobs at once, and may need many rebalances to stop one.
    fn simulate(seed: u64, assign: Assignor) -> Result<(), &'static str> {
        let mut dice = crate::dice(seed);
        let (mut jobs, mut workers) = (Jobs::new(), vec![Jobs::new()]);
        for step in 0..62 {
            let is_calm = step >= 60;
            let job = Job::new(["a", "b", "c"][dice(3)], (dice(6) as u32).checked_sub(1));
            match dice(8) {
                _ if is_calm => {}
                0 | 1 => workers.push(Jobs::new()),
                2 if workers.len() > 1 => drop(workers.remove(dice(workers.len()))),
                3 => drop(jobs.remove(&job)),
                _ => drop(jobs.insert(job)),
            }
            let shares = assign(&jobs, &workers);
            for (running, share) in workers.iter_mut().zip(shares) {
                running.retain(|_| !is_calm && dice(2) == 0);
                running.extend(share);
            }
            if workers.iter().map(Jobs::len).sum::<usize>()
                > workers.iter().flatten().collect::<std::collections::BTreeSet<_>>().len()
            {
                return Err("a job runs twice");
            }
        }
        let tasks = || workers.iter().map(|running| running.iter().filter(|job| job.task.is_some()).count());
        if workers.iter().flatten().cloned().collect::<Jobs>() != jobs {
            Err("a job does not run")
        } else if tasks().max() > tasks().min().map(|least| least + 1) {
            Err("the tasks are not balanced")
        } else if assign(&jobs, &workers) != workers {
            Err("a job moves without a reason")
        } else {
            Ok(())
        }
    }

    #[test]
    fn no_job_runs_twice_and_two_rebalances_settle_the_group() {
        (0..200).for_each(|seed| assert_eq!(simulate(seed, assign), Ok(()), "seed {seed}"));
    }

    #[test]
    fn the_simulation_catches_a_move_in_one_step() {
        assert!((0..200).any(|seed| simulate(seed, balance) == Err("a job runs twice")));
    }
}
