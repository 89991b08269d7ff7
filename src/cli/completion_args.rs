//! The arguments of `completion` are apart from the command, because the parser needs them and the command needs the parser.

use clap::Args as ClapArgs;
use clap_complete::Shell;

/// Arguments of `completion`.
#[derive(Debug, ClapArgs)]
pub(crate) struct Args {
    /// Shell to print the script for.
    #[arg(value_enum)]
    pub(super) shell: Shell,
}
