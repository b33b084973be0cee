//! The thread that owns a shared client. It carries out the jobs in their order.

use super::early::{Early, Replicated};
use super::losses::Caller;
use super::promise::{lock, Promise, PANICKED};
use super::queue::{Job, Queue, CLOSED};
use super::tasks::Tasks;
use crate::error::Origin;
use crate::requests::Query;
use crate::{sys, Client, Error, Result};
use std::collections::VecDeque;
use std::sync::Mutex;
use std::{mem, thread};

struct Sent {
    caller: Caller,
    has_condition: bool,
}

pub struct Owner<'client> {
    client: &'client Client,
    queue: &'client Mutex<Queue>,
    tasks: Tasks<'client>,
    /// Jobs that wait for room in libthole, or for the outcomes of earlier ones.
    backlog: VecDeque<Job>,
    /// Appends without an outcome. They have adjacent tags.
    sent: VecDeque<Sent>,
    oldest_tag: u64,
    early: Early,
    /// Each flush fails with it until the session is reopened.
    unconfirmed: Option<Error>,
    /// Each waits until all appends below its tag have failed or are durable.
    flushes: VecDeque<(u64, Promise<()>)>,
    is_stopped: bool,
    /// What the queue has of it, so that only a change takes the queue's lock.
    uncompared: u64,
    /// The result of `close()`.
    end: Result<()>,
}

impl<'client> Owner<'client> {
    pub fn new(client: &'client Client, queue: &'client Mutex<Queue>) -> Self {
        Self {
            client,
            queue,
            tasks: Tasks::new(client),
            backlog: VecDeque::new(),
            sent: VecDeque::new(),
            oldest_tag: 0,
            early: Early::default(),
            unconfirmed: None,
            flushes: VecDeque::new(),
            is_stopped: client.session().stopped.is_some(),
            uncompared: 0,
            end: Ok(()),
        }
    }

    pub fn run(mut self) {
        self.hand_out();
        loop {
            let mut queue = lock(self.queue);
            self.backlog.append(&mut queue.jobs);
            self.tasks.waiting.append(&mut queue.tasks);
            let has_all_jobs = queue.closed.is_some() && queue.waiting.is_empty();
            if !queue.closers.is_empty() && !queue.closers.iter().any(Promise::is_awaited) {
                return;
            }
            drop(queue);
            self.submit_backlog();
            self.end_flushes();
            let is_over = has_all_jobs && self.is_settled() && self.backlog.is_empty();
            if let Some(id) = self.tasks.tenure.filter(|_| is_over) {
                self.tasks.unlock(id, None);
            }
            self.tasks.advance();
            if is_over && !self.tasks.is_asking(sys::THOLE_UNLOCK) {
                return;
            }
            // SAFETY: this thread has the handle. The only error is that of a wake or a signal.
            unsafe { sys::thole_serve(self.client.handle.raw, -1) };
            self.note_stop(); // Before any caller sees a failure, and reopens.
            self.hand_out();
        }
    }

    fn is_settled(&self) -> bool {
        self.sent.is_empty() && self.early.waiting.is_empty()
    }

    fn submit_backlog(&mut self) {
        let mut freed_bytes = 0;
        while let Some(job) = self.backlog.pop_front() {
            let tag = self.oldest_tag + self.sent.len() as u64;
            match job {
                Job::Append(payload, offset, caller) => {
                    match payload.submit(self.client, offset, tag) {
                        Ok(()) => self.sent.push_back(Sent {
                            caller,
                            has_condition: offset.is_some(),
                        }),
                        Err(error) if error.would_block() => {
                            self.backlog
                                .push_front(Job::Append(payload, offset, caller));
                            break;
                        }
                        Err(error) => {
                            self.free(payload.bytes()); // The caller may try again.
                            self.fail(caller, error);
                            continue;
                        }
                    }
                    freed_bytes += payload.bytes();
                }
                Job::Lock(..) | Job::Unlock(..) if !self.is_settled() => {
                    self.backlog.push_front(job);
                    break;
                }
                Job::Lock(id, query, promise) => self.tasks.lock(id, &query, promise),
                Job::Unlock(id, promise) => self.tasks.unlock(id, promise),
                Job::Connect(promise) => self
                    .tasks
                    .ask(&Query::new(sys::THOLE_CONNECT, "", 0), Some(promise)),
                Job::Flush(promise) => self.flushes.push_back((tag, promise)),
                Job::Reopen => self.reopen(),
            }
        }
        self.free(freed_bytes);
    }

    /// Jobs that have waited for this room need another turn of the loop.
    fn free(&self, bytes: usize) {
        let mut queue = lock(self.queue);
        if bytes > 0 && queue.is_full() {
            self.client.handle.waker().wake();
        }
        queue.free(bytes);
    }

