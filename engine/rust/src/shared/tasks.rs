//! The requests, the readers and the lock that the owner has in progress. Nothing here waits.

use super::promise::Promise;
use super::queue::{Answer, Chunk, Id, Task, CLOSED};
use crate::requests::{Query, Request};
use crate::{sys, Client, Error, Reader, Result};
use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

/// A closing client waits this long for a release that no caller awaits. Then the lease ends it.
const GIVE_UP: Duration = Duration::from_millis(500);

struct Asked<'client> {
    verb: u32,
    request: Request<'client>,
    promise: Option<Promise<Answer>>,
}

impl Asked<'_> {
    fn fail(self, error: Error) {
        if let Some(promise) = self.promise {
            promise.settle(Err(error));
        }
    }
}

pub struct Tasks<'client> {
    client: &'client Client,
    pub waiting: Vec<Task>,
    asked: Vec<Asked<'client>>,
    readers: BTreeMap<Id, Result<Reader<'client>>>,
    /// The latest call for a lock, until its release.
    pub tenure: Option<Id>,
}

impl<'client> Tasks<'client> {
    pub fn new(client: &'client Client) -> Self {
        Self {
            client,
            waiting: Vec::new(),
            asked: Vec::new(),
            readers: BTreeMap::new(),
            tenure: None,
        }
    }

    pub fn ask(&mut self, query: &Query, promise: Option<Promise<Answer>>) {
        match (self.client.begin(query), promise) {
            (Ok(request), promise) => self.asked.push(Asked {
                verb: query.verb,
                request,
                promise,
            }),
            (Err(error), Some(promise)) => promise.settle(Err(error)),
            (Err(error), None) => panic!("cannot release the lock: {error}"),
        }
    }

    pub fn is_asking(&self, verb: u32) -> bool {
        self.asked.iter().any(|asked| asked.verb == verb)
    }

    pub fn is_idle(&self) -> bool {
        self.asked.is_empty() && self.readers.is_empty() && self.tenure.is_none()
    }

    /// The time until the first [`Task::Expire`] is due.
    pub fn timeout(&self) -> Option<Duration> {
        let left = |task: &Task| match task {
            Task::Expire(begin, limit, ..) => Some(limit.saturating_sub(begin.elapsed())),
            _ => None,
        };
        self.waiting.iter().filter_map(left).min()
    }

    pub fn lock(&mut self, id: Id, query: &Query, promise: Promise<Answer>) {
        if self.tenure.is_some()
            && (self.is_asking(sys::THOLE_LOCK) || self.client.lease_left().is_ok())
        {
            let text = "the client uses a lock already: give each contender its own client";
            return promise.settle(Err(Error::of_call(sys::EBUSY, text)));
        }
        self.tenure = Some(id);
        self.change_lock(query, Some(promise));
    }

    pub fn unlock(&mut self, id: Id, promise: Option<Promise<Answer>>) {
        if self.tenure == Some(id) {
            let timeout = promise.is_none().then_some(GIVE_UP);
            self.tenure = None;
            // A request that still contends would begin or release the lock of a later call.
            if let Some(at) = self
                .asked
                .iter()
                .position(|asked| asked.verb == sys::THOLE_LOCK)
            {
                self.asked
                    .remove(at)
                    .fail(Error::of_call(sys::ESHUTDOWN, CLOSED));
            }
            self.change_lock(
                &Query {
                    timeout,
                    ..Query::new(sys::THOLE_UNLOCK, "", 0)
                },
                promise,
            );
        } else if let Some(promise) = promise {
            promise.settle(Err(superseded()));
        }
    }

    /// A request begins at a poll, and no later append may get ahead of this one.
    fn change_lock(&mut self, query: &Query, promise: Option<Promise<Answer>>) {
        self.ask(query, promise);
        self.client
            .poll(Some(Duration::ZERO))
            .expect("a poll fails only in a callback");
    }

    fn lease_left(&self, id: Id) -> Result<Duration> {
        if self.tenure == Some(id) {
            self.client.lease_left()
        } else {
            Err(superseded())
        }
    }

