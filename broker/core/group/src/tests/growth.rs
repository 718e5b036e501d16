//! Checks how the time of a computation grows with its input.

#![expect(clippy::disallowed_types, reason = "it measures the pure code from outside")]

use std::time::Instant;

const PARTS: usize = 50;

/// Compares one run of `size` with 50 runs of a fiftieth. Linear work takes the same time for both, and quadratic work
/// 50 times as long for the first. A busy machine slows both down, and one undisturbed attempt is enough.
pub(crate) fn assert_about_linear(size: usize, work: impl Fn(usize)) {
    let mut ratios = Vec::new();
    for _ in 0..5 {
        let began = Instant::now();
        (0..PARTS).for_each(|_| work(size / PARTS));
        let of_parts = began.elapsed();

        let began = Instant::now();
        work(size);
        let ratio = began.elapsed().div_duration_f64(of_parts);
        if ratio < 5.0 {
            return;
        }
        ratios.push(ratio);
    }
    panic!("the whole took {ratios:?} times as long as its parts");
}
