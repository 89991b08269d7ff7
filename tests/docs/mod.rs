//! The manual agrees with the code.

mod causes;
mod cli;
mod errors;
mod links;
mod recovery;
mod rules;
