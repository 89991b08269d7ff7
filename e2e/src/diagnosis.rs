//! What a test bed looks like from outside when something does not come: told with the failure, judged by nobody.

use std::time::Duration;

use crate::Environment;
use crate::error::Result;
use crate::proxy::FaultProxy;

const ANSWERS_WITHIN: Duration = Duration::from_secs(10);
const RECORDS: usize = 12;
const PROCESSES: &str = "SELECT elapsed, query FROM system.processes ORDER BY elapsed DESC";

impl Environment {
    /// Per member: whether it and its proxy answer, what it runs, and what the operator asked last.
    pub async fn diagnose(&mut self) -> String {
        let mut text = String::new();
        for (member, proxy) in self.cluster.members.iter_mut().zip(&self.proxies) {
            let (index, running) = (member.index, member.is_running());
            text += &format!("--- member {index}, running: {running}\n");
            text += &told("proxy", crate::http::get(proxy.address(), "/ping")).await;
            text += &told("server", member.sql(PROCESSES)).await;
            text += &asked(proxy);
        }
        text
    }
}

async fn told<T: std::fmt::Debug>(what: &str, answer: impl Future<Output = Result<T>>) -> String {
    match tokio::time::timeout(ANSWERS_WITHIN, answer).await {
        Ok(Ok(answer)) => format!("{what}: {answer:?}\n"),
        Ok(Err(error)) => format!("{what}: {error}\n"),
        Err(_) => format!("{what}: no answer within {} s\n", ANSWERS_WITHIN.as_secs()),
    }
}

fn asked(proxy: &FaultProxy) -> String {
    let records = proxy.records();
    let last = records.iter().rev().take(RECORDS).rev();
    last.map(|r| {
        let text: String = r.statement.text.chars().take(160).collect();
        format!("asked: {} {:?} {:?} {text}\n", r.sequence, r.outcome, r.fault)
    })
    .collect()
}
