//! The flush and the close of a shared client. libthole keeps the losses, and gives the verdicts.

use super::promise::{lock, IS_BLOCKED};
use super::queue::{Id, Job};
use super::{Call, Shared};
use crate::client::{Verdict, CALLER};
use crate::{Client, Error, Result};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

/// The wait of a close during a panic. It stays below half a second also on a busy machine.
pub const PANIC_LIMIT: Duration = Duration::from_millis(400);

pub fn new_caller() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(CALLER + 1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

thread_local!(static THREAD: u64 = new_caller());

/// An append has two callers, its clone and its thread, because threads may share one clone.
#[derive(Clone, Copy)]
pub struct Callers(pub [u64; 2]);

/// One for each of the [`Callers`].
pub type Verdicts = [Verdict; 2];

/// What libthole has yet to learn of appends: a failure in the queue, or `None` if the program has
/// received the failure.
pub type News = BTreeMap<Id, Option<(Callers, Error)>>;

impl Callers {
    pub fn of(log: &Shared) -> Self {
        Self([log.caller, THREAD.with(|thread| *thread)])
    }

    pub fn add_loss(self, client: &Client, id: Id, error: &Error) {
        for caller in self.0 {
            client.add_loss(caller, id.0, error);
        }
    }

    pub fn judge(self, client: &Client, is_closing: bool) -> Verdicts {
        self.0.map(|caller| client.first_loss(caller, is_closing))
    }
}

pub fn pass_news(client: &Client, news: News) {
    for (id, loss) in news {
        match loss {
            Some((callers, error)) => callers.add_loss(client, id, &error),
            None => client.notice(id.0),
        }
    }
}

/// A task does not answer for its thread. It may have got the same failure on another one.
fn result_of(verdicts: &Verdicts) -> Result<()> {
    let mut own = verdicts
        .iter()
        .take(1 + IS_BLOCKED.with(Cell::get) as usize);
    own.try_for_each(|verdict| verdict.clone().map_err(|(_, error)| error))
}

impl Shared {
    /// Waits for the outcomes of all earlier appends. It returns the first failure since the last
    /// flush that no future has returned; later records may have other outcomes. The error is
    /// `ECANCELED` if dropping a future has withdrawn the record.
    ///
    /// It also waits until [early](crate::Ack::Early) records are durable, and fails like
    /// [`Client::flush`] if they are not.
    ///
    /// The flush of another clone does not hide the losses of this one. So give each task its own.
    /// With [`wait`](Call::wait), another thread's flush does not hide those of this thread either.
    pub fn flush(&self) -> Call<()> {
        let (log, callers) = (self.alias(), Callers::of(self));
        let notice_count = lock(&self.link.queue).notice_count;
        let reply = self.begin_job(|promise| Job::Flush(callers, true, promise));
        Call::new(self, async move {
            let mut verdicts = reply.await.map_err(|cause| cause.unresolved(None))?;
            if result_of(&verdicts).is_err() && lock(&log.link.queue).notice_count != notice_count {
                // A future may have returned that failure meanwhile.
                let again = log.begin_job(|promise| Job::Flush(callers, false, promise));
                verdicts = again.await.unwrap_or(verdicts);
            }
            result_of(&verdicts).map_err(|error| {
                log.push_job(Job::Release(callers, verdicts.into()));
                error
            })
        })
    }

    /// Closes the client for all clones, whose further calls fail with `ESHUTDOWN`. It waits for the
    /// outcomes of earlier appends, releases the lock, and ends the reads. It fails like
    /// [`flush`](Self::flush), and a call after the client has closed fails for the losses of any
    /// clone.
    ///
    /// Dropping the future gives up: the appends without an outcome fail, and some are unknown.
    /// During a panic, [`wait`](Call::wait) gives up within half a second.
    pub fn close(&self) -> Call<()> {
        let reply = self.link.close(Callers::of(self));
        let queue = lock(&self.link.queue);
        let late = queue.refusal().filter(|_| queue.late_count > 0);
        drop(queue);
        let mut call = Call::new(self, async move {
            result_of(&reply.await?)?;
            late.map_or(Ok(()), Err)
        });
        call.limit = thread::panicking().then_some(PANIC_LIMIT);
        call
    }
}
