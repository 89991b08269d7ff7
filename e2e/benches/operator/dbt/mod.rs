//! A project of small models, built by plain dbt and by the package, which waits for each publication.

use std::time::Instant;

use publication_e2e::dbt::{self, Project, REQUESTS};
use publication_e2e::{Environment, Error, Options, Result, manifests};
use serde_json::json;

use crate::bed::{ROWS, chosen, sized};
use crate::figures::{Figure, percentile};

const PROJECT: &str = "e2e/benches/operator/dbt/project";
/// What publishing may add to a model.
const GOAL_SECONDS: f64 = 0.8;

pub async fn measure() -> Result<Vec<Figure>> {
    let mut env = Environment::start(Options { name: "bench-dbt".into(), ..Options::default() }).await?;
    let direct: Vec<String> =
        env.cluster.members.iter().map(|one| format!("http://{}", one.http())).collect();
    dbt::serve_requests(&mut env, manifests::publication_cluster(&direct)).await?;
    let projects = [
        Project::plain(&env, "shop_plain", PROJECT).await?,
        Project::packaged(&env, "shop_packaged", PROJECT).await?,
    ];
    let (models, rounds) = (chosen("BENCH_TABLES", sized(50, 4))?, 1);
    let rows = chosen("BENCH_ROWS", ROWS as usize)?;
    for project in &projects {
        env.cluster.create_database(&project.name).await?;
        for model in 0..models {
            let query = format!("select number as id, toString(number) as value from numbers({rows})");
            project.write(&format!("models/model_{model}.sql"), &query)?;
        }
    }
    let (mut runs, mut each) = ([Vec::new(), Vec::new()], [Vec::new(), Vec::new()]);
    // The projects take turns. The first round parses them and creates the tables.
    for round in 0..=rounds {
        for (side, project) in projects.iter().enumerate() {
            let begun = Instant::now();
            let run = project.run("build", &json!({"publication_requests": REQUESTS})).await?;
            if !run.succeeded {
                return Err(Error::other(&project.name, run.output));
            }
            if round > 0 {
                runs[side].push(begun.elapsed().as_secs_f64());
                let built = run.nodes.iter().filter(|node| node.unique_id.starts_with("model."));
                each[side].extend(built.map(|node| node.execution_time));
            }
        }
    }
    // The request table does not keep so many finished rows.
    env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
    let swaps = "SELECT uniqExact(log_comment) FROM system.query_log \
                 WHERE type = 'QueryFinish' AND log_comment LIKE 'chpub1:%:publish:%'";
    let published = env.cluster.sql(0, swaps).await?;
    if published.trim() != (models * (rounds + 1)).to_string() {
        return Err(Error::other("not every model was published", published));
    }
    let figure = |name: String, [plain, packaged]: &[Vec<f64>; 2], models: u64| {
        let (plain, packaged) = (percentile(plain, 0.5)?, percentile(packaged, 0.5)?);
        Ok(Figure::new(name, "s", packaged).against(plain).goal(plain + GOAL_SECONDS * models as f64))
    };
    [figure(format!("dbt build of {models} models"), &runs, models), figure("one dbt model".into(), &each, 1)]
        .into_iter()
        .collect()
}
