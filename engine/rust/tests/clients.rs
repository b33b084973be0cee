//! Both kinds of client with a real node.

mod node;

use node::Node;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::future::Future;
use std::net::UdpSocket;
use std::panic::{catch_unwind, panic_any, AssertUnwindSafe};
use std::sync::{Arc, Barrier};
use std::task::{Context, Poll, Wake};
use std::time::{Duration, SystemTime};
use std::{io, pin::Pin, thread};
use thole::{Client, Range, Reason, Repeats, Settings, Shared};

/// A test that waited for this time would not end.
const DAY: Duration = Duration::from_secs(86400);
const MOMENT: Duration = Duration::from_millis(100);
const ENOLCK: Option<i32> = Some(37);
const ECANCELED: Option<i32> = Some(125);

thread_local!(static ALLOCATIONS: Cell<u32> = Cell::new(0));

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.with(|count| count.set(count.get() + 1));
        System.alloc(layout)
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        System.dealloc(memory, layout)
    }
}

/// The executor of a task, as opposed to `wait()`.
fn run<F: Future>(future: F) -> F::Output {
    struct Unpark(thread::Thread);
    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    let (waker, mut future) = (Arc::new(Unpark(thread::current())).into(), Box::pin(future));
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return output,
            Poll::Pending => thread::park(),
        }
    }
}

#[test]
fn large_records_and_batches_come_back() -> thole::Result<()> {
    let node = Node::running();
    let client = node.client();
    let data: Vec<u8> = (0..1u32 << 18).flat_map(u32::to_le_bytes).collect();
    let batch: Vec<&[u8]> = data.chunks(64).collect();
    assert_eq!(client.append(&data)?, 0);
    assert!(client.append(&data.repeat(2)).is_err());
    assert_eq!(client.append_batch(&batch, Some(1))?, 1);
    let records = node.records();
    assert!(records[0] == data && records[1..] == batch);
    Ok(())
}

#[test]
fn a_node_on_ipv6_serves() -> thole::Result<()> {
    let address = match UdpSocket::bind("[::1]:0") {
        Ok(free) => free.local_addr().unwrap(),
        Err(error) => {
            eprintln!("skipped, because loopback has no IPv6: {error}");
            return Ok(());
        }
    };
    let mut node = Node::at(address.to_string());
    node.start();
    let key = std::fs::read_to_string(node.folder.join("cluster.keys")).unwrap();
    let client = Client::open(Settings::addresses(1, &node.address).key(&key))?;
    assert_eq!(client.append(b"a")?, 0);
    assert_eq!(node.records(), [b"a"]);
    Ok(())
}

#[test]
fn batches_conditions_ranges_and_positions_work() -> thole::Result<()> {
    let node = Node::running();
    let client = node.client();
    assert_eq!(client.append(b"")?, 0);
    assert_eq!(client.append_batch(&[b"debit", b"credit"], Some(1))?, 1);
    let error = client.append_at(b"late", 1).unwrap_err();
    assert_eq!(
        (error.reason(), error.detail(), error.is_unknown()),
        (Some(Reason::Condition), 3, false)
    );
    assert_eq!(node.records(), [&b""[..], b"debit", b"credit"]);

    let mut tail = client.read(Range::last(2).follow())?;
    assert_eq!(tail.bounds()?.log, 0..3);
    let first = tail.next().unwrap()?;
    assert!(first.continues && !tail.try_lend()?.unwrap().continues);
    assert!(tail.lend(Some(Duration::ZERO)).unwrap_err().would_block());
    assert_eq!(client.append(b"new")?, tail.next().unwrap()?.offset);
    assert_eq!(
        client
            .read(Range::all().since(first.time.unwrap()))?
            .bounds()?
            .period
            .end,
        4
    );

    assert_eq!(client.position("audit")?, None);
    assert_eq!(client.set_position("audit", 2)?, 2);
    assert_eq!(client.rewind_position("audit", 1)?, 1);
    assert_eq!(client.position("audit")?, Some(1));
    assert!(client.forget_position("audit")?);
    assert_eq!(client.group_count()?, 1);
    Ok(())
}

