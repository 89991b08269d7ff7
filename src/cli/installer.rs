//! The tools that install ClickHouse on Kubernetes: how each is recognized, and where it takes server settings.
//! The installer guide prints the same snippets, and the acceptance tests compare them.

use crate::clickhouse::catalog::survey::Marks;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Installer {
    Altinity,
    Official,
    Bitnami,
    Other,
}

const ALTINITY: &str = "\
spec:
  configuration:
    settings:
      keeper_map_path_prefix: /keeper_map";

const OFFICIAL: &str = "\
spec:
  settings:
    extraConfig:
      keeper_map_path_prefix: /keeper_map";

const OFFICIAL_GRANT_OPTION: &str = "\
spec:
  settings:
    extraUsersConfig:
      users:
        default:
          grants:
            - query: GRANT ALL ON *.* WITH GRANT OPTION";

const BITNAMI: &str = "\
configdFiles:
  keeper-map.xml: |
    <clickhouse><keeper_map_path_prefix>/keeper_map</keeper_map_path_prefix></clickhouse>";

const FILE: &str = "<clickhouse><keeper_map_path_prefix>/keeper_map</keeper_map_path_prefix></clickhouse>";

impl Installer {
    /// By the macros that each one generates. A wrong guess changes only the advice.
    pub(super) fn of(marks: &Marks) -> Self {
        let value = |name: &str| marks.macros.get(name).map(String::as_str);
        let number = |text: Option<&str>| text.is_some_and(|text| text.parse::<u32>().is_ok());
        if value("installation").is_some() && value("all-sharded-shard").is_some() {
            Self::Altinity
        } else if value("layer").is_some() && number(value("shard").and_then(|it| it.strip_prefix("shard"))) {
            Self::Bitnami
        } else if value("cluster") == Some("default") && number(value("replica")) && marks.users_replicated {
            Self::Official
        } else {
            Self::Other
        }
    }

    /// How to set `keeper_map_path_prefix`: advice, an empty line, and the snippet.
    pub(super) fn keeper_map(self) -> String {
        let (advice, snippet) = match self {
            Self::Altinity => (
                "For the Altinity operator, add this to the ClickHouseInstallation (docs/getting-started/installers.md):",
                ALTINITY,
            ),
            Self::Official => (
                "For the official ClickHouse operator, add this to the ClickHouseCluster (docs/getting-started/installers.md):",
                OFFICIAL,
            ),
            Self::Bitnami => (
                "For the Bitnami chart, add this to its values (docs/getting-started/installers.md, also for charts before 9):",
                BITNAMI,
            ),
            Self::Other => ("Save this as config.d/keeper-map.xml on every server, and restart them:", FILE),
        };
        format!("{advice}\n\n{snippet}")
    }

    /// How to get a login that may create the operator's user, in the same form.
    pub(super) fn grant_option(self) -> String {
        match self {
            Self::Official => format!(
                "For the official ClickHouse operator, add this to the ClickHouseCluster:\n\n{OFFICIAL_GRANT_OPTION}"
            ),
            _ => "Run it as a user with access_management, or with grants WITH GRANT OPTION. In the official image, set CLICKHOUSE_DEFAULT_ACCESS_MANAGEMENT=1.".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn macros_of_a_hand_made_cluster_name_no_installer() {
        for macros in [
            [("cluster", "default"), ("shard", "1"), ("replica", "1")],
            [("layer", "05"), ("shard", "02"), ("replica", "ch-1")],
            [("installation", "eu"), ("shard", "shard1"), ("replica", "ch-1")],
        ] {
            let macros = macros.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            assert_eq!(Installer::of(&Marks { macros, users_replicated: false }), Installer::Other);
        }
    }
}
