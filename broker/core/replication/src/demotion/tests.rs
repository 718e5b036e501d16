use super::{LinkState::*, probation::Probation, *};
use klamm_types::Mono;
use std::time::Duration;

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn at(millis: u64) -> Mono {
    Mono(0).plus(ms(millis))
}

fn peer(typical: u64, worst: u64) -> Option<DiskLatency> {
    Some(DiskLatency { typical: ms(typical), worst: ms(worst) })
}

/// A disk with these probes, and one that begins at time 0.
fn disk(probes: &[u64]) -> DiskHealth {
    let mut disk = DiskHealth::default();
    for millis in probes {
        disk.begin_probe(at(0));
        disk.end_probe(at(*millis));
    }
    disk.begin_probe(at(0));
    disk
}

#[test]
fn only_a_disk_that_is_far_slower_than_most_peers_is_demoted() {
    let is_demoted = |probes: &[u64], running: u64, peers: &[Option<DiskLatency>]| {
        let mut disk = disk(probes);
        disk.compare(at(running), peers);
        disk.is_demoted(at(running))
    };
    let fast = peer(2, 20);

    assert!(is_demoted(&[1], 2000, &[fast, fast]));
    assert!(!is_demoted(&[1], 1999, &[fast, fast]));
    assert!(is_demoted(&[600, 1, 600, 1, 600, 600], 0, &[fast, fast, None]));
    assert!(!is_demoted(&[1900, 1, 1900, 1900], 0, &[fast, fast]), "three slow probes are a hiccup");
    assert!(!is_demoted(&[600, 600, 600, 600, 1, 1, 1, 1, 1], 0, &[fast, fast]), "it has recovered");

    assert!(!is_demoted(&[1], 2000, &[]));
    assert!(!is_demoted(&[1], 2000, &[fast, None]));
    assert!(!is_demoted(&[1], 2000, &[peer(2, 1000); 2]), "shared storage has stalled");
    assert!(!is_demoted(&[900; 8], 0, &[peer(100, 120); 2]));
}

#[test]
fn a_slow_disk_returns_when_all_are_slow_and_a_hanging_one_does_not() {
    for (is_hanging, mut disk) in [(true, disk(&[1])), (false, disk(&[900; 8]))] {
        if !is_hanging {
            disk.end_probe(at(900));
        }
        disk.compare(at(2000), &[peer(1, 1)]);
        disk.compare(at(9000), &[peer(9000, 9000)]);

        assert!(disk.is_demoted(at(11_999)));
        assert_eq!(disk.is_demoted(at(12_000)), is_hanging);
    }
}

#[test]
fn a_disk_that_works_again_is_only_on_probation() {
    let mut disk = disk(&[1]);
    disk.compare(at(2000), &[peer(1, 1)]);
    assert!(disk.is_failing(at(5000)));

    disk.end_probe(at(5000));
    assert!(disk.is_failing(at(5000)), "each write may take that long");

    disk.begin_probe(at(5000));
    disk.end_probe(at(5000));
    assert!(disk.is_demoted(at(5000)) && !disk.is_failing(at(5000)));
}

#[test]
fn a_pause_of_the_process_is_no_symptom_and_hides_none() {
    let mut disk = disk(&[1]);
    disk.note_awake(at(0));

    for began in (0..48_000).step_by(6000) {
        disk.begin_probe(at(began));
        for resumed in [began + 3000, began + 6000] {
            assert_eq!(disk.symptom(at(resumed)), None);
            disk.note_awake(at(resumed));
        }
        disk.end_probe(at(began + 6000));
    }

    disk.begin_probe(at(48_000));
    (54_000..=56_000).step_by(200).for_each(|now| disk.note_awake(at(now)));
    assert!(disk.is_hanging(at(56_000)));
}

#[test]
fn each_relapse_doubles_the_probation() {
    let mut probation = Probation::default();
    let mut now = at(0);

    for (healthy, seconds) in [(0, 10), (1, 20), (599, 40), (1, 80), (1, 160), (1, 320), (1, 320), (600, 10)]
    {
        now = now.plus(probation.time_left(now) + Duration::from_secs(healthy));
        probation.record_failure(now);
        probation.record_failure(now);
        assert_eq!(probation.time_left(now).as_secs(), seconds);
    }
}

#[test]
fn a_link_is_cut_after_checks_have_failed_for_a_while() {
    let mut link = LinkHealth::default();
    let state = |link: &LinkHealth, now| link.state(at(now), ms(1200));
    let check = |link: &mut LinkHealth, began, now, result| {
        link.record_check(at(began), at(now), result);
        state(link, now)
    };

    assert_eq!(state(&link, 5000), Working);
    link.expect_fetches(at(0), true);
    assert_eq!((state(&link, 1200), state(&link, 1201)), (Working, Silent));
    assert_eq!(check(&mut link, 1300, 1301, LinkCheck::Failed), Silent);

    link.record_fetch(at(2900));
    assert_eq!(check(&mut link, 1500, 3000, LinkCheck::Failed), Working);

    assert_eq!(check(&mut link, 5000, 14_000, LinkCheck::Unanswered), Silent, "the peer may be dead");
    assert_eq!(check(&mut link, 14_000, 15_000, LinkCheck::Failed), Cut);

    link.expect_fetches(at(15_000), false);
    assert_eq!(check(&mut link, 16_000, 16_001, LinkCheck::Connected), OnProbation);
    assert_eq!(state(&link, 25_000), Working);
}

#[test]
fn remedies_keep_min_insync_replicas() {
    // this is broker 1, and `links` are those from 2 and 3
    let remedy = |leader, isr: &[i32], min_in_sync, is_disk_failing, links: [LinkState; 2]| {
        let isr: Vec<_> = isr.iter().copied().map(BrokerId).collect();
        let view = ReplicaView {
            me: BrokerId(1),
            leader: BrokerId(leader),
            isr: &isr,
            min_in_sync,
            is_disk_failing,
        };
        view.choose_remedy(|id| links[id.0 as usize - 2])
    };

    assert_eq!(remedy(1, &[1, 2, 3], 2, true, [Working; 2]), Remedy::Withdraw);
    assert_eq!(remedy(2, &[2, 3], 2, true, [Working; 2]), Remedy::Withdraw);
    assert_eq!(remedy(1, &[1, 2], 2, true, [Working; 2]), Remedy::Stay);
    assert_eq!(remedy(2, &[2], 2, true, [Working; 2]), Remedy::Stay, "it must join the ISR again");
    assert_eq!(remedy(1, &[1], 1, true, [Working; 2]), Remedy::Stay);

    assert_eq!(remedy(1, &[1, 2, 3], 2, false, [Cut, Cut]), Remedy::Withdraw);
    assert_eq!(remedy(2, &[2, 3], 2, false, [OnProbation, Cut]), Remedy::Withdraw);
    assert_eq!(remedy(2, &[2, 3], 2, false, [OnProbation; 2]), Remedy::None);
    assert_eq!(remedy(1, &[1, 2, 3], 3, false, [Cut, Cut]), Remedy::Stay);

    assert_eq!(remedy(1, &[1, 2, 3], 2, false, [Cut, Working]), Remedy::Expel(vec![BrokerId(2)]));
    assert_eq!(remedy(1, &[1, 2, 3], 2, false, [Cut, Silent]), Remedy::None);
    assert_eq!(remedy(1, &[1, 2], 2, false, [Cut, Working]), Remedy::None);
    assert_eq!(remedy(3, &[1, 2, 3], 2, false, [Cut, Working]), Remedy::None);
}