#[test]
fn a_read_fails_unless_the_log_has_the_record_that_it_names() -> thole::Result<()> {
    const ESTALE: Option<i32> = Some(116);
    let node = Node::running();
    let client = node.client();
    client.append_batch(&[b"a", b"b"], None)?;
    let first = client.read(0)?.next().unwrap()?.fingerprint();
    assert_eq!(client.read(0)?.lend(None)?.unwrap().fingerprint(), first);
    let after_first = |offset| Range::from(offset).previous(first);
    assert_eq!(client.read(after_first(1))?.next().unwrap()?.data, b"b");
    let error = client.read(after_first(2))?.next().unwrap().unwrap_err();
    assert_eq!(error.errno(), ESTALE);
    assert_eq!(client.read(after_first(0)).unwrap_err().errno(), Some(22));
    let beyond_the_end = client.share().read(after_first(3).follow());
    assert_eq!(beyond_the_end.bounds().wait().unwrap_err().errno(), ESTALE);
    Ok(())
}

#[test]
fn appends_and_lent_records_allocate_nothing() -> thole::Result<()> {
    let node = Node::running();
    let client = node.client();
    let before = ALLOCATIONS.with(Cell::get);
    client.append(b"first")?;
    while client.submit(b"more", 0).is_ok() {}
    client.flush()?;
    assert_eq!(
        client.outcomes().filter(|done| done.offset.is_ok()).count(),
        16384
    );
    assert_eq!(client.read(0)?.lend(None)?.unwrap().data, b"first");
    assert_eq!(ALLOCATIONS.with(Cell::get), before);
    Ok(())
}

#[test]
fn an_append_keeps_the_outcomes_of_submitted_records() -> thole::Result<()> {
    let node = Node::running();
    let client = Client::open(node.settings().records_max(2))?;
    client.submit_batch(&[b"a", b"b"], None, 7)?;
    assert_eq!(client.append(b"c")?, 2);
    client.submit(b"d", 8)?;
    assert_eq!(client.append(b"e")?, 4);
    assert!(client.poll(None)?);
    let outcomes: Vec<_> = client
        .outcomes()
        .map(|done| (done.tag, done.offset.unwrap()))
        .collect();
    assert_eq!(outcomes, [(7, 0), (7, 1), (8, 3)]);
    Ok(())
}

#[test]
fn a_named_session_repeats_a_record_and_fences_its_predecessor() -> thole::Result<()> {
    let node = Node::running();
    let open = || Client::open(node.settings().session("orders"));
    let (first, second) = (open()?.share(), open()?);
    first.append(b"once").wait()?;
    second.set_first(1)?;
    assert_eq!(second.append(b"once")?, 0);
    assert_eq!(
        first.append(b"never").wait().unwrap_err().reason(),
        Some(Reason::Fenced)
    );
    let before = first.append(b"never");
    first.reopen()?;
    let after = first.append_batch(&[b"a", b"b"], None);
    first.reopen()?;
    assert_eq!(first.append_at(b"c", 3).wait()?, 3);
    assert_eq!(before.wait().unwrap_err().reason(), Some(Reason::Fenced));
    assert_eq!(after.wait()?, 1);
    assert_eq!(open()?.connect()?.epoch, 4);
    Ok(())
}

