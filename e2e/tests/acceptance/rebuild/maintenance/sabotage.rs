//! The proxy gives the copy of a chunk and its proof the same fault, so that only the comparison of the tables can find it.

use super::scenario::Moment;
use super::tables::Tables;
use crate::rebuild::trial::Trial;
use crate::stage::expect;
use publication_e2e::Result;
use publication_e2e::proxy::{Outcome, Rewriter, Statement, StatementKind};
use std::sync::{Arc, Mutex};

/// Every insert has such a row. The text also marks a rewritten statement.
const VICTIMS: &str = "intDiv(id, 3) % 2 = 1";

#[derive(Clone, Copy, Debug)]
pub enum Harm {
    Skip,
    Double,
    Alter,
}

#[derive(Clone, Copy, Debug)]
pub struct Sabotage {
    pub harm: Harm,
    pub from: Moment,
    /// Without a number it never ends.
    pub chunks: Option<usize>,
}

/// It rewrites statements until it is dropped.
pub struct Saboteur {
    sabotage: Sabotage,
    target: String,
    from_source: String,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    is_active: bool,
    chunks: usize,
}

impl Saboteur {
    pub fn install(trial: &Trial<'_>, tables: &Tables, sabotage: Sabotage) -> Arc<Self> {
        let from_source =
            format!("FROM `{}`.`{}{}` ", trial.stage.database, trial.target, tables.source_suffix());
        let saboteur = Arc::new(Self {
            sabotage,
            target: trial.target.clone(),
            from_source,
            progress: Mutex::default(),
        });
        trial.stage.env.proxies.iter().for_each(|proxy| proxy.rewrite_with(&saboteur));
        saboteur
    }

    /// A server has run a harmed copy, and also a harmed proof unless no such chunk had one.
    pub fn has_struck(&self, trial: &Trial<'_>) -> Result<()> {
        let mut harmed = trial.stage.env.records();
        harmed.retain(|it| {
            it.statement.text.contains(&self.from_source) && it.statement.text.contains(VICTIMS)
        });
        let (copies, proofs): (Vec<_>, Vec<_>) =
            harmed.iter().partition(|it| it.statement.kind == StatementKind::Insert);
        let [copied, proved] = [&copies, &proofs]
            .map(|all| all.iter().any(|it| matches!(it.outcome, Outcome::Answered { status: 200, .. })));
        expect("a rewritten copy has run", &copied, &true)?;
        expect("a rewritten proof has run", &proved, &!proofs.is_empty())
    }

    /// Harms each read of the source.
    fn harmed(&self, text: &str) -> String {
        let mut pieces = Vec::from_iter(text.split(&self.from_source).map(str::to_owned));
        for after in 1..pieces.len() {
            let filtered = |condition: String| {
                format!(" {}", pieces[after]).replacen(" WHERE ", &format!(" WHERE {condition} AND "), 1)
            };
            match self.sabotage.harm {
                Harm::Skip => pieces[after] = filtered(format!("NOT ({VICTIMS})")),
                Harm::Double => {
                    pieces[after] = filtered(format!("arrayJoin(if({VICTIMS}, [1, 2], [1])) > 0"));
                }
                Harm::Alter => pieces[after - 1] = with_other_amounts(&pieces[after - 1]),
            }
        }
        pieces.join(&self.from_source)
    }
}

/// Changes the last list of columns in this text.
fn with_other_amounts(text: &str) -> String {
    let other = format!("toInt64(`amount` + ({VICTIMS}))");
    let (head, columns) = text.rsplit_once("SELECT ").unwrap();
    match columns.strip_prefix('*') {
        Some(rest) => format!("{head}SELECT * REPLACE ({other} AS amount){rest}"),
        None => format!("{head}SELECT {}", columns.replace("`amount`", &other)),
    }
}

impl Rewriter for Saboteur {
    fn rewrite(&self, Statement { kind, text, params, .. }: &Statement) -> Option<String> {
        let mut progress = self.progress.lock().unwrap();
        // A copy and its proof leave together after a write of the record, so only such a write begins or ends the sabotage.
        if *kind == StatementKind::Update && params.values().chain([text]).any(|it| it.contains(&self.target))
        {
            progress.is_active = self.sabotage.chunks.is_none_or(|limit| progress.chunks < limit);
        }
        let is_copy = *kind == StatementKind::Insert && text.contains("'too late'");
        let is_proof = text.contains("count() AS __our_rows, sum(") && !text.contains("__our_stored");
        if !(progress.is_active && (is_copy || is_proof) && text.contains(&self.from_source)) {
            return None;
        }
        progress.chunks += usize::from(is_copy);
        Some(self.harmed(text))
    }
}
