//! The engines against a table, a topic and a copy in memory. Around each of their calls the application writes, the
//! source publishes, and a task for each partition applies, commits or repeats its records.

use super::*;
use crate::bugs::{ACTIVE, Bug};
use klamm_connect_api::{DriftKind, Origin};
use klamm_connect_client::{CopyState, DifferenceKind, Verification, VerifyState};
use klamm_connect_core::{Data, Record, Value};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeSet, VecDeque};

const TOPIC: &str = "t";
/// The application changes only the keys below this.
const BUSY_KEYS: u64 = 24;
const QUIET_KEYS: Range<u8> = 50..55;
const STRANGER: u8 = 100;

#[derive(Clone, Copy)]
struct Change {
    key: u8,
    value: Option<i64>,
    author: Author,
}

#[derive(Default)]
struct Partition {
    log: Vec<Change>,
    start: usize,
    applied: usize,
    committed: usize,
}

#[derive(Default)]
struct World {
    random: u64,
    /// The chances of a write in each step, and of a kill in each call, in percent.
    load: u64,
    kills: u64,
    table: BTreeMap<u8, i64>,
    writes: usize,
    unpublished: VecDeque<Change>,
    partitions: [Partition; 3],
    copy: BTreeMap<u8, i64>,
    locked: BTreeSet<u8>,
    staged: Vec<(u8, i64)>,
    claims: BTreeSet<u8>,
    standing: Standing,
    has_hashes: bool,
    spans: Spans,
    /// The writes that the source's reader has seen.
    seen: usize,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self { random: seed, ..Self::default() };
        world.load = [5, 20, 40][world.roll(3) as usize];
        world.has_hashes = world.roll(2) == 0;

        (0..BUSY_KEYS as u8).step_by(2).chain(QUIET_KEYS).for_each(|key| world.write(key, true));
        world.drain();
        world
    }

    fn roll(&mut self, count: u64) -> u64 {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % count
    }

    fn write(&mut self, key: u8, exists: bool) {
        self.writes += 1;
        let value = exists.then_some(self.writes as i64);
        let change = Change { key, value, author: Author::Source };

        apply(&mut self.table, change);
        self.unpublished.push_back(change);
    }

    /// As `ALTER TABLE` does.
    fn rewrite(&mut self, key: u8) {
        self.writes += 1;
        self.table.insert(key, self.writes as i64);
    }

    fn publish(&mut self, change: Change) {
        self.partitions[usize::from(change.key % 3)].log.push(change);
    }

    fn publish_all(&mut self) {
        while let Some(change) = self.unpublished.pop_front() {
            self.publish(change);
        }
    }

    fn step(&mut self) {
        if self.roll(100) < self.load {
            let key = self.roll(BUSY_KEYS) as u8;
            let exists = !self.table.contains_key(&key) || self.roll(2) == 0;
            self.write(key, exists);
        }
        if self.roll(2) == 0 {
            self.publish_all();
        }

        let action = self.roll(40);
        let index = self.roll(3) as usize;
        let partition = &mut self.partitions[index];
        match (action, partition.log.get(partition.applied).copied()) {
            (0, _) => partition.applied = partition.committed,
            (1..6, _) => partition.committed = partition.applied,
            (_, Some(change)) if !self.locked.contains(&change.key) => {
                apply(&mut self.copy, change);
                partition.applied += 1;
            }
            _ => {}
        }
    }

    fn drain(&mut self) {
        self.publish_all();
        for partition in &mut self.partitions {
            partition.log[partition.applied..].iter().for_each(|change| apply(&mut self.copy, *change));
            partition.applied = partition.log.len();
            partition.committed = partition.applied;
        }
    }

    fn offsets(&self, of: impl Fn(&Partition) -> usize) -> Offsets {
        self.partitions.iter().zip(0..).map(|(one, index)| ((TOPIC.into(), index), of(one) as i64)).collect()
    }

    fn snapshot(&mut self) -> Proof {
        let from = self.offsets(|one| one.log.len());
        for key in Vec::from_iter(self.table.keys().copied()) {
            self.step();
            self.publish_all();
            if let Some(value) = self.table.get(&key).copied() {
                self.publish(Change { key, value: Some(value), author: Author::Source });
            }
        }

        self.drain();
        Proof { from, to: self.offsets(|one| one.log.len()) }
    }
}