#[test]
fn a_checked_repeat_stops_at_other_bytes() -> thole::Result<()> {
    let node = Node::running();
    let open = |repeats| {
        let client = Client::open(node.settings().session("orders").repeats(repeats))?;
        client.set_first(1).map(|()| client.share())
    };
    open(Repeats::Check)?
        .send_batch(&[b"a", b"b"], None)
        .wait()?;
    assert_eq!(open(Repeats::Accept)?.send(b"X").wait()?, 0);
    let log = open(Repeats::Check)?;
    let (same, other, new) = (log.send(b"a"), log.send(b"X"), log.send(b"c"));
    assert_eq!(same.wait()?, 0);
    let error = other.wait().unwrap_err();
    assert_eq!((error.reason(), error.detail()), (Some(Reason::Differs), 1));
    assert!(!error.is_unknown(), "{error}");
    assert_eq!(new.wait().unwrap_err().reason(), Some(Reason::Differs));
    assert_eq!((log.uncompared(), node.client().append(b"d")?), (0, 2));
    Ok(())
}

#[test]
fn a_writer_that_skips_numbers_learns_which_are_missing() -> thole::Result<()> {
    let node = Node::running();
    let client = Client::open(node.settings().session("orders"))?;
    client.set_first(10)?;
    let error = client.append(b"tenth").unwrap_err();
    assert_eq!(error.reason(), Some(Reason::Gap));
    assert!(error.to_string().contains("numbers 1 to 9"), "{error}");
    Ok(())
}

#[test]
fn a_lock_admits_one_client_and_a_position_stops_its_trim() -> thole::Result<()> {
    let node = Node::running();
    let (first, second) = (node.client(), node.client());
    let lease = Duration::from_secs(3600);
    let token = first.lock("job", lease, None)?;
    assert!(first.lease_left()? <= lease && second.lease_left().is_err());
    for _ in 0..4 {
        first.append(&vec![0; 1 << 20])?;
    }
    first.set_position("audit", 0)?;
    assert!(first.trim(3).unwrap_err().to_string().contains("audit"));
    assert_eq!(first.trim_up_to_readers(3)?, 0);
    assert!((1..=3).contains(&first.force_trim(3)?));
    first.unlock()?;
    assert!(second.lock("job", lease, None)? > token);
    assert!(first.append(b"late").is_err());
    Ok(())
}

#[test]
fn wrong_arguments_are_errors() {
    let node = Node::new();
    let error = Client::open(Settings::file("missing.ini")).unwrap_err();
    assert!(error.to_string().contains("missing.ini"));
    assert!(Client::open(node.settings().session("a\0b")).is_err());
    assert!(node.client().read(u64::MAX).is_err());
    let log = node.client().share();
    for append in [log.append_batch(&[], None), log.append(&vec![0; 40 << 20])] {
        let error = append.wait().unwrap_err();
        assert!(!error.would_block() && !error.is_unknown());
    }
}

#[test]
fn a_timeout_names_the_address_and_ends_no_read() {
    let mut node = Node::new();
    let client = node.hasty_client();
    assert!(client
        .append(b"lost")
        .unwrap_err()
        .to_string()
        .contains(&node.address));
    let mut reader = client.read(Range::all().follow()).unwrap();
    let error = io::Error::from(reader.next().unwrap().unwrap_err());
    assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    node.start();
    node.client().append(b"found").unwrap();
    assert_eq!(
        reader.take(100).find_map(Result::ok).unwrap().data,
        b"found"
    );
    assert_eq!(
        node.client()
            .read(9)
            .unwrap()
            .take(3)
            .filter(Result::is_err)
            .count(),
        3
    );
}

#[test]
fn a_frozen_node_stops_the_shared_session() {
    let node = Node::running();
    let log = node.hasty_client().share();
    while log.append(b"first").wait().is_err() {
        log.reopen().unwrap();
    }
    node.signal("STOP");
    let error = (0..).find_map(|_| log.append(b"next").wait().err());
    assert_eq!(error.unwrap().reason(), Some(Reason::TimedOut));
    assert!(!log.append(b"stopped").wait().unwrap_err().is_unknown());
}

