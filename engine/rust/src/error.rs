//! Failed calls, and appends that have no offset.

use crate::sys;
use std::borrow::Cow;
use std::ffi::CString;
use std::{fmt, io, mem};

/// The result of every call.
pub type Result<T> = std::result::Result<T, Error>;

/// Why an append has failed, or a session has stopped.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Reason {
    /// There was no answer in time.
    TimedOut,
    /// The expected offset was not the end of the log. [`Error::detail`] is the end.
    Condition,
    /// Another client has opened the session.
    Fenced,
    /// The session does not exist any more, or has forgotten the outcome.
    Expired,
    /// The log is full, or the cluster remembers no further session name.
    Full,
    /// Sequence numbers were skipped. [`Error::detail`] is the one that the session expects.
    Gap,
    /// The library never reports this reason.
    Unsupported,
    /// The nodes refuse the key, or the number of groups is wrong.
    Denied,
    /// Only a later version of this crate knows the reason.
    Other,
    /// An [early](crate::Ack::Early) record was lost, and has committed at another offset.
    /// [`Error::detail`] is the offset that it had got first.
    Moved,
    /// The client has given up [early](crate::Ack::Early) records, so the log may lack them.
    /// [`Error::detail`] is the offset that the first had got. Before you reopen, look for them in
    /// the log after your last confirmed record.
    Unconfirmed,
    /// This [repeated](crate::Repeats) record, or an earlier one, differs from the stored one.
    /// [`Error::detail`] is the offset of that, or `u64::MAX` if it is not known.
    Differs,
}

impl Reason {
    pub(crate) fn from_raw(reason: u32) -> Option<Self> {
        Some(match reason {
            sys::THOLE_NONE => return None,
            sys::THOLE_TIMED_OUT => Self::TimedOut,
            sys::THOLE_CONDITION => Self::Condition,
            sys::THOLE_FENCED => Self::Fenced,
            sys::THOLE_EXPIRED => Self::Expired,
            sys::THOLE_FULL => Self::Full,
            sys::THOLE_GAP => Self::Gap,
            sys::THOLE_UNSUPPORTED => Self::Unsupported,
            sys::THOLE_DENIED => Self::Denied,
            sys::THOLE_MOVED => Self::Moved,
            sys::THOLE_UNCONFIRMED => Self::Unconfirmed,
            sys::THOLE_DIFFERS => Self::Differs,
            _ => Self::Other,
        })
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Kind {
    Errno(i32),
    Refused,
    Unknown,
    /// A call that was to learn an outcome has failed with this errno.
    Unresolved(i32),
}

/// Where a shared client has sent a record.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    pub session: u64,
    pub epoch: u32,
    pub has_condition: bool,
    pub is_uncompared: bool,
}

/// A failure, whose text names the cause.
///
/// After an append the record is not in the log, unless [`is_unknown`](Self::is_unknown) says
/// otherwise.
#[derive(Clone, Debug)]
pub struct Error {
    kind: Kind,
    reason: Option<Reason>,
    detail: u64,
    sequence: u64,
    /// By which libthole knows the append.
    pub(crate) tag: u64,
    pub(crate) origin: Option<Origin>,
    pub(crate) is_cut_off: bool,
    text: Cow<'static, str>,
}

impl Error {
    pub(crate) fn of_call(errno: i32, text: impl Into<Cow<'static, str>>) -> Self {
        Self {
            kind: Kind::Errno(errno),
            reason: None,
            detail: 0,
            sequence: 0,
            tag: 0,
            origin: None,
            is_cut_off: false,
            text: text.into(),
        }
    }

    pub(crate) fn of_outcome(done: &sys::thole_completion, text: String) -> Self {
        let loss = sys::thole_loss {
            tag: done.tag,
            sequence: done.sequence,
            detail: done.detail,
            outcome: done.outcome,
            reason: done.reason,
            ..Default::default()
        };
        Self::of_loss(&loss, text)
    }

    pub(crate) fn of_loss(loss: &sys::thole_loss, text: String) -> Self {
        Self {
            kind: match (loss.outcome, loss.code) {
                (sys::THOLE_REFUSED, 0) => Kind::Refused,
                (sys::THOLE_REFUSED, errno) => Kind::Errno(errno),
                (_, 0) => Kind::Unknown,
                (_, errno) => Kind::Unresolved(errno),
            },
            reason: Reason::from_raw(loss.reason),
            detail: loss.detail,
            sequence: loss.sequence,
            tag: loss.tag,
            ..Self::of_call(0, text)
        }
    }

