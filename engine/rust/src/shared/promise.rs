//! Hands one result from the client's thread to another thread or a task.

use crate::{Error, Result};
use std::cell::Cell;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};
use std::{mem, thread};

pub const PANICKED: &str = "the client's thread has panicked";

/// The crate changes its shared state only in steps that a panic cannot leave half done.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// After so many errors in a row, a future that may wait yields before it returns a further one.
const PROMPT_ERRORS_MAX: u32 = 32;

thread_local! {
    /// How many of the last results that this thread has got were errors. Those of a full queue
    /// do not count, because a program that sheds load may never see a success.
    static ERROR_COUNT: Cell<u32> = Cell::new(0);
    /// Whether this thread is in `wait()`, as opposed to running a task.
    pub static IS_BLOCKED: Cell<bool> = Cell::new(false);
}

#[derive(Debug)]
struct Slot<T> {
    result: Option<Result<T>>,
    waker: Option<Waker>,
    /// A program may poll the reply only once, and take `Pending` for acceptance.
    is_prompt: bool,
    was_pending: bool,
    is_dropped: bool,
}

#[derive(Debug)]
pub struct Reply<T>(Arc<Mutex<Slot<T>>>);

/// The other end of a [`Reply`]. Dropping it ends the wait, also during a panic. That runs code of
/// the executor, so the queue must not be locked if the reply was polled.
pub struct Promise<T>(Arc<Mutex<Slot<T>>>);

pub fn promise<T>() -> (Promise<T>, Reply<T>) {
    let slot = Arc::new(Mutex::new(Slot {
        result: None,
        waker: None,
        is_prompt: false,
        was_pending: false,
        is_dropped: false,
    }));
    (Promise(Arc::clone(&slot)), Reply(slot))
}

impl<T> Promise<T> {
    pub fn settle(self, result: Result<T>) {
        lock(&self.0).result = Some(result);
    }

    /// Whether its reply still exists.
    pub fn is_awaited(&self) -> bool {
        !lock(&self.0).is_dropped
    }
}

impl<T> Drop for Promise<T> {
    fn drop(&mut self) {
        let mut slot = lock(&self.0);
        slot.result
            .get_or_insert_with(|| Err(Error::unknown(PANICKED)));
        let waker = slot.waker.take();
        drop(slot); // An executor may poll within the wake.
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

impl<T> Reply<T> {
    /// Its first poll returns any error that it has, however many came before.
    pub fn make_prompt(&self) {
        lock(&self.0).is_prompt = true;
    }

    /// `get` takes or copies the result. A repeated error yields first, or a task that retries at
    /// once would never return to its executor.
    pub fn poll_with(
        &self,
        context: &Context<'_>,
        get: impl FnOnce(&mut Option<Result<T>>) -> Option<Result<T>>,
    ) -> Poll<Result<T>> {
        let mut slot = lock(&self.0);
        let was_pending = mem::replace(&mut slot.was_pending, true);
        let error_count = ERROR_COUNT.with(Cell::get);
        let counts = matches!(&slot.result, Some(Err(error)) if !error.would_block());
        if counts && !slot.is_prompt && !was_pending && error_count >= PROMPT_ERRORS_MAX {
            drop(slot);
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        if let Some(result) = get(&mut slot.result) {
            let raised = error_count.saturating_add(counts.into());
            ERROR_COUNT.with(|count| count.set(if result.is_err() { raised } else { 0 }));
            slot.was_pending = false;
            return Poll::Ready(result);
        }
        let _earlier = slot.waker.replace(context.waker().clone());
        drop(slot); // Dropping a waker runs code of the executor.
        Poll::Pending
    }
}

impl<T> Drop for Reply<T> {
    fn drop(&mut self) {
        lock(&self.0).is_dropped = true;
    }
}

impl<T> Future for Reply<T> {
    type Output = Result<T>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.poll_with(context, Option::take)
    }
}

struct Unpark(thread::Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

pub fn block_on<T>(
    mut future: impl Future<Output = Result<T>> + Unpin,
    limit: Option<Duration>,
) -> Result<T> {
    let waker = Arc::new(Unpark(thread::current())).into();
    let end = limit.map(|limit| Instant::now() + limit);
    loop {
        IS_BLOCKED.with(|is_blocked| is_blocked.set(true));
        let polled = Pin::new(&mut future).poll(&mut Context::from_waker(&waker));
        IS_BLOCKED.with(|is_blocked| is_blocked.set(false));
        let left = end.map(|end| end.saturating_duration_since(Instant::now()));
        match (polled, left) {
            (Poll::Ready(result), _) => return result,
            (_, None) => thread::park(),
            (_, Some(Duration::ZERO)) => return Err(Error::unknown("the close has given up")),
            (_, Some(left)) => thread::park_timeout(left),
        }
    }
}
