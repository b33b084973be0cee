//! What a client knows of its cluster.

use crate::handle::nanoseconds;
use crate::{sys, Client, Error};
use std::time::Duration;
use std::{mem, ptr};

/// An open reader that follows the log.
pub type Tail = Option<*mut sys::thole_reader>;

/// The values for a readiness probe and for metrics.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Health {
    /// The id of the leader, if the client knows one.
    pub leader: Option<u8>,
    /// The age of the last answer of a node, if one has come. An idle client asks nothing.
    pub silence: Option<Duration>,
    /// The size of the records without a final outcome.
    pub queued_bytes: u64,
    /// How many there were since the client was opened.
    pub retransmissions: u64,
    /// The newest committed end of the log that a reader of this client has heard.
    pub log_end: Option<u64>,
    /// The client has waited for a working leader for about a second or more.
    pub is_cut_off: bool,
}

impl Client {
    /// Returns what earlier polls have found. It never waits.
    pub fn health(&self) -> Health {
        let mut raw = sys::thole_health {
            size: mem::size_of::<sys::thole_health>(),
            ..Default::default()
        };
        // SAFETY: the client is open.
        let result = unsafe { sys::thole_get_health(self.handle.raw, &mut raw) };
        assert_eq!(result, 0);
        Health {
            leader: (raw.leader != 0).then_some(raw.leader),
            silence: (raw.silent_ns != sys::THOLE_NEVER)
                .then(|| Duration::from_nanos(raw.silent_ns)),
            queued_bytes: raw.queued_bytes,
            retransmissions: raw.retransmissions,
            log_end: (raw.log_end != sys::THOLE_NO_OFFSET).then_some(raw.log_end),
            is_cut_off: raw.is_cut_off,
        }
    }

    /// If the program's time limit has passed and the client is cut off, the error says so. A
    /// `tail` that waited decides that itself, because it may read from a chosen node.
    pub(crate) fn explain_wait(&self, error: Error, waited: Duration, tail: Tail) -> Error {
        let waited_ns = nanoseconds(waited);
        // SAFETY: the client and the reader are open.
        let explain = || match tail {
            Some(reader) => unsafe { sys::thole_reader_explain_wait(reader, waited_ns) },
            None if !self.health().is_cut_off => ptr::null(),
            None => unsafe { sys::thole_explain_wait(self.handle.raw, waited_ns) },
        };
        if error.errno() != Some(sys::EINPROGRESS) || explain().is_null() {
            return error;
        }
        let mut error = Error::of_call(sys::EINPROGRESS, self.handle.error_text());
        error.is_cut_off = true;
        error
    }
}
