//! A thread owns the client, and other threads reach it through a queue.

mod calls;
mod early;
mod futures;
mod lock;
mod losses;
mod owner;
mod promise;
mod queue;
mod records;
mod tasks;

pub use self::futures::{Append, Call};
pub use self::lock::Lock;
pub use self::records::Records;

use self::losses::{Caller, Losses};
use self::owner::Owner;
use self::promise::{lock, promise, Promise, Reply};
use self::queue::{Id, Job, Payload, Queue, Task, CLOSED};
use crate::handle::Waker;
use crate::{sys, Client, Error, Result};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::{fmt, mem};

/// A client for any threads and tasks. Records enter the log in the order of the calls, and share
/// commits. No call blocks, and each begins without a poll of its future.
///
/// The queue holds 32 MiB, in which each record counts with 256 bytes more. While it is full,
/// [`send`](Self::send) waits for room, and [`append`](Self::append) fails.
///
/// Unless the program has called [`close`](Self::close), dropping the last clone blocks until all
/// outcomes are known. Each [`Call`], [`Lock`] and [`Records`] holds a clone.
pub struct Shared {
    link: Arc<Link>,
    losses: Arc<Mutex<Losses>>,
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
    /// [outcomes](Self::outcomes).
    ///
    /// # Panics
    /// If the system cannot start a thread.
    pub fn share(self) -> Shared {
        self.drain().expect("only a signal ends a wait");
        self.outcomes().for_each(drop);
        let (queue, waker) = (Arc::<Mutex<Queue>>::default(), self.handle.waker());
        lock(&queue).needs_reopen = self.session().stopped.is_some();
        lock(&queue).uncompared = self.uncompared();
        let owners_queue = Arc::clone(&queue);
        let owner = thread::Builder::new()
            .name("thole".into())
            .spawn(move || Owner::new(&self, &owners_queue).run())
            .expect("cannot start the client's thread");
        Shared::new(Arc::new(Link {
            queue,
            waker,
            owner: Some(owner),
        }))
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
            queue.push(Job::Reopen);
            self.link.waker.wake();
        }
        Ok(())
    }

    /// Like [`Client::uncompared`].
    pub fn uncompared(&self) -> u64 {
        lock(&self.link.queue).uncompared
    }

    /// Waits for the outcomes of all earlier appends. It returns the first failure since the last
    /// flush that no future has returned; later records may have other outcomes. Without such a
    /// failure, it fails with `ECANCELED` if dropping a future has withdrawn a record.
    ///
    /// It also waits until [early](crate::Ack::Early) records are durable, and fails like
    /// [`Client::flush`] if they are not. So does `close`.
    ///
    /// The flush of another clone does not hide the losses of this one. So give each task its own.
    pub fn flush(&self) -> Call<()> {
        let reply = self.begin_job(Job::Flush);
        let (queue, own) = (Arc::clone(&self.link.queue), Arc::clone(&self.losses));
        Call::new(self, async move {
            reply.await.map_err(|cause| cause.unresolved(None))?;
            let mut queue = lock(&queue);
            let lists = [mem::take(&mut *lock(&own)), mem::take(&mut queue.losses)];
            drop(queue);
            lists.iter().try_for_each(Losses::check_failures)?;
            lists.iter().try_for_each(Losses::check_withdrawals)
        })
    }

    /// Closes the client for all clones, whose further calls fail with `ESHUTDOWN`. It waits for the
    /// outcomes of earlier appends, and returns the first failure that it sees among them. Then it
    /// releases the lock, and ends the reads.
    ///
    /// It also returns an earlier failure that no future or flush has returned. Only
    /// [`flush`](Self::flush) reports withdrawn records.
    ///
    /// Dropping the future gives up: the appends without an outcome fail, and some are unknown.
    pub fn close(&self) -> Call<()> {
        let (promise, reply) = promise();
        let mut queue = lock(&self.link.queue);
        queue.closed.get_or_insert(CLOSED);
        match queue.end.clone() {
            Some(end) => promise.settle(end), // It has no waker yet.
            None => queue.closers.push(promise),
        }
        self.link.waker.wake();
        Call::new(self, reply)
    }

    fn new(link: Arc<Link>) -> Self {
        let losses = Arc::default();
        Self { link, losses }
    }

    fn push(&self, payload: Payload, offset: Option<u64>, if_full: IfFull) -> Append {
        let (promise, reply) = promise();
        let losses = Arc::clone(&self.losses);
        let caller = Caller { promise, losses };
        if if_full == IfFull::Refuse {
            reply.make_prompt();
        }
        let id = self.push_job(Job::Append(payload, offset, caller), if_full);
        Append {
            reply,
            waiting: id.map(|id| (Arc::downgrade(&self.link.queue), id)),
        }
    }

    /// Returns an id if the job waits for room.
    fn push_job(&self, job: Job, if_full: IfFull) -> Option<Id> {
        let mut queue = lock(&self.link.queue);
        let is_refused = if_full == IfFull::Refuse && queue.is_full();
        let no_room = || {
            Error::of_call(
                sys::EAGAIN,
                "the queue is full: wait for earlier appends, or use send()",
            )
        };
        if let Some(error) = queue.refusal().or_else(|| is_refused.then(no_room)) {
            if let (Job::Append(.., caller), None) = (&job, queue.closed) {
                caller.note_failure(&mut queue.losses, &error);
            }
            job.fail(error);
            return None;
        }
        let id = queue.push(job);
        drop(queue);
        self.link.waker.wake();
        id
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
        self.push_job(job(promise), IfFull::Wait);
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
        Self::new(Arc::clone(&self.link))
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Shared").finish_non_exhaustive()
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        let was_open = lock(&self.queue).closed.replace(CLOSED).is_none();
        self.waker.wake();
        // The owner itself drops the last handle if only a task's waker had kept it.
        let is_other = |owner: &JoinHandle<()>| owner.thread().id() != thread::current().id();
        if let Some(owner) = self
            .owner
            .take()
            .filter(|owner| was_open && is_other(owner))
        {
            let _ = owner.join(); // The appends report a panic.
            let unproven = lock(&self.queue).unproven.take();
            if let Some(error) = unproven.filter(|_| !thread::panicking()) {
                panic!("{error}"); // Like a `Client`.
            }
        }
    }
}
