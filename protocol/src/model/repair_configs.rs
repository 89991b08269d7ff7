//! Q: the configurations with repairs.

use super::repair::Repairs;
use super::retention::Retains;
use super::state::Config;

/// What a configuration must reach, so that it is known to contain a repair.
pub(super) fn must_reach(config: &Config) -> Vec<&'static str> {
    let Repairs { automatic, orders, .. } = config.repairs;
    let revert =
        if config.replicated && config.absent_target { "repair Revert" } else { "repair Revert by swaps" };
    let wanted =
        [(automatic || orders > 0, "repair Finish by swaps"), (orders > 0 && config.replicas > 1, revert)];
    wanted.into_iter().filter_map(|(is, end)| is.then_some(end)).collect()
}

const AUTOMATIC: Repairs = Repairs { automatic: true, orders: 0, power_loss: false, may_stop: false };
const ORDERED: Repairs = Repairs { automatic: false, orders: 1, ..AUTOMATIC };
/// The second verdict turns the first around.
const TURNED: Repairs = Repairs { orders: 2, ..ORDERED };

fn config(name: &'static str, repairs: Repairs) -> Config {
    let base = Config { name, repairs, replicas: 2, workers: vec![0], faults: 2, ..Config::default() };
    Config { snapshot: true, coarse: true, ..base }
}

/// Statements are late, and run twice.
fn late(name: &'static str, repairs: Repairs) -> Config {
    Config { delay: true, twice: true, ..config(name, repairs) }
}

pub(super) fn light() -> Vec<Config> {
    vec![
        Config { refuse: true, twice: true, ..config("n2_repair_twice", AUTOMATIC) },
        Config { faults: 1, ..late("n2_repair_late", ORDERED) },
        Config { faults: 1, absent_target: true, ..late("n2_repair_absent_target", ORDERED) },
    ]
}

pub(super) fn heavy() -> Vec<Config> {
    let stops = |repairs| Repairs { may_stop: true, ..repairs };
    let failing = |name, repairs| Config { refuse: true, twice: true, ..config(name, repairs) };
    let database = |name, repairs| Config { replicated: true, recovery: true, ..late(name, repairs) };
    let power_loss = Repairs { power_loss: true, ..stops(AUTOMATIC) };
    vec![
        late("n2_repair_late_and_twice", AUTOMATIC),
        Config { coarse: false, removal: true, ..failing("n2_repair_double_execution", AUTOMATIC) },
        Config { loss: true, crash: true, down: true, ..config("n2_repair_crash", AUTOMATIC) },
        Config { snapshot: false, split: true, ..failing("n2_repair_split", AUTOMATIC) },
        Config { replicas: 3, sharded: true, ..failing("n3_repair_two_shards", AUTOMATIC) },
        Config { faults: 1, refuse: true, ..late("n2_repair_verdicts", TURNED) },
        Config { faults: 1, absent_target: true, ..late("n2_repair_guards", TURNED) },
        Config { faults: 3, workers: vec![0, 0], refuse: true, ..config("n2_w2_repair", AUTOMATIC) },
        Config { delay: true, ..config("n2_repair_power_loss", power_loss) },
        Config { refuse: true, removal: true, ..database("n2_repair_database_log", AUTOMATIC) },
        Config { faults: 1, removal: true, ..database("n2_repair_database_log_verdicts", TURNED) },
        Config { absent_target: true, ..database("n2_repair_database_log_absent_target", stops(ORDERED)) },
        Config {
            replicas: 1,
            faults: 1,
            workers: vec![0, 1, 2],
            retains: Some(Retains::ForLong),
            refuse: true,
            ..config("n1_repair_of_a_rollback", ORDERED)
        },
    ]
}
