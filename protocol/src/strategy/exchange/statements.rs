//! The statements of this strategy. This is the only place where a publication's DROP is built.

use crate::record::effect::{Effect, RetiredName};
use crate::sql::parse::{Ddl, Statement, TableName};
use crate::types::identity::{Action, Names};

pub(crate) fn of(names: &Names, target_exists: bool, effect: &Effect<'_>) -> Statement {
    let table = |name: &str| TableName { database: names.database.clone(), table: name.to_owned() };
    let (target, candidate) = (table(&names.target), table(&names.candidate));
    let ddl = match effect {
        Effect::Publish if target_exists => Ddl::Exchange { target, candidate },
        Effect::Publish => Ddl::Rename { from: candidate, to: target },
        Effect::Retire { from, to } => Ddl::Rename { from: table(from), to: table(to) },
        Effect::Drop(retired) => Ddl::DropIfExists { table: table(retired.as_str()) },
    };
    Statement { ddl, cluster: names.cluster.clone() }
}

pub(crate) fn plan(names: &Names, target_exists: bool) -> Vec<(Action, Statement)> {
    let retired = RetiredName::placeholder(names);
    let mut steps = vec![(Action::Publish, Effect::Publish)];
    if target_exists {
        steps.push((Action::Retire, Effect::Retire { from: &names.candidate, to: retired.as_str() }));
        steps.push((Action::Drop, Effect::Drop(retired.clone())));
    }
    steps.into_iter().map(|(action, effect)| (action, of(names, target_exists, &effect))).collect()
}
