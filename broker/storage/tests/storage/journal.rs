//! The journal. A power loss at any moment keeps what was durable, and undoes no truncation.

use crate::common::{
    faults::{Faults, FaultyDisk},
    memory::{MemoryDisk, Random},
    *,
};
use klamm_storage::{
    Checkpoint, FlushDepth, FlushWork, JournalLimits, Journaled, Log, LogConfig, LogDir, mutants,
};
use klamm_sweep::scaled;
use klamm_types::{Mutant, Offset, ProducerId, TopicId, Uuid};
use klamm_world::Disk;
use std::{
    io::IoSlice,
    panic::catch_unwind,
    path::Path,
    sync::{Arc, atomic::Ordering},
};

const FOLDER: &str = "/data";
const FILES: [&str; 2] = ["/data/klamm.journal.0", "/data/klamm.journal.1"];

/// A directory whose logs wait for the disk. Each is durable, with one batch.
struct Broker {
    disk: MemoryDisk,
    faults: Arc<Faults>,
    dir: LogDir,
    logs: Vec<Log>,
}

fn config() -> Arc<LogConfig> {
    Arc::new(LogConfig { segment_bytes: 20_000, retention_bytes: 30_000, ..small_segments() })
}

impl Broker {
    fn create(logs: i32) -> Self {
        let disk = MemoryDisk::default();
        disk.create_directory(Path::new(FOLDER)).expect("made");
        format(&disk, Path::new(FOLDER));

        let mut broker = Self::open(disk);
        for index in 0..logs {
            let mut log = broker.dir.create_log(&name(index), topic(), config(), now(0)).expect("created");
            log.use_journal(true);
            append(&mut log, batch(1, 10, 0)).expect("appends");
            assert!(log.needs_flush(), "the name of a new log is not durable");
            flush(&mut log);
            broker.logs.push(log);
        }
        assert!(broker.dir.device().prepare_journal(77));
        broker
    }

    fn open(disk: MemoryDisk) -> Self {
        let faults = Arc::<Faults>::default();
        let faulty = FaultyDisk { inner: Arc::new(disk.clone()), faults: Arc::clone(&faults) };
        let dir = LogDir::open(Arc::new(faulty), Path::new(FOLDER)).expect("formatted");
        dir.device().enable_journal(JournalLimits::new(64 << 10, 1 << 40));

        let open = |name| dir.open_log(name, config(), now(0)).expect("opens");
        let mut logs: Vec<_> = dir.partitions().iter().map(open).collect();
        logs.iter_mut().for_each(|log| log.use_journal(true));
        Self { disk, faults, dir, logs }
    }

    fn apply(&mut self, results: &[Journaled]) {
        results.iter().for_each(|result| self.logs[result.id.partition.0 as usize].journaled(result));
    }

    fn commit(&mut self) {
        self.apply(&self.dir.device().commit_journal());
    }

    fn append_and_commit(&mut self, count: usize) {
        for _ in 0..count {
            append(&mut self.logs[0], batch(1, 10, 0)).expect("appends");
            self.commit();
        }
    }

    /// A power loss after which the first segment has only its synced batch.
    fn lose_segment(self) -> MemoryDisk {
        let disk = self.disk.clone();
        drop(self);
        let segment = disk.open(Path::new("/data/events-0/00000000000000000000.log")).expect("exists");
        segment.set_length(batch(1, 10, 0).batch().bytes().len() as u64).expect("cuts");
        disk
    }
}

#[test]
fn one_sync_makes_the_appends_of_all_logs_durable() {
    let mut broker = Broker::create(50);
    broker.faults.syncs.store(0, Ordering::Relaxed);
    for log in &mut broker.logs {
        append(log, batch(2, 10, 0)).expect("appends");
        assert_eq!((log.durable_end(), log.needs_flush()), (Offset(1), false));
    }

    broker.commit();
    assert_eq!(broker.faults.syncs.load(Ordering::Relaxed), 1);
    assert!(broker.logs.iter().all(|log| log.durable_end() == Offset(3)));
}

