//! The futures of a shared client, and what dropping them does.

use super::promise::{block_on, lock, Reply};
use super::queue::{Id, Queue, Task};
use super::Shared;
use crate::Result;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Mutex, Weak};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use std::{fmt, mem};

/// An append of a [`Shared`] client. Await it on any executor, or call [`wait`](Self::wait).
///
/// Dropping it withdraws only a record of [`Shared::send`] that still waits for room. Any other
/// append continues, so repeating it may duplicate the record. [`Shared::flush`] and
/// [`Shared::close`] report the withdrawal or a failure.
#[must_use = "the append may fail"]
pub struct Append {
    pub(super) reply: Reply<u64>,
    pub(super) queue: Weak<Mutex<Queue>>,
    pub(super) id: Id,
    pub(super) had_no_room: bool,
    /// It counts in [`Queue::late_count`].
    pub(super) is_late: bool,
}

impl Append {
    /// Blocks the thread until the record is acknowledged, and returns its offset.
    pub fn wait(self) -> Result<u64> {
        block_on(self, None)
    }
}

impl Future for Append {
    type Output = Result<u64>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let polled = self.reply.poll_with(context, |outcome| outcome.clone());
        if let Poll::Ready(Err(_)) = polled {
            if let Some(queue) = self.queue.upgrade() {
                let mut queue = lock(&queue);
                queue.notice(self.id);
                queue.late_count -= u64::from(mem::take(&mut self.is_late));
            }
        }
        polled
    }
}

impl fmt::Debug for Append {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("Append").field(&self.reply).finish()
    }
}

impl Drop for Append {
    fn drop(&mut self) {
        if let Some(queue) = self.had_no_room.then(|| self.queue.upgrade()).flatten() {
            let _withdrawn = lock(&queue).withdraw(self.id);
        }
    }
}

/// Any other call of a [`Shared`] client, which has begun already. Await it on any executor, or
/// call [`wait`](Self::wait). Dropping it cancels the call, but a frame that has left may still
/// take effect.
#[must_use = "dropping it cancels the call"]
pub struct Call<T> {
    future: Pin<Box<dyn Future<Output = Result<T>> + Send>>,
    /// Of [`wait`](Self::wait).
    pub(super) limit: Option<Duration>,
    /// It is dropped after `future`, so the owner then finds that no caller waits.
    _wake: WakeOnDrop,
}

struct WakeOnDrop(Shared);

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        self.0.link.waker.wake();
    }
}

impl<T> Call<T> {
    pub(super) fn new(
        log: &Shared,
        future: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Self {
        Self {
            future: Box::pin(future),
            limit: None,
            _wake: WakeOnDrop(log.alias()),
        }
    }

    /// Blocks the thread until the call has ended.
    pub fn wait(self) -> Result<T> {
        let limit = self.limit;
        block_on(self, limit)
    }
}

impl<T> Future for Call<T> {
    type Output = Result<T>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.future.as_mut().poll(context)
    }
}

impl<T> fmt::Debug for Call<T> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Call").finish_non_exhaustive()
    }
}

/// Ends with `future`, or after `limit` with an error that says whether the client is cut off.
pub struct Within<'a, F> {
    log: &'a Shared,
    limit: Duration,
    id: Id,
    future: F,
    timer: Option<Reply<()>>,
}

impl Shared {
    pub(super) fn within<F>(&self, limit: Duration, id: Id, future: F) -> Within<'_, F> {
        Within {
            log: self,
            limit,
            id,
            future,
            timer: None,
        }
    }
}

impl<F: Future + Unpin> Future for Within<'_, F> {
    type Output = Result<F::Output>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let Poll::Ready(output) = Pin::new(&mut self.future).poll(context) {
            return Poll::Ready(Ok(output));
        }
        let (log, limit, id) = (self.log, self.limit, self.id);
        let begin = || log.begin_task(|promise| Task::Expire(Instant::now(), limit, id, promise));
        let timer = Pin::new(self.timer.get_or_insert_with(begin)).poll(context);
        timer.map(|result| Err(result.expect_err("a timer only fails")))
    }
}
