//! What the threads of a program ask of the owner, and the queue that carries it.

use super::flush::{Callers, News, Verdicts};
use super::promise::Promise;
use crate::requests::Query;
use crate::{sys, Bounds, Client, Error, Health, Range, Record, Result, Session};
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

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

/// The value that a request returns, and the client's state at its end.
pub struct Answer {
    pub value: u64,
    pub session: Session,
    pub tenure: u64,
}

/// What a reader has received. It is empty at the end of the range.
pub type Chunk = VecDeque<Result<Record>>;

/// Names an append, a reader, or a call for a lock. Later ones are higher. That of an append is its
/// tag in libthole.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct Id(pub u64);

pub struct Appending {
    pub id: Id,
    pub offset: Option<u64>,
    pub callers: Callers,
    pub promise: Promise<u64>,
}

/// Work on the session, which keeps the order of the calls.
pub enum Job {
    /// With the tenure in which the program has called.
    Append(Payload, u64, Appending),
    /// It waits for earlier appends if the flag is set.
    Flush(Callers, bool, Promise<Verdicts>),
    /// The program has got these.
    Release(Callers, Box<Verdicts>),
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
    /// It fails when this time has passed since that instant, in a wait for this reader if any.
    Expire(Instant, Duration, Id, Promise<()>),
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
            Self::Append(.., append) => append.promise.settle(Err(error)),
            Self::Flush(.., promise) => promise.settle(Err(error)),
            Self::Connect(promise) | Self::Lock(.., promise) | Self::Unlock(_, Some(promise)) => {
                promise.settle(Err(error))
            }
            Self::Release(..) | Self::Reopen | Self::Unlock(_, None) => {}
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
            Self::Watch(_, promise) | Self::Expire(.., promise) => promise.settle(Err(error)),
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
    waiting_bytes: usize,
    pub tasks: Vec<Task>,
    last_id: Id,
    pub news: News,
    pub notice_count: u64,
    /// Of the newest lock that the program has got.
    pub tenure: u64,
    /// What the owner has seen last, and when.
    pub health: Option<(Health, Instant)>,
    /// The session has stopped, and no [`Job::Reopen`] is in progress.
    pub needs_reopen: bool,
    pub uncompared: u64,
    /// The owner has ended with trimmed repeats that lack their match, and no call has said so.
    pub unproven: Option<String>,
    /// Why it accepts nothing more.
    pub closed: Option<&'static str>,
    /// Appends that it has refused since, and whose failure the program has not received.
    pub late_count: u64,
    /// One for each call of `close()`, until the owner has set `end`.
    pub closers: Vec<(Callers, Promise<Verdicts>)>,
    /// The result of a later close. It counts the losses of all callers, because the client is gone.
    pub end: Option<Result<Verdicts>>,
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

    pub fn queued_bytes(&self) -> usize {
        self.bytes + self.waiting_bytes
    }

    pub fn push(&mut self, id: Id, job: Job) {
        if self.is_full() {
            self.waiting_bytes += job.bytes();
            self.waiting.insert(id, job);
        } else {
            self.bytes += job.bytes();
            self.jobs.push_back(job);
        }
    }

    fn remove_waiting(&mut self, id: Id) -> Option<Job> {
        let job = self.waiting.remove(&id)?;
        self.waiting_bytes -= job.bytes();
        Some(job)
    }

    /// Removes an append if it still waits for room. Drop it after the queue is unlocked.
    pub fn withdraw(&mut self, id: Id) -> Option<Job> {
        let job = self.remove_waiting(id);
        if let Some(Job::Append(.., append)) = &job {
            let text = "the program has withdrawn an append by dropping its future while it \
                        waited for room: keep the future of each send()";
            let error = Error::of_call(sys::ECANCELED, text);
            self.news.insert(id, Some((append.callers, error)));
        }
        job
    }

    /// The program has received the failure of this append.
    pub fn notice(&mut self, id: Id) {
        if let Some(Some(_)) = self.news.insert(id, None) {
            self.news.remove(&id);
        }
        self.notice_count += 1;
    }

    /// Gives the room to waiting jobs.
    pub fn free(&mut self, bytes: usize) {
        self.bytes -= bytes;
        while let (false, Some(&id)) = (self.is_full(), self.waiting.keys().next()) {
            let job = self.remove_waiting(id).expect("it waits");
            self.push(id, job);
        }
    }
}
