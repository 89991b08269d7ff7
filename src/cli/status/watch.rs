//! `status --watch`: a publication, followed to its end.

use super::Failure;
use super::changes::{change, heading, seconds};
use super::live::{Size, fitted, frame, left};
use super::screen;
use super::view::View;
use crate::api::{ClusterPublication, Outcome};
use crate::cli::colour::draws;
use crate::cli::output::{Format, for_people, put, render, screen as lines};
use futures::StreamExt;
use kube::core::NamespaceResourceScope;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{Error, watch_object};
use kube::{Api, Resource};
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
}

/// What is shown of such an object.
pub(in crate::cli) trait Shown: Serialize + PartialEq {
    /// The outcome, and what the lines of a watch tell.
    fn whole(&self) -> &View;
    fn title(&self) -> String;
    fn screen(&self) -> String;
}

impl Followed for ClusterPublication {
    type Shown = View;

    fn shown(&self) -> View {
        View::of(self)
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

/// What to follow, and for whom.
#[derive(Clone, Copy)]
pub(in crate::cli) struct Following<'a> {
    pub name: &'a str,
    pub output: Format,
    /// For a scheduler: Blocked ends the watch too, and JSON or YAML is one document at the end.
    pub as_a_task: bool,
}

/// What it looked like so far.
struct Watch<'a, S> {
    args: Following<'a>,
    /// Drawn over itself.
    live: bool,
    begun: Instant,
    shown: Option<S>,
    happened: Vec<String>,
    /// Lines stand above the end's status.
    lined: bool,
}

/// Until it has Succeeded or Failed, `stop` is ready, or nobody reads any more.
pub(in crate::cli) async fn follow<K: Followed>(
    args: Following<'_>,
    api: Api<K>,
    first: K::Shown,
    missing: impl Fn() -> Failure,
    stop: impl Future<Output = ()>,
) -> Result<Option<Outcome>, Failure> {
    let live = args.output == Format::Table && draws();
    let mut watch =
        Watch { args, live, begun: Instant::now(), shown: None, happened: Vec::new(), lined: false };
    let mut read = watch.next(first)?;
    let mut changes = watch_object(api, args.name).default_backoff().boxed();
    let mut tick = tokio::time::interval(TICK);
    let mut silent = false;
    let mut stop = std::pin::pin!(stop);
    while read && !watch.is_final() {
        tokio::select! {
            found = changes.next() => match found {
                Some(Ok(found)) => {
                    silent = false;
                    read = watch.next(found.ok_or_else(&missing)?.shown())?;
                }
                // It asks for a new list by itself.
                Some(Err(Error::WatchError(_))) => {}
                Some(Err(error)) if passes(&error) => {
                    if !std::mem::replace(&mut silent, true) && !live {
                        eprintln!("The API server is not responding. Retrying.");
                    }
                }
                Some(Err(error)) => return Err(error.into()),
                None => return Err("the watch ended".into()),
            },
            () = &mut stop => break,
            _ = tick.tick(), if live => read = watch.draw(silent)?,
        }
    }
    watch.end()?;
    Ok(watch.shown.and_then(|view| view.whole().outcome))
}

/// A refusal stays one; a server that is gone comes back.
fn passes(error: &Error) -> bool {
    let (Error::InitialListFailed(cause) | Error::WatchStartFailed(cause) | Error::WatchFailed(cause)) =
        error
    else {
        return true;
    };
    !matches!(cause, kube::Error::Api(status) if matches!(status.code, 401 | 403 | 404))
}

impl<S: Shown> Watch<'_, S> {
    fn is_final(&self) -> bool {
        let ends = |view: &View| view.is_final() || (self.args.as_a_task && view.outcome.is_some());
        self.shown.as_ref().map(S::whole).is_some_and(ends)
    }

    /// Says whether anybody reads.
    fn next(&mut self, view: S) -> Result<bool, Failure> {
        if self.shown.as_ref() == Some(&view) {
            return Ok(true);
        }
        let before = self.shown.replace(view);
        let Some(now) = &self.shown else { return Ok(true) };
        if self.args.output != Format::Table {
            if self.args.as_a_task {
                return Ok(true);
            }
            let text = render(now, self.args.output, S::screen)?;
            let apart = if self.args.output == Format::Yaml { "---\n" } else { "" };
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
    fn end(&self) -> Result<(), Failure> {
        let Some(now) = &self.shown else { return Ok(()) };
        let status = render(now, self.args.output, S::screen)?;
        if self.args.output != Format::Table {
            if self.args.as_a_task {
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
