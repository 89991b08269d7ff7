//! What a case declares about itself. Its folder is its area.

use crate::stage::Stage;
use futures::future::LocalBoxFuture;
use publication_e2e::Result;

pub type Play = fn(&mut Stage) -> LocalBoxFuture<'_, Result<()>>;

#[derive(Clone, Copy)]
pub struct Case {
    pub name: &'static str,
    /// The cluster that it needs: see `shapes.rs`.
    pub shape: usize,
    pub play: Play,
    pub by_default: bool,
    pub long: bool,
    pub drops_old_tables: bool,
    pub on_foreign_servers: bool,
    pub needs: Option<&'static str>,
}

/// A case that runs with its area, in CI's rotation and in `make test-full`.
pub const fn case(name: &'static str, shape: usize, play: Play) -> Case {
    Case {
        name,
        shape,
        play,
        by_default: false,
        long: false,
        drops_old_tables: false,
        on_foreign_servers: false,
        needs: None,
    }
}

impl Case {
    /// Joins `make test`. That is for the scenarios, and for the main path and the worst fault of a feature.
    pub const fn by_default(self) -> Self {
        Self { by_default: true, ..self }
    }

    /// Runs only in the full run, or if the command line has its whole name. That is for a case that takes more than three
    /// minutes, and for one that plays all inputs where the area plays a few.
    pub const fn long(self) -> Self {
        Self { long: true, ..self }
    }

    /// Its cluster has `retain.seconds: 0`. That is for a case about the DROP that ends a publication.
    pub const fn dropping(self) -> Self {
        Self { drops_old_tables: true, ..self }
    }

    /// Runs only if this variable names a program that `tools/setup` does not install.
    pub const fn needs(self, variable: &'static str) -> Self {
        Self { needs: Some(variable), ..self }
    }

    /// Also runs with `E2E_CLUSTER`. The case must not stop or reconfigure a server or Keeper.
    pub const fn on_foreign_servers(self) -> Self {
        Self { on_foreign_servers: true, ..self }
    }
}
