//! The lock of a shared client.

use super::promise;
use super::queue::{Id, Job, Task};
use super::{Call, Shared};
use crate::requests::Query;
use crate::Error;
use std::time::Duration;

/// A lock that [`Shared::lock`] has acquired. The client's thread renews it, also while the
/// executor hangs. Dropping it releases the lock after the earlier appends, and does not wait.
///
/// Its append calls are those of [`share`](Self::share).
#[derive(Debug)]
#[must_use = "dropping it releases the lock"]
pub struct Lock {
    log: Shared,
    id: Id,
    token: u64,
}

impl Shared {
    /// Waits for the outcomes of earlier appends, and then for a lock, like
    /// [`Client::lock`](crate::Client::lock). All clones append under it. So each contender needs a
    /// client of its own, and a second call fails with `EBUSY` until the lock is released or lost.
    ///
    /// Appends fail with `ENOLCK` from this call until its future has returned the lock.
    pub fn lock(&self, name: &str, lease: Duration) -> Call<Lock> {
        // It exists from now on, so a dropped future also releases what was granted just then.
        let mut lock = Lock {
            log: self.alias(),
            id: self.new_id(),
            token: 0,
        };
        let query = Query::lock(name, lease, None);
        let reply = self.begin_job(|promise| Job::Lock(lock.id, query, promise));
        Call::new(self, async move {
            let answer = reply.await?;
            (lock.token, lock.log.tenure) = (answer.value, Some(answer.tenure));
            let mut queue = promise::lock(&lock.log.link.queue);
            queue.tenure = queue.tenure.max(answer.tenure); // A later lock may have come first.
            drop(queue);
            Ok(lock)
        })
    }

    /// Like [`lock`](Self::lock), but after `limit` it fails like
    /// [`Client::lock_within`](crate::Client::lock_within).
    pub fn lock_within(&self, name: &str, lease: Duration, limit: Duration) -> Call<Lock> {
        let (log, call) = (self.alias(), self.lock(name, lease));
        Call::new(self, async move {
            log.within(limit, Id::default(), call).await?
        })
    }
}

impl Lock {
    /// The fencing token, which grows with each holder.
    pub fn token(&self) -> u64 {
        self.token
    }

    /// A clone whose appends belong to this tenure. They fail with `ENOLCK` once it has ended, also
    /// if the client has acquired the lock again. The clone does not keep the lock.
    ///
    /// Give each task its own, and flush the one that has sent the records.
    pub fn share(&self) -> Shared {
        self.log.clone()
    }

    /// The rest of the lease. It fails with `ENOLCK` if the lock is lost.
    pub fn lease_left(&self) -> Call<Duration> {
        let reply = self
            .log
            .begin_task(|promise| Task::LeaseLeft(self.id, promise));
        Call::new(&self.log, reply)
    }

    /// Waits until the lock is lost, and returns why.
    pub async fn lost(&self) -> Error {
        let reply = self.log.begin_task(|promise| Task::Watch(self.id, promise));
        reply.await.expect_err("only a loss ends a watch")
    }

    /// Releases the lock like a drop, and waits for that. It fails with `ENOLCK` if the lock was
    /// lost before.
    pub fn unlock(self) -> Call<()> {
        let reply = self
            .log
            .begin_job(|promise| Job::Unlock(self.id, Some(promise)));
        Call::new(&self.log, async { reply.await.map(drop) })
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.log.push_job(Job::Unlock(self.id, None));
    }
}