    /// Hands out what the last poll has completed, and cancels what no caller awaits.
    pub fn advance(&mut self) {
        for task in mem::take(&mut self.waiting) {
            let unfinished = self.attempt(task);
            self.waiting.extend(unfinished);
        }
        self.asked
            .retain_mut(|asked| match ready(asked.request.try_wait()) {
                Some(result) => {
                    if let Some(promise) = asked.promise.take() {
                        let result = result.map_err(|error| self.client.explain_stop(error));
                        promise.settle(result.map(|value| Answer {
                            value,
                            session: self.client.session(),
                            tenure: self.client.tenure_number(),
                        }));
                    }
                    false
                }
                None => asked.promise.as_ref().map_or(true, Promise::is_awaited),
            });
    }

    /// Returns the task if it must wait.
    fn attempt(&mut self, task: Task) -> Option<Task> {
        match task {
            Task::Ask(query, promise) => self.ask(&query, Some(promise)),
            Task::OpenReader(id, range) => drop(self.readers.insert(id, self.client.read(range))),
            Task::CloseReader(id) => {
                self.readers.remove(&id);
                self.client.handle.waker().wake(); // An earlier task may wait for this reader.
            }
            Task::LeaseLeft(id, promise) => promise.settle(self.lease_left(id)),
            Task::Fetch(id, promise) => {
                let chunk = ready(self.reader(id).and_then(take_chunk));
                return settle_or_keep(promise, chunk).map(|promise| Task::Fetch(id, promise));
            }
            Task::Bounds(id, promise) => {
                let bounds = ready(self.reader(id).and_then(|reader| reader.take_bounds(false)));
                return settle_or_keep(promise, bounds).map(|promise| Task::Bounds(id, promise));
            }
            Task::Expire(begin, limit, id, promise) => {
                let expiry = (begin.elapsed() >= limit).then(|| {
                    let tail = self.reader(id).ok().and_then(|reader| reader.tail);
                    let error = Error::of_call(sys::EINPROGRESS, "there is no result yet");
                    Err(self.client.explain_wait(error, limit, tail))
                });
                let kept = settle_or_keep(promise, expiry);
                return kept.map(|promise| Task::Expire(begin, limit, id, promise));
            }
            Task::Watch(id, promise) => {
                let loss = self.lease_left(id).err().map(Err);
                return settle_or_keep(promise, loss).map(|promise| Task::Watch(id, promise));
            }
        }
        None
    }

    fn reader(&mut self, id: Id) -> Result<&mut Reader<'client>> {
        match self.readers.get_mut(&id) {
            Some(opened) => opened.as_mut().map_err(|error| error.clone()),
            None => Err(Error::of_call(sys::ESHUTDOWN, "the read is closed")),
        }
    }

    pub fn fail_all(&mut self, error: &Error) {
        for task in self.waiting.drain(..) {
            task.fail(error.clone());
        }
        for asked in self.asked.drain(..) {
            asked.fail(error.clone());
        }
    }
}

fn superseded() -> Error {
    Error::of_call(sys::ENOLCK, "this lock was lost or released")
}

pub fn ready<T>(result: Result<T>) -> Option<Result<T>> {
    match result {
        Err(error) if error.errno() == Some(sys::EINPROGRESS) => None,
        other => Some(other),
    }
}

fn settle_or_keep<T>(promise: Promise<T>, result: Option<Result<T>>) -> Option<Promise<T>> {
    match result {
        Some(result) => promise.settle(result),
        None if promise.is_awaited() => return Some(promise),
        None => {}
    }
    None
}

/// The reader gets nothing new without a poll, so its buffer bounds the chunk.
fn take_chunk(reader: &mut Reader<'_>) -> Result<Chunk> {
    let mut chunk = Chunk::new();
    loop {
        match reader.take_record(None, false) {
            Ok(Some(record)) => chunk.push_back(Ok(record)),
            Ok(None) => return Ok(chunk),
            Err(error) if chunk.is_empty() => return Err(error),
            Err(error) => {
                chunk.extend(ready(Err(error)));
                return Ok(chunk);
            }
        }
    }
}
