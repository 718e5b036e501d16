//! Two sites with seeded commits, late syncs, old answers, lost and late requests, and operators that are killed.

use crate::cluster_rules::below;
use klamm_plan::cluster::switchover::{Observed, Site, Step, plan};

const NAMES: [&str; 2] = ["west", "east"];

/// The brokers, the workers and the applied spec of a site.
#[derive(Clone)]
struct Place {
    site: Site,
    /// Earlier states, which a broker that lags still answers with.
    past: Vec<Site>,
    primary: usize,
    records: u64,
    /// After a demotion, some brokers take records until they have heard of it.
    is_closed: bool,
    has_workers: bool,
    has_consumers: bool,
    is_lost: bool,
}

struct World {
    random: u64,
    places: [Place; 2],
    /// `spec.primary` in Git.
    head: usize,
    acknowledged: u64,
    /// Requests of operators that have been killed or have timed out, each with its condition.
    late: Vec<(usize, Step, String)>,
    is_calm: bool,
    /// A seeded bug.
    ignores_conditions: bool,
    promotions: usize,
    cancellations: usize,
}

impl World {
    /// Both are new, and so begin as standbys.
    fn new(seed: u64) -> Self {
        let place = |name: &str| Place {
            site: Site { cluster_id: name.to_owned(), is_standby: true, ..Site::default() },
            past: vec![],
            primary: 0,
            records: 0,
            is_closed: true,
            has_workers: false,
            has_consumers: false,
            is_lost: false,
        };
        let mut world = Self {
            random: seed,
            places: NAMES.map(place),
            head: 0,
            acknowledged: 0,
            late: vec![],
            is_calm: true,
            ignores_conditions: false,
            promotions: 0,
            cancellations: 0,
        };
        world.follow(0);
        world.follow(1);
        world.settle();
        assert_eq!(world.writable(), [0]);
        world
    }

    fn chance(&mut self, one_in: usize) -> bool {
        !self.is_calm && below(&mut self.random, one_in) == 0
    }

    fn writable(&self) -> Vec<usize> {
        (0..2).filter(|at| !self.places[*at].site.is_standby && !self.places[*at].is_lost).collect()
    }

    fn change(&mut self, at: usize, change: impl FnOnce(&mut Site)) {
        let place = &mut self.places[at];
        place.past.push(place.site.clone());
        change(&mut place.site);
    }

    fn answer(&mut self, at: usize) -> Site {
        let (is_old, back) = (self.chance(5), below(&mut self.random, 3));
        let place = &self.places[at];
        place.past.iter().rev().nth(back).filter(|_| is_old).unwrap_or(&place.site).clone()
    }

    /// A round of the brokers. A demoted cluster follows only one that was promoted from it.
    fn follow(&mut self, at: usize) {
        let (other, own) = (self.places[1 - at].clone(), self.places[at].clone());
        if !own.site.is_standby || own.is_lost || other.is_lost {
            return;
        }

        self.places[at].is_closed = true;
        let is_successor = !other.site.is_standby || (own.records == 0 && other.site.term == 0);
        if own.site.source_cluster_id.is_some() || is_successor {
            self.places[at].records = own.records.max(other.records);
            let next = Site {
                source_cluster_id: Some(other.site.cluster_id),
                term: own.site.term.max(other.site.term),
                ..own.site.clone()
            };
            if next != own.site {
                self.change(at, |site| *site = next);
            }
        }
    }

    fn fail_over(&mut self, at: usize) {
        self.change(at, |site| {
            site.term += if site.source_cluster_id.is_some() { 1 } else { 2 };
            site.is_standby = false;
        });
    }

    fn carry_out(&mut self, at: usize, step: Step, condition: &str) {
        let (own, other) = (self.places[at].clone(), self.places[1 - at].clone());
        if own.site.version() != condition && !self.ignores_conditions {
            return;
        }

        match step {
            Step::Grant(_) if !own.is_closed => {}
            Step::Write(note) | Step::Grant(note) => self.change(at, |site| site.note = Some(note.text())),
            Step::Demote if !own.site.is_standby => {
                self.places[at].is_closed = false;
                self.change(at, |site| (site.is_standby, site.source_cluster_id) = (true, None));
            }
            // The brokers see a pause of the producers, and not whether the source is demoted.
            Step::Promote if own.site.is_standby && own.records == other.records && !other.has_consumers => {
                self.promotions += 1;
                self.fail_over(at);
            }
            // The seeded bug is to show in the invariant of the roles.
            Step::Resume if own.site.version() != condition => {}
            Step::Resume if own.site.is_standby => {
                assert_eq!(own.site.source_cluster_id, None, "a standby fails over by itself");
                self.cancellations += 1;
                self.change(at, |site| site.is_standby = false);
            }
            _ => {}
        }
    }

    fn reconcile(&mut self, at: usize) -> bool {
        let is_cut = self.chance(12) || self.places[1 - at].is_lost;
        let (own, other, place) = (self.answer(at), self.answer(1 - at), self.places[at].clone());
        let obstacle = match own.is_standby {
            true => self.chance(15).then(|| "the copy has not caught up".to_owned()),
            false => place.has_consumers.then(|| "the group g still has members".to_owned()),
        };
        let plan = plan(&Observed {
            site: NAMES[at].to_owned(),
            primary: NAMES[place.primary].to_owned(),
            own: own.clone(),
            other: if is_cut { Err("it does not answer".to_owned()) } else { Ok(other) },
            obstacle,
            worker: place.has_workers.then(|| "a worker has not ended".to_owned()),
        });

        if !self.chance(3) {
            self.places[at].has_workers = !own.is_standby && !plan.state.stops_workers;
        }
        match plan.step {
            Some(step) if self.chance(4) => self.late.push((at, step, own.version())),
            Some(step) => self.carry_out(at, step, &own.version()),
            None => {}
        }
        plan.state.is_done()
    }