    fn end_flushes(&mut self) {
        let oldest = self.early.waiting.front();
        let end = oldest.map_or(self.oldest_tag, |append| append.tag);
        let count = self.flushes.partition_point(|(tag, _)| *tag <= end);
        // Later appends can still prove trimmed repeats.
        if count == 0 || (self.uncompared > 0 && !self.sent.is_empty()) {
            return;
        }
        let repeats = self.client.end_repeats();
        self.note_stop();
        if self.is_stopped {
            self.note_unconfirmed();
        }
        for (_, promise) in self.flushes.drain(..count) {
            promise.settle(repeats.clone());
        }
    }

    fn note_unconfirmed(&self) {
        if let Some(error) = &self.unconfirmed {
            let losses = &mut lock(self.queue).losses;
            losses.unconfirmed.get_or_insert_with(|| error.clone());
        }
    }

    fn fail(&mut self, caller: Caller, error: Error) {
        let mut queue = lock(self.queue);
        if self.end.is_ok() && queue.closed.is_some() {
            self.end = queue.losses.check_failures().and(Err(error.clone()));
        }
        caller.note_failure(&mut queue.losses, &error);
        drop(queue);
        caller.promise.settle(Err(error));
    }

    /// The first record of a batch has the outcome of all.
    fn hand_out(&mut self) {
        let uncompared = self.client.uncompared();
        if mem::replace(&mut self.uncompared, uncompared) != uncompared {
            lock(self.queue).uncompared = uncompared;
        }
        let counts = self.client.early();
        for outcome in self.client.outcomes() {
            if outcome.tag != self.oldest_tag {
                continue;
            }
            self.oldest_tag += 1;
            let sent = self.sent.pop_front().expect("each tag has a promise");
            match outcome.offset {
                Ok(offset) => {
                    if outcome.is_early {
                        self.early.waiting.push_back(Replicated {
                            tag: outcome.tag,
                            count: counts.replicated,
                            losses: sent.caller.losses,
                        });
                    }
                    sent.caller.promise.settle(Ok(offset));
                }
                Err(mut error) => {
                    let session = self.client.session();
                    error.origin = Some(Origin {
                        session: session.id,
                        epoch: session.epoch,
                        has_condition: sent.has_condition,
                        is_uncompared: error.is_uncompared(),
                    });
                    self.fail(sent.caller, error);
                }
            }
        }
        if let Some(error) = self
            .early
            .advance(&counts, self.client.unconfirmed_offset())
        {
            self.unconfirmed = Some(error);
            self.note_unconfirmed();
        }
    }

    fn note_stop(&mut self) {
        if !self.is_stopped && self.client.session().stopped.is_some() {
            self.is_stopped = true;
            lock(self.queue).needs_reopen = true;
        }
    }

    fn reopen(&mut self) {
        self.client.drain().expect("only a signal ends a wait");
        self.client.handle.waker().wake(); // The wait may have consumed a wake.
        self.hand_out();
        self.tasks.advance(); // An answer must come with the session that it is about.
        match self.client.reopen() {
            Ok(()) => (self.is_stopped, self.unconfirmed) = (false, None),
            Err(error) => assert_eq!(error.errno(), Some(sys::EINVAL), "only a lock prevents it"),
        }
    }
}

impl Drop for Owner<'_> {
    /// No caller may wait on, also after a panic or if `close()` has given up.
    fn drop(&mut self) {
        let why = if thread::panicking() {
            PANICKED
        } else {
            CLOSED
        };
        let refusal = Error::of_call(sys::ESHUTDOWN, why);
        let mut queue = lock(self.queue);
        queue.unproven = self.client.end_unreported_repeats().err();
        self.backlog.append(&mut queue.jobs);
        self.backlog
            .extend(mem::take(&mut queue.waiting).into_values());
        self.tasks.waiting.append(&mut queue.tasks);
        if thread::panicking() || !self.is_settled() || !self.backlog.is_empty() {
            self.end = Err(Error::unknown(why));
        } else if self.end.is_ok() {
            self.end = queue.losses.check_failures().and(self.client.end_repeats());
        }
        (queue.closed, queue.end) = (Some(why), Some(self.end.clone()));
        let closers = mem::take(&mut queue.closers);
        drop(queue);
        for sent in self.sent.drain(..) {
            sent.caller.promise.settle(Err(Error::unknown(why)));
        }
        for job in self.backlog.drain(..) {
            job.fail(refusal.clone());
        }
        for (_, promise) in self.flushes.drain(..) {
            promise.settle(Err(refusal.clone()));
        }
        self.tasks.fail_all(&refusal);
        for closer in closers {
            closer.settle(self.end.clone());
        }
    }
}
