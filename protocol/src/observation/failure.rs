//! Why a read gave no usable answer.

/// In which way an endpoint gave no usable answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Silence {
    /// The connection was refused: nobody listens.
    Refused,
    /// No connection: no such host, or no way to it.
    NoWay,
    /// Not in time.
    TimedOut,
    /// TLS: the certificate is not trusted, or another host's.
    Certificate,
    /// TLS: the certificate has expired, or is not valid yet.
    CertificateTime,
    /// TLS: the port does not speak it.
    NotTls,
    /// TLS: refused in another way, for want of a client certificate perhaps.
    Handshake,
    /// The port speaks TLS, and was asked without.
    OnlyTls,
    /// It closed the connection without a word.
    Closed,
    /// What came is no HTTP.
    NotHttp,
    /// The answer broke off, or is too long.
    Cut,
    /// HTTP of this status, and nothing of ClickHouse in it.
    NotClickHouse(u16),
    /// An error of ClickHouse, of this code, that may pass.
    Server(u32),
}

/// Why a read gave nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ReadFailure {
    /// No answer, or a broken one.
    Unavailable,
    /// The same, and it is known how.
    NoAnswer(Silence),
    /// User or password refused (`ACCESS_DENIED`).
    Credentials,
    /// A right is missing (`ACCESS_DENIED`).
    AccessDenied,
    /// Each replica answers us, and not one through another (`ACCESS_DENIED`).
    BetweenReplicas,
    /// The user's profile forbids a setting (`ACCESS_DENIED`): no grant is missing.
    Forbidden,
    /// The server has no such column, function or setting; its code.
    Lacks(u32),
    /// The table does not exist on the server that was asked.
    NoTable,
    /// The server that was asked has no such cluster.
    UnknownCluster,
    /// The server answered something that does not decode.
    Malformed,
    /// The server answered with a text that is not UTF-8, in this read.
    NotText(&'static str),
    /// Keeper does not answer the server.
    KeeperUnavailable,
    /// The server has the table and could not activate it: it found nothing behind it in Keeper, or no Keeper, when it
    /// started. One code says both.
    NotActivated,
    /// An endpoint reached another server than before.
    WrongServer,
    /// An endpoint reached the server that the one at this place of the list reaches.
    SameServer(usize),
}

impl ReadFailure {
    /// The settings in the request's URL have not reached the server (B-11). No error of ClickHouse has the code 0.
    pub const SETTINGS_DROPPED: Self = Self::Lacks(0);

    /// No usable answer: nothing is known of the server, and it may pass.
    pub fn is_silence(self) -> bool {
        matches!(self, Self::Unavailable | Self::NoAnswer(_))
    }
}
