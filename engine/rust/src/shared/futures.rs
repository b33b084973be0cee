//! The futures of a shared client, and what dropping them does.

use super::promise::{block_on, lock, Reply};
use super::queue::{Id, Queue};
use super::Shared;
use crate::Result;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Mutex, Weak};
use std::task::{Context, Poll};

/// An append of a [`Shared`] client. Await it on any executor, or call [`wait`](Self::wait).
///
/// Dropping it withdraws only a record of [`Shared::send`] that still waits for room. Any other
/// append continues, so repeating it may duplicate the record. [`Shared::flush`] reports the
/// withdrawal or a failure.
#[must_use = "the append may fail"]
pub struct Append {
    pub(super) reply: Reply<u64>,
    pub(super) waiting: Option<(Weak<Mutex<Queue>>, Id)>,
}

impl Append {
    /// Blocks the thread until the record is acknowledged, and returns its offset.
    pub fn wait(self) -> Result<u64> {
        block_on(self)
    }
}

impl Future for Append {
    type Output = Result<u64>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.reply.poll_with(context, |outcome| outcome.clone())
    }
}

impl fmt::Debug for Append {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("Append").field(&self.reply).finish()
    }
}

impl Drop for Append {
    fn drop(&mut self) {
        if let Some((queue, id)) = &self.waiting {
            let _withdrawn = queue.upgrade().and_then(|queue| lock(&queue).withdraw(*id));
        }
    }
}

/// Any other call of a [`Shared`] client, which has begun already. Await it on any executor, or
/// call [`wait`](Self::wait). Dropping it cancels the call, but a frame that has left may still
/// take effect.
#[must_use = "dropping it cancels the call"]
pub struct Call<T> {
    future: Pin<Box<dyn Future<Output = Result<T>> + Send>>,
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
            _wake: WakeOnDrop(log.clone()),
        }
    }

    /// Blocks the thread until the call has ended.
    pub fn wait(self) -> Result<T> {
        block_on(self)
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
