//! Tests of one broker process with a low limit of open files or of memory.

mod broker;
mod largest_requests;
mod open_files;
mod shapes;
