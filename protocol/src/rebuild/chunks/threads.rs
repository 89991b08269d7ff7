//! Chooses how many threads the statements of a rebuild get (Y-2).

pub(crate) const DEFAULT: u64 = 4;
/// Each further thread of the copy needs about this much memory.
const THREAD_BYTES: u64 = 64 << 20;
/// From this table size on, the user is advised to allow more threads. They would save little time on a smaller table.
const LARGE_TABLE_BYTES: u64 = 10 << 30;

/// What one server allows the `rebuildUser`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Allowance {
    pub cores: u64,
    /// The lowest `MAX` constraint that the user's profile has on a thread setting, such as `max_threads`.
    pub threads: Option<u64>,
    /// The profile has a `CONST` constraint on a setting of threads.
    pub has_fixed_threads: bool,
    pub memory_bytes: Option<u64>,
}

/// The lowest memory limit of any server.
pub(crate) fn memory_limit(servers: &[Allowance]) -> Option<u64> {
    servers.iter().filter_map(|it| it.memory_bytes).min()
}

/// Gives the number of threads for a table of this size, and a warning or advice for the user. The number stays within the profile's
/// constraints, because a server would refuse the statement otherwise. With 0, the profile decides.
pub(crate) fn choose(wanted: Option<u64>, servers: &[Allowance], table_bytes: u64) -> (u64, Option<String>) {
    if servers.iter().any(|it| it.has_fixed_threads) {
        let why = "maxThreads has no effect, because the profile of the rebuildUser fixes the threads";
        return (0, wanted.map(|_| why.to_owned()));
    }
    let allowed = servers.iter().filter_map(|it| it.threads).min().unwrap_or(u64::MAX);
    let memory_bytes = memory_limit(servers).unwrap_or(u64::MAX);
    let most = allowed.min(DEFAULT.max(memory_bytes / THREAD_BYTES));
    if wanted.unwrap_or(DEFAULT) > most {
        let why = if most == allowed {
            "the profile of the rebuildUser allows no more"
        } else {
            "more would not fit the memory limit; raise checks.maxMemoryBytes of the PublicationCluster, and max_memory_usage of the rebuildUser"
        };
        return (most, Some(format!("maxThreads is lowered to {most}, because {why}")));
    }
    let cores = servers.iter().map(|it| it.cores).min().unwrap_or(0);
    let suggested = most.min(cores / 2);
    let advice = (wanted.is_none() && suggested >= 2 * DEFAULT && table_bytes >= LARGE_TABLE_BYTES).then(|| {
        format!("the rebuild uses {DEFAULT} of {cores} cores; if the servers can spare more, set maxThreads (--max-threads {suggested})")
    });
    (wanted.unwrap_or(DEFAULT), advice)
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-2
    #[test]
    fn the_tightest_server_decides_and_a_large_one_gets_advice() {
        let large = Allowance { cores: 64, memory_bytes: Some(2 << 30), ..Allowance::default() };
        for (wanted, other, threads, said) in [
            (Some(16), large, 16, ""),
            (Some(64), large, 32, "memory limit"),
            (Some(16), Allowance { threads: Some(6), ..large }, 6, "profile"),
            (Some(16), Allowance { has_fixed_threads: true, ..large }, 0, "fixes the threads"),
            (None, Allowance { memory_bytes: Some(1), ..large }, 4, ""),
            (None, Allowance { cores: 8, ..large }, 4, ""),
            (None, large, 4, "--max-threads 32"),
        ] {
            let (chosen, warning) = choose(wanted, &[large, other], 1 << 40);
            assert_eq!((chosen, warning.is_none()), (threads, said.is_empty()), "{warning:?}");
            assert!(warning.unwrap_or_default().contains(said));
        }
    }
}