    fn produce(&mut self, at: usize) {
        let place = &mut self.places[at];
        if !place.is_lost && (!place.site.is_standby || !place.is_closed) {
            assert_eq!(place.records, self.acknowledged, "a site takes records although it lacks some");
            self.acknowledged += 1;
            place.records += 1;
        }
    }

    fn step(&mut self) {
        let at = below(&mut self.random, 2);
        match below(&mut self.random, 40) {
            0 => self.head = at,
            1..=3 => self.places[at].primary = self.head,
            4 => self.places[at].has_consumers = !self.places[at].site.is_standby && self.chance(4),
            5..=7 => self.produce(at),
            8..=15 => self.follow(at),
            16..=17 if !self.late.is_empty() => {
                let index = below(&mut self.random, self.late.len());
                let (at, step, condition) = self.late.swap_remove(index);
                self.carry_out(at, step, &condition);
            }
            _ => _ = self.reconcile(at),
        }
        assert!(self.writable().len() <= 1, "both sites take records");
    }

    /// Returns whether each site that runs is done, once the faults have ended.
    fn settle(&mut self) -> bool {
        self.is_calm = true;
        self.places.iter_mut().for_each(|place| place.has_consumers = false);

        let mut is_done = false;
        for _ in 0..30 {
            is_done = true;
            for at in 0..2 {
                self.follow(at);
                is_done &= self.places[at].is_lost || self.reconcile(at);
            }
        }
        is_done
    }

    fn commit(&mut self, primary: usize) -> bool {
        self.head = primary;
        self.places.iter_mut().for_each(|place| place.primary = primary);
        self.settle()
    }

    fn disturb(&mut self) {
        self.is_calm = false;
        (0..below(&mut self.random, 600)).for_each(|_| self.step());
    }
}

#[test]
fn one_site_takes_records_and_none_is_lost() {
    let (mut promotions, mut cancellations) = (0, 0);
    for seed in 0..klamm_sweep::scaled(1600) {
        let mut world = World::new(seed);
        world.disturb();

        // A sync that never comes leaves a primary too.
        world.settle();
        assert_eq!(world.writable().len(), 1, "seed {seed}");

        let head = world.head;
        assert!(world.commit(head), "seed {seed}");
        assert_eq!(world.writable(), [head], "seed {seed}");
        assert!(world.places[head].has_workers && !world.places[1 - head].has_workers, "seed {seed}");
        world.produce(head);

        promotions += world.promotions - 1;
        cancellations += world.cancellations;
    }
    assert!(promotions > 50 && cancellations > 5, "{promotions} switchovers, {cancellations} cancellations");
}

#[test]
#[should_panic(expected = "take")]
fn brokers_that_accept_a_late_request_are_caught() {
    for seed in 0..1600 {
        let mut world = World::new(seed);
        world.ignores_conditions = true;
        world.disturb();
    }
}

#[test]
fn the_primary_demotes_last() {
    let mut world = World::new(0);
    world.places[0].primary = 1;
    assert!(!world.settle());
    assert!(world.writable() == [0] && world.places[0].has_workers, "the other site has the old value");

    world.places[1].primary = 1;
    world.places[0].has_consumers = true;
    (0..20).for_each(|round| _ = world.reconcile(round % 2));
    assert!(world.writable() == [0] && world.places[0].has_workers, "a group has members");

    assert!(world.settle());
    assert_eq!(world.writable(), [1]);
}

/// The primary is lost in any phase, and the other site fails over.
#[test]
fn a_failover_holds_until_the_field_has_named_the_promoted_site() {
    for seed in 0..klamm_sweep::scaled(800) {
        let mut world = World::new(seed);
        world.disturb();
        let head = world.head;
        assert!(world.commit(head));

        // With an odd seed, a switchover has begun.
        let (lost, other) = (head, 1 - head);
        if seed % 2 == 1 {
            world.places.iter_mut().for_each(|place| place.primary = other);
            (0..below(&mut world.random, 10)).for_each(|round| _ = world.reconcile(round % 2));
        }
        world.places[lost].is_lost = true;
        world.places[lost].primary = lost;
        world.places[other].primary = lost;
        world.settle();
        if !world.writable().is_empty() {
            continue; // it was promoted in time
        }

        world.fail_over(other);
        world.settle();
        world.places[lost].is_lost = false;
        assert!(!world.commit(lost), "seed {seed}");
        assert_eq!(world.writable(), [other], "seed {seed}");

        assert!(world.commit(other), "seed {seed}");
        assert!(world.commit(lost), "seed {seed}");
        assert_eq!(world.writable(), [lost], "seed {seed}");
    }
}

#[test]
fn no_site_demotes_itself_for_a_drill_or_a_stranger() {
    let check = |source: &str, field: usize, expected: &[usize]| {
        let mut world = World::new(0);
        world.places[0].site = Site { cluster_id: "west".to_owned(), ..Site::default() };
        world.places[1].site = Site {
            cluster_id: "east".to_owned(),
            source_cluster_id: Some(source.to_owned()),
            term: 1,
            ..Site::default()
        };
        world.commit(field);
        assert_eq!(world.writable(), expected);
    };
    check("west", 0, &[0, 1]);
    check("north", 1, &[0, 1]);
    check("west", 1, &[1]);
}
