//! The requests of a shared client: its session, positions and trims.

use super::queue::{Job, Task};
use super::{Call, Shared};
use crate::requests::{found, Query};
use crate::{sys, Error, Result, Session};

impl Shared {
    /// Like [`Client::connect`](crate::Client::connect). `next` also counts the records that other
    /// tasks have appended meanwhile.
    pub fn connect(&self) -> Call<Session> {
        let reply = self.begin_job(Job::Connect);
        Call::new(self, async { Ok(reply.await?.session) })
    }

    /// Whether the record or batch whose append has failed with this error is in the log. Call it
    /// after [`reopen`](Self::reopen). Other tasks may append meanwhile.
    ///
    /// Each of its failures [is unknown](Error::is_unknown), and can be resolved in turn. That helps
    /// after the reason [`TimedOut`](crate::Reason::TimedOut). Without an errno only a read can
    /// tell: the session has no name, was opened more than once since, has decided on a
    /// condition, or [has not compared](Error::is_uncompared) a repeated record.
    pub fn resolve(&self, error: &Error) -> Call<bool> {
        let error = error.clone();
        if !error.is_unknown() {
            return Call::new(self, async { Ok(false) });
        }
        let reply = self.begin_job(Job::Connect);
        Call::new(self, async move {
            let answer = reply
                .await
                .map_err(|cause| cause.unresolved(Some(&error)))?;
            is_in_log(&error, answer.session, answer.value)
        })
    }

    /// Like [`Client::position`](crate::Client::position).
    pub fn position(&self, name: &str) -> Call<Option<u64>> {
        let call = self.ask(sys::THOLE_GET_POSITION, name, 0);
        Call::new(self, async { found(call.await) })
    }

    /// Like [`Client::set_position`](crate::Client::set_position).
    pub fn set_position(&self, name: &str, offset: u64) -> Call<u64> {
        self.ask(sys::THOLE_SET_POSITION, name, offset)
    }

    /// Like [`Client::rewind_position`](crate::Client::rewind_position).
    pub fn rewind_position(&self, name: &str, offset: u64) -> Call<u64> {
        self.ask(sys::THOLE_REWIND_POSITION, name, offset)
    }

    /// Like [`Client::forget_position`](crate::Client::forget_position).
    pub fn forget_position(&self, name: &str) -> Call<bool> {
        let call = self.ask(sys::THOLE_FORGET_POSITION, name, 0);
        Call::new(self, async { Ok(found(call.await)?.is_some()) })
    }

    /// Like [`Client::trim`](crate::Client::trim).
    pub fn trim(&self, before: u64) -> Call<u64> {
        self.ask(sys::THOLE_TRIM, "", before)
    }

    /// Like [`Client::trim_up_to_readers`](crate::Client::trim_up_to_readers).
    pub fn trim_up_to_readers(&self, before: u64) -> Call<u64> {
        self.ask(sys::THOLE_TRIM_UP_TO_READERS, "", before)
    }

    /// Like [`Client::force_trim`](crate::Client::force_trim).
    pub fn force_trim(&self, before: u64) -> Call<u64> {
        self.ask(sys::THOLE_FORCE_TRIM, "", before)
    }

    fn ask(&self, verb: u32, name: &str, value: u64) -> Call<u64> {
        let reply = self.begin_task(|promise| Task::Ask(Query::new(verb, name, value), promise));
        Call::new(self, async { Ok(reply.await?.value) })
    }
}

/// The session's epoch has begun with the number `first`. Each epoch uses the numbers again that
/// the one before has not committed.
fn is_in_log(error: &Error, session: Session, first: u64) -> Result<bool> {
    let why = match error.origin.zip(error.sequence()) {
        Some((origin, sequence)) if origin.session == session.id => {
            if session.epoch <= origin.epoch {
                "the session has not been reopened"
            } else if sequence >= first {
                return Ok(false);
            } else if session.epoch > origin.epoch + 1 {
                "the session was opened more than once since"
            } else if origin.has_condition {
                "its condition may have failed"
            } else if origin.is_uncompared {
                "it was repeated, and not compared with the stored record"
            } else {
                return Ok(true);
            }
        }
        _ => "its session has no name, or has ended",
    };
    Err(Error::unknown(format!(
        "only a read shows whether the log has the record, because {why}"
    )))
}
