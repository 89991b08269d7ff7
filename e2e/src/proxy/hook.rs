//! Work that a test does just before a request reaches the server, and undoes before the client gets the answer.

use std::sync::Arc;

use futures::future::{BoxFuture, FutureExt};

use super::statement::Statement;
use crate::error::Result;

type Step<T> = BoxFuture<'static, Result<T>>;

#[derive(Clone)]
pub struct Hook(Arc<dyn Fn(Statement) -> Step<Step<()>> + Send + Sync>);

impl Hook {
    /// `before` runs first. The future that it returns runs when the server has answered.
    pub fn new<Before, After>(before: impl Fn(Statement) -> Before + Send + Sync + 'static) -> Self
    where
        Before: Future<Output = Result<After>> + Send + 'static,
        After: Future<Output = Result<()>> + Send + 'static,
    {
        Self(Arc::new(move |statement| before(statement).map(|after| after.map(FutureExt::boxed)).boxed()))
    }

    pub(super) async fn around<T>(
        &self,
        statement: Statement,
        send: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        // The client only sees its connection end, so the reason is printed here.
        let report = |error: &_| eprintln!("a hook of the fault proxy failed: {error}");
        let after = self.0(statement).await.inspect_err(report)?;
        let answer = send.await;
        after.await.inspect_err(report)?;
        answer
    }
}

impl PartialEq for Hook {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Hook {}

impl std::fmt::Debug for Hook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Hook")
    }
}
