//! The CRDs, their schemas and their reference page.

mod crds;
mod reference;
mod schema;
