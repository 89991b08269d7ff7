//! Which API server is asked, and as whom: options as kubectl has them, before the command's name or behind it.

use super::failure::Failure;
use super::proxy;
use clap::{Args, ValueHint};
use http::header::{HeaderValue, USER_AGENT};
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::{Client, Config};
use std::env;
use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

const HEADING: &str = "Kubernetes";
/// Without a byte for so long nothing comes any more: the API server ends a quiet watch after 290 s.
const QUIET_MAX: Duration = Duration::from_secs(330);
/// How the API server's audit log names this program.
const AGENT: &str = concat!("publication-operator/", env!("CARGO_PKG_VERSION"));

/// Part of every command that asks Kubernetes.
#[derive(Debug, Clone, Default, Args)]
#[group(skip)]
pub(crate) struct Access {
    /// Path of the kubeconfig. Defaults to $KUBECONFIG or ~/.kube/config.
    #[arg(long, global = true, hide_short_help = true, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = HEADING)]
    kubeconfig: Option<OsString>,
    /// Kubeconfig context to use. Defaults to the current context.
    #[arg(long, global = true, hide_short_help = true, value_name = "NAME", help_heading = HEADING)]
    context: Option<String>,
}

/// As kubectl has it: what is empty names nothing, as in scripts with a variable that is not set.
pub(super) fn stated(asked: Option<&String>) -> Option<String> {
    asked.filter(|name| !name.is_empty()).cloned()
}

/// Merges the files of `KUBECONFIG`, or reads the default one. As kubectl does, it skips those that are missing or empty. A
/// broken one is an error, because it is no reason to ask another cluster, as in a pod that brings its own.
fn default_kubeconfig() -> Result<Option<Kubeconfig>, KubeconfigError> {
    let files = match env::var_os("KUBECONFIG").filter(|files| !files.is_empty()) {
        Some(files) => Vec::from_iter(env::split_paths(&files)),
        None => Vec::from_iter(env::var_os("HOME").map(|home| Path::new(&home).join(".kube/config"))),
    };
    let mut merged: Option<Kubeconfig> = None;
    for file in files.iter().filter(|file| file.metadata().is_ok_and(|found| found.len() > 0)) {
        merged = Some(merged.unwrap_or_default().merge(Kubeconfig::read_from(file)?)?);
    }
    Ok(merged)
}

impl Access {
    /// A client, and the namespace that was asked for or else that of the context.
    pub(super) async fn connect(&self, namespace: Option<&String>) -> Result<(Client, String), Failure> {
        let config = self.config().await?;
        let namespace = stated(namespace).unwrap_or_else(|| config.default_namespace.clone());
        Ok((Client::try_from(config)?, namespace))
    }

    /// What they name.
    pub(super) async fn config(&self) -> Result<Config, Failure> {
        let file = self.kubeconfig.as_ref().filter(|file| !file.is_empty());
        let context = stated(self.context.as_ref());
        let chosen = KubeConfigOptions { context, ..KubeConfigOptions::default() };
        let unusable =
            |why: &dyn std::fmt::Display| Failure::from(format!("cannot load the kubeconfig: {why}"));
        let read = match file {
            Some(file) => Some(Kubeconfig::read_from(file).map_err(|e| unusable(&e))?),
            None => match default_kubeconfig().map_err(|e| unusable(&e))? {
                None if chosen.context.is_some() => Some(Kubeconfig::read().map_err(|e| unusable(&e))?),
                found => found,
            },
        };
        let mut config = match read {
            Some(read) => {
                let found = Config::from_custom_kubeconfig(read.clone(), &chosen).await;
                let mut config = found.map_err(|e| unusable(&e))?;
                config.proxy_url = proxy::of(&read, chosen.context.as_deref(), &config.cluster_url);
                config
            }
            #[expect(clippy::disallowed_methods)] // here it is
            // Inside a pod there is no kubeconfig, and none is needed.
            None => Config::infer().await.map_err(|e| unusable(&e))?,
        };
        config.read_timeout = Some(QUIET_MAX);
        config.reset_reader_on_write = true;
        config.headers.push((USER_AGENT, HeaderValue::from_static(AGENT)));
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_from_an_unset_variable_is_the_default_one() {
        assert_eq!(stated(Some(&String::new())), None);
        assert_eq!(stated(Some(&"shop".to_owned())).as_deref(), Some("shop"));
    }
}
