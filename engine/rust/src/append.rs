//! Hands the outcome of one append to a thread or a task.

use crate::{sys, Error, Result};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;

/// The crate changes its shared state only in steps that a panic cannot leave half done.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Debug, Default)]
struct Slot {
    outcome: Option<Result<u64>>,
    waker: Option<Waker>,
}

/// An append of a [`Shared`](crate::Shared) client. Await it on any executor, or call
/// [`wait`](Self::wait). The record is queued already, and dropping this does not withdraw it.
#[derive(Debug)]
#[must_use = "the append may fail"]
pub struct Append(Arc<Mutex<Slot>>);

/// The other end of an [`Append`]. Dropping it ends the wait, also during a panic.
pub struct Promise(Arc<Mutex<Slot>>);

pub fn promise() -> (Promise, Append) {
    let slot = Arc::default();
    (Promise(Arc::clone(&slot)), Append(slot))
}

impl Promise {
    pub fn settle(self, outcome: Result<u64>) {
        lock(&self.0).outcome = Some(outcome);
    }
}

impl Drop for Promise {
    fn drop(&mut self) {
        let mut slot = lock(&self.0);
        slot.outcome.get_or_insert_with(|| {
            let unknown = sys::thole_completion {
                outcome: sys::THOLE_UNKNOWN,
                ..Default::default()
            };
            Err(Error::of_outcome(
                &unknown,
                "the client's thread has panicked",
            ))
        });
        let waker = slot.waker.take();
        drop(slot); // An executor may poll within the wake.
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

struct Unpark(thread::Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

impl Append {
    /// Blocks the thread until the record is committed, and returns its offset.
    pub fn wait(mut self) -> Result<u64> {
        let waker = Arc::new(Unpark(thread::current())).into();
        loop {
            match Pin::new(&mut self).poll(&mut Context::from_waker(&waker)) {
                Poll::Ready(outcome) => return outcome,
                Poll::Pending => thread::park(),
            }
        }
    }
}

impl Future for Append {
    type Output = Result<u64>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let mut slot = lock(&self.0);
        if let Some(outcome) = &slot.outcome {
            return Poll::Ready(outcome.clone());
        }
        let _earlier = slot.waker.replace(context.waker().clone());
        drop(slot); // Dropping a waker runs code of the executor.
        Poll::Pending
    }
}