#[test]
fn the_write_back_is_gentle_beside_commits_unless_it_is_behind() {
    // Returns the size of the first write, and the most writes in flight.
    let first_step = |pieces: usize, commits: usize| {
        let mut broker = Broker::create(2);
        broker.logs[1].set_config(Arc::default());
        for _ in 0..pieces {
            append(&mut broker.logs[1], batch(1, 256 << 10, 0)).expect("appends");
        }
        broker.append_and_commit(commits);

        broker.dir.device().write_back(&crate::faults::SlowClock::default());
        let first = broker.faults.write_backs.lock().expect("not poisoned")[0].clone();
        (first.end - first.start, broker.faults.in_flight_max.load(Ordering::Relaxed))
    };

    assert_eq!(first_step(8, 1), (64 << 10, 1));
    assert_eq!(first_step(8, 0), (256 << 10, 4));
    assert_eq!(first_step(20, 1), (256 << 10, 4));
}

#[test]
fn a_large_append_is_flushed_and_later_ones_return_to_the_journal() {
    let mut broker = Broker::create(1);
    append(&mut broker.logs[0], batch(1, 17_000, 0)).expect("appends");
    broker.append_and_commit(1);
    assert_eq!((broker.logs[0].durable_end(), broker.logs[0].needs_flush()), (Offset(1), true));

    let work = broker.logs[0].begin_flush(FlushDepth::Log).expect("online").expect("is due");
    broker.append_and_commit(2);
    assert_eq!((broker.logs[0].durable_end(), broker.logs[0].needs_flush()), (Offset(1), false));

    broker.logs[0].flushed(&work.run()).expect("synced");
    assert_eq!(broker.logs[0].durable_end(), Offset(5));
}

#[test]
fn a_journal_that_cannot_grow_leaves_its_appends_to_a_flush() {
    let mut broker = Broker::create(1);
    append(&mut broker.logs[0], batch(1, 10, 0)).expect("appends");
    broker.faults.limit(100);
    broker.commit();

    assert_eq!(broker.dir.device().failure(), None);
    assert_eq!((broker.logs[0].durable_end(), broker.logs[0].needs_flush()), (Offset(1), true));
}

#[test]
fn a_failed_sync_acknowledges_nothing_and_takes_the_directory_offline() {
    let mut broker = Broker::create(1);
    broker.faults.fail_sync.store(true, Ordering::Relaxed);
    broker.append_and_commit(1);

    assert_eq!(broker.logs[0].durable_end(), Offset(1));
    assert!(broker.dir.device().failure().is_some_and(|reason| reason.contains("klamm.journal.1")));
}

#[test]
fn a_replay_restores_producers_and_raises_no_alarm() {
    let mut broker = Broker::create(1);
    append_in(&mut broker.logs[0], 3, idempotent(7, 0, 0, 2)).expect("appends");
    broker.commit();
    let device = broker.dir.device();
    let committed = [(name(0), Offset(3))].into();
    device
        .write_checkpoint(Checkpoint::HighWatermarks, device.start_checkpoint(), committed)
        .expect("writes");

    let log = &mut Broker::open(broker.lose_segment()).logs[0];
    assert_eq!((log.end(), log.high_watermark(), log.lost_end()), (Offset(3), Offset(3), None));
    assert_eq!(batches_from(log, 0), [(0, 0), (1, 3)]);
    assert!(log.producer(ProducerId(7)).is_some());
    assert!(append(log, idempotent(7, 0, 0, 2)).expect("is known").duplicate);
}

#[test]
fn a_quiet_journal_keeps_no_copy_of_deleted_records() {
    let mut broker = Broker::create(1);
    broker.append_and_commit(3);
    broker.dir.delete_log(broker.logs.remove(0), Uuid([1; 16])).expect("deletes").run();
    assert!(broker.dir.device().prepare_journal(78));

    let length = |file| broker.disk.open(Path::new(file)).expect("exists").length().expect("is known");
    assert!(length(FILES[1]) > 4096);
    for salt in 0..2 {
        broker.dir.device().expire_journal();
        assert!(broker.dir.device().commit_journal().is_empty());
        broker.dir.device().prepare_journal(salt);
    }
    assert_eq!(FILES.map(length), [4096; 2]);
}

