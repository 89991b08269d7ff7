//! A case is played in the build that tells more, and in the full run also in the other. `REBUILD_ONLY=shipped` or `test_build` selects one.
//!
//! The test build tells more if the shipped one could notice a change before the comparison does. Otherwise the shipped build does,
//! because only there the early checks can raise a false alarm.

use crate::rebuild::trial::{Trial, is_of_test_build, is_selected, play_selected};
use crate::selection::is_full_run;
use crate::stage::Stage;
use publication_e2e::Result;
use serde_json::{Value, json};

#[derive(Clone, Copy, PartialEq)]
pub enum Build {
    Shipped,
    /// Nothing notices a change before the comparison does.
    Test,
}

impl Build {
    /// Gives the builds to play, with their names.
    pub fn selected(telling: Self) -> impl Iterator<Item = (&'static str, Self)> {
        let is_any_allowed = is_full_run() || std::env::var_os("REBUILD_ONLY").is_some();
        [("shipped", Self::Shipped), ("test_build", Self::Test)]
            .into_iter()
            .filter(move |(name, build)| is_selected(name) && (is_any_allowed || *build == telling))
    }

    /// Makes this build the running operator.
    pub async fn launch(self, s: &mut Stage) -> Result<()> {
        match self {
            Self::Shipped => s.one_operator().await,
            Self::Test => s.use_test_build().await,
        }
    }

    /// Starts the rebuild, which waits for [`Trial::switch`].
    pub async fn start(self, trial: &Trial<'_>, spec: Value) -> Result<()> {
        match self {
            Self::Shipped => trial.start(spec).await,
            Self::Test => trial.start_in_test_build(spec).await,
        }
    }
}

pub async fn in_builds(
    s: &mut Stage,
    telling: Build,
    play: impl AsyncFn(&Trial, Build) -> Result<()>,
) -> Result<()> {
    let dependents = json!(["MaterializedView", "RowPolicy"]);
    s.allow_rebuilds(|cluster| cluster["spec"]["accept"]["dependents"] = dependents).await?;
    let play = async |trial: &Trial<'_>, build| {
        play(trial, build).await?;
        if build == Build::Test { is_of_test_build(&trial.ending().await?) } else { Ok(()) }
    };
    let mut result = Ok(());
    for (name, build) in Build::selected(telling) {
        build.launch(s).await?;
        result = result.and(play_selected(s, [(name, build)], &play).await);
    }
    result
}
