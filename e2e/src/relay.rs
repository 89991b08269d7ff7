//! A TCP relay on loopback. Dropping it cuts one server off from Keeper while the others keep their sessions.

use std::net::SocketAddr;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

use crate::error::{Context, Result};
use crate::ports;

#[derive(Debug)]
pub struct Relay(JoinHandle<()>);

impl Relay {
    pub async fn start(port: u16, upstream: String) -> Result<Self> {
        Self::start_at(ports::loopback(port), upstream).await
    }

    pub async fn start_at(address: SocketAddr, upstream: String) -> Result<Self> {
        let listener = TcpListener::bind(address).await.context("the relay's port")?;
        Ok(Self(tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(carry(client, upstream.clone()));
            }
        })))
    }
}

async fn carry(mut client: TcpStream, upstream: String) -> std::io::Result<()> {
    let mut server = TcpStream::connect(upstream).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut client, &mut server).await.map(|_| ())
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.0.abort();
    }
}
