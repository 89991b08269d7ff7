//! The two sides of a comparison.

/// One value for each side of a comparison. The left side is the old one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Pair<T> {
    pub left: T,
    pub right: T,
}

impl<T> Pair<T> {
    pub(crate) fn map<U>(self, mut convert: impl FnMut(T) -> U) -> Pair<U> {
        Pair { left: convert(self.left), right: convert(self.right) }
    }

    pub(crate) fn each(&self) -> Pair<&T> {
        Pair { left: &self.left, right: &self.right }
    }

    pub(crate) fn both(&self) -> [&T; 2] {
        [&self.left, &self.right]
    }

    pub(crate) fn zip<U>(self, other: Pair<U>) -> Pair<(T, U)> {
        Pair { left: (self.left, other.left), right: (self.right, other.right) }
    }

    pub(crate) fn swapped(self) -> Self {
        Pair { left: self.right, right: self.left }
    }

    /// Works on both sides at once, and stops at the first error.
    pub(crate) async fn at_once<U, E>(self, work: impl AsyncFn(T) -> Result<U, E>) -> Result<Pair<U>, E> {
        let (left, right) = futures::try_join!(work(self.left), work(self.right))?;
        Ok(Pair { left, right })
    }
}
