//! Finds a URL for one server of each shard. `system.clusters` has only native ports, so each URL is derived, and then asked who it is.

use super::Result;
use super::endpoint::{Endpoint, Named};
use crate::author::Error::{self, Refused};
use crate::author::{Reach, Server};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The servers of one cluster that the command reaches.
pub(super) struct Reached {
    first: Rc<Endpoint>,
    given: Vec<Rc<Endpoint>>,
    /// It is the option that gives further URLs.
    option: &'static str,
}

impl Reached {
    pub(super) async fn new(first: &Rc<Endpoint>, urls: &[String], option: &'static str) -> Result<Self> {
        let mut this = Self { first: Rc::clone(first), given: Vec::new(), option };
        for url in urls {
            let found = this.connect(url).await?;
            if first.shard_of(found.server().id).is_none() {
                return Err(Refused(format!(
                    "{option}: {} is no server of the cluster of {}",
                    found.session().label(),
                    first.session().label()
                )));
            }
            this.given.push(found);
        }
        Ok(this)
    }

    /// Gives one of these servers, which are replicas of one shard.
    pub(super) async fn one_of(&self, servers: &[Server]) -> Result<Rc<Endpoint>> {
        let is_wanted = |found: &Rc<Endpoint>| servers.iter().any(|it| it.id == found.server().id);
        if let Some(known) = [&self.first].into_iter().chain(&self.given).find(|it| is_wanted(it)) {
            return Ok(Rc::clone(known));
        }
        let (ports, mut failures) = (self.http_ports().await?, Vec::new());
        for server in servers {
            let url = derived(
                self.first.session().url(),
                self.own_address(),
                &server.address,
                ports.get(&server.id),
            );
            match self.connect(&url).await {
                Ok(found) if is_wanted(&found) => return Ok(found),
                Ok(_) => failures.push(format!("{url} leads to another server")),
                Err(error) => failures.push(error.to_string().replace(&format!("{}: ", self.option), "")),
            }
        }
        Err(Refused(format!(
            "cannot reach {} of shard {} over HTTP: {}. Pass {} with the URL of such a server, or run the command in a pod",
            Vec::from_iter(servers.iter().map(|it| it.address.as_str())).join(" or "),
            servers.first().map_or(0, |it| it.shard),
            failures.join("; "),
            self.option
        )))
    }

    fn own_address(&self) -> &str {
        self.first.address_of(self.first.server().id)
    }

    async fn connect(&self, url: &str) -> Result<Rc<Endpoint>> {
        let Endpoint { site, database, all, .. } = &*self.first;
        let session = site.session().at(url).map_err(|error: Error| error.within(self.option))?;
        let reach = Reach { is_local: true, ..site.reach.clone() };
        let alone = Endpoint::connect(session, reach, database, self.option).await?;
        Ok(Rc::new(Endpoint { all: Rc::clone(all), ..alone }))
    }

    /// It is empty if some server has no port for the URL's scheme.
    async fn http_ports(&self) -> Result<BTreeMap<u64, String>> {
        let select =
            format!("SELECT toString(getServerPort('{}_port')) AS name", self.first.session().url().scheme());
        match self.first.all.ask::<Named>(&select).await {
            Err(Refused(_)) => Ok(BTreeMap::new()),
            ports => {
                Ok(ports?.into_iter().filter_map(|(id, mut rows)| Some((id, rows.pop()?.name))).collect())
            }
        }
    }
}

/// The password goes to this URL, so it has a host of the cluster. That gets the domain which `given` adds to its own server's name.
/// Both addresses are HOST:PORT, as `system.clusters` has them.
fn derived(given: &url::Url, own: &str, other: &str, port: Option<&String>) -> String {
    let [own, other] = [own, other].map(|address| address.rsplit_once(':').map_or(address, |(host, _)| host));
    let given_host = given.host_str().unwrap_or_default();
    let host = match given_host.strip_prefix(own).filter(|domain| domain.starts_with('.')) {
        _ if other == own => given_host.to_owned(),
        Some(domain) => format!("{other}{domain}"),
        None if other.contains(':') => format!("[{other}]"),
        None => other.to_owned(),
    };
    let port = port.cloned().or(given.port_or_known_default().map(|it| it.to_string())).unwrap_or_default();
    format!("{}://{host}:{port}", given.scheme())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_derived_url_has_only_a_host_of_the_cluster() {
        for (given, own, other, expected) in [
            ("https://ch-0.ch.svc:8443", "ch-0:9000", "ch-1:9000", "https://ch-1.ch.svc:8443"),
            ("https://example.com", "ch-0:9000", "ch-1:9000", "https://ch-1:443"),
            ("http://db.example:8123", "localhost:9000", "localhost:9001", "http://db.example:8123"),
            ("http://[fd00::1]:8123", "fd00::1:9000", "fd00::2:9000", "http://[fd00::2]:8123"),
        ] {
            assert_eq!(derived(&given.parse().unwrap(), own, other, None), expected);
        }
    }
}
