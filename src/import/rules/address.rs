//! The source's native port, as the new servers reach it.

use publication_protocol::sql::quoting::literal;

/// What the user has typed, or the host of the source's URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Host {
    name: String,
    port: Option<u16>,
}

/// The ports on which the source listens.
#[derive(Debug, Clone, Copy)]
pub(in crate::import) struct Ports {
    pub plain: Option<u16>,
    pub secure: Option<u16>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::import) struct Address {
    /// It is HOST:PORT.
    pub text: String,
    is_secure: bool,
}

impl Host {
    /// `remote()` would take commas, bars and braces for a list of servers, so they are refused.
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let wrong = "write one server as HOST or HOST:PORT, and an IPv6 address in square brackets";
        let (name, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((name, port)) => (name, Some(port.parse().map_err(|_| wrong)?)),
            None => (text, None),
        };
        let is_plain = match name.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
            Some(inside) => inside.parse::<std::net::Ipv6Addr>().is_ok(),
            None => {
                !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_.".contains(&b))
            }
        };
        if is_plain { Ok(Self { name: name.to_owned(), port }) } else { Err(wrong) }
    }

    pub(in crate::import) fn without_port(self) -> Self {
        Self { port: None, ..self }
    }

    /// TLS is used as in the source's URL, unless the user names the source's port of the other kind.
    pub(in crate::import) fn address(&self, ports: Ports, url_is_secure: bool) -> Result<Address, String> {
        let (usual, other) =
            if url_is_secure { (ports.secure, ports.plain) } else { (ports.plain, ports.secure) };
        let port = self.port.or(usual).ok_or_else(|| {
            let setting = if url_is_secure { "tcp_port_secure" } else { "tcp_port" };
            format!(
                "the source has no {setting}. Name its native port with --from-address {}:PORT",
                self.name
            )
        })?;
        Ok(Address {
            text: format!("{}:{port}", self.name),
            is_secure: url_is_secure != (Some(port) == other),
        })
    }
}

impl Address {
    /// Gives the table function. `user` is SQL, and the password is a parameter of the query.
    pub(in crate::import) fn table(&self, database: &str, table: &str, user: &str) -> String {
        let function = if self.is_secure { "remoteSecure" } else { "remote" };
        let [address, database, table] = [&self.text, database, table].map(literal);
        format!("{function}({address}, {database}, {table}, {user}, {{password:String}})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_follows_the_url_unless_the_other_port_is_named() {
        let ports = Ports { plain: Some(9000), secure: Some(9440) };
        let of = |text: &str, is_secure| {
            let address = Host::parse(text).unwrap().address(ports, is_secure).unwrap();
            (address.text, address.is_secure)
        };
        assert_eq!(of("old", true), ("old:9440".to_owned(), true));
        assert_eq!(of("[::1]", false), ("[::1]:9000".to_owned(), false));
        assert!(of("old:30440", true).1 && of("old:9440", false).1 && !of("old:9000", true).1);
        for several in ["a,b", "a|b", "old-{1..2}", "", "::1", "tcp://old:9000"] {
            assert!(Host::parse(several).is_err(), "{several}");
        }
    }
}