#[test]
fn a_full_queue_refuses_and_a_drop_waits_for_the_rest() {
    let mut node = Node::new();
    let log = node.client().share();
    let appends: Vec<_> = (0..150_000u32)
        .map(|number| log.append(&number.to_le_bytes()))
        .collect();
    node.start();
    drop(log);
    let (records, mut committed) = (node.records(), 0);
    for (number, append) in (0u32..).zip(appends) {
        match append.wait() {
            Ok(offset) => {
                assert_eq!(offset as usize, committed);
                assert_eq!(records[committed], number.to_le_bytes());
                committed += 1;
            }
            Err(error) => assert!(error.would_block() && number > 100_000),
        }
    }
    assert!(committed == records.len() && committed < 150_000);
}

#[test]
fn flush_and_close_report_the_failures_that_no_future_has_returned() -> thole::Result<()> {
    let node = Node::running();
    let log = node.client().share();
    let refuse = || log.send_at(b"refused", 9);
    refuse().wait().unwrap_err();
    log.flush().wait()?;

    let mut sends = Vec::from_iter((0..20).map(|_| refuse()));
    sends.truncate(10);
    drop(log.flush());
    assert!(sends.into_iter().all(|send| send.wait().is_err()));
    for clone in [&log.clone(), &log] {
        assert_eq!(clone.flush().wait().unwrap_err().sequence(), Some(12));
    }
    log.flush().wait()?;

    let dropped_late = refuse();
    log.send(b"kept").wait()?;
    drop(dropped_late);
    assert_eq!(
        log.close().wait().unwrap_err().reason(),
        Some(Reason::Condition)
    );
    assert!(log.flush().wait().unwrap_err().is_unknown());
    Ok(())
}

#[test]
fn flush_and_close_report_withdrawn_records() {
    let mut node = Node::new();
    let log = node.client().share();
    for _ in 0..60 {
        drop(log.send(&vec![0; 1 << 20]));
    }
    let flushed = log.flush();
    node.start();
    assert_eq!(log.close().wait().unwrap_err().errno(), ECANCELED);
    assert_eq!(flushed.wait().unwrap_err().errno(), ECANCELED);
    assert!(node.records().len() < 60);
}

#[test]
fn a_clients_flush_reports_the_failures_that_outcomes_has_not_returned() -> thole::Result<()> {
    let node = Node::running();
    let client = node.client();
    let failures = || {
        let failed = client.outcomes().filter(|done| done.offset.is_err());
        Vec::from_iter(failed.map(|done| done.tag))
    };
    client.submit_batch(&[b"refused", b"too"], Some(9), 7)?;
    client.submit(b"stored", 7)?;
    assert_eq!(client.flush().unwrap_err().sequence(), Some(1));
    client.flush()?;
    assert_eq!(failures(), [7, 7]);

    client.submit_at(b"passed by an append", 9, 3)?;
    client.append(b"stored")?;
    assert_eq!(client.flush().unwrap_err().sequence(), Some(4));
    client.submit_at(b"received", 9, 0)?;
    client.append_at(b"received", 9).unwrap_err();
    assert_eq!(failures(), [3, 0]);
    client.flush()?;

    client.submit_at(b"discarded by share()", 9, 0)?;
    let error = client.share().close().wait().unwrap_err();
    assert_eq!(error.reason(), Some(Reason::Condition));
    Ok(())
}

#[test]
fn a_flush_ignores_a_failure_that_a_future_returns_while_it_runs() -> thole::Result<()> {
    let node = Node::running();
    let log = node.client().share();
    let (refused, flushed) = (log.send_at(b"refused", 9), log.flush());
    log.send(b"the flush has ended").wait()?;
    refused.wait().unwrap_err();
    flushed.wait()
}

