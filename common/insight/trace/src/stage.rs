//! The stages of a produced batch.

/// The stages of a batch, in order. `docs/guides/telemetry.md` defines them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Client,
    Network,
    Queue,
    Write,
    Fetch,
    Watermark,
    Answer,
}

impl Stage {
    pub const ALL: [Stage; 7] =
        [Self::Client, Self::Network, Self::Queue, Self::Write, Self::Fetch, Self::Watermark, Self::Answer];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Network => "network",
            Self::Queue => "queue",
            Self::Write => "write",
            Self::Fetch => "fetch",
            Self::Watermark => "watermark",
            Self::Answer => "answer",
        }
    }
}