fn apply(rows: &mut BTreeMap<u8, i64>, change: Change) {
    match change.value {
        Some(value) => rows.insert(change.key, value),
        None => rows.remove(&change.key),
    };
}

fn record(key: u8, value: Option<i64>) -> SinkRecord {
    let key = Data::schemaless(Value::Int16(key.into()));
    let value = Data::schemaless(value.map_or(Value::Null, Value::Int64));
    SinkRecord { record: Record { key, value, ..Record::default() }, origin: Origin::default() }
}

fn first_after(cursor: Option<&str>) -> u8 {
    cursor.map_or(0, |key| key.parse::<u8>().unwrap() + 1)
}

fn within<'a>(
    rows: &'a BTreeMap<u8, i64>,
    range: &KeyRange,
) -> impl Iterator<Item = (&'a u8, &'a i64)> + use<'a> {
    let last = range.last.as_ref().map_or(u8::MAX, |key| key.parse().unwrap());
    rows.range(first_after(range.after.as_deref())..).take_while(move |(key, _)| **key <= last)
}

fn hash(rows: &BTreeMap<u8, i64>, range: &KeyRange) -> String {
    format!("{:?}", Vec::from_iter(within(rows, range)))
}

struct Handle<'a>(&'a Mutex<World>);

impl Handle<'_> {
    fn call(&self) -> Result<MutexGuard<'_, World>> {
        let mut world = self.0.lock();
        for _ in 0..world.roll(6) {
            world.step();
        }

        if world.roll(100) < world.kills {
            world.locked.clear();
            let kind = if world.roll(2) == 0 { Error::Restart } else { Error::Retriable };
            return Err(kind("killed".to_owned()));
        }
        Ok(world)
    }
}

