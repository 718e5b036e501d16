//! The messages of this broker to the active controller about itself.

pub mod directory_reports;
mod fencing;
pub mod registration;
