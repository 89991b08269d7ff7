//! `run`: the operator itself.

use super::access::Access;
use super::exit::USAGE;
use super::failure::Failure;
use crate::controller::{Settings, run};
use crate::kubernetes::leader::Candidacy;
use crate::kubernetes::leader::election::DEFAULT_LEASE_SECONDS;
use crate::kubernetes::scope::{Scope, namespace};
use std::net::SocketAddr;
use std::process::ExitCode;

use crate::telemetry::logging::LogFormat;

/// Arguments of `run`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Address that serves /livez, /readyz and /metrics.
    #[arg(long, default_value = "0.0.0.0:8080")]
    listen: SocketAddr,
    /// Comma-separated namespaces to watch. Defaults to all namespaces.
    #[arg(long, env = "WATCH_NAMESPACES", value_delimiter = ',', value_name = "NAMESPACES", value_parser = namespace)]
    namespaces: Vec<String>,
    /// Format of the log on standard error.
    #[arg(long, env = "LOG_FORMAT", value_enum, default_value_t = LogFormat::Text)]
    log_format: LogFormat,
    /// Enable leader election: several operators can run, and only the holder of the Lease reconciles.
    #[arg(long, env = "LEADER_ELECT")]
    leader_elect: bool,
    /// Name of the Lease.
    #[arg(long, env = "LEASE_NAME", default_value = "publication-operator")]
    lease_name: String,
    /// Namespace of the Lease. Defaults to the namespace of the pod or of the kubeconfig context.
    #[arg(long, env = "POD_NAMESPACE")]
    lease_namespace: Option<String>,
    /// Seconds that other operators wait before they take over a Lease that is not renewed.
    #[arg(long, env = "LEASE_DURATION_SECONDS", default_value_t = DEFAULT_LEASE_SECONDS, value_parser = clap::value_parser!(u32).range(5..=3600))]
    lease_duration_seconds: u32,
    /// Prefix of this process's holder identity in the Lease.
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
    // The pause of a rebuild is nested so deeply that a debug build overflows the default of 2 MiB.
    let stack_bytes = 8 << 20;
    let runtime =
        tokio::runtime::Builder::new_multi_thread().thread_stack_size(stack_bytes).enable_all().build();
    let ran = runtime.map_err(Failure::from).and_then(|runtime| {
        runtime.block_on(async {
            let kubernetes = args.access.config().await?;
            let settings = Settings { kubernetes, listen: args.listen, candidacy, scope };
            Ok(run(settings).await?)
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
