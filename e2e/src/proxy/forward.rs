//! Carrying one request to the member and its answer back, with the fault in between.

use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context as TaskContext, Poll};

use bytes::Bytes;
use http::header::{CONNECTION, CONTENT_LENGTH, HeaderMap, LOCATION, TRANSFER_ENCODING};
use http::{Request, Response, StatusCode};
use hyper::body::{Body, Frame, SizeHint};

use super::log::{Entry, Outcome};
use super::rules::{Fault, Installed};
use super::statement::{Statement, StatementKind};
use crate::error::{Context, Error, Result};

pub(super) const EXCEPTION_CODE: &str = "X-ClickHouse-Exception-Code";
/// A server answers a query before it gives up its `query_id`. Until then it refuses a repetition, without effect.
const SAME_ID_IS_RUNNING: &str = "216";

/// What the client gets: an answer, or (`Err`) the end of its connection without a byte.
pub(super) type Answer = Result<Response<Answering>>;

pub(super) async fn carry(
    upstream: SocketAddr,
    request: Request<Bytes>,
    struck: Option<(Installed, Fault)>,
    entry: Entry,
) -> Answer {
    let Some((rule, fault)) = struck else {
        return Ok(answered(&entry, forward(upstream, request, &entry).await?));
    };
    match fault {
        Fault::CutBeforeSend => {
            entry.outcome(Outcome::NotForwarded);
            rule.reach();
            Err(Error::other("fault", "cut before it was sent"))
        }
        Fault::Status(code) => {
            entry.outcome(Outcome::NotForwarded);
            rule.reach();
            replaced(code)
        }
        Fault::Redirect(place) => {
            entry.outcome(Outcome::NotForwarded);
            rule.reach();
            let mut answer = replaced(StatusCode::TEMPORARY_REDIRECT.as_u16())?;
            answer.headers_mut().insert(LOCATION, place.parse().context("redirect")?);
            Ok(answer)
        }
        Fault::DropSettings => {
            let answer = forward(upstream, without_settings(request)?, &entry).await?;
            rule.reach();
            Ok(answered(&entry, answer))
        }
        Fault::Divert(other) => {
            let answer = forward(other, request, &entry).await?;
            rule.reach();
            Ok(answered(&entry, answer))
        }
        Fault::Exception(code) => {
            entry.outcome(Outcome::NotForwarded);
            rule.reach();
            exception(code)
        }
        Fault::ExceptionAfterEffect(code) => {
            withheld(&entry, &forward(upstream, request, &entry).await?);
            rule.reach();
            exception(code)
        }
        Fault::Disguised(disguise) => {
            let mut answer = Response::default();
            if Statement::read(request.uri(), request.body()).kind == StatementKind::Select {
                answer = forward(upstream, request, &entry).await?;
                withheld(&entry, &answer);
            } else {
                entry.outcome(Outcome::NotForwarded);
            }
            rule.reach();
            Ok(disguise.applied_to(answer).map(Answering::whole))
        }
        Fault::Around(hook) => {
            let statement = Statement::read(request.uri(), request.body());
            let answer = hook.around(statement, forward(upstream, awaited(request)?, &entry)).await;
            // A server breaks off an answer that it has begun to stream, if the statement then fails.
            rule.reach();
            Ok(answered(&entry, answer?))
        }
        Fault::HoldRequest => {
            rule.reach();
            rule.held().await;
            Ok(answered(&entry, forward(upstream, request, &entry).await?))
        }
        Fault::HoldAnswer => {
            let answer = forward(upstream, request, &entry).await?;
            rule.reach();
            rule.held().await;
            Ok(answered(&entry, answer))
        }
        Fault::SendTwice => {
            forward(upstream, request.clone(), &entry).await?;
            let answer = loop {
                let answer = forward(upstream, request.clone(), &entry).await?;
                if answer.headers().get(EXCEPTION_CODE).is_none_or(|code| code != SAME_ID_IS_RUNNING) {
                    break answer;
                }
            };
            rule.reach();
            Ok(answered(&entry, answer))
        }
        Fault::DropAnswer => {
            withheld(&entry, &forward(upstream, request, &entry).await?);
            rule.reach();
            Err(Error::other("fault", "answer dropped"))
        }
        Fault::StatusAfterEffect(code) => {
            withheld(&entry, &forward(upstream, request, &entry).await?);
            rule.reach();
            replaced(code)
        }
        Fault::TruncateBody => {
            let answer = forward(upstream, request, &entry).await?;
            withheld(&entry, &answer);
            rule.reach();
            Ok(answer.map(|body| Answering::half(&body)))
        }
    }
}

