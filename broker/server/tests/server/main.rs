//! Tests of a whole broker in this process. `alone` starts one, and `raw` sends it arbitrary bytes.

mod admission;
mod alone;
mod answers;
mod controller;
mod directories;
mod earlier_standby;
mod earlier_versions;
mod groups;
mod letter_case;
mod log_moves;
mod permissions;
mod quotas;
mod raw;
mod records;
mod recovering;
mod recreate;
mod security;
mod settings;
mod share;
mod taking_part;
mod tls;
mod transactions;
