//! A row of one read inside the row of another.

use clickhouse::Row;
use serde::de::value::SeqAccessDeserializer;
use serde::de::{Deserialize, Deserializer, SeqAccess, Visitor};
use std::fmt;
use std::marker::PhantomData;

/// A row that arrives as a tuple: its columns are matched by position and type, not by name.
pub(super) struct Nested<T>(pub(super) T);

impl<'de, T: Row + Deserialize<'de>> Deserialize<'de> for Nested<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(T::COLUMN_COUNT, Columns(PhantomData))
    }
}

struct Columns<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Columns<T> {
    type Value = Nested<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a tuple")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, columns: A) -> Result<Self::Value, A::Error> {
        T::deserialize(SeqAccessDeserializer::new(columns)).map(Nested)
    }
}
