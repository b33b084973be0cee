//! The reads of a shared client.

use super::promise::Reply;
use super::queue::{Chunk, Id, Task};
use super::{Call, Shared};
use crate::{Bounds, Range, Record, Result};
use std::time::Duration;

/// Like a [`Reader`](crate::Reader), for any task. It fetches only a little ahead of its program.
#[derive(Debug)]
#[must_use]
pub struct Records {
    log: Shared,
    id: Id,
    chunk: Chunk,
    /// It outlives a dropped `next()`.
    fetch: Option<Reply<Chunk>>,
}

impl Shared {
    /// Begins a read. If the range is wrong, its first result says so.
    pub fn read(&self, range: impl Into<Range>) -> Records {
        let id = self.new_id();
        self.push_task(Task::OpenReader(id, range.into()));
        Records {
            log: self.alias(),
            id,
            chunk: Chunk::new(),
            fetch: None,
        }
    }
}

impl Records {
    /// Waits until the read has begun.
    pub fn bounds(&self) -> Call<Bounds> {
        let reply = self
            .log
            .begin_task(|promise| Task::Bounds(self.id, promise));
        Call::new(&self.log, reply)
    }

    /// The next record, or `None` at the end of the range. Dropping the future loses no record.
    pub async fn next(&mut self) -> Option<Result<Record>> {
        self.take(None).await
    }

    /// Like [`next`](Self::next), but after `limit` it fails like
    /// [`Reader::lend`](crate::Reader::lend). The read continues.
    pub async fn next_within(&mut self, limit: Duration) -> Option<Result<Record>> {
        self.take(Some(limit)).await
    }

    async fn take(&mut self, limit: Option<Duration>) -> Option<Result<Record>> {
        if self.chunk.is_empty() {
            let begin = || self.log.begin_task(|promise| Task::Fetch(self.id, promise));
            let fetch = self.fetch.get_or_insert_with(begin);
            let fetched = match limit {
                None => fetch.await,
                Some(limit) => match self.log.within(limit, self.id, fetch).await {
                    Ok(fetched) => fetched,
                    Err(error) => return Some(Err(error)),
                },
            };
            self.chunk = fetched.unwrap_or_else(|error| [Err(error)].into());
            self.fetch = None;
        }
        self.chunk.pop_front()
    }
}

impl Drop for Records {
    fn drop(&mut self) {
        self.log.push_task(Task::CloseReader(self.id));
    }
}
