//! The thread that owns a shared client. It carries out the jobs in their order.

use super::flush::{pass_news, Callers};
use super::promise::{lock, PANICKED};
use super::queue::{Appending, Id, Job, Queue, CLOSED};
use super::tasks::{ready, Tasks};
use crate::error::Origin;
use crate::handle::milliseconds;
use crate::requests::{Query, Request};
use crate::{sys, Client, Error, Result};
use std::collections::{BTreeMap, VecDeque};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{mem, thread};

/// The health of a client that has work changes without an event.
const HEALTH_PERIOD: Duration = Duration::from_millis(100);

struct Owner<'client> {
    client: &'client Client,
    queue: &'client Mutex<Queue>,
    tasks: Tasks<'client>,
    /// Jobs that wait for room in libthole, or for the outcomes of earlier ones.
    backlog: VecDeque<Job>,
    /// Appends without an outcome.
    sent: VecDeque<Appending>,
    /// They end in their order, so a release hides no loss from a flush that has begun before it.
    flushes: VecDeque<(Option<Request<'client>>, Job)>,
    /// Of the unknown appends of the latest stop, so that `resolve()` takes the error of a flush.
    origins: BTreeMap<u64, Origin>,
    is_stopped: bool,
    /// The published health says so. A later turn must correct that, also without work.
    is_cut_off: bool,
}

/// It takes the verdicts of all closes, and then closes the client.
pub fn run(client: Client, queue: &Mutex<Queue>) {
    let end = catch_unwind(AssertUnwindSafe(|| Owner::new(&client, queue).run()));
    let end = end.unwrap_or_else(|_| Err(Error::unknown(PANICKED)));
    let mut queue = lock(queue);
    queue.unproven = client.end_unreported_repeats();
    pass_news(&client, mem::take(&mut queue.news));
    let judge = |callers: Callers| end.clone().map(|()| callers.judge(&client, true));
    queue.end = Some(judge(Callers([sys::THOLE_ANY_CALLER; 2])));
    let closers = queue.closers.drain(..);
    let results = Vec::from_iter(closers.map(|(callers, closer)| (closer, judge(callers))));
    drop(client); // It does not wait, and no close may return before it.
    drop(queue);
    for (closer, result) in results {
        closer.settle(result);
    }
}

impl<'client> Owner<'client> {
    fn new(client: &'client Client, queue: &'client Mutex<Queue>) -> Self {
        Self {
            client,
            queue,
            tasks: Tasks::new(client),
            backlog: VecDeque::new(),
            sent: VecDeque::new(),
            flushes: VecDeque::new(),
            origins: BTreeMap::new(),
            is_stopped: client.session().stopped.is_some(),
            is_cut_off: false,
        }
    }

    fn run(mut self) -> Result<()> {
        loop {
            let mut queue = lock(self.queue);
            self.backlog.append(&mut queue.jobs);
            self.tasks.waiting.append(&mut queue.tasks);
            let news = mem::take(&mut queue.news);
            let has_all_jobs = queue.closed.is_some() && queue.waiting.is_empty();
            let is_awaited = queue.closers.iter().any(|(_, closer)| closer.is_awaited());
            let gives_up = !queue.closers.is_empty() && !is_awaited;
            drop(queue);
            pass_news(self.client, news);
            if !gives_up {
                self.submit_backlog();
            }
            self.end_flushes();
            let is_over = has_all_jobs && self.backlog.is_empty() && self.is_settled();
            if gives_up {
                return is_over.then_some(()).ok_or_else(|| Error::unknown(CLOSED));
            }
            if let Some(id) = self.tasks.tenure.filter(|_| is_over) {
                self.tasks.unlock(id, None);
            }
            self.tasks.advance();
            if is_over && self.flushes.is_empty() && !self.tasks.is_asking(sys::THOLE_UNLOCK) {
                return Ok(());
            }
            let has_work = !self.is_settled() || !self.tasks.is_idle() || self.is_cut_off;
            let limits = [self.tasks.timeout(), has_work.then_some(HEALTH_PERIOD)];
            self.serve(limits.into_iter().flatten().min());
        }
    }

    fn serve(&mut self, limit: Option<Duration>) {
        // SAFETY: this thread has the handle. The only error is that of a wake or a signal.
        unsafe { sys::thole_serve(self.client.handle.raw, milliseconds(limit)) };
        self.hand_out();
    }

    fn is_settled(&self) -> bool {
        self.sent.is_empty() && !self.client.awaits_confirmation()
    }

