//! Requests about positions, sessions, groups, trims and locks.

use crate::handle::{c_string, nanoseconds, Handle};
use crate::{sys, Client, Error, Result, Session};
use std::ffi::CString;
use std::time::Duration;
use std::{mem, ptr};

impl Client {
    /// Opens the session now. With a named one, `next` then says where the program continues.
    pub fn connect(&self) -> Result<Session> {
        self.ask(sys::THOLE_CONNECT, "", 0).map(|_| self.session())
    }

    /// Ends a named session. Returns whether there was one.
    pub fn end_session(&self, name: &str) -> Result<bool> {
        Ok(self.find(sys::THOLE_END_SESSION, name)?.is_some())
    }

    /// The number of groups that the nodes run.
    pub fn group_count(&self) -> Result<u32> {
        Ok(self.ask(sys::THOLE_GET_GROUP_COUNT, "", 0)? as u32)
    }

    /// The stored position of the reader `name`.
    pub fn position(&self, name: &str) -> Result<Option<u64>> {
        self.find(sys::THOLE_GET_POSITION, name)
    }

    /// Stores that the reader `name` needs the records from `offset` on. A higher position stays.
    /// Returns the stored one.
    pub fn set_position(&self, name: &str, offset: u64) -> Result<u64> {
        self.ask(sys::THOLE_SET_POSITION, name, offset)
    }

    /// Like [`set_position`](Self::set_position), but a lower position stays.
    pub fn rewind_position(&self, name: &str, offset: u64) -> Result<u64> {
        self.ask(sys::THOLE_REWIND_POSITION, name, offset)
    }

    /// Removes the position of the reader `name`. Returns whether there was one.
    pub fn forget_position(&self, name: &str) -> Result<bool> {
        Ok(self.find(sys::THOLE_FORGET_POSITION, name)?.is_some())
    }

    /// Removes the whole segments below the offset `before` from all nodes, for good. Returns the
    /// offset at which the log then begins. It fails with `EBUSY` if a reader has stored a lower
    /// position. With keys it needs the role admin.
    pub fn trim(&self, before: u64) -> Result<u64> {
        self.ask(sys::THOLE_TRIM, "", before)
    }

    /// Like [`trim`](Self::trim), but it stops at the lowest position instead of failing.
    pub fn trim_up_to_readers(&self, before: u64) -> Result<u64> {
        self.ask(sys::THOLE_TRIM_UP_TO_READERS, "", before)
    }

    /// Like [`trim`](Self::trim), but it also passes the positions of readers.
    pub fn force_trim(&self, before: u64) -> Result<u64> {
        self.ask(sys::THOLE_FORCE_TRIM, "", before)
    }

    /// Waits for a lock, and returns its fencing token. It fails with [`Error::would_block`] if
    /// another holder is alive after `wait`.
    ///
    /// From now on the client appends only while it holds a lock, and otherwise fails with
    /// `ENOLCK`. Calls that wait renew the lease. A busy program polls twenty times in a lease.
    pub fn lock(&self, name: &str, lease: Duration, wait: Option<Duration>) -> Result<u64> {
        let result = self.begin(&Query::lock(name, lease, wait))?.wait();
        result.map_err(|error| match error.errno() {
            Some(sys::EAGAIN) => Error::of_call(sys::EAGAIN, self.handle.error_text()),
            _ => error,
        })
    }

    /// Like [`lock`](Self::lock), but it gives up after `limit` whatever it knows of the holder.
    /// The error then has [`would_block`](Error::would_block), and also
    /// [`is_unavailable`](Error::is_unavailable) if the client is cut off.
    pub fn lock_within(&self, name: &str, lease: Duration, limit: Duration) -> Result<u64> {
        let request = self.begin(&Query::lock(name, lease, None))?;
        let result = request.take_answer(Some(limit), true);
        result.map_err(|error| self.explain_wait(error, limit, None))
    }

    /// The rest of the lease. It fails with `ENOLCK` if the client holds no lock.
    pub fn lease_left(&self) -> Result<Duration> {
        // SAFETY: the client is open.
        let left_ms = unsafe { sys::thole_lock_left_ms(self.handle.raw) };
        Ok(Duration::from_millis(self.handle.check(left_ms)?.into()))
    }

    /// Waits for all outcomes, and releases the lock. Dropping the client does not release it.
    pub fn unlock(&self) -> Result<()> {
        self.ask(sys::THOLE_UNLOCK, "", 0).map(drop)
    }

    fn find(&self, verb: u32, name: &str) -> Result<Option<u64>> {
        found(self.ask(verb, name, 0))
    }

    /// With `thole_ask()`, each signal would begin the request and its timeout again.
    fn ask(&self, verb: u32, name: &str, value: u64) -> Result<u64> {
        self.begin(&Query::new(verb, name, value))?.wait()
    }

    pub(crate) fn begin(&self, query: &Query) -> Result<Request<'_>> {
        let query = sys::thole_query {
            size: mem::size_of::<sys::thole_query>(),
            name: query.name.as_ref().map_err(Error::clone)?.as_ptr(),
            value: query.value,
            timeout_ns: query.timeout.map_or(0, nanoseconds),
            verb: query.verb,
            ..Default::default()
        };
        let (handle, mut raw) = (&self.handle, ptr::null_mut());
        // SAFETY: the request borrows the client, so it stays on its thread and closes before it.
        handle.check(unsafe { sys::thole_request_begin(handle.raw, &query, &mut raw) })?;
        Ok(Request { handle, raw })
    }
}

pub fn found(result: Result<u64>) -> Result<Option<u64>> {
    match result {
        Err(error) if error.errno() == Some(sys::ENOENT) => Ok(None),
        other => other.map(Some),
    }
}

pub struct Query {
    pub verb: u32,
    pub name: Result<CString>,
    pub value: u64,
    pub timeout: Option<Duration>,
}

impl Query {
    pub fn new(verb: u32, name: &str, value: u64) -> Self {
        Self {
            verb,
            name: c_string("name", name.as_bytes()),
            value,
            timeout: None,
        }
    }

    pub fn lock(name: &str, lease: Duration, wait: Option<Duration>) -> Self {
        Self {
            timeout: wait,
            ..Self::new(sys::THOLE_LOCK, name, nanoseconds(lease))
        }
    }
}

/// Dropping it cancels the request.
pub struct Request<'client> {
    handle: &'client Handle,
    raw: *mut sys::thole_request,
}

impl Request<'_> {
    fn wait(&self) -> Result<u64> {
        self.take_answer(None, true)
    }

    /// It fails with `EINPROGRESS` until a poll has ended the request.
    pub fn try_wait(&self) -> Result<u64> {
        self.take_answer(None, false)
    }

    fn take_answer(&self, timeout: Option<Duration>, polls: bool) -> Result<u64> {
        let mut answer = sys::thole_answer {
            size: mem::size_of::<sys::thole_answer>(),
            ..Default::default()
        };
        let wait = |ms| {
            let ms = if polls { ms } else { sys::THOLE_NO_POLL };
            // SAFETY: the request is open.
            unsafe { sys::thole_request_wait(self.raw, &mut answer, ms) }
        };
        self.handle.wait(timeout, wait).map(|_| answer.value)
    }
}

impl Drop for Request<'_> {
    fn drop(&mut self) {
        // SAFETY: the client is still open.
        unsafe { sys::thole_request_close(self.raw) }
    }
}
