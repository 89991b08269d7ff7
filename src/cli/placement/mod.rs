//! These files serve a TablePlacement: the `reclaim` command drops its surplus copies, and `status` shows its progress.

pub(super) mod reclaim;
pub(super) mod status;

use super::failure::Failure;
use super::named::{may_be_a_table, odd_character};
use crate::api::TablePlacement;
use crate::wait::Wait;
use kube::api::ListParams;
use kube::{Api, ResourceExt};

/// The name in `tableplacement/NAME`, as kubectl prints and takes it.
pub(super) fn named(argument: &str) -> Option<&str> {
    let (kind, name) = argument.split_once('/')?;
    let kind = kind.split('.').next()?.to_ascii_lowercase();
    ["tableplacement", "tableplacements", "tpl"].contains(&kind.as_str()).then_some(name)
}

/// Gives the name of the TablePlacement that NAME, tpl/NAME or DATABASE.TABLE stands for.
async fn find(api: &Api<TablePlacement>, argument: &str) -> Result<String, Failure> {
    if !may_be_a_table(argument)
        || (odd_character(argument).is_none() && api.get_opt(argument).await?.is_some())
    {
        return Ok(named(argument).unwrap_or(argument).to_owned());
    }
    let all = api.list(&ListParams::default()).await?;
    let own = all.iter().filter(|it| format!("{}.{}", it.spec.database, it.spec.table) == argument);
    match Vec::from_iter(own.map(ResourceExt::name_any)).as_slice() {
        [] => Err(missing(api, argument)),
        [only] => Ok(only.clone()),
        several => {
            Err(format!("{argument} has several TablePlacements. Pass {}", several.join(" or ")).into())
        }
    }
}

async fn get(api: &Api<TablePlacement>, name: &str) -> Result<TablePlacement, Failure> {
    api.get_opt(name).await?.ok_or_else(|| missing(api, name))
}

fn missing(api: &Api<TablePlacement>, name: &str) -> Failure {
    let namespace = api.namespace().unwrap_or_default();
    format!("there is no TablePlacement {namespace}/{name}. Use -n to choose the namespace").into()
}

/// Reads the object until `look` gives a result for it.
async fn until<T>(
    api: &Api<TablePlacement>,
    name: &str,
    mut look: impl FnMut(&TablePlacement) -> Result<Option<T>, Failure>,
) -> Result<T, Failure> {
    // A transition writes its status about this often.
    let mut wait = Wait::every_ms(250);
    loop {
        if let Some(found) = look(&get(api, name).await?)? {
            return Ok(found);
        }
        wait.pause().await;
    }
}

#[cfg(test)]
mod tests {
    use super::named;

    #[test]
    fn a_placement_is_named_as_in_kubectl() {
        for argument in ["tpl/cold", "TablePlacement/cold", "tableplacement.clickhouse.dpone.dev/cold"] {
            assert_eq!(named(argument), Some("cold"));
        }
        assert_eq!(["cold", "cpub/cold"].map(named), [None, None]);
    }
}
