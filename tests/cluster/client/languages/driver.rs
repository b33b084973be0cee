//! The driver of test_language_table.py for Rust. Its first argument is `client` or `shared`.

use std::collections::HashMap;
use std::future::Future;
use std::panic::{catch_unwind, resume_unwind};
use std::sync::{mpsc, Arc};
use std::task::{Context, Poll, Wake};
use std::time::{Duration, Instant};
use std::{io, process, thread};
use thole::{Append, Client, Health, Lock, Range, Records, Settings, Shared};

const LEASE: Duration = Duration::from_secs(60);

/// The values of a call, or the answer for its failure.
type Answer = Result<String, Failure>;
struct Failure(String);

impl From<thole::Error> for Failure {
    fn from(error: thole::Error) -> Self {
        const EINPROGRESS: Option<i32> = Some(115);
        let word = match error.errno() {
            EINPROGRESS if error.is_unavailable() => "cut_off",
            EINPROGRESS => "timeout",
            _ => "failed",
        };
        Self(format!("{word} {error}"))
    }
}

struct Line {
    caller: String,
    limit: Option<Duration>,
    verb: String,
    word: String,
}

impl Line {
    fn answer(&self, answer: Answer) {
        let text = answer.map_or_else(|failure| failure.0, |values| format!("ok {values}"));
        println!("{} {}", self.caller, text.trim_end());
    }
}

/// The process exits at the end of its stdin, before any drop.
fn next_line() -> Line {
    let line = io::stdin().lines().next();
    let line = line.unwrap_or_else(|| process::exit(0)).unwrap();
    let mut words = line.splitn(4, ' ').map(String::from);
    Line {
        caller: words.next().unwrap(),
        limit: Some(Duration::from_millis(
            words.next().unwrap().parse().unwrap(),
        ))
        .filter(|limit| !limit.is_zero()),
        verb: words.next().unwrap(),
        word: words.next().unwrap_or_default(),
    }
}

fn nothing<T>(_: T) -> String {
    String::new()
}

fn values(health: Health) -> String {
    format!(
        "{} {} {} {} {}",
        health.leader.unwrap_or(0),
        health.silence.map_or(-1, |age| age.as_millis() as i64),
        health.queued_bytes,
        health.retransmissions,
        health.log_end.map_or(-1, |end| end as i64)
    )
}

/// The first failure among all outcomes.
fn take_outcomes(client: &Client) -> thole::Result<()> {
    let mut first = Ok(());
    loop {
        for outcome in client.outcomes() {
            first = first.and(outcome.offset.map(drop));
        }
        if client.pending() == 0 {
            return first;
        }
        client.poll(None)?;
    }
}

/// Only `abort` ends it, with a panic that carries its line.
fn drive_client(client: Client) {
    let (mut tenures, mut tails) = (HashMap::new(), HashMap::new());
    loop {
        let line = next_line();
        let (caller, data) = (line.caller.clone(), line.word.as_bytes());
        let result = match line.verb.as_str() {
            "send" => client
                .submit(data, 0)
                .and_then(|()| client.poll(Some(Duration::ZERO)).map(nothing)),
            "wait" => take_outcomes(&client).map(nothing),
            "append" => client.append(data).map(nothing),
            "flush" | "close" => client.flush().map(nothing),
            "reopen" => client.reopen().map(nothing),
            "abort" => resume_unwind(Box::new(caller)),
            "lock" => match line.limit {
                Some(limit) => client.lock_within(&line.word, LEASE, limit),
                None => client.lock(&line.word, LEASE, None),
            }
            .and_then(|token| {
                tenures.insert(caller, client.tenure()?);
                Ok(token.to_string())
            }),
            "unlock" => client.unlock().map(nothing),
            "lock_append" => tenures[&caller].append(data).map(nothing),
            "next" => tails
                .entry(caller)
                .or_insert_with(|| client.read(Range::from(0).follow()).unwrap())
                .lend(line.limit)
                .map(|record| String::from_utf8_lossy(record.unwrap().data).into()),
            "health" => Ok(values(client.health())),
            verb => panic!("no verb {verb}"),
        };
        line.answer(result.map_err(Failure::from));
    }
}

