//! Finds out whether the new cluster would accept the views, dictionaries and Distributed tables, and whether they would work there.

use crate::import::Result;
use crate::import::endpoint::Endpoint;
use crate::import::rules::object::Object;
use crate::import::rules::plan::{Creation, Plan, Sql};
use crate::import::rules::schema::Schema;
use crate::import::table::Shared;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::lexer::{outer_parts, unquoted};
use publication_protocol::sql::quoting::{identifier, literal};
use std::collections::{BTreeMap, BTreeSet};

/// An older server has refreshable views only as an experiment, and one has aborted when it got such a view ON CLUSTER.
const REFRESHES: [u32; 2] = [24, 10];
const OF_EVERY_SERVER: [&str; 3] = ["system", "information_schema", "INFORMATION_SCHEMA"];

/// `alters_settings` says that some table of the new cluster gets another window for deduplication.
pub(super) async fn refusals(
    shared: &Shared<'_>,
    schema: &Schema<'_>,
    plan: &Plan<'_>,
    alters_settings: bool,
) -> Result<Vec<String>> {
    let (source, new) = (&shared.source.endpoint, &shared.destination.endpoint);
    let created = |creation: &Creation| match creation.is_again {
        true => schema.namesake(&creation.name),
        false => schema.objects.iter().find(|it| it.name == creation.name),
    };
    let objects = Vec::from_iter(plan.creations.iter().chain(&plan.last).filter_map(created));
    let mut refusals = [
        definers(new, &objects).await?,
        foreign_tables(new, schema, &objects).await?,
        distribution(new, schema, &objects).await?,
        refreshes(source, new, schema, &objects).await?,
    ]
    .concat();
    let mut grants = BTreeMap::new();
    let all = format!("{}.*", identifier(&new.database));
    for Creation { name, sql, is_again } in &plan.last {
        if let Sql::Refresh { .. } = sql {
            grants.insert(
                "SELECT ON system.view_refreshes".to_owned(),
                format!("to wait for the refresh of {name}"),
            );
            grants.extend(
                is_again.then(|| {
                    (format!("DROP VIEW ON {all}"), format!("to refresh {name} by creating it again"))
                }),
            );
        }
    }
    grants.extend(
        alters_settings
            .then(|| (format!("ALTER SETTINGS ON {all}"), "to keep the source's deduplication".to_owned())),
    );
    for (grant, purpose) in grants {
        if new.lacks_grant(&grant).await? {
            refusals.push(format!(
                "your login on the new cluster needs {grant}, {purpose}. Grant that on every server"
            ));
        }
    }
    Ok(refusals)
}

async fn definers(new: &Endpoint, objects: &[&Object]) -> Result<Vec<String>> {
    let mut views = BTreeMap::<String, Vec<&str>>::new();
    for Object { listed, .. } in objects {
        let create = &listed.create_table_query;
        let words = Vec::from_iter(
            outer_parts(create).into_iter().map(|it| &create[it]).take_while(|it| *it != "AS"),
        );
        if let Some(clause) = words.windows(3).find(|it| it[..2] == ["DEFINER", "="]) {
            views.entry(unquoted(clause[2])).or_default().push(&listed.name);
        }
    }
    let mut refusals = Vec::new();
    for (user, views) in views.iter().filter(|(user, _)| *user != new.session().user()) {
        let select = format!("SELECT name FROM system.users WHERE name = {}", literal(user));
        let servers = new.all.ask::<BTreeMap<String, String>>(&select).await?;
        let (grant, views) = (format!("SET DEFINER ON {}", identifier(user)), views.join(", "));
        if let Some((server, _)) = servers.iter().find(|(_, users)| users.is_empty()) {
            refusals.push(format!(
                "{} lacks the user {user}, who is the DEFINER of {views}. Create that user on every new server, and grant your login {grant}",
                new.address_of(*server)
            ));
        } else if new.lacks_grant(&grant).await? {
            refusals.push(format!(
                "your login on the new cluster needs {grant}, to create {views}. Grant that on every server"
            ));
        }
    }
    Ok(refusals)
}

