//! The client whose calls wait in the calling thread: its appends and its session.
//!
//! Every `unsafe` block here calls libthole with the handle, and with data that the call copies.

use crate::handle::{c_string, Handle};
use crate::{sys, Error, Reason, Result, Settings};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::os::raw::c_int;
use std::os::unix::io::{AsRawFd, RawFd};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use std::{fmt, mem, ptr};

/// The offset of a [repeated](Client::set_first) record that is in the log, at an offset that the
/// cluster no longer knows.
pub const NO_OFFSET: u64 = sys::THOLE_NO_OFFSET;

/// The number under which libthole keeps the losses of a [`Client`].
pub const CALLER: u64 = 1;

/// A loss comes with the mark that releases it.
pub type Verdict = std::result::Result<(), (u64, Error)>;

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

/// A client of one log. It needs no thread, and its calls go on after a signal.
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
    /// How many outcomes were passed since the last flush.
    unflushed_count: Cell<usize>,
    batch: RefCell<Batch>,
    lookup: Cell<Option<JoinHandle<Box<sys::thole_lookup>>>>,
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
            unflushed_count: Cell::new(0),
            batch: RefCell::default(),
            lookup: Cell::default(),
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

    /// Waits until every record has an outcome. It returns the first failure since the last flush
    /// that [`outcomes`](Self::outcomes) has not returned; later records may have other outcomes.
    /// All outcomes stay for that call.
    ///
    /// It also waits until all [early](crate::Ack::Early) records are durable at their offsets. If
    /// the session has stopped before that, the error has the sequence number of the first one, and
    /// its offset as the [detail](Error::detail). It also fails if
    /// [trimmed repeats](Self::set_first) have no later match.
    pub fn flush(&self) -> Result<()> {
        let query = sys::thole_query {
            size: mem::size_of::<sys::thole_query>(),
            verb: sys::THOLE_FLUSH,
            ..Default::default()
        };
        let ask = |_| unsafe { sys::thole_ask(self.handle.raw, &query, ptr::null_mut()) };
        self.handle.wait(None, ask)?;
        if self.first_loss(CALLER, false).is_err() {
            self.pass_outcomes(0)?; // In libthole they would fail the next flush too.
        }
        self.add_passed_loss();
        self.first_loss(CALLER, false).map_err(|(mark, error)| {
            self.release_losses(CALLER, mark);
            error
        })
    }

    /// Sends and receives. If an outcome or a reader's record is due, it waits for one, at most for
    /// `timeout`. Returns whether there is one.
    ///
    /// A zero timeout never blocks, so a short-lived thread then looks up host names if needed.
    pub fn poll(&self, timeout: Option<Duration>) -> Result<bool> {
        let has_passed = !self.passed.borrow().is_empty();
        let timeout = if has_passed {
            Some(Duration::ZERO)
        } else {
            timeout
        };
        if timeout == Some(Duration::ZERO) {
            self.look_up_aside();
        }
        let poll = |ms| unsafe { sys::thole_poll(self.handle.raw, ms) };
        Ok(self.handle.wait(timeout, poll)? > 0 || has_passed)
    }

    /// How long an event loop may wait for the [descriptor](AsRawFd) before it polls with a zero
    /// timeout. The loop may be edge-triggered.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let left_ns = unsafe { sys::thole_timeout_ns(self.handle.raw) };
        u64::try_from(left_ns).ok().map(Duration::from_nanos)
    }

    /// Looks up the host names in this thread if that is due, and returns whether it did. Polls and
    /// the calls that wait do so by themselves.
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

    /// Explains trimmed repeats that lack their match, unless the session has stopped. That stop
    /// has failed a call of the program already.
    pub(crate) fn end_unreported_repeats(&self) -> Option<String> {
        let fails = || unsafe { sys::thole_end_repeats(self.handle.raw) } != 0;
        (self.session().stopped.is_none() && fails()).then(|| self.handle.error_text())
    }

    #[inline]
    pub(crate) fn set_caller(&self, caller: u64, tenure: u64) {
        unsafe { sys::thole_set_caller(self.handle.raw, caller, tenure) }
    }

    pub(crate) fn add_loss(&self, caller: u64, tag: u64, error: &Error) {
        let (mut loss, text) = error.to_loss();
        (loss.caller, loss.tag) = (caller, tag);
        let result = unsafe { sys::thole_add_loss(self.handle.raw, &loss, text.as_ptr()) };
        assert_eq!(result, 0, "{}", self.handle.error_text());
    }

    /// The program has not received the passed outcomes, although libthole has returned them.
    pub(crate) fn add_passed_loss(&self) {
        let passed = self.passed.borrow();
        let mut newest = passed.range(passed.len().saturating_sub(self.unflushed_count.take())..);
        if let Some(error) = newest.find_map(|done| done.offset.as_ref().err()) {
            self.add_loss(CALLER, 0, error);
        }
    }

    pub(crate) fn notice(&self, tag: u64) {
        unsafe { sys::thole_notice(self.handle.raw, tag) }
    }

    pub(crate) fn first_loss(&self, caller: u64, is_closing: bool) -> Verdict {
        let mut loss = sys::thole_loss {
            size: mem::size_of::<sys::thole_loss>(),
            caller,
            ..Default::default()
        };
        match unsafe { sys::thole_get_losses(self.handle.raw, &mut loss, is_closing) } {
            0 => Ok(()),
            _ => Err((loss.mark, Error::of_loss(&loss, self.handle.error_text()))),
        }
    }

    pub(crate) fn release_losses(&self, caller: u64, mark: u64) {
        unsafe { sys::thole_release_losses(self.handle.raw, caller, mark) }
    }

    /// Begins or ends a lookup of host names. If no thread can start, the next call tries again.
    pub(crate) fn look_up_aside(&self) {
        match self.lookup.take() {
            Some(thread) if !thread.is_finished() => self.lookup.set(Some(thread)),
            Some(thread) => {
                let found = thread.join().expect("a lookup does not panic");
                unsafe { sys::thole_lookup_end(self.handle.raw, &found) };
            }
            None if unsafe { sys::thole_lookup_is_due(self.handle.raw) } => {
                let mut lookup = Box::default();
                if unsafe { sys::thole_lookup_begin(self.handle.raw, &mut lookup) } {
                    let run = move || {
                        unsafe { sys::thole_lookup_run(&mut lookup) };
                        lookup
                    };
                    self.lookup.set(thread::Builder::new().spawn(run).ok());
                }
            }
            None => {}
        }
    }

    pub(crate) fn explain_stop(&self, error: Error) -> Error {
        match error.errno() {
            Some(sys::ESHUTDOWN) => {
                let offset = unsafe { sys::thole_unconfirmed_offset(self.handle.raw) };
                error.stopped(self.session().stopped, offset)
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
                self.unflushed_count.set(self.unflushed_count.get() + 1);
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

    pub(crate) fn awaits_confirmation(&self) -> bool {
        let mut early = sys::thole_early {
            size: mem::size_of::<sys::thole_early>(),
            ..Default::default()
        };
        let result = unsafe { sys::thole_get_early(self.handle.raw, &mut early) };
        assert_eq!(result, 0);
        early.confirmed + early.failed < early.replicated
    }

    /// Waits like a flush, but leaves the report of a failure to the program's own flush.
    pub(crate) fn drain(&self) -> Result<()> {
        self.pass_outcomes(0)?;
        while self.awaits_confirmation() {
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
        if let (false, Some(text)) = (thread::panicking(), self.end_unreported_repeats()) {
            panic!("{text}");
        }
    }
}

/// The thread of a lookup shares nothing with the client.
impl std::panic::UnwindSafe for Client {}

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
