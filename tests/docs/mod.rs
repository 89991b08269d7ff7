//! The manual agrees with the code.

mod causes;
mod cli;
mod errors;
pub mod generated;
mod grants;
mod links;
mod recovery;
mod rules;