/// Like the `timeout()` of an executor, it drops the future after the limit.
fn run<F: Future>(future: F, limit: Option<Duration>) -> Result<F::Output, Failure> {
    struct Unpark(thread::Thread);
    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    let (waker, mut future) = (Arc::new(Unpark(thread::current())).into(), Box::pin(future));
    let begin = Instant::now();
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return Ok(output);
        }
        match limit.map(|limit| limit.saturating_sub(begin.elapsed())) {
            None => thread::park(),
            Some(Duration::ZERO) => return Err(Failure("timeout of the executor".into())),
            Some(left) => thread::park_timeout(left),
        }
    }
}

struct Caller {
    log: Shared,
    sends: Vec<Append>,
    lock: Option<Lock>,
    /// It outlasts the lock.
    tenure: Option<Shared>,
    tail: Option<Records>,
}

impl Caller {
    fn call(&mut self, line: &Line) -> Answer {
        let (log, data, limit) = (&self.log, line.word.as_bytes(), line.limit);
        match line.verb.as_str() {
            "send" => self.sends.push(log.send(data)),
            "wait" => {
                let outcomes = Vec::from_iter(self.sends.drain(..).map(Append::wait));
                outcomes.into_iter().try_for_each(|one| one.map(drop))?
            }
            "append" => run(log.send(data), limit)?.map(drop)?,
            "flush" => run(log.flush(), limit)??,
            "reopen" => log.reopen()?,
            "close" => run(log.close(), limit)??,
            "abort" => run(log.close(), Some(Duration::ZERO))
                .map_err(|_| Failure("interrupted".into()))??,
            "lock" => {
                let lock = match limit {
                    Some(limit) => log.lock_within(&line.word, LEASE, limit).wait()?,
                    None => log.lock(&line.word, LEASE).wait()?,
                };
                self.tenure = Some(lock.share());
                return Ok(self.lock.insert(lock).token().to_string());
            }
            "unlock" => run(self.lock.take().unwrap().unlock(), limit)??,
            "lock_append" => run(self.tenure.as_ref().unwrap().send(data), limit)?.map(drop)?,
            "next" => {
                let tail = self
                    .tail
                    .get_or_insert_with(|| log.read(Range::from(0).follow()));
                let record = match limit {
                    Some(limit) => run(tail.next_within(limit), None)?,
                    None => run(tail.next(), None)?,
                };
                return Ok(String::from_utf8_lossy(&record.unwrap()?.data).into());
            }
            "health" => return Ok(values(log.health())),
            verb => panic!("no verb {verb}"),
        }
        Ok(String::new())
    }
}

fn start_caller(log: Shared) -> mpsc::Sender<Line> {
    let (sender, lines) = mpsc::channel::<Line>();
    let mut caller = Caller {
        log,
        sends: vec![],
        lock: None,
        tenure: None,
        tail: None,
    };
    thread::spawn(move || {
        lines
            .iter()
            .for_each(|line| line.answer(caller.call(&line)))
    });
    sender
}

fn main() -> thole::Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let client = Client::open(Settings::file(&arguments[2]))?;
    println!("ready");
    if arguments[1] == "client" {
        let panic = catch_unwind(move || drive_client(client)).unwrap_err();
        println!("{} interrupted", panic.downcast::<String>().unwrap());
        loop {
            next_line().answer(Err(Failure("failed because the client is dropped".into())));
        }
    }
    let (log, mut callers) = (client.share(), HashMap::new());
    loop {
        let line = next_line();
        let caller = callers.entry(line.caller.clone());
        let sender = caller.or_insert_with(|| start_caller(log.clone()));
        sender.send(line).unwrap();
    }
}
