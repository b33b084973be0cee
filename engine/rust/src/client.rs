//! The client whose calls wait in the calling thread: its appends and its session.
//!
//! Every `unsafe` block here calls libthole with the handle, and with data that the call copies.

use crate::handle::{c_string, Handle};
use crate::{sys, Error, Reason, Result, Settings};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fmt;
use std::os::raw::c_int;
use std::os::unix::io::{AsRawFd, RawFd};
use std::time::Duration;

/// The offset of a [repeated](Client::set_first) record that is in the log, at an offset that the
/// cluster no longer knows.
pub const NO_OFFSET: u64 = sys::THOLE_NO_OFFSET;

/// The outcome of a submitted record.
#[derive(Clone, Debug)]
#[must_use]
#[non_exhaustive]
pub struct Outcome {
    /// The tag with which it was submitted.
    pub tag: u64,
    /// Its number in the session, from 1, if it got one.
    pub sequence: Option<u64>,
    /// Its offset in the log.
    pub offset: Result<u64>,
    /// The record is in the memory of every voter, and [not committed yet](crate::Ack::Early).
    pub is_early: bool,
}

/// The state of a client's session.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Session {
    /// It is 0 until the session is open.
    pub id: u64,
    /// The sequence number of the next append.
    pub next: u64,
    /// How often the session was opened.
    pub epoch: u32,
    /// Why it has stopped. Appends fail until [`Client::reopen`] then.
    pub stopped: Option<Reason>,
}

/// A client of one log. It starts no thread, and its calls go on after a signal.
///
/// Dropping it leaves submitted records without an outcome unknown, and early ones unconfirmed. So
/// [flush](Self::flush) first.
///
/// It can move to another thread. Several threads need [`share`](Self::share):
///
/// ```compile_fail,E0277
/// fn run(client: &'static thole::Client) {
///     std::thread::spawn(|| client.append(b"paid"));
/// }
/// ```
pub struct Client {
    pub(crate) handle: Handle,
    /// Records whose outcomes libthole has not returned.
    open_count: Cell<usize>,
    /// Outcomes of submitted records that an append has passed on the way to its own.
    passed: RefCell<VecDeque<Outcome>>,
    batch: RefCell<Batch>,
}

/// Room for the list of a batch, so that only a larger one allocates.
#[derive(Default)]
struct Batch(Vec<sys::thole_data>);

// SAFETY: the pointers are used only during the call that has stored them.
unsafe impl Send for Batch {}

impl Client {
    /// Opens a client. The first call that waits looks for the leader.
    pub fn open(settings: Settings) -> Result<Self> {
        Ok(Self {
            handle: settings.open()?,
            open_count: Cell::new(0),
            passed: RefCell::default(),
            batch: RefCell::default(),
        })
    }

    /// Appends a record, and returns its offset when it is [acknowledged](crate::Ack).
    pub fn append(&self, data: &[u8]) -> Result<u64> {
        self.commit(1, || self.submit(data, 0))
    }

    /// Like [`append`](Self::append), but the record is refused unless it gets this offset.
    pub fn append_at(&self, data: &[u8], offset: u64) -> Result<u64> {
        self.commit(1, || self.submit_at(data, offset, 0))
    }

    /// Appends all records at adjacent offsets, or none. Returns the offset of the first, which
    /// must be `offset` if that is given.
    pub fn append_batch(&self, records: &[&[u8]], offset: Option<u64>) -> Result<u64> {
        self.commit(records.len(), || self.submit_batch(records, offset, 0))
    }

    /// Queues a record without waiting. A poll sends it, and [`outcomes`](Self::outcomes) returns
    /// its outcome. A full client fails with [`Error::would_block`].
    #[inline]
    pub fn submit(&self, data: &[u8], tag: u64) -> Result<()> {
        self.count(1, unsafe {
            sys::thole_append(self.handle.raw, data.as_ptr(), data.len(), tag)
        })
    }

    /// Like [`submit`](Self::submit), with the condition of [`append_at`](Self::append_at).
    pub fn submit_at(&self, data: &[u8], offset: u64, tag: u64) -> Result<()> {
        self.count(1, unsafe {
            sys::thole_append_at(self.handle.raw, data.as_ptr(), data.len(), offset, tag)
        })
    }

