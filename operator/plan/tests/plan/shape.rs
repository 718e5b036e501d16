//! The shapes in which each feature must work.

use serde_json::{Value, json};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    /// True for a pool of controllers, false for brokers with both roles.
    pub(crate) is_separate: bool,
    /// Number of volumes of each broker.
    pub(crate) volumes: usize,
}

impl Shape {
    pub(crate) const SIMPLE: Self = Self { is_separate: false, volumes: 1 };
    pub(crate) const SEPARATE: Self = Self { is_separate: true, volumes: 1 };
    pub(crate) const ALL: [Self; 4] = [
        Self::SIMPLE,
        Self { is_separate: true, volumes: 2 },
        Self { is_separate: false, volumes: 2 },
        Self::SEPARATE,
    ];

    /// Returns `spec.pools`. The controllers are 10, 11 and 12. The brokers begin with 0, and their pool is the last.
    pub(crate) fn pools(self, brokers: usize) -> Value {
        let mut pool = json!({"name": "brokers", "firstId": 0, "replicas": brokers});
        if self.volumes > 1 {
            pool["storage"]["volumes"] = (0..self.volumes).map(|id| json!({"id": id})).collect();
        }
        if !self.is_separate {
            return json!([pool]);
        }

        pool["roles"] = json!(["broker"]);
        json!([{"name": "controllers", "firstId": 10, "replicas": 3, "roles": ["controller"]}, pool])
    }

    pub(crate) fn spec(self, brokers: usize) -> Value {
        json!({"pools": self.pools(brokers)})
    }
}