#[test]
fn threads_that_share_one_clone_each_learn_of_their_loss() {
    let node = Node::running();
    let (log, barrier) = (&node.client().share(), &Barrier::new(8));
    let work = move |turn| {
        drop(log.send_at(b"refused", 9));
        let mut failures = vec![];
        for now in 0..16 {
            barrier.wait();
            failures.extend((now % 8 == turn).then(|| log.flush().wait().is_err()));
        }
        assert_eq!(failures, [true, false]);
    };
    thread::scope(|scope| (0..8).for_each(|turn| drop(scope.spawn(move || work(turn)))));
}

#[test]
fn a_task_that_changes_its_thread_gets_a_loss_once() {
    let node = Node::running();
    let log = node.client().share();
    drop(log.send_at(b"refused", 9));
    thread::scope(|scope| drop(scope.spawn(|| run(log.flush()).unwrap_err())));
    run(log.flush()).unwrap();
}

#[test]
fn a_clone_learns_of_its_loss_after_the_flush_and_the_close_of_another() -> thole::Result<()> {
    let node = Node::running();
    let log = node.client().share();
    let other = log.clone();
    drop(log.send_at(b"refused", 9));
    other.flush().wait().unwrap_err();
    other.close().wait()?;
    let error = log.close().wait().unwrap_err();
    assert_eq!(error.reason(), Some(Reason::Condition));
    Ok(())
}

#[test]
fn a_flush_reports_a_refusal_of_the_stopped_session_after_a_reopen() -> thole::Result<()> {
    let node = Node::running();
    let open = || Client::open(node.settings().session("orders"));
    let log = open()?.share();
    log.send(b"first").wait()?;
    open()?.connect()?;
    log.send(b"fenced").wait().unwrap_err();
    let unseen = log.send(b"stopped");
    log.reopen()?;
    let error = log.flush().wait().unwrap_err();
    assert_eq!(
        format!("{:?}", (error.errno(), error.reason(), error.is_unknown())),
        "(Some(108), Some(Fenced), false)"
    );
    assert_eq!(unseen.wait().unwrap_err().reason(), Some(Reason::Fenced));
    log.close().wait()
}

#[test]
fn a_panic_passes_a_drop_and_a_close_in_an_outage() {
    struct Closing(Shared);
    impl Drop for Closing {
        fn drop(&mut self) {
            assert!(self.0.close().wait().unwrap_err().is_unknown());
        }
    }
    let node = Node::new();
    for closes in [false, true] {
        let log = Client::open(node.settings().timeout(DAY)).unwrap().share();
        let send = log.send(b"never stored");
        let panic = catch_unwind(AssertUnwindSafe(move || {
            let _closing = closes.then(|| Closing(log.clone()));
            let _last = log;
            panic_any(7)
        }));
        assert_eq!(panic.unwrap_err().downcast_ref(), Some(&7));
        assert!(send.wait().is_err());
    }
}

#[test]
fn a_tenure_of_a_client_ends_for_good() -> thole::Result<()> {
    let node = Node::running();
    let client = node.client();
    assert_eq!(client.tenure().unwrap_err().errno(), ENOLCK);
    client.lock("job", DAY, None)?;
    let old = client.tenure()?;
    assert_eq!(old.append(b"a")?, 0);
    client.unlock()?;
    client.lock_within("job", DAY, DAY)?;
    for result in [
        old.append(b"x").map(drop),
        old.append_at(b"x", 1).map(drop),
        old.append_batch(&[b"x"], None).map(drop),
        old.submit(b"x", 0),
        old.submit_at(b"x", 1, 0),
        old.submit_batch(&[b"x"], None, 0),
    ] {
        assert_eq!(result.unwrap_err().errno(), ENOLCK);
    }
    client.append(b"b")?;
    client.tenure()?.submit(b"c", 0)?;
    client.flush()?;
    client.share().send(b"d").wait()?;
    assert_eq!(node.records(), [b"a", b"b", b"c", b"d"]);
    Ok(())
}

