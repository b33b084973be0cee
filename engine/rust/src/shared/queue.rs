//! What the threads of a program ask of the owner, and the queue that carries it.

use super::losses::{Caller, Losses};
use super::promise::Promise;
use crate::requests::Query;
use crate::{sys, Bounds, Client, Error, Range, Record, Result, Session};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

const QUEUE_BYTES_MAX: usize = 32 << 20;
/// About what a queued record takes beside its data.
const OVERHEAD_BYTES: usize = 256;

pub const CLOSED: &str = "the client is closed";

pub enum Payload {
    Record(Vec<u8>),
    Batch(Vec<Vec<u8>>),
}

impl Payload {
    pub fn batch(records: &[&[u8]]) -> Self {
        Self::Batch(records.iter().map(|data| data.to_vec()).collect())
    }

    fn records(&self) -> &[Vec<u8>] {
        match self {
            Self::Record(data) => std::slice::from_ref(data),
            Self::Batch(records) => records,
        }
    }

    pub fn bytes(&self) -> usize {
        let sizes = self
            .records()
            .iter()
            .map(|data| data.len() + OVERHEAD_BYTES);
        sizes.sum::<usize>().max(OVERHEAD_BYTES)
    }

    pub fn submit(&self, client: &Client, offset: Option<u64>, tag: u64) -> Result<()> {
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

/// The value that a request returns, and the session at its end.
pub type Answer = (u64, Session);
/// What a reader has received. It is empty at the end of the range.
pub type Chunk = VecDeque<Result<Record>>;

/// Names a reader, one tenure of a lock, or a job that waits for room. Later ones are higher.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct Id(u64);

/// Work on the session, which keeps the order of the calls.
pub enum Job {
    Append(Payload, Option<u64>, Caller),
    Flush(Promise<()>),
    Reopen,
    Connect(Promise<Answer>),
    Lock(Id, Query, Promise<Answer>),
    Unlock(Id, Option<Promise<Answer>>),
}

/// Work that does not wait behind appends.
pub enum Task {
    Ask(Query, Promise<Answer>),
    OpenReader(Id, Range),
    Fetch(Id, Promise<Chunk>),
    Bounds(Id, Promise<Bounds>),
    CloseReader(Id),
    LeaseLeft(Id, Promise<Duration>),
    /// It fails when the lock is lost.
    Watch(Id, Promise<()>),
}

impl Job {
    fn bytes(&self) -> usize {
        match self {
            Self::Append(payload, ..) => payload.bytes(),
            _ => 0,
        }
    }

    pub fn fail(self, error: Error) {
        match self {
            Self::Append(.., caller) => caller.promise.settle(Err(error)),
            Self::Flush(promise) => promise.settle(Err(error)),
            Self::Connect(promise) | Self::Lock(.., promise) | Self::Unlock(_, Some(promise)) => {
                promise.settle(Err(error))
            }
            Self::Reopen | Self::Unlock(_, None) => {}
        }
    }
}

impl Task {
    pub fn fail(self, error: Error) {
        match self {
            Self::Ask(_, promise) => promise.settle(Err(error)),
            Self::Fetch(_, promise) => promise.settle(Err(error)),
            Self::Bounds(_, promise) => promise.settle(Err(error)),
            Self::LeaseLeft(_, promise) => promise.settle(Err(error)),
            Self::Watch(_, promise) => promise.settle(Err(error)),
            Self::OpenReader(..) | Self::CloseReader(_) => {}
        }
    }
}

/// Invariant: jobs wait only while the queue is full, so none can overtake them.
#[derive(Default)]
pub struct Queue {
    pub jobs: VecDeque<Job>,
    /// Of these jobs, and of the owner's backlog.
    bytes: usize,
    pub waiting: BTreeMap<Id, Job>,
    pub tasks: Vec<Task>,
    last_id: Id,
    pub losses: Losses,
    /// The session has stopped, and no [`Job::Reopen`] is in progress.
    pub needs_reopen: bool,
    pub uncompared: u64,
    /// The owner has ended with trimmed repeats that lack their match, and no call has said so.
    pub unproven: Option<Error>,
    /// Why it accepts nothing more.
    pub closed: Option<&'static str>,
    /// One for each call of `close()`, until the owner has set `end`.
    pub closers: Vec<Promise<()>>,
    pub end: Option<Result<()>>,
}

impl Queue {
    pub fn new_id(&mut self) -> Id {
        self.last_id.0 += 1;
        self.last_id
    }

    pub fn refusal(&self) -> Option<Error> {
        self.closed.map(|why| Error::of_call(sys::ESHUTDOWN, why))
    }

    /// The last job may exceed the limit, so that only libthole judges the size of a record.
    pub fn is_full(&self) -> bool {
        self.bytes >= QUEUE_BYTES_MAX
    }

    /// Returns an id if the job must wait for room.
    pub fn push(&mut self, job: Job) -> Option<Id> {
        if self.is_full() {
            let id = self.new_id();
            self.waiting.insert(id, job);
            return Some(id);
        }
        self.bytes += job.bytes();
        self.jobs.push_back(job);
        None
    }

    /// Removes an append if it still waits for room. Drop it after the queue is unlocked.
    pub fn withdraw(&mut self, id: Id) -> Option<Job> {
        let job = self.waiting.remove(&id);
        if let Some(Job::Append(.., caller)) = &job {
            caller.note_withdrawal(&mut self.losses);
        }
        job
    }

    /// Gives the room to waiting jobs.
    pub fn free(&mut self, bytes: usize) {
        self.bytes -= bytes;
        while !self.is_full() {
            let oldest = self.waiting.keys().next().copied();
            match oldest.and_then(|id| self.waiting.remove(&id)) {
                Some(job) => self.push(job),
                None => break,
            };
        }
    }
}