#[async_trait]
impl Site for Handle<'_> {
    async fn bounds(&mut self) -> Result<Spans> {
        let world = self.call()?;
        let spans = world.partitions.iter().map(|one| one.start as i64..one.log.len() as i64);
        Ok(spans.zip(0..).map(|(span, index)| ((TOPIC.into(), index), span)).collect())
    }

    async fn committed(&mut self) -> Result<Offsets> {
        Ok(self.call()?.offsets(|one| one.committed))
    }

    async fn flush(&mut self, _: &Offsets) -> Result<()> {
        Ok(())
    }

    fn seek(&mut self, spans: Spans, _: Option<KeyFilter>) {
        self.0.lock().spans = spans;
    }

    async fn read(&mut self) -> Result<Option<Batch>> {
        let mut world = self.call()?;
        let Some(((_, index), span)) = world.spans.pop_first() else { return Ok(None) };

        let partition = &world.partitions[index as usize];
        let changes =
            partition.log[..span.end as usize].iter().skip(partition.start.max(span.start as usize));
        let (records, authors) = changes.map(|one| (record(one.key, one.value), one.author)).unzip();
        Ok(Some(Batch { records, authors, rejected: None }))
    }

    async fn look_up(&mut self, records: &[SinkRecord], _: Depth) -> Result<Vec<Lookup>> {
        let world = self.call()?;
        let look_up = |SinkRecord { record, .. }: &SinkRecord| {
            let Value::Int16(key) = record.key.value else { unreachable!() };
            let stored = world.copy.get(&(key as u8));
            let row = stored.map(|_| RowId(vec![key as u8]));
            let key = key.to_string();

            let Value::Int64(value) = record.value.value else { return Lookup::Delete { key, row } };
            let differing = Vec::from_iter(stored.filter(|one| **one != value).map(|_| "n".to_owned()));
            Lookup::Upsert { key, row, differing, unavailable: Vec::new() }
        };
        Ok(records.iter().map(look_up).collect())
    }

    async fn hash(&mut self, of_source: &RangeHash) -> Result<Option<String>> {
        Ok(Some(hash(&self.call()?.copy, &of_source.range)))
    }

    async fn claim(&mut self, key_hashes: Vec<u64>) -> Result<()> {
        self.call()?.claims.extend(key_hashes.into_iter().map(|hash| hash as u8));
        Ok(())
    }

    async fn read_claims(&mut self, after: Option<&str>) -> Result<ClaimPage> {
        let key_hashes = Vec::from_iter(
            self.call()?.claims.range(first_after(after)..).take(10).map(|key| u64::from(*key)),
        );
        Ok(ClaimPage { next: key_hashes.last().map(u64::to_string), key_hashes, version: 0 })
    }

    async fn release_claims(&mut self, page: &ClaimPage) -> Result<()> {
        self.call()?.claims.retain(|key| !page.key_hashes.contains(&u64::from(*key)));
        Ok(())
    }

    async fn stage(&mut self, records: Vec<SinkRecord>) -> Result<()> {
        let mut world = self.call()?;
        let row = |SinkRecord { record, .. }: &SinkRecord| match (&record.key.value, &record.value.value) {
            (Value::Int16(key), Value::Int64(value)) => (*key as u8, *value),
            _ => unreachable!(),
        };

        world.staged = records.iter().map(row).collect();
        world.locked = world.staged.iter().map(|(key, _)| *key).collect();
        Ok(())
    }

    async fn finish(&mut self, is_wanted: bool) -> Result<Vec<DataError>> {
        let mut world = self.call()?;
        let locked = std::mem::take(&mut world.locked);

        for (key, value) in std::mem::take(&mut world.staged).into_iter().filter(|_| is_wanted) {
            require(
                locked.contains(&key) && world.copy.insert(key, value) <= Some(value),
                "it keeps a newer change",
            )?;
        }
        Ok(Vec::new())
    }

    async fn scan(&mut self, range: &KeyRange, after: Option<&str>) -> Result<Page<StoredRow>> {
        let first = first_after(after);
        let row = |key: u8| StoredRow {
            id: RowId(vec![key]),
            key: key.to_string(),
            writer: None,
            key_hashes: vec![key.into()],
        };

        let rows = Vec::from_iter(
            within(&self.call()?.copy, range)
                .filter(|(key, _)| **key >= first)
                .take(10)
                .map(|(key, _)| row(*key)),
        );
        Ok(Page { next: rows.last().map(|row| row.key.clone()), rows })
    }

    async fn lock(&mut self, rows: &[RowId]) -> Result<Vec<RowId>> {
        let mut world = self.call()?;
        let found = Vec::from_iter(rows.iter().filter(|row| world.copy.contains_key(&row.0[0])).cloned());

        world.locked = found.iter().map(|row| row.0[0]).collect();
        Ok(found)
    }

    async fn delete(&mut self, rows: &[RowId]) -> Result<()> {
        let mut world = self.call()?;
        let locked = std::mem::take(&mut world.locked);

        for key in rows.iter().map(|row| row.0[0]) {
            assert!(locked.contains(&key));
            if world.copy.remove(&key).as_ref() == world.table.get(&key) {
                return Err(Error::Unexpected(format!("the live row {key} is deleted")));
            }
        }
        Ok(())
    }
}

#[async_trait]
impl SourceRows for Handle<'_> {
    async fn read_range(&mut self, after: Option<&str>, _: usize) -> Result<Page<SinkRecord>> {
        let mut world = self.call()?;
        world.seen = world.writes;

        let rows = world.table.range(first_after(after)..).take(4);
        let next = rows.clone().last().map(|(key, _)| key.to_string());
        Ok(Page { rows: rows.map(|(key, value)| record(*key, Some(*value))).collect(), next })
    }

    async fn hash(&mut self, after: Option<&str>, _: usize) -> Result<Option<RangeHash>> {
        let world = self.call()?;
        let last = world.table.range(first_after(after)..).nth(4).map(|(key, _)| key.to_string());
        let range = KeyRange { after: after.map(str::to_owned), last: last.clone() };

        Ok(world.has_hashes.then(|| RangeHash {
            engine: klamm_connect_api::ranges::Engine::Postgres,
            key: String::new(),
            columns: Vec::new(),
            rows: within(&world.table, &range).count() as u64,
            hash: hash(&world.table, &range),
            range,
            next: last,
        }))
    }

    async fn review(&mut self) -> Result<Standing> {
        Ok(self.call()?.standing.clone())
    }

    async fn is_published(&mut self) -> Result<bool> {
        let world = self.call()?;
        Ok(world.writes - world.unpublished.len() >= world.seen)
    }
}

