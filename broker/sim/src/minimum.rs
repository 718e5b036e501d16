//! Minimum coverage of a sweep. A fault or a state that occurred too rarely is reported as `HOLE`.
//!
//! Each seed runs all scenarios once, and the figures are per seed. Many faults belong to one scenario, so a figure per
//! run would fall with each scenario that is added.

use klamm_sim::Counts;

/// Sweeps with fewer seeds are not checked: rare faults may be missing by chance.
const SEEDS_MIN: u64 = 30;

/// Minimum number of injections per 100 seeds.
const INJECTED: &[(&str, u64)] = &[
    ("Kill", 1600),
    ("KillAll", 175),
    ("TornWrite", 800),
    ("Restart", 1600),
    ("WriteErrors", 800),
    ("FullDisk", 800),
    ("PowerLoss", 480),
    ("PowerLossOfAll", 35), // only in `fsync`
    ("TornPowerLoss", 480),
    ("FailedSync", 480),
    ("LostVolume", 480),
    ("Pause", 2400),
    ("OneWay", 2400),
    ("TwoWay", 1200),
    ("Alone", 1200),
    ("Reset", 1200),
    ("Refusal", 1200),
    ("ClockJump", 1200),
    ("Stall", 1200),
    ("SlowDisk", 1200),
    ("HangingDisk", 1000),
    ("OtherRelease", 84),
    ("Cascade", 112),
    ("Depose", 224),
    ("Move", 240),
    ("CancelMove", 128),
    ("ElectPreferred", 128),
    ("DeleteRecords", 240),
    ("Recreate", 240),
    ("LostDirectory", 16),
    ("LostDirectoryAtStart", 7),
];

/// Minimum number of times that a state is reached per 100 seeds.
const REACHED: &[(&str, u64)] = &[
    ("follower truncated by epoch", 1600),
    ("metadata log truncated by epoch", 160),
    ("ISR shrank", 8000),
    ("ISR grew", 8000),
    ("new leader of a partition", 8000),
    ("new controller", 1600),
    ("failed election of a controller", 320),
    ("coordinator loads", 1600),
    ("offset fetch: COORDINATOR_LOAD_IN_PROGRESS", 80),
    ("snapshot fetched", 80),
    ("NOT_ENOUGH_REPLICAS", 1600),
    ("orderly shutdown", 800),
    ("power loss after a clean shutdown", 192),
    ("consumer sent to its rack", 560),
    ("records through the bucket", 1000),
    ("metadata.version raised", 84),
    ("reassignment: NONE", 240),
    ("preferred leader: NONE", 80),
    ("delete records: NONE", 160),
    ("consumer sent to the start of the log", 14),
    ("topic deleted: NONE", 128),
    ("recreated topic read", 128),
];

/// Minimum number of volumes replaced by empty ones per 100 seeds.
const LOST: (&str, u64) = ("empty disk", 320);

/// Returns a message for each fault and state that occurred too rarely in `seeds` seeds.
pub fn holes(counts: &Counts, seeds: u64) -> Vec<String> {
    if seeds < SEEDS_MIN {
        return Vec::new();
    }
    let injected = INJECTED.iter().map(|(what, least)| (*what, *least, counts.injected.get(*what)));
    let reached = REACHED.iter().map(|(what, least)| (*what, *least, counts.reached.get(*what)));
    let lost = std::iter::once((LOST.0, LOST.1, counts.faults.get(LOST.0)));
    let all = injected.chain(reached).chain(lost).map(|(what, least, count)| {
        let least = least * seeds / 100;
        let count = count.copied().unwrap_or_default();

        (count < least).then(|| format!("{what}: {count} times in {seeds} seeds, expected at least {least}"))
    });
    all.flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_faults_and_states_are_reported() {
        let mut counts = Counts::default();
        assert_eq!(holes(&counts, SEEDS_MIN - 1), [""; 0]);
        assert_eq!(holes(&counts, SEEDS_MIN).len(), INJECTED.len() + REACHED.len() + 1);
        counts.injected.extend(INJECTED.iter().map(|(what, least)| ((*what).to_owned(), least * 2)));
        counts.reached.extend(REACHED.iter().map(|(what, least)| ((*what).to_owned(), least * 2)));
        counts.faults.insert(LOST.0, LOST.1 * 2 - 1);
        assert_eq!(holes(&counts, 200), ["empty disk: 639 times in 200 seeds, expected at least 640"]);
    }
}