#[test]
fn no_append_of_a_shared_client_reaches_the_next_tenure() -> thole::Result<()> {
    let node = Node::running();
    let log = node.client().share();
    let first = log.lock("job", DAY).wait()?;
    let worker = first.share();
    assert_eq!(worker.send(b"ab").wait()?, 0);
    drop(first);
    let (contention, early) = (log.lock("job", DAY), log.send(b"x"));
    thread::sleep(MOMENT); // The owner has usually acquired the lock by now.
    let before_the_result = log.send(b"x");
    let lock = contention.wait()?;
    let second = lock.share();
    for send in [early, before_the_result, worker.send(b"x")] {
        assert_eq!(send.wait().unwrap_err().errno(), ENOLCK);
    }
    drop((
        second.send_at(b"c", 1),
        second.send_batch(&[b"d"], None),
        second.append(b"e"),
        second.append_at(b"f", 4),
        second.append_batch(&[b"g"], Some(5)),
        log.send(b"h"),
    ));
    log.flush().wait()?;
    assert_eq!(node.records().concat(), b"abcdefgh");
    Ok(())
}

#[test]
fn the_late_result_of_a_lost_lock_leaves_the_next_tenure_alone() -> thole::Result<()> {
    let node = Node::running();
    let log = node.client().share();
    let old = log.lock("job", MOMENT);
    let _held = loop {
        thread::sleep(MOMENT);
        node.signal("STOP");
        thread::sleep(2 * MOMENT);
        node.signal("CONT");
        match log.lock("job", DAY).wait() {
            Err(error) if error.errno() == Some(16) => {} // The old one is not lost yet.
            result => break result?,
        }
    };
    drop(old.wait()?);
    log.send(b"stored").wait().map(drop)
}

#[test]
fn tasks_that_share_a_lock_each_learn_of_their_loss() -> thole::Result<()> {
    let node = Node::running();
    let log = node.client().share();
    let lock = log.lock("job", DAY).wait()?;
    let tasks = [lock.share(), lock.share()];
    for task in &tasks {
        drop(task.send_at(b"refused", 9));
    }
    for task in &tasks {
        run(task.flush()).unwrap_err();
        run(task.flush())?;
    }
    Ok(())
}

#[test]
fn a_close_reports_an_unnoticed_append_after_the_close_of_another() -> thole::Result<()> {
    let node = Node::running();
    let log = node.client().share();
    let lock = log.lock("job", DAY).wait()?;
    let other = log.clone();
    other.close().wait()?;
    let late = lock.share().send(b"refused");
    assert_eq!(log.close().wait().unwrap_err().errno(), Some(108));
    late.wait().unwrap_err();
    log.close().wait()
}

#[test]
fn a_close_frees_the_port_while_a_clone_lives() -> thole::Result<()> {
    let node = Node::new();
    let listener = UdpSocket::bind(&node.address).unwrap();
    let log = node.client().share();
    let connection = log.connect();
    let (_, address) = listener.recv_from(&mut [0]).unwrap();
    drop(connection);
    UdpSocket::bind(address).unwrap_err();
    log.close().wait()?;
    // A child of another test has the socket until its exec.
    assert!((0..100).any(|_| {
        thread::sleep(MOMENT);
        UdpSocket::bind(address).is_ok()
    }));
    Ok(())
}

#[test]
fn the_health_of_a_shared_client_follows_an_outage() -> thole::Result<()> {
    let mut node = Node::new();
    let log = node.client().share();
    let health = log.health();
    assert_eq!((health.leader, health.silence), (None, None));
    assert_eq!((health.queued_bytes, health.log_end), (0, None));
    let sends = Vec::from_iter((0..70).map(|_| log.send(&vec![0; 1 << 20])));
    let mut tail = log.read(Range::all().follow());
    while !log.health().is_cut_off {
        assert!(log.health().queued_bytes >= 70 << 20);
        thread::sleep(MOMENT);
    }
    let error = run(tail.next_within(Duration::from_secs(2)))
        .unwrap()
        .unwrap_err();
    assert!(error.would_block() && error.is_unavailable(), "{error}");
    drop(tail);
    node.start();
    sends
        .into_iter()
        .try_for_each(|send| send.wait().map(drop))?;
    let health = log.health();
    assert_eq!((health.leader, health.queued_bytes), (Some(1), 0));
    assert!(!health.is_cut_off && health.silence.is_some());
    Ok(())
}

