//! Reads the body of a request, so that a slow client keeps no memory for bytes that it has not sent.
//!
//! 1. A request begins with memory for its whole length. Nearly all arrive at once, and are never copied.
//! 2. After [`PROMPT_MAX`] it returns that memory, and goes on in a buffer that grows with its bytes. This memory is a
//!    separate part of the budget.
//! 3. If that part is used up, the request keeps only what has arrived, and waits for its whole length in a third part.
//!
//! Half-read requests cannot deadlock. The only wait with memory in hand is that of step 3, and those who hold the
//! third part wait for nothing but their own clients.

use crate::{
    Budget, Counters, FrameError, FrameReader, Reservation,
    frame::{BUFFER_BYTES, PREFIX_BYTES},
    limits::count,
};
use klamm_types::Bytes;
use klamm_world::World;
use std::time::Duration;

/// The maximum time without data in the middle of a request, which holds memory that other clients may wait for. It is
/// much longer than a retransmission takes, and much shorter than the time that clients wait for a response
/// (`delivery.timeout.ms`).
pub(crate) const STALL_MAX: Duration = Duration::from_secs(20);

/// The longest time for which a request has memory that prompt clients wait for, before its bytes have arrived.
const PROMPT_MAX: Duration = Duration::from_millis(200);

/// The buffer of a slow upload grows by one part in this many. So each byte is copied about five times.
const GROWTH_SHARE: usize = 4;

/// Reads the body of the next frame, whose whole length is reserved.
pub(crate) async fn body(
    world: &World,
    frames: &mut FrameReader,
    reservation: Reservation,
) -> Result<(Bytes, Reservation), FrameError> {
    loop {
        if let Some(frame) = unless_stalled(world, frames.advance()).await? {
            return Ok((frame, reservation));
        }
    }
}

/// Step 1. Returns `None` if the frame has not arrived in time.
pub(crate) async fn prompt_body(
    world: &World,
    frames: &mut FrameReader,
) -> Result<Option<Bytes>, FrameError> {
    let deadline = world.clock.mono().plus(PROMPT_MAX);
    while let Ok(advanced) = world.deadline(deadline, frames.advance()).await {
        if let Some(frame) = advanced? {
            return Ok(Some(frame));
        }
    }
    Ok(None)
}

/// Steps 2 and 3. `prompt` is the memory of step 1.
pub(crate) async fn slow_body(
    world: &World,
    frames: &mut FrameReader,
    mut prompt: Reservation,
    budget: &Budget,
    counters: &Counters,
) -> Result<(Bytes, Reservation), FrameError> {
    let whole = PREFIX_BYTES + frames.read_length().await?;
    let mut growing = Reservation::default();
    loop {
        let arrived = frames.buffered_bytes();
        let capacity = whole.min(arrived + BUFFER_BYTES.max(arrived / GROWTH_SHARE));
        if !budget.extend_slow_upload(&mut growing, capacity) {
            break;
        }

        frames.resize_buffer(capacity);
        prompt.shrink(0);
        if capacity == whole {
            return body(world, frames, growing).await;
        }
        while frames.buffered_bytes() < capacity {
            unless_stalled(world, frames.read_more()).await?;
        }
    }

    count(&counters.slow_queued, 1);
    frames.resize_buffer(frames.buffered_bytes());
    prompt.shrink(frames.buffered_bytes());
    let reservation = budget.reserve_slow_upload(whole).await;

    drop((prompt, growing));
    frames.resize_buffer(whole);
    body(world, frames, reservation).await
}

async fn unless_stalled<T>(
    world: &World,
    read: impl Future<Output = Result<T, FrameError>>,
) -> Result<T, FrameError> {
    let deadline = world.clock.mono().plus(STALL_MAX);
    world.deadline(deadline, read).await.map_err(|_| FrameError::Stalled(STALL_MAX))?
}
