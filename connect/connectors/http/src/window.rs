//! The number of requests in flight. Like TCP's congestion window, it follows what the receiver can take.

pub struct Window {
    size: f64,
    /// Below it the size doubles with each round trip. From there on it grows by one.
    threshold: f64,
    most: f64,
}

impl Window {
    pub fn new(most: usize) -> Self {
        Self { size: 1.0, threshold: most as f64, most: most as f64 }
    }

    pub fn size(&self) -> usize {
        self.size as usize
    }

    /// After a quick answer.
    pub fn grow(&mut self) {
        let step = if self.size < self.threshold { 1.0 } else { 1.0 / self.size };
        self.size = (self.size + step).min(self.most);
    }

    /// After a slow answer, so that a queue at the receiver does not grow until requests time out.
    pub fn shrink(&mut self) {
        self.size = (self.size - 0.5).max(1.0);
    }

    /// After a failure.
    pub fn halve(&mut self) {
        // Failures of single requests show an outage, and say nothing about the load that the receiver takes.
        self.threshold = if self.size() == 1 { self.most } else { self.size / 2.0 };
        self.size = (self.size / 2.0).max(1.0);
    }
}
