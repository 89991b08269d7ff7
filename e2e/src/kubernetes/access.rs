//! Ways into the control plane: kubeconfigs, ServiceAccount tokens, access reviews, real kubectl and real helm.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec};
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::Api;
use kube::api::PostParams;
use serde_json::json;
use tokio::process::Command;

use super::{ControlPlane, GROUP, Installed};
use crate::error::{Context, Result};
use crate::paths;

const TOKEN_SECONDS: i64 = 6 * 3600;

impl ControlPlane {
    pub async fn kubectl<A: AsRef<std::ffi::OsStr>>(
        &self,
        args: impl IntoIterator<Item = A>,
    ) -> Result<String> {
        paths::output(&mut self.program("kubectl", args)?, None).await
    }

    /// `kubectl apply -f -`, as a person does it.
    pub async fn apply_yaml(&self, yaml: &str) -> Result<String> {
        paths::output(&mut self.program("kubectl", ["apply", "-f", "-"])?, Some(yaml)).await
    }

    pub async fn helm<A: AsRef<std::ffi::OsStr>>(&self, args: impl IntoIterator<Item = A>) -> Result<String> {
        paths::output(&mut self.program(self.helm, args)?, None).await
    }

    /// What the API server says of a user's rights to one of our kinds (its plural) in a namespace.
    pub async fn may(&self, user: &str, verb: &str, plural: &str, namespace: &str) -> Result<bool> {
        let attributes = ResourceAttributes {
            verb: Some(verb.to_owned()),
            group: Some(GROUP.to_owned()),
            resource: Some(plural.to_owned()),
            namespace: Some(namespace.to_owned()),
            ..ResourceAttributes::default()
        };
        let spec = SubjectAccessReviewSpec {
            user: Some(user.to_owned()),
            resource_attributes: Some(attributes),
            ..SubjectAccessReviewSpec::default()
        };
        let review = SubjectAccessReview { spec, ..SubjectAccessReview::default() };
        let reviews: Api<SubjectAccessReview> = Api::all(self.client());
        let answer = reviews.create(&PostParams::default(), &review).await.context("access review")?;
        Ok(answer.status.is_some_and(|status| status.allowed))
    }

    /// A bound token through the TokenRequest API.
    pub async fn service_account_token(&self, namespace: &str, name: &str) -> Result<String> {
        let spec =
            TokenRequestSpec { expiration_seconds: Some(TOKEN_SECONDS), ..TokenRequestSpec::default() };
        let request = TokenRequest { spec: Some(spec), ..TokenRequest::default() };
        let accounts: Api<ServiceAccount> = Api::namespaced(self.client(), namespace);
        let what = format!("a token of {namespace}/{name}");
        let answer = accounts.create_token_request(name, &PostParams::default(), &request).await;
        answer.context(what.clone())?.status.and_then(|status| status.token).context(what)
    }

    /// A kubeconfig file with this token and nothing else.
    pub fn kubeconfig_for_token(&self, user: &str, token: &str) -> Result<PathBuf> {
        let text = kubeconfig_text(&self.server, &self.own()?.pki.ca_pem, user, token);
        write_private(&self.dir.join(format!("{user}.kubeconfig")), &text)
    }

    /// Both of the above for the chart's ServiceAccount.
    pub async fn operator_kubeconfig(&self, installed: &Installed) -> Result<PathBuf> {
        let token = self.service_account_token(&installed.namespace, &installed.service_account).await?;
        self.kubeconfig_for_token(&installed.service_account, &token)
    }

    pub(crate) fn program<A: AsRef<std::ffi::OsStr>>(
        &self,
        name: &str,
        args: impl IntoIterator<Item = A>,
    ) -> Result<Command> {
        let mut command = Command::new(paths::tool(name)?);
        command.env("GOGC", super::GOGC);
        let home = self.dir.join("home");
        // Their caches and configuration stay in the work directory.
        command.args(args).env("KUBECONFIG", &self.kubeconfig).env("HOME", &home).env("TMPDIR", &self.dir);
        for name in ["HELM_CACHE_HOME", "HELM_CONFIG_HOME", "HELM_DATA_HOME"] {
            command.env(name, home.join(name));
        }
        Ok(command)
    }
}

/// YAML takes JSON, which spares us a second quoting.
pub(super) fn kubeconfig_text(server: &str, ca_pem: &str, user: &str, token: &str) -> String {
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "e2e",
        "clusters": [{"name": "e2e", "cluster": {
            "server": server, "certificate-authority-data": STANDARD.encode(ca_pem),
        }}],
        "users": [{"name": user, "user": {"token": token}}],
        "contexts": [{"name": "e2e", "context": {"cluster": "e2e", "user": user}}],
    })
    .to_string()
}

/// Readable by its owner only: kubectl and helm warn otherwise, and it holds a token.
pub(super) fn write_private(path: &Path, text: &str) -> Result<PathBuf> {
    use std::io::Write;
    use std::os::unix::fs::OpenOptionsExt;

    let what = format!("write {}", path.display());
    let mut options = std::fs::OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.open(path).context(what.clone())?;
    file.write_all(text.as_bytes()).context(what)?;
    Ok(path.to_owned())
}
