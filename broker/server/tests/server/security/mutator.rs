//! Seeded changes of valid inputs. `KLAMM_FUZZ_SEED` selects other changes, and `KLAMM_FUZZ_ROUNDS` multiplies their number.

/// Values that matter as lengths, counts and separators.
const VALUES: &[&[u8]] = &[
    b"\0",
    b"\x01",
    b"\x7f",
    b"\x80",
    b"\xff",
    b",",
    b"=",
    b".",
    b"\n",
    b"\0\0\0\0",
    b"\x7f\xff\xff\xff",
    b"\x80\0\0\0",
    b"\xff\xff\xff\xff",
    b"\xff\xff\xff\xff\x0f",
    b"\x7f\xff\xff\xff\xff\xff\xff\xff",
    b"\x80\0\0\0\0\0\0\0",
];

pub struct Mutator {
    state: u64,
    /// It is printed if the test fails.
    last: Vec<u8>,
}

fn variable(name: &str) -> u64 {
    std::env::var(name).map_or(1, |text| text.parse().expect("the variable is a number"))
}

/// The cases of a test that has `count` in one round.
pub fn cases(count: u64) -> std::ops::Range<u64> {
    0..count * variable("KLAMM_FUZZ_ROUNDS")
}

impl Mutator {
    pub fn new() -> Self {
        Self { state: variable("KLAMM_FUZZ_SEED"), last: Vec::new() }
    }

    /// Returns the input with up to three changes.
    pub fn mutate(&mut self, valid: &[u8]) -> Vec<u8> {
        let mut bytes = valid.to_vec();
        for _ in 0..=self.below(3) {
            let at = self.below(bytes.len());
            let (end, value) = ((at + 1 + self.below(16)).min(bytes.len()), VALUES[self.below(VALUES.len())]);
            match self.below(12) {
                0..4 if at < end => bytes[at] ^= 1 << self.below(8),
                0..8 => bytes[at..].iter_mut().zip(value).for_each(|(byte, new)| *byte = *new),
                8 => bytes = [&bytes[..at], value, &bytes[at..]].concat(),
                9 => bytes = [&bytes[..end], &bytes[at..]].concat(),
                10 => drop(bytes.drain(at..end)),
                _ => bytes.truncate(at),
            }
        }
        self.last.clone_from(&bytes);
        bytes
    }

    /// The upper bits of Knuth's linear congruential generator.
    fn below(&mut self, bound: usize) -> usize {
        self.state =
            self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (((self.state >> 32) * bound as u64) >> 32) as usize
    }
}

impl Drop for Mutator {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the last input of seed {}: {}", variable("KLAMM_FUZZ_SEED"), self.last.escape_ascii());
        }
    }
}
