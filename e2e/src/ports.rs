//! Loopback ports that stay ours between the choice and the bind, and while a killed server is down.
//!
//! They lie below the kernel's ephemeral range, so no outgoing connection takes one. Test processes keep out of each other's
//! way by claiming whole blocks: the claim is a UDP socket on the block's first port, and ends with the process.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use tokio::net::TcpSocket;

use crate::error::{Context, Result};

const RANGE: Range<u16> = 12_000..32_000;
const BLOCK: u16 = 50;
const TRIES: usize = 500;

static OURS: Mutex<Blocks> = Mutex::new(Blocks(Vec::new()));

/// Each claim, with the ports that it has left.
struct Blocks(Vec<(UdpSocket, Range<u16>)>);

impl Blocks {
    fn free(&mut self) -> Result<u16> {
        loop {
            if let Some(port) = self.0.last_mut().and_then(|(_, left)| left.find(|port| is_unused(*port))) {
                return Ok(port);
            }
            let claim = |_| {
                let first = rand::random_range(RANGE) / BLOCK * BLOCK;
                Some((UdpSocket::bind(loopback(first)).ok()?, first..first + BLOCK))
            };
            self.0.push((0..TRIES).find_map(claim).context(format!("free ports in {RANGE:?}"))?);
        }
    }
}

/// Does not listen: a child that another thread starts meanwhile would hold the port until its `exec`.
fn is_unused(port: u16) -> bool {
    let bound = |socket: TcpSocket| socket.set_reuseaddr(true).and_then(|()| socket.bind(loopback(port)));
    TcpSocket::new_v4().and_then(bound).is_ok()
}

/// A port that nobody listens on and that no running test process has given out before.
pub fn free() -> Result<u16> {
    OURS.lock().unwrap_or_else(PoisonError::into_inner).free()
}

pub fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::net::TcpListener;

    #[test]
    fn processes_that_have_not_bound_their_ports_yet_get_different_ones() {
        let mut processes: Vec<_> = (0..40).map(|_| Blocks(Vec::new())).collect();
        let ports: BTreeSet<u16> = (0..2400).map(|turn| processes[turn % 40].free().unwrap()).collect();
        assert_eq!(ports.len(), 2400);
    }

    #[test]
    fn a_port_in_use_is_passed_over() {
        let port = free().unwrap();
        let _listener = TcpListener::bind(loopback(port)).unwrap();
        assert!(!is_unused(port));
    }
}
