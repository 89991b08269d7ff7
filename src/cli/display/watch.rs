//! `status --watch`: a publication, followed to its end.

use super::changes::{change, heading, seconds};
use super::live::{Size, fitted, frame, left};
use super::screen;
use super::view::View;
use crate::api::{ClusterPublication, Outcome};
use crate::cli::colour::draws;
use crate::cli::failure::Failure;
use crate::cli::output::{Format, for_people, put, render};
use crate::presentation::text::screen as lines;
use futures::StreamExt;
use kube::core::NamespaceResourceScope;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{Error, watch_object};
use kube::{Api, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::{Duration, Instant};

/// Between two pictures of a terminal on which nothing changed but the time.
const TICK: Duration = Duration::from_secs(1);

/// A kind that can be followed to its outcome.
pub(in crate::cli) trait Followed:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + Clone
    + DeserializeOwned
    + std::fmt::Debug
    + Send
    + 'static
{
    type Shown: Shown;

    fn shown(&self) -> Self::Shown;
    /// Itself, or each of its tables.
    fn publications(&self) -> Vec<ClusterPublication>;
}

/// What is shown of such an object.
pub(in crate::cli) trait Shown: Serialize + PartialEq {
    /// The outcome, and what the lines of a watch tell.
    fn whole(&self) -> &View;
    fn title(&self) -> String;
    fn screen(&self) -> String;
    /// A line for each rollup that belongs to no single table.
    fn rollups(&self) -> String {
        String::new()
    }
}

impl Followed for ClusterPublication {
    type Shown = View;

    fn shown(&self) -> View {
        View::of(self)
    }

    fn publications(&self) -> Vec<ClusterPublication> {
        vec![self.clone()]
    }
}

impl Shown for View {
    fn whole(&self) -> &View {
        self
    }

    fn title(&self) -> String {
        screen::title(self)
    }

    fn screen(&self) -> String {
        screen::table(self)
    }
}

/// Shows an object while it is followed. `next` and `tick` say whether anybody still reads.
pub(in crate::cli) trait Viewer<K> {
    fn next(&mut self, object: &K) -> Result<bool, Failure>;
    /// A second has passed. `silent`: the API server is not responding.
    fn tick(&mut self, silent: bool) -> Result<bool, Failure>;
    fn end(&mut self) -> Result<(), Failure>;
}

/// Shows every change of the status.
pub(in crate::cli) struct Watch<S> {
    output: Format,
    /// For a scheduler: JSON or YAML is one document at the end.
    as_a_task: bool,
    /// Drawn over itself.
    live: bool,
    begun: Instant,
    shown: Option<S>,
    happened: Vec<String>,
    /// Lines stand above the end's status.
    lined: bool,
    silent: bool,
}

/// Until `ends` holds for the outcome, `stop` is ready, or nobody reads any more.
pub(in crate::cli) async fn follow<K: Followed>(
    viewer: &mut dyn Viewer<K>,
    (api, first): (Api<K>, &K),
    ends: fn(Outcome) -> bool,
    missing: impl Fn() -> Failure,
    stop: impl Future<Output = ()>,
) -> Result<Option<Outcome>, Failure> {
    let mut outcome = first.shown().whole().outcome;
    let mut read = viewer.next(first)?;
    let mut changes = watch_object(api, &first.name_any()).default_backoff().boxed();
    let mut tick = tokio::time::interval(TICK);
    let mut silent = false;
    let mut stop = std::pin::pin!(stop);
    while read && !outcome.is_some_and(ends) {
        tokio::select! {
            found = changes.next() => match found {
                Some(Ok(found)) => {
                    let object = found.ok_or_else(&missing)?;
                    (outcome, silent) = (object.shown().whole().outcome, false);
                    read = viewer.next(&object)?;
                }
                // It asks for a new list by itself.
                Some(Err(Error::WatchError(_))) => {}
                Some(Err(error)) if passes(&error) => {
                    silent = true;
                    read = viewer.tick(silent)?;
                }
                Some(Err(error)) => return Err(error.into()),
                None => return Err("the watch ended".into()),
            },
            () = &mut stop => break,
            _ = tick.tick() => read = viewer.tick(silent)?,
        }
    }
    viewer.end()?;
    Ok(outcome)
}

/// A refusal stays one; a server that is gone comes back.
pub(in crate::cli) fn passes(error: &Error) -> bool {
    let (Error::InitialListFailed(cause) | Error::WatchStartFailed(cause) | Error::WatchFailed(cause)) =
        error
    else {
        return true;
    };
    !matches!(cause, kube::Error::Api(status) if matches!(status.code, 401 | 403 | 404))
}

impl<K: Followed> Viewer<K> for Watch<K::Shown> {
    fn next(&mut self, object: &K) -> Result<bool, Failure> {
        self.silent = false;
        self.show(object.shown())
    }

    fn tick(&mut self, silent: bool) -> Result<bool, Failure> {
        if self.live {
            return self.draw(silent);
        }
        if !std::mem::replace(&mut self.silent, silent) && silent {
            eprintln!("The API server is not responding. Retrying.");
        }
        Ok(true)
    }

    fn end(&mut self) -> Result<(), Failure> {
        self.leave()
    }
}

impl<S: Shown> Watch<S> {
    pub(in crate::cli) fn new(output: Format, as_a_task: bool) -> Self {
        let (live, begun) = (output == Format::Table && draws(), Instant::now());
        Self {
            output,
            as_a_task,
            live,
            begun,
            shown: None,
            happened: Vec::new(),
            lined: false,
            silent: false,
        }
    }

    fn show(&mut self, view: S) -> Result<bool, Failure> {
        if self.shown.as_ref() == Some(&view) {
            return Ok(true);
        }
        let before = self.shown.replace(view);
        let Some(now) = &self.shown else { return Ok(true) };
        if self.output != Format::Table {
            if self.as_a_task {
                return Ok(true);
            }
            let text = render(now, self.output, S::screen)?;
            let apart = if self.output == Format::Yaml { "---\n" } else { "" };
            return Ok(put(&format!("{apart}{text}"))?);
        }
        // What ended before anybody watched has no history.
        let new = if before.is_none() && now.whole().is_final() {
            None
        } else {
            change(self.begun.elapsed(), before.as_ref().map(S::whole), now.whole())
        };
        // The picture has the error itself.
        let told = new.map(|new| lines(&if self.live { new.row } else { new.row + &new.notes }));
        if self.live {
            self.happened.extend(told);
            return self.draw(false);
        }
        let first = told.is_some() && !self.lined;
        let intro = if first { format!("{}{}", now.title(), heading()) } else { String::new() };
        self.lined |= first;
        Ok(put(&for_people(&(lines(&intro) + &told.unwrap_or_default())))?)
    }

    fn draw(&self, silent: bool) -> Result<bool, Failure> {
        let Some(now) = &self.shown else { return Ok(true) };
        let status = render(now, Format::Table, S::screen)?;
        let after = seconds(Duration::from_secs(self.begun.elapsed().as_secs()));
        let last = if silent {
            format!("the API server is not responding; watching for {after}")
        } else {
            format!("watching for {after}; Ctrl-C stops watching, and the publication continues")
        };
        Ok(put(&frame(&fitted(&status, &self.happened, &last, Size::now())))?)
    }

    /// The whole status stays.
    fn leave(&self) -> Result<(), Failure> {
        let Some(now) = &self.shown else { return Ok(()) };
        let status = render(now, self.output, S::screen)?;
        if self.output != Format::Table {
            if self.as_a_task {
                put(&status)?;
            }
        } else if self.live {
            let happened = match self.happened.as_slice() {
                [] => String::new(),
                lines => format!("\n{}{}", heading(), lines.concat()),
            };
            put(&left(&format!("{status}{happened}")))?;
        } else {
            let apart = if self.lined { "\n" } else { "" };
            put(&for_people(&format!("{apart}{status}")))?;
        }
        Ok(())
    }
}
