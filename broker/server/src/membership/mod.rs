//! The messages of this broker to the active controller about itself.

pub mod directory_reports;
pub mod registration;
