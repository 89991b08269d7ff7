//! Waits for several futures at once. This crate has no runtime, and they are few, so each poll goes through all of them.

use super::site::Site;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

fn is_ready<F: Future>(
    future: Pin<&mut F>,
    result: &mut Option<F::Output>,
    context: &mut Context<'_>,
) -> bool {
    if result.is_none()
        && let Poll::Ready(value) = future.poll(context)
    {
        *result = Some(value);
    }
    result.is_some()
}

pub(super) async fn join<A: Future, B: Future>(first: A, second: B) -> (A::Output, B::Output) {
    let (mut first, mut second) = (pin!(first), pin!(second));
    let (mut one, mut other) = (None, None);
    poll_fn(|context| {
        let both =
            is_ready(first.as_mut(), &mut one, context) & is_ready(second.as_mut(), &mut other, context);
        one.take_if(|_| both).zip(other.take_if(|_| both)).map_or(Poll::Pending, Poll::Ready)
    })
    .await
}

pub(super) async fn join_all<F: Future>(futures: Vec<F>) -> Vec<F::Output> {
    let mut all = Vec::from_iter(futures.into_iter().map(|future| (Box::pin(future), None)));
    poll_fn(|context| {
        let ready = all
            .iter_mut()
            .fold(true, |ready, (future, result)| ready & is_ready(future.as_mut(), result, context));
        if ready { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    all.into_iter().filter_map(|(_, result)| result).collect()
}

/// None if the time runs out first, or the pass is interrupted. The work is then dropped, which is as safe as a crash.
pub(super) async fn within<T>(site: &impl Site, ms: u64, work: impl Future<Output = T>) -> Option<T> {
    let until_ms = site.now().boot_ms + ms;
    let timer = async {
        while site.now().boot_ms < until_ms && !site.is_interrupted() {
            site.sleep(super::POLL_MS).await;
        }
    };
    let (mut work, mut timer) = (pin!(work), pin!(timer));
    poll_fn(|context| match work.as_mut().poll(context) {
        Poll::Ready(result) => Poll::Ready(Some(result)),
        Poll::Pending => timer.as_mut().poll(context).map(|()| None),
    })
    .await
}