    pub(crate) fn to_loss(&self) -> (sys::thole_loss, CString) {
        let is_own = |raw: &u32| Reason::from_raw(*raw) == self.reason;
        let loss = sys::thole_loss {
            size: mem::size_of::<sys::thole_loss>(),
            sequence: self.sequence,
            detail: self.detail,
            outcome: match self.is_unknown() {
                true => sys::THOLE_UNKNOWN,
                false => sys::THOLE_REFUSED,
            },
            reason: (0..).find(is_own).expect("each reason has a number"),
            code: self.errno().unwrap_or(0),
            ..Default::default()
        };
        (loss, CString::new(&*self.text).expect("a text has no NUL"))
    }

    pub(crate) fn unknown(text: impl Into<Cow<'static, str>>) -> Self {
        Self {
            kind: Kind::Unknown,
            ..Self::of_call(0, text)
        }
    }

    /// The session has stopped for this reason.
    pub(crate) fn stopped(self, reason: Option<Reason>, unconfirmed_offset: u64) -> Self {
        let detail = match reason {
            Some(Reason::Moved | Reason::Unconfirmed) => unconfirmed_offset,
            _ => self.detail,
        };
        Self {
            reason,
            detail,
            ..self
        }
    }

    /// This failure of a call leaves the outcome of `append` unknown.
    pub(crate) fn unresolved(self, append: Option<&Self>) -> Self {
        let timed_out = (self.errno() == Some(sys::ETIMEDOUT)).then_some(Reason::TimedOut);
        Self {
            kind: self.errno().map_or(Kind::Unknown, Kind::Unresolved),
            reason: self.reason.or(timed_out),
            sequence: append.map_or(0, |append| append.sequence),
            origin: append.and_then(|append| append.origin),
            ..self
        }
    }

    /// The record is in the log once or not at all.
    pub fn is_unknown(&self) -> bool {
        matches!(self.kind, Kind::Unknown | Kind::Unresolved(_))
    }

    /// It is always false.
    #[deprecated = "a repeated record whose offset is forgotten succeeds with NO_OFFSET"]
    pub fn is_committed(&self) -> bool {
        false
    }

    /// The session has stopped before it could compare this [repeated](crate::Repeats) record. Its
    /// number is used, but that does not show that the log has its bytes. So repeat it again.
    pub fn is_uncompared(&self) -> bool {
        let is_offset = matches!(self.reason, Some(Reason::Moved | Reason::Unconfirmed));
        match self.origin {
            Some(origin) => origin.is_uncompared,
            None => self.is_unknown() && self.detail == sys::THOLE_UNCOMPARED && !is_offset,
        }
    }

    /// The time has passed without an answer of a working leader. A reader of a quiet log, or a
    /// contender for a lock that is taken, does not get such an error.
    pub fn is_unavailable(&self) -> bool {
        self.is_cut_off
            || self.errno() == Some(sys::ETIMEDOUT)
            || self.reason == Some(Reason::TimedOut)
    }

    /// There is no room for the record, a reader has no result yet, or a lock has another holder.
    /// A later call may succeed.
    pub fn would_block(&self) -> bool {
        matches!(self.kind, Kind::Errno(sys::EAGAIN | sys::EINPROGRESS))
    }

    /// The positive errno of a call, as `thole.h` lists them. The outcome of an append has none.
    pub fn errno(&self) -> Option<i32> {
        match self.kind {
            Kind::Errno(errno) | Kind::Unresolved(errno) => Some(errno),
            _ => None,
        }
    }

    /// The reason of an outcome, or why the session had stopped before an append.
    pub fn reason(&self) -> Option<Reason> {
        self.reason
    }

    /// The number in the session of the record, or of the first one of a batch, if it got one.
    pub fn sequence(&self) -> Option<u64> {
        (self.sequence != 0).then_some(self.sequence)
    }

    /// The number that belongs to some [reasons](Reason). After a flush that has failed for early
    /// records, it is the offset of the first.
    pub fn detail(&self) -> u64 {
        self.detail
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outcome = match self.kind {
            Kind::Errno(_) => "",
            Kind::Refused => "refused: ",
            Kind::Unknown | Kind::Unresolved(_) => "unknown: ",
        };
        write!(out, "{outcome}{}", self.text)
    }
}

impl std::error::Error for Error {}

impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        let kind = match error.errno() {
            _ if error.would_block() => io::ErrorKind::WouldBlock,
            Some(errno) => Self::from_raw_os_error(errno).kind(),
            None => io::ErrorKind::Other,
        };
        Self::new(kind, error)
    }
}
