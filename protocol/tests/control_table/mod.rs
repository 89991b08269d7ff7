//! The control table: its definition, its binding and its loss.

mod binding;
mod definition;
mod loss;
mod membership;
