//! A thread owns the client, and other threads reach it through a queue.

mod calls;
mod flush;
mod futures;
mod lock;
mod owner;
mod promise;
mod queue;
mod records;
mod tasks;

pub use self::futures::{Append, Call};
pub use self::lock::Lock;
pub use self::records::Records;

use self::flush::{new_caller, Callers, Verdicts, PANIC_LIMIT};
use self::promise::{block_on, lock, promise, Promise, Reply};
use self::queue::{Appending, Id, Job, Payload, Queue, Task, CLOSED};
use crate::client::CALLER;
use crate::handle::Waker;
use crate::{sys, Client, Error, Health, Result};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Instant;
use std::{fmt, mem};

/// So many refusals of a full queue wait for the owner's next turn, before one wakes it.
const NEWS_MAX: usize = 1024;

/// A client for any threads and tasks. Records enter the log in the order of the calls, and share
/// commits. No call blocks, and each begins without a poll of its future.
///
/// The queue holds 32 MiB, in which each record counts with 256 bytes more. While it is full,
/// [`send`](Self::send) waits for room, and [`append`](Self::append) fails.
///
/// Unless the program has called [`close`](Self::close), dropping the last clone blocks until all
/// outcomes are known, or during a panic for at most half a second. That drop reports no failure.
/// Each [`Call`], [`Lock`] and [`Records`] holds a clone.
pub struct Shared {
    link: Arc<Link>,
    caller: u64,
    /// To which its appends belong, if a [`Lock`] has made it.
    tenure: Option<u64>,
}

struct Link {
    queue: Arc<Mutex<Queue>>,
    waker: Waker,
    owner: Option<JoinHandle<()>>,
}

#[derive(PartialEq)]
enum IfFull {
    Wait,
    Refuse,
}

impl Client {
    /// Hands the client to a new thread. It waits for submitted records first, and discards their
    /// [outcomes](Self::outcomes). A failure among those fails the next flush or the close.
    ///
    /// # Panics
    /// If the system cannot start a thread.
    pub fn share(self) -> Shared {
        self.drain().expect("only a signal ends a wait");
        self.add_passed_loss();
        self.outcomes().for_each(drop);
        let (queue, waker) = (Arc::<Mutex<Queue>>::default(), self.handle.waker());
        let mut first = lock(&queue);
        first.needs_reopen = self.session().stopped.is_some();
        (first.uncompared, first.tenure) = (self.uncompared(), self.tenure_number());
        first.health = Some((self.health(), Instant::now()));
        drop(first);
        let owners_queue = Arc::clone(&queue);
        let owner = thread::Builder::new()
            .name("thole".into())
            .spawn(move || owner::run(self, &owners_queue))
            .expect("cannot start the client's thread");
        let link = Link {
            queue,
            waker,
            owner: Some(owner),
        };
        Shared {
            link: Arc::new(link),
            caller: CALLER,
            tenure: None,
        }
    }
}

impl Shared {
    /// Appends a copy of the record. If the queue is full, the copy keeps its place in the order
    /// and waits for room, for as long as the future lives.
    pub fn send(&self, data: &[u8]) -> Append {
        self.push(Payload::Record(data.into()), None, IfFull::Wait)
    }

    /// Like [`send`](Self::send), with the condition of [`Client::append_at`].
    pub fn send_at(&self, data: &[u8], offset: u64) -> Append {
        self.push(Payload::Record(data.into()), Some(offset), IfFull::Wait)
    }

    /// Like [`send`](Self::send), for a batch like that of [`Client::append_batch`].
    pub fn send_batch(&self, records: &[&[u8]], offset: Option<u64>) -> Append {
        self.push(Payload::batch(records), offset, IfFull::Wait)
    }

    /// Like [`send`](Self::send), but it fails with [`Error::would_block`] if the queue is full. A
    /// later record may then succeed. The first poll of the future returns that error, and that of
    /// a closed client.
    pub fn append(&self, data: &[u8]) -> Append {
        self.push(Payload::Record(data.into()), None, IfFull::Refuse)
    }

    /// Like [`append`](Self::append), with the condition of [`Client::append_at`].
    pub fn append_at(&self, data: &[u8], offset: u64) -> Append {
        self.push(Payload::Record(data.into()), Some(offset), IfFull::Refuse)
    }

    /// Like [`append`](Self::append), for a batch like that of [`Client::append_batch`].
    pub fn append_batch(&self, records: &[&[u8]], offset: Option<u64>) -> Append {
        self.push(Payload::batch(records), offset, IfFull::Refuse)
    }

    /// Lets later appends continue after the session has stopped. Otherwise nothing changes, so
    /// each thread whose append has failed may call this. A client that uses a lock continues only
    /// with [`lock`](Self::lock).
    pub fn reopen(&self) -> Result<()> {
        let mut queue = lock(&self.link.queue);
        if let Some(error) = queue.refusal() {
            return Err(error);
        }
        if mem::take(&mut queue.needs_reopen) {
            let id = queue.new_id();
            queue.push(id, Job::Reopen);
            self.link.waker.wake();
        }
        Ok(())
    }