fn scope() -> Scope {
    Scope {
        topic: TOPIC.into(),
        writer: None,
        former_writers: BTreeSet::new(),
        doubts: Vec::new(),
        claims: ClaimStore::Needless,
        may_lack_claims: false,
        may_be_empty: false,
        rows_max: 1000,
    }
}

fn require(holds: bool, claim: &str) -> Result<()> {
    if holds { Ok(()) } else { Err(Error::Unexpected(format!("not true: {claim}"))) }
}

async fn sweep_through_kills(
    world: &Mutex<World>,
    proof: &Proof,
    consent: Option<Consent>,
) -> Result<CopyState> {
    world.lock().kills = 1;
    loop {
        match sweep_stale_rows(&mut Handle(world), &scope(), proof, consent).await {
            Err(Error::Restart(_) | Error::Retriable(_)) => {}
            outcome => return Ok(outcome?.0.state),
        }
    }
}

async fn check_resync(seed: u64) -> Result<()> {
    let mut world = World::new(seed);
    let [has_shard, has_stranger, expires] = [0, 1, 2].map(|case| seed % 8 == case);
    if has_shard {
        world.publish(Change { key: STRANGER, value: Some(0), author: Author::Other });
    } else if has_stranger {
        world.copy.insert(STRANGER, 0);
    }

    // These deletes have no events.
    world.table.retain(|key, _| *key > QUIET_KEYS.start || key.is_multiple_of(8));
    let proof = world.snapshot();
    if expires {
        world.partitions[0].start = world.partitions[0].committed;
    }
    let world = Mutex::new(world);

    if has_shard || has_stranger {
        require(sweep_through_kills(&world, &proof, None).await? == CopyState::Waiting, "it waits")?;
        require(world.lock().copy.contains_key(&QUIET_KEYS.start), "it deletes nothing while it waits")?;
    }
    let consent = (has_shard || has_stranger || expires).then_some(Consent::Delete);
    let outcome = sweep_through_kills(&world, &proof, consent).await;
    if expires {
        return require(matches!(outcome, Err(Error::Fatal(_))), "an expired snapshot proves nothing");
    }
    require(outcome? == CopyState::Done, "it ends")?;

    let mut world = world.into_inner();
    world.drain();
    require(world.copy.remove(&STRANGER).is_some() == has_shard, "a shard keeps its rows")?;
    require(world.copy == world.table, "the copy equals its table")
}

async fn check_verify(seed: u64) -> Result<()> {
    let mut world = World::new(seed);
    (0..30).for_each(|_| world.step());

    let mut expected = Vec::new();
    if seed.is_multiple_of(2) {
        world.copy.remove(&50);
        world.copy.extend([(51, -1), (STRANGER, 0)]);
        expected = vec![
            (DifferenceKind::Missing, "50"),
            (DifferenceKind::Changed, "51"),
            (DifferenceKind::Extra, "100"),
        ];
    }

    let world = Mutex::new(world);
    let scope = Scope { doubts: Vec::from_iter(seed.is_multiple_of(3).then_some(Doubt::Polling)), ..scope() };
    let report = verify(&mut Handle(&world), &mut Handle(&world), &scope, &[]).await?;
    let found = Vec::from_iter(report.differences.iter().map(|one| (one.kind, one.key.as_str())));

    require(found == expected, &format!("{found:?} are the differences"))?;
    require((report.state == VerifyState::Equal) == expected.is_empty(), "the state agrees")
}

