//! Each case is played as shipped and in the test build. `REBUILD_ONLY=shipped` or `test_build` selects one.

use crate::rebuild::trial::{Trial, is_of_test_build, is_selected, play_selected};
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
    pub fn selected() -> impl Iterator<Item = (&'static str, Self)> {
        [("shipped", Self::Shipped), ("test_build", Self::Test)]
            .into_iter()
            .filter(|(name, _)| is_selected(name))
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

pub async fn in_both_builds(s: &mut Stage, play: impl AsyncFn(&Trial, Build) -> Result<()>) -> Result<()> {
    let dependents = json!(["MaterializedView", "RowPolicy"]);
    s.allow_rebuilds(|cluster| cluster["spec"]["accept"]["dependents"] = dependents).await?;
    let play = async |trial: &Trial<'_>, build| {
        play(trial, build).await?;
        if build == Build::Test { is_of_test_build(&trial.ending().await?) } else { Ok(()) }
    };
    let mut result = Ok(());
    for (name, build) in Build::selected() {
        build.launch(s).await?;
        result = result.and(play_selected(s, [(name, build)], &play).await);
    }
    result
}
