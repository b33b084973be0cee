//! A thread owns the client, and other threads reach it through a queue.

use crate::append::{lock, promise, Append, Promise};
use crate::handle::Waker;
use crate::{sys, Client, Error, Result};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::{fmt, mem};

const QUEUE_BYTES_MAX: usize = 32 << 20;
/// About what a queued record takes beside its data.
const OVERHEAD_BYTES: usize = 256;

enum Payload {
    Record(Vec<u8>),
    Batch(Vec<Vec<u8>>),
}

impl Payload {
    fn records(&self) -> &[Vec<u8>] {
        match self {
            Self::Record(data) => std::slice::from_ref(data),
            Self::Batch(records) => records,
        }
    }

    fn bytes(&self) -> usize {
        let sizes = self
            .records()
            .iter()
            .map(|data| data.len() + OVERHEAD_BYTES);
        sizes.sum::<usize>().max(OVERHEAD_BYTES)
    }

    fn submit(&self, client: &Client, offset: Option<u64>, tag: u64) -> Result<()> {
        match (self, offset) {
            (Self::Record(data), None) => client.submit(data, tag),
            (Self::Record(data), Some(offset)) => client.submit_at(data, offset, tag),
            (Self::Batch(records), _) => {
                let slices: Vec<_> = records.iter().map(Vec::as_slice).collect();
                client.submit_batch(&slices, offset, tag)
            }
        }
    }
}

enum Job {
    Append(Payload, Option<u64>, Promise),
    Reopen,
}

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Job>,
    /// Of these jobs, and of the owner's backlog.
    bytes: usize,
    /// The session has stopped, and no [`Job::Reopen`] is under way.
    needs_reopen: bool,
    /// The last handle is gone, or the owner has panicked.
    is_closed: bool,
}

/// A client through which any threads and tasks append. Records enter the log in the order of the
/// calls, and share commits. A reader opens a [`Client`] of its own.
///
/// No call blocks. The queue holds 32 MiB, in which each record counts with 256 bytes more. While
/// it is full, an append fails with [`Error::would_block`], and a later one may succeed.
///
/// Dropping the last clone waits for all outcomes.
#[derive(Clone)]
pub struct Shared(Arc<Link>);

struct Link {
    queue: Arc<Mutex<Queue>>,
    waker: Waker,
    owner: Option<JoinHandle<()>>,
}

impl Client {
    /// Hands the client to a new thread. It waits for submitted records first, and discards their
    /// [outcomes](Self::outcomes).
    ///
    /// # Panics
    /// If the system cannot start a thread.
    pub fn share(self) -> Shared {
        self.flush().expect("only a signal ends a flush");
        self.outcomes().for_each(drop);
        let (queue, waker) = (Arc::default(), self.handle.waker());
        let mut owner = Owner {
            client: self,
            queue: Arc::clone(&queue),
            backlog: VecDeque::new(),
            sent: VecDeque::new(),
            oldest_tag: 0,
            is_stopped: false,
        };
        owner.note_stop();
        let owner = thread::Builder::new()
            .name("thole".into())
            .spawn(|| owner.run())
            .expect("cannot start the client's thread");
        Shared(Arc::new(Link {
            queue,
            waker,
            owner: Some(owner),
        }))
    }
}

impl Shared {
    /// Queues a copy of the record now.
    pub fn append(&self, data: &[u8]) -> Append {
        self.push(Payload::Record(data.into()), None)
    }

    /// Queues a record with the condition of [`Client::append_at`].
    pub fn append_at(&self, data: &[u8], offset: u64) -> Append {
        self.push(Payload::Record(data.into()), Some(offset))
    }

    /// Queues a batch like that of [`Client::append_batch`].
    pub fn append_batch(&self, records: &[&[u8]], offset: Option<u64>) -> Append {
        let copies = records.iter().map(|data| data.to_vec()).collect();
        self.push(Payload::Batch(copies), offset)
    }

    /// Lets later appends continue after the session has stopped. Otherwise nothing changes, so
    /// each thread whose append has failed may call this.
    pub fn reopen(&self) -> Result<()> {
        let mut queue = lock(&self.0.queue);
        queue.admit(0)?;
        if mem::take(&mut queue.needs_reopen) {
            queue.jobs.push_back(Job::Reopen);
            self.0.waker.wake();
        }
        Ok(())
    }

