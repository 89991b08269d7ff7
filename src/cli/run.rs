//! `run`: the operator itself.

use super::access::Access;
use super::{Failure, USAGE};
use crate::controller::{Settings, run};
use crate::kubernetes::leader::Candidacy;
use crate::kubernetes::scope::{Scope, namespace};
use crate::telemetry::logging::LogFormat;
use std::net::SocketAddr;
use std::process::ExitCode;

/// Arguments of `run`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Address of /livez, /readyz and /metrics.
    #[arg(long, default_value = "0.0.0.0:8080")]
    listen: SocketAddr,
    /// Work in these namespaces only, as in a,b; in all of them when left out.
    #[arg(long, env = "WATCH_NAMESPACES", value_delimiter = ',', value_name = "NAMESPACES", value_parser = namespace)]
    namespaces: Vec<String>,
    /// Format of the log on standard error.
    #[arg(long, env = "LOG_FORMAT", value_enum, default_value_t = LogFormat::Text)]
    log_format: LogFormat,
    /// Work only while holding a Lease; several operators may run then, and one of them works.
    #[arg(long, env = "LEADER_ELECT")]
    leader_elect: bool,
    /// Name of the Lease.
    #[arg(long, env = "LEASE_NAME", default_value = "publication-operator")]
    lease_name: String,
    /// Namespace of the Lease; that of the pod or of the kubeconfig by default.
    #[arg(long, env = "POD_NAMESPACE")]
    lease_namespace: Option<String>,
    /// How long a leader that says nothing is waited for.
    #[arg(long, env = "LEASE_DURATION_SECONDS", default_value_t = 15, value_parser = clap::value_parser!(u32).range(5..=3600))]
    lease_duration_seconds: u32,
    /// The beginning of this process's name in the Lease.
    #[arg(long, env = "POD_NAME", default_value = "publication-operator")]
    pod_name: String,
    #[command(flatten)]
    access: Access,
}

/// Once it runs, everything that is said is a line of the log, its end included.
pub(super) fn main(args: Args) -> ExitCode {
    let scope = match Scope::of(args.namespaces) {
        Ok(scope) => scope,
        Err(error) => {
            eprintln!("error: {error}");
            return ExitCode::from(USAGE);
        }
    };
    crate::telemetry::logging::init(args.log_format);
    let candidacy = args.leader_elect.then_some(Candidacy {
        namespace: args.lease_namespace,
        lease: args.lease_name,
        lease_seconds: args.lease_duration_seconds,
        pod: args.pod_name,
    });
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let ran = runtime.map_err(Failure::from).and_then(|runtime| {
        runtime.block_on(async {
            let kubernetes = args.access.config().await?;
            Ok(run(Settings { kubernetes, listen: args.listen, candidacy, scope }).await?)
        })
    });
    match ran {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(%error, "the operator cannot run");
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    fn given(args: &[&str]) -> Result<Vec<String>, String> {
        let line = Line::try_parse_from(["run"].iter().chain(args));
        line.map(|line| line.args.namespaces).map_err(|error| error.to_string())
    }

    #[test]
    fn namespaces_are_a_list_and_none_of_them_is_empty() {
        assert_eq!(given(&[]), Ok(vec![]));
        let both = Ok(vec!["shop".to_owned(), "platform".to_owned()]);
        assert_eq!(given(&["--namespaces", "shop,platform"]), both);
        assert_eq!(given(&["--namespaces", "shop", "--namespaces", "platform"]), both);
        for bad in ["", "shop,", "shop, platform", "Shop", "*"] {
            let refused = given(&["--namespaces", bad]).unwrap_err();
            assert!(
                refused.contains("--namespaces") && refused.contains("is not the name of a namespace"),
                "{refused}"
            );
        }
    }
}
