//! The reads of a shared client.

use super::promise::Reply;
use super::queue::{Chunk, Id, Task};
use super::{Call, Shared};
use crate::{Bounds, Range, Record, Result};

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
            log: self.clone(),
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
        if self.chunk.is_empty() {
            let fetch = || self.log.begin_task(|promise| Task::Fetch(self.id, promise));
            let fetched = self.fetch.get_or_insert_with(fetch).await;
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