    /// Like [`submit`](Self::submit), for a batch. Each of its records gets an outcome.
    pub fn submit_batch(&self, records: &[&[u8]], offset: Option<u64>, tag: u64) -> Result<()> {
        if offset == Some(sys::THOLE_ANY_OFFSET) {
            return Err(Error::of_call(sys::EINVAL, "no record has that offset"));
        }
        let offset = offset.unwrap_or(sys::THOLE_ANY_OFFSET);
        let list = &mut self.batch.borrow_mut().0;
        list.clear();
        list.extend(records.iter().map(|data| sys::thole_data {
            data: data.as_ptr(),
            bytes: data.len(),
        }));
        self.count(list.len(), unsafe {
            sys::thole_append_batch(self.handle.raw, list.as_ptr(), list.len(), offset, tag)
        })
    }

    /// Takes the outcomes that have arrived, in the order of their records.
    #[inline]
    pub fn outcomes(&self) -> impl Iterator<Item = Outcome> + '_ {
        std::iter::from_fn(|| {
            self.passed
                .borrow_mut()
                .pop_front()
                .or_else(|| self.next_outcome())
        })
    }

    /// The number of records without an outcome.
    pub fn pending(&self) -> usize {
        unsafe { sys::thole_pending(self.handle.raw) as usize }
    }

    /// Waits until every record has an outcome, which may be a failure.
    ///
    /// It also waits until all [early](crate::Ack::Early) records are durable at their offsets. If
    /// the session has stopped before that, the error has the sequence number of the first one, and
    /// its offset as the [detail](Error::detail). It also fails if
    /// [trimmed repeats](Self::set_first) have no later match.
    pub fn flush(&self) -> Result<()> {
        self.handle
            .wait(None, |_| unsafe { sys::thole_flush(self.handle.raw) })
            .map_err(|error| match error.errno() {
                Some(sys::EIO) => self.end_repeats().err().unwrap_or_else(|| {
                    Error::unconfirmed(&self.early(), self.unconfirmed_offset())
                }),
                _ => error,
            })
            .map(drop)
    }

    /// Sends and receives. If an outcome or a reader's record is due, it waits for one, at most for
    /// `timeout`. Returns whether there is one.
    pub fn poll(&self, timeout: Option<Duration>) -> Result<bool> {
        let has_passed = !self.passed.borrow().is_empty();
        let timeout = if has_passed {
            Some(Duration::ZERO)
        } else {
            timeout
        };
        let poll = |ms| unsafe { sys::thole_poll(self.handle.raw, ms) };
        Ok(self.handle.wait(timeout, poll)? > 0 || has_passed)
    }

    /// How long an event loop may wait for the [descriptor](AsRawFd) before it polls with a zero
    /// timeout. The loop may be edge-triggered.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let left_ns = unsafe { sys::thole_timeout_ns(self.handle.raw) };
        u64::try_from(left_ns).ok().map(Duration::from_nanos)
    }

    /// Looks up the host names again if no node answers, and returns whether it did. Only an event
    /// loop needs this call, because a poll with a zero timeout never blocks.
    pub fn look_up_hosts(&self) -> bool {
        unsafe { sys::thole_look_up_hosts(self.handle.raw) }
    }

    /// The session as it is now.
    pub fn session(&self) -> Session {
        let mut raw = sys::thole_session::default();
        unsafe { sys::thole_session(self.handle.raw, &mut raw) };
        Session {
            id: raw.id,
            next: raw.next,
            epoch: raw.epoch,
            stopped: Reason::from_raw(raw.stopped),
        }
    }

    /// Gives the first append this sequence number, to [repeat](crate::Repeats) records.
    ///
    /// A trimmed repeat succeeds if the log still has a later record of the session. Unless the
    /// repeat of such a record matches, a later append or the [flush](Self::flush) fails. Without
    /// either, dropping the client panics, so that the program cannot end with success.
    pub fn set_first(&self, sequence: u64) -> Result<()> {
        unsafe { sys::thole_presume_repeats(self.handle.raw) }; // An append waits for its outcome.
        self.handle
            .check(unsafe { sys::thole_set_first(self.handle.raw, sequence) })
            .map(drop)
    }

    /// How many trimmed repeats have succeeded, and still lack a later repeat that matches.
    pub fn uncompared(&self) -> u64 {
        unsafe { sys::thole_uncompared(self.handle.raw) }
    }

    /// Continues after the session has stopped. Take all outcomes first.
    pub fn reopen(&self) -> Result<()> {
        self.handle
            .check(unsafe { sys::thole_reopen(self.handle.raw) })
            .map(drop)
    }

    /// Uses this line of `thole key new` from now on.
    pub fn set_key(&self, key: &str) -> Result<()> {
        let key = c_string("key", key.as_bytes())?;
        self.handle
            .check(unsafe { sys::thole_set_key(self.handle.raw, key.as_ptr()) })
            .map(drop)
    }

    /// Fails if trimmed repeats have succeeded, and no later repeat has matched.
    pub(crate) fn end_repeats(&self) -> Result<()> {
        match unsafe { sys::thole_end_repeats(self.handle.raw) } {
            0 => Ok(()),
            _ => Err(Error::unproven(self.handle.error_text())),
        }
    }

    /// Like `end_repeats()`, unless a stop of the session has failed a call of the program already.
    pub(crate) fn end_unreported_repeats(&self) -> Result<()> {
        match self.session().stopped {
            None => self.end_repeats(),
            Some(_) => Ok(()),
        }
    }

    pub(crate) fn explain_stop(&self, error: Error) -> Error {
        match error.errno() {
            Some(sys::ESHUTDOWN) => {
                error.stopped(self.session().stopped, self.unconfirmed_offset())
            }
            _ => error,
        }
    }

    #[inline]
    fn count(&self, record_count: usize, result: c_int) -> Result<()> {
        self.handle
            .check(result)
            .map_err(|error| self.explain_stop(error))?;
        self.open_count.set(self.open_count.get() + record_count);
        Ok(())
    }

    #[inline]
    fn next_outcome(&self) -> Option<Outcome> {
        let mut done = sys::thole_completion::default();
        if unsafe { sys::thole_next(self.handle.raw, &mut done, 1) } == 0 {
            return None;
        }
        self.open_count.set(self.open_count.get() - 1);
        let offset = match done.outcome {
            sys::THOLE_COMMITTED | sys::THOLE_REPLICATED => Ok(done.offset),
            _ => Err(Error::of_outcome(&done, self.handle.error_text())),
        };
        Some(Outcome {
            tag: done.tag,
            sequence: (done.sequence != 0).then_some(done.sequence),
            offset,
            is_early: done.outcome == sys::THOLE_REPLICATED,
        })
    }

    /// Waits for all outcomes, and leaves only the newest `own_count` in libthole.
    fn pass_outcomes(&self, own_count: usize) -> Result<()> {
        loop {
            for _ in own_count.max(self.pending())..self.open_count.get() {
                self.passed.borrow_mut().extend(self.next_outcome());
            }
            if self.pending() == 0 {
                return Ok(());
            }
            self.wait_for_event()?;
        }
    }

    fn wait_for_event(&self) -> Result<u32> {
        self.handle
            .wait(None, |ms| unsafe { sys::thole_poll(self.handle.raw, ms) })
    }

    pub(crate) fn early(&self) -> sys::thole_early {
        let mut early = sys::thole_early {
            size: std::mem::size_of::<sys::thole_early>(),
            ..Default::default()
        };
        assert_eq!(
            unsafe { sys::thole_get_early(self.handle.raw, &mut early) },
            0
        );
        early
    }

    pub(crate) fn unconfirmed_offset(&self) -> u64 {
        unsafe { sys::thole_unconfirmed_offset(self.handle.raw) }
    }

    /// Waits like a flush, but leaves the report of a failure to the program's own flush.
    pub(crate) fn drain(&self) -> Result<()> {
        self.pass_outcomes(0)?;
        let is_waiting =
            |early: sys::thole_early| early.confirmed + early.failed < early.replicated;
        while is_waiting(self.early()) {
            self.wait_for_event()?;
        }
        Ok(())
    }

    fn commit(&self, record_count: usize, submit: impl Fn() -> Result<()>) -> Result<u64> {
        match submit() {
            Err(error) if error.would_block() => self.drain().and_then(|()| submit())?,
            other => other?,
        }
        self.pass_outcomes(record_count)?;
        let first = self.next_outcome().expect("the own outcome is left");
        while self.next_outcome().is_some() {}
        first.offset
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        if let (false, Err(error)) = (std::thread::panicking(), self.end_unreported_repeats()) {
            panic!("{error}");
        }
    }
}

impl AsRawFd for Client {
    fn as_raw_fd(&self) -> RawFd {
        unsafe { sys::thole_fd(self.handle.raw) }
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("Client").field(&self.session()).finish()
    }
}
