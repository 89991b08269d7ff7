//! Runs the case files in `e2e/rebuilds/`. They test what a rebuild does with a schema, so they need neither Kubernetes nor a
//! second replica. `docs/internals/testing.md` describes how to write one.

mod database;
mod format;
mod play;
mod rebuild;
mod server;

use crate::selection::Selection;
use format::CaseFile;
use libtest_mimic::Trial;
use publication_e2e::cluster::Lane;
use publication_e2e::error::Context;
use publication_e2e::{Error, Result, paths, trial};
use server::Server;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::runtime::Runtime;
use tokio::sync::OnceCell;

/// The threads of the operator have as much.
const STACK_BYTES: usize = 8 << 20;

/// One trial for each selected file, named like `rebuilds/keys/whole_tombstones`.
pub fn trials(selection: &Selection, runtime: &Arc<Runtime>) -> Vec<Trial> {
    let e2e = paths::root().join("e2e");
    let files = files_in(&e2e.join("rebuilds"));
    // The first case of a version starts its server, which stops when the last case lets go of it.
    let mut servers = BTreeMap::<Lane, Arc<OnceCell<Server>>>::new();
    let mut trials = Vec::new();
    for (lane, path) in selection.files(&files) {
        let name = path.strip_prefix(&e2e).unwrap().with_extension("");
        let file = CaseFile::read(path);
        if file.as_ref().is_ok_and(|file| file.not_on.as_deref() == Some(lane.name())) {
            continue;
        }
        let (runtime, server) = (Arc::clone(runtime), Arc::clone(servers.entry(lane).or_default()));
        let play = move || {
            runtime.block_on(async move {
                let file = file?;
                let server = server.get_or_try_init(|| Server::start(lane)).await?;
                Box::pin(play::play(server, &file)).await
            })
        };
        trials.push(trial::timed(lane.name(), name.to_str().unwrap(), || with_a_deep_stack(play)));
    }
    trials
}

fn files_in(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_in(&path));
        } else {
            files.push(path);
        }
    }
    files.sort();
    files
}

fn with_a_deep_stack(play: impl FnOnce() -> Result<()> + Send + 'static) -> Result<()> {
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(play).context("start a thread")?;
    thread.join().map_err(|_| Error::other("the case", "it has panicked"))?
}
