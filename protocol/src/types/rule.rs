//! The rules of docs/protocol/ that a finding can name.

use super::code::ErrorCode;
use super::finding::Finding;

/// A rule of the protocol. `Api` stands for the rules of the Kubernetes objects.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    PartialOrd,
    Ord,
    Eq,
    Hash,
    strum::Display,
    strum::EnumString,
    strum::IntoStaticStr,
    strum::VariantArray,
)]
pub enum Rule {
    #[strum(serialize = "api")]
    Api,
    #[strum(serialize = "A-2")]
    A2,
    #[strum(serialize = "A-8")]
    A8,
    #[strum(serialize = "B-1")]
    B1,
    #[strum(serialize = "B-2")]
    B2,
    #[strum(serialize = "B-3")]
    B3,
    #[strum(serialize = "B-4")]
    B4,
    #[strum(serialize = "B-5")]
    B5,
    #[strum(serialize = "B-6")]
    B6,
    #[strum(serialize = "B-7")]
    B7,
    #[strum(serialize = "B-8")]
    B8,
    #[strum(serialize = "B-9")]
    B9,
    #[strum(serialize = "B-11")]
    B11,
    #[strum(serialize = "B-12")]
    B12,
    #[strum(serialize = "C-1")]
    C1,
    #[strum(serialize = "C-2")]
    C2,
    #[strum(serialize = "C-3")]
    C3,
    #[strum(serialize = "C-4")]
    C4,
    #[strum(serialize = "C-5")]
    C5,
    #[strum(serialize = "C-7")]
    C7,
    #[strum(serialize = "C-8")]
    C8,
    #[strum(serialize = "C-9")]
    C9,
    #[strum(serialize = "C-13")]
    C13,
    #[strum(serialize = "C-14")]
    C14,
    #[strum(serialize = "D-1")]
    D1,
    #[strum(serialize = "D-2")]
    D2,
    #[strum(serialize = "D-3")]
    D3,
    #[strum(serialize = "D-5")]
    D5,
    #[strum(serialize = "F")]
    F,
    #[strum(serialize = "F-2")]
    F2,
    #[strum(serialize = "G-2")]
    G2,
    #[strum(serialize = "G-3")]
    G3,
    #[strum(serialize = "G-4")]
    G4,
    #[strum(serialize = "G-7")]
    G7,
    #[strum(serialize = "H-1")]
    H1,
    #[strum(serialize = "H-2")]
    H2,
    #[strum(serialize = "J-1")]
    J1,
    #[strum(serialize = "J-2")]
    J2,
    #[strum(serialize = "J-3")]
    J3,
    #[strum(serialize = "J-4")]
    J4,
    #[strum(serialize = "J-5")]
    J5,
    #[strum(serialize = "N-2")]
    N2,
    #[strum(serialize = "N-3")]
    N3,
    #[strum(serialize = "N-4")]
    N4,
    #[strum(serialize = "N-5")]
    N5,
    #[strum(serialize = "N-6")]
    N6,
    #[strum(serialize = "N-7")]
    N7,
    #[strum(serialize = "N-8")]
    N8,
    #[strum(serialize = "N-9")]
    N9,
    #[strum(serialize = "N-10")]
    N10,
    #[strum(serialize = "O-1")]
    O1,
    #[strum(serialize = "O-2")]
    O2,
    #[strum(serialize = "O-3")]
    O3,
    #[strum(serialize = "P-1")]
    P1,
    #[strum(serialize = "P-2")]
    P2,
    #[strum(serialize = "P-3")]
    P3,
    #[strum(serialize = "P-4")]
    P4,
    #[strum(serialize = "P-5")]
    P5,
    #[strum(serialize = "P-6")]
    P6,
    #[strum(serialize = "P-7")]
    P7,
    #[strum(serialize = "Q-1")]
    Q1,
    #[strum(serialize = "Q-2")]
    Q2,
    #[strum(serialize = "Q-3")]
    Q3,
    #[strum(serialize = "Q-4")]
    Q4,
    #[strum(serialize = "R-1")]
    R1,
    #[strum(serialize = "R-2")]
    R2,
    #[strum(serialize = "R-3")]
    R3,
    #[strum(serialize = "R-4")]
    R4,
    #[strum(serialize = "R-5")]
    R5,
    #[strum(serialize = "R-6")]
    R6,
    #[strum(serialize = "R-8")]
    R8,
    #[strum(serialize = "R-9")]
    R9,
    #[strum(serialize = "S-1")]
    S1,
    #[strum(serialize = "S-2")]
    S2,
    #[strum(serialize = "S-4")]
    S4,
    #[strum(serialize = "S-5")]
    S5,
    #[strum(serialize = "T-1")]
    T1,
    #[strum(serialize = "T-2")]
    T2,
    #[strum(serialize = "T-3")]
    T3,
    #[strum(serialize = "T-4")]
    T4,
    #[strum(serialize = "T-5")]
    T5,
    #[strum(serialize = "T-6")]
    T6,
    #[strum(serialize = "U-1")]
    U1,
    #[strum(serialize = "U-2")]
    U2,
    #[strum(serialize = "U-3")]
    U3,
    #[strum(serialize = "V-1")]
    V1,
    #[strum(serialize = "V-2")]
    V2,
    #[strum(serialize = "V-3")]
    V3,
    #[strum(serialize = "V-4")]
    V4,
    #[strum(serialize = "W-1")]
    W1,
    #[strum(serialize = "W-2")]
    W2,
    #[strum(serialize = "W-3")]
    W3,
    #[strum(serialize = "W-4")]
    W4,
    #[strum(serialize = "X-1")]
    X1,
    #[strum(serialize = "X-2")]
    X2,
    #[strum(serialize = "X-3")]
    X3,
    #[strum(serialize = "X-4")]
    X4,
    #[strum(serialize = "X-5")]
    X5,
    #[strum(serialize = "X-6")]
    X6,
    #[strum(serialize = "Y-1")]
    Y1,
    #[strum(serialize = "Y-2")]
    Y2,
    #[strum(serialize = "Y-3")]
    Y3,
    #[strum(serialize = "Y-4")]
    Y4,
    #[strum(serialize = "Y-5")]
    Y5,
    #[strum(serialize = "Y-6")]
    Y6,
    #[strum(serialize = "Y-7")]
    Y7,
    #[strum(serialize = "Y-8")]
    Y8,
    #[strum(serialize = "Y-9")]
    Y9,
    #[strum(serialize = "Y-11")]
    Y11,
    #[strum(serialize = "Y-12")]
    Y12,
    #[strum(serialize = "Y-13")]
    Y13,
    #[strum(serialize = "Y-14")]
    Y14,
    #[strum(serialize = "Y-15")]
    Y15,
    #[strum(serialize = "Y-16")]
    Y16,
    #[strum(serialize = "Y-17")]
    Y17,
    #[strum(serialize = "Y-18")]
    Y18,
    #[strum(serialize = "Y-19")]
    Y19,
    #[strum(serialize = "Y-20")]
    Y20,
    #[strum(serialize = "Y-21")]
    Y21,
    #[strum(serialize = "Y-22")]
    Y22,
    #[strum(serialize = "Y-23")]
    Y23,
    #[strum(serialize = "Z-2")]
    Z2,
    #[strum(serialize = "Z-4")]
    Z4,
    #[strum(serialize = "Z-5")]
    Z5,
}

impl Rule {
    /// The id as status, logs and `explain` show it, such as `B-2`. `str::parse` reads it back.
    pub fn id(self) -> &'static str {
        self.into()
    }

    /// A finding that somebody must act on.
    pub fn blocks(self, code: ErrorCode, message: impl Into<String>) -> Finding {
        Finding::block(code, self.id(), message)
    }

    /// A finding that may go away by itself.
    pub fn waits(self, code: ErrorCode, message: impl Into<String>) -> Finding {
        Finding::wait(code, self.id(), message)
    }

    /// A finding that holds nothing back.
    pub fn warns(self, code: ErrorCode, message: impl Into<String>) -> Finding {
        Finding::warn(code, self.id(), message)
    }
}

impl Finding {
    /// Whether this finding is about that rule.
    pub fn is_about(&self, rule: Rule) -> bool {
        self.rule == rule.id()
    }
}