async fn forward(upstream: SocketAddr, request: Request<Bytes>, entry: &Entry) -> Result<Response<Bytes>> {
    entry.forwarded();
    let mut sent = request;
    end_to_end(sent.headers_mut());
    match crate::http::send(upstream, sent).await {
        Ok(mut answer) => {
            end_to_end(answer.headers_mut());
            Ok(answer)
        }
        Err(e) => {
            entry.outcome(Outcome::UpstreamFailed(e.to_string()));
            Err(e)
        }
    }
}

/// Makes the server answer an ON CLUSTER statement only when the hosts have run it, so that a hook's second step comes after that.
fn awaited(mut request: Request<Bytes>) -> Result<Request<Bytes>> {
    let url =
        request.uri().to_string().replace("distributed_ddl_task_timeout=0", "distributed_ddl_task_timeout=5");
    *request.uri_mut() = url.parse().context("URL")?;
    Ok(request)
}

fn without_settings(mut request: Request<Bytes>) -> Result<Request<Bytes>> {
    const KEPT: [&str; 7] =
        ["query", "database", "default_format", "compress", "decompress", "extremes", "log_comment"];
    let is_kept = |pair: &&str| pair.split_once('=').is_some_and(|(name, _)| KEPT.contains(&name));
    let kept = Vec::from_iter(request.uri().query().unwrap_or_default().split('&').filter(is_kept));
    *request.uri_mut() = format!("{}?{}", request.uri().path(), kept.join("&")).parse().context("URL")?;
    Ok(request)
}

/// Framing belongs to each hop; all else goes through untouched.
fn end_to_end(headers: &mut HeaderMap) {
    headers.remove(CONNECTION);
    headers.remove(TRANSFER_ENCODING);
    headers.remove(CONTENT_LENGTH);
}

fn answered(entry: &Entry, answer: Response<Bytes>) -> Response<Answering> {
    entry.outcome(Outcome::Answered { status: answer.status().as_u16(), bytes: answer.body().len() });
    answer.map(Answering::whole)
}

fn withheld(entry: &Entry, answer: &Response<Bytes>) {
    entry.outcome(Outcome::Withheld { status: answer.status().as_u16() });
}

fn replaced(code: u16) -> Answer {
    let status = StatusCode::from_u16(code).context("status of a rule")?;
    let mut answer = Response::new(Answering::whole(Bytes::from_static(b"from the fault proxy\n")));
    *answer.status_mut() = status;
    Ok(answer)
}

fn exception(code: u16) -> Answer {
    let text = format!("Code: {code}. DB::Exception: from the fault proxy.\n");
    Response::builder()
        .status(StatusCode::INTERNAL_SERVER_ERROR)
        .header(EXCEPTION_CODE, code)
        .body(Answering::whole(text.into()))
        .context("an error answer")
}

/// A body that may promise more than it gives.
#[derive(Debug)]
pub struct Answering {
    data: Option<Bytes>,
    promised: u64,
    end: End,
}

#[derive(Debug, PartialEq, Eq)]
enum End {
    Whole,
    /// One poll later, so that head and first half are flushed before the connection ends.
    BreakNext,
    BreakNow,
}

impl Answering {
    fn whole(data: Bytes) -> Self {
        Self { promised: data.len() as u64, data: Some(data), end: End::Whole }
    }

    /// An empty body is cut too: one byte is promised and none comes.
    fn half(data: &Bytes) -> Self {
        let promised = data.len().max(1) as u64;
        Self { promised, data: Some(data.slice(..data.len() / 2)), end: End::BreakNext }
    }
}

impl Body for Answering {
    type Data = Bytes;
    type Error = std::io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut TaskContext<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, std::io::Error>>> {
        if let Some(data) = self.data.take().filter(|d| !d.is_empty()) {
            return Poll::Ready(Some(Ok(Frame::data(data))));
        }
        match self.end {
            End::Whole => Poll::Ready(None),
            End::BreakNext => {
                self.end = End::BreakNow;
                cx.waker().wake_by_ref();
                Poll::Pending
            }
            End::BreakNow => Poll::Ready(Some(Err(std::io::Error::other("body truncated by rule")))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.end == End::Whole && self.data.as_ref().is_none_or(Bytes::is_empty)
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.promised)
    }
}
