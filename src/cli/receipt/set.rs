//! The receipt of a PublicationSet: the receipts of its tables in one document.

use super::report::{Finding, Report, Told, Verdict};
use super::{VerifyArgs, live, screen};
use crate::cli::exit::block_on;
use crate::cli::failure::Failure;
use crate::cli::output::tell;
use crate::presentation::audit::AuditView;
use crate::presentation::text::{columns, wrapped};
use publication_protocol::receipt::{SetReceipt, verify_set};
use publication_protocol::types::text::amount;
use serde::Serialize;

const WIDTH: usize = 110;

/// What `verify-receipt` says of a set.
#[derive(Debug, Serialize)]
struct SetReport {
    verdict: Verdict,
    tables: Vec<Told>,
    live: bool,
    findings: Vec<Finding>,
}

pub(super) fn document(receipt: &SetReceipt) -> String {
    let tables = receipt.tables.iter().map(|table| {
        AuditView::of_record(table.extension.checked.as_deref())
            .within(&screen::document(table), "Statements")
    });
    let title =
        format!("A set of {}, with the digest {}\n", amount(receipt.tables.len(), "table"), receipt.digest);
    let approval = receipt
        .tables
        .iter()
        .find_map(|table| table.extension.set.as_ref()?.commit.as_ref()?.approval.as_ref());
    let approval = AuditView {
        approval_digest: approval.map(|approval| approval.digest.to_string()),
        approved_by: approval.map(|approval| approval.name.clone()),
        ..AuditView::default()
    };
    std::iter::once(title + &approval.screen()).chain(tables).collect::<Vec<_>>().join("\n")
}

/// Prints whether the receipt holds.
pub(super) fn verify(text: &str, args: &VerifyArgs) -> Result<Verdict, Failure> {
    let receipt = match SetReceipt::parse(text) {
        Ok(receipt) => receipt,
        Err(flaw) => {
            return tell(&Report::unreadable(&flaw), args.output, screen::report).map(|()| Verdict::Refused);
        }
    };
    let flaws = verify_set(&receipt);
    let mut report = SetReport {
        verdict: if flaws.is_empty() { Verdict::Holds } else { Verdict::Refused },
        tables: receipt.tables.iter().map(super::report::told).collect(),
        // A receipt that does not hold by itself names replicas and targets that nobody should be asked about.
        live: args.live && flaws.is_empty(),
        findings: super::report::findings(&flaws),
    };
    for (table, told) in receipt.tables.iter().zip(&report.tables).filter(|_| report.live) {
        let own = Report::live(table, &block_on(live::compared(table, &args.access))?);
        if own.verdict != Verdict::Holds && report.verdict != Verdict::Refused {
            report.verdict = own.verdict;
        }
        let named = |finding: Finding| Finding {
            message: format!("{}: {}", told.target, finding.message),
            ..finding
        };
        report.findings.extend(own.findings.into_iter().map(named));
    }
    tell(&report, args.output, screen)?;
    Ok(report.verdict)
}

fn screen(report: &SetReport) -> String {
    let mut out = match (report.verdict, report.live) {
        (Verdict::Holds, false) => {
            "HOLDS: these are all the tables of one set, and each one's receipt is consistent\n"
        }
        (Verdict::Holds, true) => {
            "HOLDS: these are all the tables of one set, and their Keeper records and replicas match\n"
        }
        (Verdict::Refused, _) => "REFUSED: do not trust this receipt\n",
        (Verdict::Drifted, _) => "DRIFTED: the receipt is valid, but the cluster has changed since\n",
    }
    .to_owned();
    let rows =
        report.tables.iter().map(|told| [told.target.clone(), told.phase.clone(), told.operation.clone()]);
    out.push_str(&columns("  ", &rows.collect::<Vec<_>>()));
    for finding in &report.findings {
        out.push_str(&wrapped("  ", &format!("{}: {}", finding.name, finding.message), WIDTH));
    }
    out
}