#[test]
fn a_client_that_stops_waiting_is_not_cut_off() {
    let node = Node::new();
    let log = node.client().share();
    let contention = log.lock("job", DAY);
    let becomes = |wanted| {
        (0..600).any(|_| {
            thread::sleep(MOMENT);
            log.health().is_cut_off == wanted
        })
    };
    assert!(becomes(true));
    drop(contention);
    assert!(becomes(false));
}

#[test]
fn a_range_of_the_last_records_or_of_a_period_outlasts_a_trim() -> thole::Result<()> {
    let node = Node::running();
    let client = node.client();
    for _ in 0..4 {
        client.append(&vec![0; 1 << 20])?;
    }
    client.append(b"before")?;
    let moment = SystemTime::now();
    client.append_batch(&[b"a", b"b"], None)?;
    assert!(client.trim(4)? > 0);
    for range in [Range::last(2), Range::all().since(moment)] {
        let offsets = client.read(range)?.map(|record| Ok(record?.offset));
        assert_eq!(offsets.collect::<thole::Result<Vec<_>>>()?, [5, 6]);
    }
    Ok(())
}

#[test]
fn no_output_has_the_key() -> thole::Result<()> {
    let node = Node::running();
    let key = std::fs::read_to_string(node.folder.join("cluster.keys")).unwrap();
    let secret = key
        .split_whitespace()
        .max_by_key(|word| word.len())
        .unwrap();
    let open = |key: &str| Client::open(Settings::addresses(1, &node.address).key(key));
    let client = open(&key)?;
    let mut printed = vec![format!("{client:?} {:?}", client.read(0))];
    for wrong in [
        format!("{key}\0"),
        key.replace(secret, &format!("{secret}!")),
        secret.into(),
    ] {
        let errors = (
            open(&wrong).unwrap_err(),
            client.set_key(&wrong).unwrap_err(),
        );
        printed.push(format!("{errors:?}"));
    }
    let log = client.share();
    printed.push(format!("{log:?} {:?}", log.lock("job", DAY).wait()?));
    let printed = printed.concat();
    assert!(!printed.contains(&secret[secret.len() - 16..]), "{printed}");
    Ok(())
}

#[test]
fn threads_get_the_offsets_of_their_own_records() {
    let node = Node::running();
    let log = node.client().share();
    let spawn = |thread| {
        let log = log.clone();
        thread::spawn(move || {
            Vec::from_iter((0..50).map(|i| (log.append(&[thread, i]).wait(), [thread, i])))
        })
    };
    let threads = Vec::from_iter((0..16).map(spawn));
    let outcomes = Vec::from_iter(
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap()),
    );
    let records = node.records();
    assert_eq!(records.len(), 16 * 50);
    for (offset, data) in outcomes {
        assert_eq!(records[offset.unwrap() as usize], data);
    }
}

#[test]
fn a_waker_that_panics_leaves_no_append_waiting() {
    struct Faulty;
    impl Wake for Faulty {
        fn wake(self: Arc<Self>) {
            panic!("a fault of the executor");
        }
    }
    let mut node = Node::new();
    let log = node.client().share();
    let (mut first, second) = (log.append(b"first"), log.append(b"second"));
    let waker = Arc::new(Faulty).into();
    assert!(Pin::new(&mut first)
        .poll(&mut Context::from_waker(&waker))
        .is_pending());
    node.start();
    assert!(second.wait().unwrap_err().is_unknown());
    assert!(log.append(b"third").wait().is_err() && log.reopen().is_err());
}