async fn repair_through_kills(
    world: &Mutex<World>,
    scope: &Scope,
    consent: Option<Consent>,
) -> Result<Verification> {
    let mandate =
        Mandate { consent, follows_schema: world.lock().roll(2) == 0, compares: true, is_repeated: false };
    world.lock().kills = 1;
    loop {
        match repair(&mut Handle(world), &mut Handle(world), scope, &[], &mandate).await {
            Err(Error::Restart(_) | Error::Retriable(_)) => world.lock().locked.clear(),
            outcome => return Ok(outcome?.0),
        }
    }
}

fn standing(kinds: &[DriftKind]) -> Standing {
    let cause = |kind: &DriftKind| Cause::new(String::new(), *kind, "", "");
    Standing::of(&Vec::from_iter(kinds.iter().map(cause)), false)
}

async fn check_repair(seed: u64) -> Result<()> {
    let mut world = World::new(seed);
    let has_shard = seed.is_multiple_of(8);
    if has_shard {
        world.publish(Change { key: STRANGER, value: Some(0), author: Author::Other });
    }
    (0..30).for_each(|_| world.step());

    // None of these changes has an event, and an older one may still be on its way.
    world.write(51, true);
    world.table.remove(&50);
    for key in [0, 1, 2, 3, 4, 5, 6, 7, 51, 60] {
        world.rewrite(key);
    }
    world.standing = standing(&[DriftKind::Cascade]);

    let world = Mutex::new(world);
    let report = repair_through_kills(&world, &scope(), None).await?;
    require(report.written <= 10, "it writes only what differs")?;
    require((report.state == VerifyState::Different) == has_shard, "a shared table waits")?;

    let mut world = world.into_inner();
    world.drain();
    for key in [50, STRANGER] {
        require(world.copy.remove(&key).is_some() == has_shard, "only a shared table keeps extra rows")?;
    }
    require(world.copy == world.table, "the copy equals its table")
}

/// A person deletes a row from the copy, the source loses it too, and an application takes its key.
async fn check_reused_key(seed: u64) -> Result<()> {
    let mut world = World { standing: standing(&[DriftKind::Cascade]), ..World::new(seed) };
    world.claims.extend(world.copy.keys());
    world.copy.remove(&50);
    world.table.remove(&50);

    // The small limit takes several scans.
    let world = Mutex::new(world);
    let scope = Scope { claims: ClaimStore::Open, ..scope() };
    release_orphaned_claims(
        &mut Handle(&world),
        &Scope { claims: scope.claims, rows_max: 60, ..self::scope() },
    )
    .await?;
    require(world.lock().claims.contains(&51), "a row keeps its claim")?;

    world.lock().copy.insert(50, 0);
    repair_through_kills(&world, &scope, None).await?;
    require(world.lock().copy.contains_key(&50), "the row of an application stays")
}

async fn first_failure() -> Option<(u64, Error)> {
    let seeds = std::env::var("KLAMM_WORKER_SEEDS").map_or(400, |seeds| seeds.parse().unwrap());
    for seed in 0..seeds {
        if let Err(error) = check_resync(seed)
            .await
            .and(check_verify(seed).await)
            .and(check_repair(seed).await)
            .and(check_reused_key(seed).await)
        {
            return Some((seed, error));
        }
    }
    None
}

#[tokio::test(start_paused = true)]
async fn only_dead_rows_are_deleted_and_only_wrong_ones_are_found_and_written() {
    assert_eq!(first_failure().await, None);
}

