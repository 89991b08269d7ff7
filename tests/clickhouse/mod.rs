//! The ClickHouse client, against a server that answers by a script.

mod dispatch;
mod one_shot;
mod support;
mod tls;