    fn push(&self, payload: Payload, offset: Option<u64>) -> Append {
        let (promise, append) = promise();
        let mut queue = lock(&self.0.queue);
        match queue.admit(payload.bytes()) {
            Ok(()) => queue.jobs.push_back(Job::Append(payload, offset, promise)),
            Err(error) => promise.settle(Err(error)),
        }
        drop(queue);
        self.0.waker.wake();
        append
    }
}

impl Queue {
    /// The last job may exceed the limit, so that only libthole judges the size of a record.
    fn admit(&mut self, bytes: usize) -> Result<()> {
        if self.is_closed {
            return Err(Error::of_call(
                sys::ESHUTDOWN,
                "the client's thread has panicked",
            ));
        }
        if bytes > 0 && self.bytes >= QUEUE_BYTES_MAX {
            return Err(Error::of_call(
                sys::EAGAIN,
                "the queue is full: wait for earlier appends",
            ));
        }
        self.bytes += bytes;
        Ok(())
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Shared").finish_non_exhaustive()
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        lock(&self.queue).is_closed = true;
        self.waker.wake();
        // The owner itself drops the last handle if only a task's waker had kept it.
        let is_other = |owner: &JoinHandle<()>| owner.thread().id() != thread::current().id();
        if let Some(owner) = self.owner.take().filter(is_other) {
            let _ = owner.join(); // The appends report a panic.
        }
    }
}

struct Owner {
    client: Client,
    queue: Arc<Mutex<Queue>>,
    /// Jobs for which libthole had no room.
    backlog: VecDeque<Job>,
    /// Appends without an outcome. They have adjacent tags.
    sent: VecDeque<Promise>,
    oldest_tag: u64,
    is_stopped: bool,
}

impl Owner {
    fn run(mut self) {
        loop {
            let mut queue = lock(&self.queue);
            self.backlog.append(&mut queue.jobs);
            let is_closed = queue.is_closed;
            drop(queue);
            self.submit_backlog();
            if is_closed && self.sent.is_empty() && self.backlog.is_empty() {
                return;
            }
            // SAFETY: this thread has the handle. The only error is that of a wake or a signal.
            unsafe { sys::thole_serve(self.client.handle.raw, -1) };
            self.note_stop(); // Before any caller sees a failure, and reopens.
            self.hand_out();
        }
    }

    fn submit_backlog(&mut self) {
        let mut freed_bytes = 0;
        while let Some(job) = self.backlog.pop_front() {
            match job {
                Job::Append(payload, offset, promise) => {
                    let tag = self.oldest_tag + self.sent.len() as u64;
                    match payload.submit(&self.client, offset, tag) {
                        Ok(()) => self.sent.push_back(promise),
                        Err(error) if error.would_block() => {
                            self.backlog
                                .push_front(Job::Append(payload, offset, promise));
                            break;
                        }
                        Err(error) => {
                            lock(&self.queue).bytes -= payload.bytes(); // The caller may try again.
                            promise.settle(Err(error));
                            continue;
                        }
                    }
                    freed_bytes += payload.bytes();
                }
                Job::Reopen => self.reopen(),
            }
        }
        lock(&self.queue).bytes -= freed_bytes;
    }

    /// The first record of a batch has the outcome of all.
    fn hand_out(&mut self) {
        for outcome in self.client.outcomes() {
            if outcome.tag == self.oldest_tag {
                self.oldest_tag += 1;
                let promise = self.sent.pop_front().expect("each tag has a promise");
                promise.settle(outcome.offset);
            }
        }
    }

    fn note_stop(&mut self) {
        if !self.is_stopped && self.client.session().stopped.is_some() {
            self.is_stopped = true;
            lock(&self.queue).needs_reopen = true;
        }
    }

    fn reopen(&mut self) {
        self.client.flush().expect("only a signal ends a flush");
        self.client.handle.waker().wake(); // The flush may have consumed a wake.
        self.hand_out();
        self.client.reopen().expect("all outcomes are taken");
        self.is_stopped = false;
    }
}

impl Drop for Owner {
    /// After a panic, no append may stay in the queue.
    fn drop(&mut self) {
        let mut queue = lock(&self.queue);
        queue.is_closed = true;
        self.backlog.append(&mut queue.jobs);
    }
}