    /// Like [`Client::uncompared`].
    pub fn uncompared(&self) -> u64 {
        lock(&self.link.queue).uncompared
    }

    /// Like [`Client::health`]. While the client has work, its thread refreshes the values ten times
    /// a second. A record in the queue counts with 256 bytes more.
    pub fn health(&self) -> Health {
        let queue = lock(&self.link.queue);
        let (mut health, seen) = queue.health.expect("share() has set it");
        health.silence = health.silence.map(|silence| silence + seen.elapsed());
        health.queued_bytes += queue.queued_bytes() as u64;
        health
    }

    /// A clone that stays the same caller.
    fn alias(&self) -> Self {
        Self {
            link: Arc::clone(&self.link),
            ..*self
        }
    }

    fn push(&self, payload: Payload, offset: Option<u64>, if_full: IfFull) -> Append {
        let ((promise, reply), callers) = (promise(), Callers::of(self));
        if if_full == IfFull::Refuse {
            reply.make_prompt();
        }
        let mut queue = lock(&self.link.queue);
        let (id, had_no_room) = (queue.new_id(), queue.is_full());
        let (mut wakes, is_late) = (true, queue.closed.is_some());
        if let Some(error) = queue.refusal() {
            queue.late_count += 1;
            promise.settle(Err(error));
        } else if had_no_room && if_full == IfFull::Refuse {
            let text = "the queue is full: wait for earlier appends, or use send()";
            let error = Error::of_call(sys::EAGAIN, text);
            queue.news.insert(id, Some((callers, error.clone())));
            promise.settle(Err(error));
            wakes = queue.news.len() > NEWS_MAX;
        } else {
            let append = Appending {
                id,
                offset,
                callers,
                promise,
            };
            let tenure = self.tenure.unwrap_or(queue.tenure);
            queue.push(id, Job::Append(payload, tenure, append));
        }
        drop(queue);
        if wakes {
            self.link.waker.wake();
        }
        Append {
            reply,
            queue: Arc::downgrade(&self.link.queue),
            id,
            had_no_room,
            is_late,
        }
    }

    fn push_job(&self, job: Job) {
        let mut queue = lock(&self.link.queue);
        match (queue.refusal(), queue.new_id()) {
            (Some(error), _) => job.fail(error),
            (None, id) => queue.push(id, job),
        }
        drop(queue);
        self.link.waker.wake();
    }

    fn push_task(&self, task: Task) {
        let mut queue = lock(&self.link.queue);
        match queue.refusal() {
            Some(error) => task.fail(error),
            None => queue.tasks.push(task),
        }
        drop(queue);
        self.link.waker.wake();
    }

    fn begin_job<T>(&self, job: impl FnOnce(Promise<T>) -> Job) -> Reply<T> {
        let (promise, reply) = promise();
        self.push_job(job(promise));
        reply
    }

    fn begin_task<T>(&self, task: impl FnOnce(Promise<T>) -> Task) -> Reply<T> {
        let (promise, reply) = promise();
        self.push_task(task(promise));
        reply
    }

    fn new_id(&self) -> Id {
        lock(&self.link.queue).new_id()
    }
}

impl Clone for Shared {
    fn clone(&self) -> Self {
        let caller = new_caller();
        Self {
            caller,
            ..self.alias()
        }
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Shared").finish_non_exhaustive()
    }
}

impl Link {
    /// The owner gives up when all replies of this call are dropped.
    fn close(&self, callers: Callers) -> Reply<Verdicts> {
        let (promise, reply) = promise();
        let mut queue = lock(&self.queue);
        queue.closed.get_or_insert(CLOSED);
        match queue.end.clone() {
            Some(end) => promise.settle(end), // It has no waker yet.
            None => queue.closers.push((callers, promise)),
        }
        self.waker.wake();
        reply
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        let was_open = lock(&self.queue).closed.replace(CLOSED).is_none();
        // The owner itself drops the last handle if only a task's waker had kept it.
        let is_other = |owner: &JoinHandle<()>| owner.thread().id() != thread::current().id();
        let owner = self.owner.take().filter(|one| was_open && is_other(one));
        if owner.is_some() && thread::panicking() {
            let closed = self.close(Callers([CALLER; 2]));
            let _ = block_on(closed, Some(PANIC_LIMIT)); // The panic is the failure.
        }
        self.waker.wake();
        if let Some(owner) = owner.filter(|_| !thread::panicking()) {
            let _ = owner.join(); // The appends report a panic.
            let unproven = lock(&self.queue).unproven.take();
            if let Some(text) = unproven {
                panic!("{text}"); // Like a `Client`.
            }
        }
    }
}