    fn submit_backlog(&mut self) {
        let (mut freed_bytes, mut binding) = (0, None);
        while let Some(job) = self.backlog.pop_front() {
            match job {
                Job::Append(payload, tenure, append) => {
                    let own = (append.callers.0[0], tenure);
                    if binding.replace(own) != Some(own) {
                        self.client.set_caller(own.0, own.1);
                    }
                    match payload.submit(self.client, append.offset, append.id.0) {
                        Ok(()) => self.sent.push_back(append),
                        Err(error) if error.would_block() => {
                            self.backlog
                                .push_front(Job::Append(payload, tenure, append));
                            break;
                        }
                        Err(error) => {
                            self.publish(payload.bytes()); // The caller may try again.
                            self.fail(append, error);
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
                Job::Flush(_, true, _) => {
                    match self.client.begin(&Query::new(sys::THOLE_FLUSH, "", 0)) {
                        Ok(request) => self.flushes.push_back((Some(request), job)),
                        Err(error) => job.fail(error),
                    }
                }
                Job::Flush(..) | Job::Release(..) => self.flushes.push_back((None, job)),
                Job::Reopen => self.reopen(),
            }
        }
        if freed_bytes > 0 {
            self.publish(freed_bytes);
        }
    }

    /// Shows the client's state to the other threads, and gives them room. Jobs that have waited
    /// for that room need another turn of the loop.
    fn publish(&mut self, freed_bytes: usize) {
        let health = (self.client.health(), Instant::now());
        let has_stopped = !self.is_stopped && self.client.session().stopped.is_some();
        self.is_stopped |= has_stopped;
        self.is_cut_off = health.0.is_cut_off;
        let mut queue = lock(self.queue);
        (queue.health, queue.uncompared) = (Some(health), self.client.uncompared());
        queue.needs_reopen |= has_stopped;
        if freed_bytes > 0 && queue.is_full() {
            self.client.handle.waker().wake();
        }
        queue.free(freed_bytes);
    }

    fn end_flushes(&mut self) {
        while let Some((request, _)) = self.flushes.front() {
            let ended = match request.as_ref().map(|request| ready(request.try_wait())) {
                Some(None) => return,
                ended => ended.flatten().transpose(),
            };
            self.hand_out();
            match (self.flushes.pop_front().expect("it was the first").1, ended) {
                (job, Err(error)) => job.fail(error),
                (Job::Flush(callers, _, promise), _) => {
                    let mut verdicts = callers.judge(self.client, false);
                    for (_, error) in verdicts.iter_mut().filter_map(|one| one.as_mut().err()) {
                        error.origin = self.origins.get(&error.tag).copied();
                    }
                    promise.settle(Ok(verdicts));
                }
                (Job::Release(callers, verdicts), _) => {
                    for (caller, verdict) in callers.0.into_iter().zip(*verdicts) {
                        if let Err((mark, _)) = verdict {
                            self.client.release_losses(caller, mark);
                        }
                    }
                }
                _ => unreachable!("no other job waits here"),
            }
        }
    }

    fn fail(&self, append: Appending, error: Error) {
        append.callers.add_loss(self.client, append.id, &error);
        append.promise.settle(Err(error));
    }

    /// The first record of a batch has the outcome of all.
    fn hand_out(&mut self) {
        self.publish(0); // Before any caller sees a failure, and reopens.
        for outcome in self.client.outcomes() {
            if self.sent.front().map(|append| append.id) != Some(Id(outcome.tag)) {
                continue;
            }
            let append = self.sent.pop_front().expect("it was the first");
            match outcome.offset {
                Ok(offset) => append.promise.settle(Ok(offset)),
                Err(mut error) => {
                    error.origin = Some(self.note_origin(&append, &error));
                    self.fail(append, error);
                }
            }
        }
    }

    fn note_origin(&mut self, append: &Appending, error: &Error) -> Origin {
        let session = self.client.session();
        let origin = Origin {
            session: session.id,
            epoch: session.epoch,
            has_condition: append.offset.is_some(),
            is_uncompared: error.is_uncompared(),
        };
        if error.is_unknown() {
            let is_old = |old: &Origin| (old.session, old.epoch) != (session.id, session.epoch);
            if self.origins.values().next().map_or(false, is_old) {
                self.origins.clear();
            }
            self.origins.insert(append.id.0, origin);
        }
        origin
    }

    fn reopen(&mut self) {
        self.serve(Some(Duration::ZERO)); // An earlier flush must see the stop.
        while !self.is_settled() {
            self.serve(None);
        }
        self.client.handle.waker().wake(); // The wait may have consumed a wake.
        self.end_flushes();
        self.tasks.advance(); // An answer must come with the session that it is about.
        match self.client.reopen() {
            Ok(()) => self.is_stopped = false,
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
        self.backlog.append(&mut queue.jobs);
        self.backlog
            .extend(mem::take(&mut queue.waiting).into_values());
        self.tasks.waiting.append(&mut queue.tasks);
        queue.closed = Some(why);
        drop(queue);
        for append in self.sent.drain(..) {
            append.promise.settle(Err(Error::unknown(why)));
        }
        let flushes = self.flushes.drain(..).map(|(_, job)| job);
        for job in flushes.chain(self.backlog.drain(..)) {
            job.fail(refusal.clone());
        }
        self.tasks.fail_all(&refusal);
    }
}
