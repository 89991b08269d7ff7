//! The API server and the namespace of a command that creates objects, and the signals that interrupt that command.

use crate::api::Outcome;
use crate::cli::access::{Access, stated};
use crate::cli::exit::{COULD_NOT_TELL, exit_code};
use crate::cli::failure::{Failure, Stop};
use crate::cli::interrupt::{self, INTERRUPTED};
use crate::kubernetes::writes::strict_post;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use kube::core::NamespaceResourceScope;
use kube::{Api, Client, Resource};
use publication_protocol::sql::secrets::{self, Secret};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Duration;
use tokio::signal::unix::SignalKind;

/// With this parameter the API server validates an object, and stores nothing.
pub(in crate::cli) const DRY_RUN: &str = "&dryRun=All";

/// Refuses SQL with a password or a key in any of the fields that are to go into an object.
pub(in crate::cli) fn check_no_secret(fields: &Value, remedy: &str) -> Result<(), Stop> {
    match fields {
        Value::Object(fields) => fields.values().try_for_each(|it| check_no_secret(it, remedy)),
        Value::Array(items) => items.iter().try_for_each(|it| check_no_secret(it, remedy)),
        Value::String(sql) => secrets::find(sql).first().map_or(Ok(()), |Secret { function, .. }| {
            Err(Stop::Refused(format!(
                "the SQL has a password or a key in {function}(), and would be stored in a Kubernetes object that others can read. {remedy}"
            )))
        }),
        _ => Ok(()),
    }
}

#[derive(Clone)]
pub(in crate::cli) struct Kube {
    client: Client,
    namespace: String,
    interrupt: Shared<BoxFuture<'static, ()>>,
}

impl Kube {
    pub(in crate::cli) async fn connect(
        access: &Access,
        namespace: Option<&String>,
    ) -> Result<Self, Failure> {
        let mut config = access.config().await?;
        // If the client resent a request by itself, the second one could be refused after the first was stored.
        config.default_retry = false;
        let namespace = stated(namespace).unwrap_or_else(|| config.default_namespace.clone());
        let interrupt = std::future::pending().boxed().shared();
        Ok(Self { client: Client::try_from(config)?, namespace, interrupt })
    }

    /// From now on, SIGINT, SIGTERM and `other` no longer end the process. They end only the calls that wait for them.
    pub(in crate::cli) fn catch_signals(&mut self, other: Option<SignalKind>) -> Result<(), Failure> {
        self.interrupt = interrupt::catch(other)?.shared();
        Ok(())
    }

    pub(in crate::cli) fn client(&self) -> &Client {
        &self.client
    }

    pub(in crate::cli) fn namespace(&self) -> &str {
        &self.namespace
    }

    pub(in crate::cli) fn api<K: Resource<DynamicType = (), Scope = NamespaceResourceScope>>(
        &self,
    ) -> Api<K> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Creates the object. The API server refuses a field that it does not know.
    pub(in crate::cli) async fn post<K>(&self, manifest: &Value, parameters: &str) -> kube::Result<K>
    where
        K: Resource<DynamicType = ()> + DeserializeOwned,
    {
        let request = strict_post(&K::url_path(&(), Some(&self.namespace)), parameters, manifest);
        self.client.request(request.map_err(kube::Error::HttpError)?).await
    }

    /// Gives the result of `work`, unless a signal comes first or has come already.
    pub(in crate::cli) async fn unless_interrupted<T>(
        &self,
        work: impl Future<Output = Result<T, Stop>>,
    ) -> Result<T, Stop> {
        tokio::select! {
            biased;
            () = self.interrupt.clone() => Err(Stop::Unknown(INTERRUPTED.to_owned())),
            done = work => done,
        }
    }

    /// Gives the exit code of a command that has followed an object up to this outcome, or up to a signal.
    pub(in crate::cli) fn exit_code(&self, outcome: Option<Outcome>) -> u8 {
        let is_interrupted = outcome.is_none() && self.interrupt.peek().is_some();
        if is_interrupted { COULD_NOT_TELL } else { exit_code(outcome) }
    }

    /// Returns when a signal has come, or the timeout has passed.
    pub(in crate::cli) async fn interrupted_or_late(&self, timeout: Option<Duration>) {
        let _ = tokio::time::timeout(timeout.unwrap_or(Duration::MAX), self.interrupt.clone()).await;
    }
}
