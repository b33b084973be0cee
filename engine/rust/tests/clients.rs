//! Both kinds of client with a real node.

mod node;

use node::Node;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::future::Future;
use std::net::UdpSocket;
use std::sync::Arc;
use std::task::{Context, Wake};
use std::time::Duration;
use std::{io, pin::Pin, thread};
use thole::{Client, Range, Reason, Repeats, Settings};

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
fn only_flush_reports_withdrawn_records() -> thole::Result<()> {
    let mut node = Node::new();
    let log = node.client().share();
    for _ in 0..60 {
        drop(log.send(&vec![0; 1 << 20]));
    }
    let flushed = log.flush();
    node.start();
    log.close().wait()?;
    let lost = format!("withdrawn {} ", 60 - node.records().len());
    assert!(flushed.wait().unwrap_err().to_string().contains(&lost));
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
