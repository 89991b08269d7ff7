//! What the commands print.

mod called;
mod doctor;
mod grants;
mod inspect;
mod manifests;
mod preflight;
mod receipt;
mod screens;
mod spellings;
mod support;
mod uniform;
mod watch;