#[test]
fn a_damaged_frame_makes_the_logs_short_and_a_torn_end_does_not() {
    let check = |frame: u64, end: i64, is_short: bool| {
        let mut broker = Broker::create(1);
        broker.append_and_commit(3);
        let disk = broker.lose_segment();
        let file = disk.open(Path::new(FILES[1])).expect("exists");
        file.write_at(&[IoSlice::new(b"rot")], frame * 4096 + 10).expect("writes");

        let log = &Broker::open(disk).logs[0];
        assert_eq!((log.end(), log.lost_end().is_some()), (Offset(end), is_short), "frame {frame}");
    };
    check(0, 1, true);
    check(2, 2, true);
    check(3, 3, false);
}

#[test]
fn a_clean_shutdown_deletes_the_journal_and_needs_all_its_logs() {
    let mut broker = Broker::create(1);
    broker.append_and_commit(1);
    let disk = broker.lose_segment();

    let unopened = LogDir::open(Arc::new(disk.clone()), Path::new(FOLDER)).expect("formatted");
    let refusal = unopened.device().mark_clean_shutdown(None).expect_err("the log has not been replayed");
    assert!(refusal.to_string().contains("events-0"), "{refusal}");

    let mut broker = Broker::open(disk.clone());
    stop(&mut broker.logs[0]).expect("stops");
    assert!(FILES.iter().all(|file| disk.open(Path::new(file)).is_err()));
    assert_eq!(Broker::open(disk).logs[0].end(), Offset(2));
}

#[test]
fn a_journal_that_another_program_has_left_behind_changes_no_log() {
    let check = |change: fn(&MemoryDisk), end: i64| {
        let mut broker = Broker::create(1);
        append_in(&mut broker.logs[0], 1, batch(1, 10, 0)).expect("appends");
        flush(&mut broker.logs[0]);
        broker.append_and_commit(2);

        let disk = broker.lose_segment();
        disk.remove_file(Path::new("/data/events-0/leader-epoch-checkpoint")).expect("exists");
        change(&disk);
        assert_eq!(Broker::open(disk).logs[0].end(), Offset(end));
    };
    fn write(disk: &MemoryDisk, path: &str, bytes: &[u8]) {
        disk.create(Path::new(path)).expect("opens").write_at(&[IoSlice::new(bytes)], 0).expect("writes");
    }

    check(|_| {}, 4);
    check(|disk| write(disk, "/data/.kafka_cleanshutdown", b""), 1);
    let recreate = |disk: &MemoryDisk| {
        let text = format!("version: 0\ntopic_id: {}", TopicId(Uuid([6; 16])));
        write(disk, "/data/events-0/partition.metadata", text.as_bytes());
    };
    check(recreate, 1);

    // The first batch has another epoch than the one that the entries continue.
    check(
        |disk| {
            write(
                disk,
                "/data/events-0/00000000000000000000.log",
                &[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 69, 0, 0, 0, 1],
            )
        },
        1,
    );
}

/// What a log must have after a crash.
#[derive(Default)]
struct Model {
    /// Base offsets and epochs.
    batches: Vec<(i64, i32)>,
    epoch: i32,
    durable: i64,
    flush: Option<FlushWork>,
}

struct Run {
    random: Random,
    broker: Broker,
    models: Vec<Model>,
    /// The results that the log thread has not got yet.
    results: Vec<Journaled>,
    /// Crashes of logs with records that were durable only by the journal.
    replays: u64,
    reuses: u64,
}