async fn foreign_tables(new: &Endpoint, schema: &Schema<'_>, objects: &[&Object]) -> Result<Vec<String>> {
    let mut refusals = Vec::new();
    for view in objects {
        for used in view.tables_used() {
            let (database, table, name) = (&used.database, &used.table, &view.name);
            if [schema.old_database, schema.database].iter().chain(&OF_EVERY_SERVER).any(|it| it == database)
            {
                continue;
            }
            let select = format!(
                "SELECT name FROM system.tables WHERE database = {} AND name = {}",
                literal(database),
                literal(table)
            );
            if new.all.ask::<BTreeMap<String, String>>(&select).await?.values().any(Vec::is_empty) {
                refusals.push(format!(
                    "{name} needs {database}.{table}, which a new server lacks, or your login there may not see. \
                     Import or create that first. Or pass --skip {name}, and run the command without that later"
                ));
            }
        }
    }
    Ok(refusals)
}

/// Without `internal_replication`, a Distributed table sends each insert to every replica, which then replicate it again.
async fn distribution(new: &Endpoint, schema: &Schema<'_>, objects: &[&Object]) -> Result<Vec<String>> {
    let Some(table) = objects.iter().find(|it| it.engine.is_distributed()) else { return Ok(Vec::new()) };
    let select = format!(
        "SELECT DISTINCT cluster AS name FROM (SELECT cluster FROM system.clusters WHERE cluster = {} AND replica_num > 1 AND internal_replication = 0)",
        literal(schema.cluster)
    );
    Ok(Vec::from_iter(new.names_anywhere(&select).await?.iter().map(|cluster| {
        format!(
            "the new cluster {cluster} lacks internal_replication, so an insert into {} or another Distributed table would be stored once for each replica. \
             Set it for that cluster in remote_servers",
            table.name
        )
    })))
}

async fn refreshes(
    source: &Endpoint,
    new: &Endpoint,
    schema: &Schema<'_>,
    objects: &[&Object],
) -> Result<Vec<String>> {
    let views = Vec::from_iter(objects.iter().filter(|it| it.is_refreshed()));
    if views.is_empty() {
        return Ok(Vec::new());
    }
    let select = format!(
        "SELECT view AS name FROM system.view_refreshes WHERE database = {} AND exception != '' AND position(lower(exception), 'cancel') = 0",
        literal(&source.database)
    );
    let failing: BTreeSet<String> = source.names_anywhere(&select).await?;
    let lacks_keeper = schema.in_replicated_database && lacks_multi_reads(new).await?;
    let is_on_one_of_several = !schema.in_replicated_database && new.all.servers.len() > 1;
    let refusal = |view: &Object| {
        let (name, mut needs) = (&view.name, view.needs(schema.old_database, schema.objects).into_iter());
        let why = if new.version[..] < REFRESHES[..] {
            "is a refreshable view, which needs ClickHouse 24.10 on the new cluster. Upgrade that".to_owned()
        } else if lacks_keeper && !view.refreshable()?.runs_on_each_replica(true) {
            "is a refreshable view, which in a Replicated database needs the multi-reads of ClickHouse Keeper. Use that, or an Atomic database"
                .to_owned()
        } else if view.appends() {
            return None;
        } else if schema.in_replicated_database && schema.is_sharded {
            "replaces its table, which an import cannot prove in a Replicated database with shards. Use an Atomic database".to_owned()
        } else if failing.contains(name) {
            "has failed in its last refresh on the source, so it could not fill its table. Remove that cause"
                .to_owned()
        } else {
            let appending = needs
                .find(|it| it.appends() && is_on_one_of_several && schema.namesake(&it.name).is_none())?;
            format!(
                "needs {}, which appends, and so is created on only one replica. Import into a Replicated database",
                appending.name
            )
        };
        Some(format!("{name} {why}. Or pass --skip {name}, and its TO table is copied"))
    };
    Ok(views.into_iter().filter_map(|it| refusal(it)).collect())
}

async fn lacks_multi_reads(new: &Endpoint) -> Result<bool> {
    let select = "SELECT name FROM system.zookeeper_connection WHERE position(toString(enabled_feature_flags), 'MULTI_READ') > 0";
    let found = new.names(select).await;
    Ok(found
        .map_err(|error| error.within("cannot tell whether Keeper supports refreshable views"))?
        .is_empty())
}