#[tokio::test(start_paused = true)]
async fn the_simulation_catches_each_seeded_bug() {
    use Bug::*;

    for bug in [
        DeleteWithoutLastLook,
        LookUpUncommittedOnce,
        IgnoreExpiry,
        ClaimAllRows,
        BlameChangedRow,
        WriteWithoutLastLook,
        RepairBeforeOlderRecords,
        SweepHashedRanges,
        KeepOrphanedClaims,
    ] {
        ACTIVE.set(Some(bug));
        let failure = first_failure().await;
        ACTIVE.set(None);
        assert!(failure.is_some(), "{bug:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_repair_deletes_unasked_only_what_the_log_explains() {
    use DriftKind::*;

    // The causes, whether the table is empty, the topic has expired and the rows have claims, and what the repair does.
    for (kinds, is_empty, has_expired, has_claims, expected) in [
        (&[Removal][..], true, false, true, "deletes"),
        (&[Removal], false, false, false, "writes"),
        (&[Gap], false, true, true, "writes, deletes"),
        (&[Gap], false, true, false, "writes"),
        (&[Gap], true, false, true, ""),
        (&[Values], false, false, true, "writes"),
        (&[Cascade, HiddenRemoval], false, false, true, "writes"),
        (&[Cascade, Archive], false, false, true, "writes"),
        (&[Removal, OtherDatabase], false, false, true, ""),
    ] {
        let mut world = World { load: 0, standing: standing(kinds), ..World::new(0) };
        world.rewrite(51);
        world.table.retain(|key, _| !is_empty && *key != 50);
        for partition in world.partitions.iter_mut().filter(|_| has_expired) {
            partition.start = partition.committed;
        }

        world.claims.extend(world.copy.keys().filter(|_| has_claims));

        let before = world.copy[&51];
        let claims = if has_claims { ClaimStore::Open } else { ClaimStore::Missing };
        let (world, scope) = (Mutex::new(world), Scope { claims, ..scope() });
        let report = repair_through_kills(&world, &scope, None).await.unwrap();

        let copy = world.lock().copy.clone();
        let done = [
            ("writes", copy.get(&51).is_some_and(|now| *now != before)),
            ("deletes", !copy.contains_key(&50)),
        ];
        let done = Vec::from_iter(done.iter().filter(|one| one.1).map(|one| one.0));
        assert_eq!(done.join(", "), expected, "{kinds:?}");
        assert_eq!(report.state == VerifyState::Repaired, expected.contains("deletes"), "{kinds:?}");

        repair_through_kills(&world, &scope, Some(Consent::Delete)).await.unwrap();
        let world = world.into_inner();
        assert_eq!(world.copy, world.table);
    }
}

#[tokio::test(start_paused = true)]
async fn a_comparison_claims_only_the_rows_that_the_source_has() {
    for (seed, has_stranger) in (0..40).zip([false, true].into_iter().cycle()) {
        let mut world = World::new(seed);
        world.copy.extend(has_stranger.then_some((STRANGER, 0)));
        let world = Mutex::new(world);
        let first = Scope { may_lack_claims: true, ..scope() };
        verify(&mut Handle(&world), &mut Handle(&world), &first, &[]).await.unwrap();

        let mut world = World { standing: standing(&[DriftKind::Cascade]), ..world.into_inner() };
        world.drain();
        world.partitions.iter_mut().for_each(|partition| partition.start = partition.committed);
        world.table.remove(&50);
        let world = Mutex::new(world);
        repair_through_kills(&world, &Scope { claims: ClaimStore::Open, ..scope() }, None).await.unwrap();

        let copy = world.into_inner().copy;
        assert_eq!([50, STRANGER].map(|key| copy.contains_key(&key)), [has_stranger; 2], "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_row_that_is_probably_wanted_needs_full_consent() {
    let change = |value, author| Some(Change { key: STRANGER, value, author });

    for (last, start, state) in [
        (None, 0, CopyState::Waiting),
        (None, 1, CopyState::Waiting),
        (change(Some(0), Author::Unknown), 0, CopyState::Waiting),
        (change(Some(0), Author::Source), 0, CopyState::Done),
        (change(Some(0), Author::Former), 0, CopyState::Waiting),
        (change(None, Author::Source), 0, CopyState::Waiting),
    ] {
        let mut world = World::new(0);
        last.into_iter().for_each(|change| world.publish(change));
        let proof = world.snapshot();
        world.copy.insert(STRANGER, 0);
        world.partitions[0].start = start;
        let world = Mutex::new(world);

        for (consent, state) in [(Consent::DeleteUnknown, state), (Consent::Delete, CopyState::Done)] {
            assert_eq!(sweep_through_kills(&world, &proof, Some(consent)).await, Ok(state));
            assert_eq!(world.lock().copy.contains_key(&STRANGER), state == CopyState::Waiting);
        }
    }
}
