//! The pure part of the web console: the requests that it accepts, the records that a page selects, and the way in
//! which names, records and numbers become text. `console/server` has the pages.
//!
//! `klamm consume` uses [`decoders`] too. Other commands use [`advice`], [`max_lag`] and
//! [`redrive`].

pub mod advice;
pub mod amount;
pub mod base;
pub mod chart;
pub mod colour;
pub mod decoders;
pub mod diff;
pub mod draft;
pub mod export;
pub mod flow;
pub mod form;
pub mod max_lag;
pub mod redrive;
pub mod resend;
pub mod search;
pub mod selection;
pub mod text;
pub mod top;
pub mod url;

pub use klamm_record_filter::{self as filter, escapes, json, times};
pub use klamm_units as units;