impl Run {
    fn step(&mut self) {
        let index = self.random.below(self.models.len() as u64) as usize;
        let (log, model) = (&mut self.broker.logs[index], &mut self.models[index]);
        let device = Arc::clone(self.broker.dir.device());
        match self.random.below(60) {
            kind @ 0..22 => {
                let bytes = if kind == 0 { 17_000 } else { self.random.below(700) as usize };
                let appended = append_in(log, model.epoch, batch(1, bytes, 0)).expect("appends");
                model.batches.push((appended.base_offset.0, model.epoch));
            }
            22..32 => self.results.extend(device.commit_journal()),
            32..40 => self.broker.apply(&std::mem::take(&mut self.results)),
            kind @ 40..49 => match model.flush.take() {
                Some(work) => {
                    if log.flushed(&work.run()).expect("synced") {
                        self.checkpoint();
                    }
                }
                None => {
                    let depth = if kind == 40 { FlushDepth::RecoveryPoint } else { FlushDepth::Log };
                    model.flush = log.begin_flush(depth).expect("online");
                }
            },
            49..54 => self.reuses += u64::from(device.prepare_journal(self.random.below(u64::MAX))),
            54 if index == 0 => device.expire_journal(),
            54 => model.epoch += 1,
            55 => log.retain(now(0)).expect("retains").run(),
            56 | 57 => {
                let to = (log.end().0 - self.random.below(4) as i64).max(log.start().0 + 1);
                log.truncate_to(Offset(to), now(0)).expect("truncates").run();
                model.batches.retain(|(base, _)| *base < to);
                model.epoch += 1;
            }
            _ => self.crash(),
        }

        for (log, model) in self.broker.logs.iter().zip(&mut self.models) {
            model.durable = log.durable_end().0.max(model.durable.min(log.end().0));
        }
    }

    fn checkpoint(&self) {
        let device = self.broker.dir.device();
        let points = self.broker.logs.iter().map(|log| (log.name().clone(), log.recovery_point())).collect();
        device
            .write_checkpoint(Checkpoint::RecoveryPoints, device.start_checkpoint(), points)
            .expect("writes");
    }

    /// A kill, or a power loss that may fall into a commit or into the reuse of a file.
    fn crash(&mut self) {
        let disk = self.broker.disk.clone();
        let loses_power = self.random.below(4) > 0;
        if loses_power {
            disk.fail_after(self.random.below(5));
            let _ = self.broker.dir.device().commit_journal();
            self.broker.dir.device().prepare_journal(self.random.below(u64::MAX));
            disk.lose_power(&mut self.random);
        }

        self.results.clear();
        self.broker = Broker::open(disk);
        for (log, model) in self.broker.logs.iter_mut().zip(&mut self.models) {
            let (start, end) = (log.start().0, log.end().0);
            assert!(end >= model.durable, "durable records are lost: {end} < {}", model.durable);
            assert!(end <= model.batches.last().map_or(0, |(base, _)| base + 1), "a truncation is undone");

            model.flush = None;
            model.batches.retain(|(base, _)| *base < end);
            let expected: Vec<_> = model.batches.iter().copied().filter(|(base, _)| *base >= start).collect();
            assert_eq!(batches_from(log, start), expected);
            self.replays += u64::from(loses_power && model.durable > log.recovery_point().0);
        }
    }
}

const SEEDS: u64 = 200;

fn play(seed: u64) -> Run {
    let models = (0..3).map(|_| Model { batches: vec![(0, 0)], durable: 1, ..Model::default() }).collect();
    let mut run = Run {
        random: Random(seed),
        broker: Broker::create(3),
        models,
        results: Vec::new(),
        replays: 0,
        reuses: 0,
    };
    for _ in 0..400 {
        run.step();
    }
    run
}

#[test]
fn durable_records_survive_crashes() {
    let runs = (0..scaled(SEEDS)).map(play);
    let (replays, reuses) = runs.fold((0, 0), |sums, run| (sums.0 + run.replays, sums.1 + run.reuses));
    assert!(
        replays > scaled(2000) && reuses > scaled(400),
        "too few cases: {replays} replays, {reuses} reuses"
    );
}

#[test]
fn the_seeded_bugs_are_found() {
    for mutant in [
        mutants::AcknowledgeBeforeJournalSync,
        mutants::ForgetJournalCut,
        mutants::ReuseJournalBeforeFlush,
        mutants::KeepJournalSalt,
        mutants::JournalAfterGap,
    ] {
        Mutant::enable(Some(mutant));
        let found = (0..SEEDS).find(|seed| catch_unwind(|| drop(play(*seed))).is_err());
        Mutant::enable(None);
        assert!(found.is_some(), "{mutant:?}");
    }
}
