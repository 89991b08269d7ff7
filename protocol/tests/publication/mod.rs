//! From the first statement to the proof that every replica has swapped.

mod classification;
mod ddl_queue;
mod next_step;
mod no_fallback;
mod refusals;
mod replica_states;
mod statements;
mod success;
mod suspended;
mod two_operators;
