//! The shared client on one thread of tokio. The crate has no dependencies, so
//! tests/cluster/client/test_languages.py builds this file as a package of its own.

#[path = "../node/mod.rs"]
mod node;

use node::Node;
use std::future::Future;
use std::time::Duration;
use thole::{Client, Error, Range, Reason, Result, Shared};
use tokio::time::{sleep, timeout};

const MOMENT: Duration = Duration::from_millis(50);
/// A test that waited for this time would not end.
const DAY: Duration = Duration::from_secs(86400);
const EBUSY: Option<i32> = Some(16);
const ERANGE: Option<i32> = Some(34);
const ENOLCK: Option<i32> = Some(37);
const ESHUTDOWN: Option<i32> = Some(108);
const ECANCELED: Option<i32> = Some(125);

fn patient(node: &Node) -> Shared {
    Client::open(node.settings().timeout(DAY)).unwrap().share()
}

fn part(number: u8) -> Vec<u8> {
    vec![number; 1 << 20]
}

fn first_bytes(node: &Node) -> Vec<u8> {
    node.records().iter().map(|data| data[0]).collect()
}

async fn waits(future: impl Future) -> bool {
    timeout(MOMENT, future).await.is_err()
}

#[tokio::test]
async fn a_burst_waits_for_room_in_order_and_a_drop_withdraws_only_there() -> Result<()> {
    let node = Node::running();
    let log = patient(&node);
    log.connect().await?;
    node.signal("STOP");
    assert!(waits(log.send(&[0])).await);
    let mut sends = Vec::from_iter((1..70).map(|number| log.send(&part(number))));
    assert!(log.append(b"refused").await.unwrap_err().would_block());
    assert!(waits(log.send(b"withdrawn")).await);
    sends.extend([
        log.send_at(&[70], 70),
        log.send_batch(&[&[71], &[72]], None),
    ]);
    let closed = log.close();
    node.signal("CONT");
    for (at, send) in sends.into_iter().enumerate().rev() {
        assert_eq!(send.await?, at as u64 + 1);
    }
    assert_eq!(closed.await.unwrap_err().errno(), ECANCELED);
    assert_eq!(first_bytes(&node), Vec::from_iter(0..73));
    Ok(())
}

#[tokio::test]
async fn a_timeout_fails_all_waiting_records_despite_a_reopen() {
    let node = Node::new();
    let log = node.hasty_client().share();
    let sends = Vec::from_iter((0..70).map(|number| log.send(&part(number))));
    for send in sends {
        assert_eq!(send.await.unwrap_err().reason(), Some(Reason::TimedOut));
        log.reopen().unwrap();
    }
}

#[tokio::test]
async fn a_spawned_tail_loses_no_record_to_select_or_an_outage() -> Result<()> {
    let node = Node::running();
    let log = patient(&node);
    log.send(b"earlier").await?;
    let mut tail = log.read(Range::last(0).follow());
    assert_eq!(tail.bounds().await?.log, 0..1);
    let task = tokio::spawn(async move {
        let mut seen = vec![];
        while seen.len() < 200 {
            tokio::select! {
                record = tail.next() => seen.push(record.unwrap().unwrap().data[0]),
                _ = tokio::task::yield_now() => {}
            }
        }
        (seen, tail)
    });
    for number in 0..200 {
        if number == 100 {
            node.signal("STOP");
            assert!(waits(log.send(&part(number))).await);
            node.signal("CONT");
        } else {
            log.send(&[number]).await?;
        }
    }
    let (seen, mut tail) = task.await.unwrap();
    assert_eq!(seen, Vec::from_iter(0..200));
    assert!(waits(tail.next()).await);
    log.close().await?;
    for _ in 0..2 {
        assert_eq!(tail.next().await.unwrap().unwrap_err().errno(), ESHUTDOWN);
    }
    Ok(())
}

#[tokio::test]
async fn a_dropped_close_gives_up_and_leaves_the_executor_free() -> Result<()> {
    let node = Node::running();
    let log = patient(&node);
    log.connect().await?;
    node.signal("STOP");
    let mut sends = Vec::from_iter((0..70).map(|number| log.send(&part(number))));
    log.read(u64::MAX).next().await.unwrap().unwrap_err(); // The owner has seen them.
    assert!(waits(async move { log.close().await }).await);
    assert_eq!(sends.pop().unwrap().await.unwrap_err().errno(), ESHUTDOWN);
    assert!(sends.remove(0).await.unwrap_err().is_unknown());
    Ok(())
}

#[tokio::test]
async fn close_reports_a_failed_append_to_every_caller() {
    let mut node = Node::new();
    let log = patient(&node);
    drop(log.send_at(b"refused", 9));
    let closed = log.close();
    assert_eq!(log.send(b"late").await.unwrap_err().errno(), ESHUTDOWN);
    node.start();
    for result in [closed.await, log.close().await] {
        assert_eq!(result.unwrap_err().reason(), Some(Reason::Condition));
    }
}

#[tokio::test]
async fn flushes_that_overlap_on_one_clone_all_fail() {
    let mut node = Node::new();
    let log = patient(&node);
    let begin = |_| {
        drop(log.send_at(b"refused", 9));
        log.flush()
    };
    let flushes = Vec::from_iter((0..8).map(begin));
    assert!(waits(log.flush()).await);
    node.start();
    for flush in flushes {
        assert_eq!(flush.await.unwrap_err().reason(), Some(Reason::Condition));
    }
    log.close().await.unwrap();
}

#[tokio::test]
async fn a_flush_ignores_a_whole_queue_of_received_failures() -> Result<()> {
    let node = Node::new();
    let log = node.hasty_client().share();
    let sends = Vec::from_iter((0..100_000).map(|_| log.send(b"")));
    for send in sends.into_iter().rev() {
        send.await.unwrap_err();
    }
    log.flush().await
}

#[tokio::test]
async fn the_error_of_a_flush_can_be_resolved() -> Result<()> {
    let node = Node::running();
    let settings = node.settings().timeout(Duration::from_secs(3));
    let log = Client::open(settings.session("orders"))?.share();
    log.send(b"-").await?;
    node.signal("STOP");
    drop(log.send(b"arrived"));
    let error = log.flush().await.unwrap_err();
    assert!(error.is_unknown() && error.is_unavailable());
    node.signal("CONT");
    node.client().connect()?; // The node has read its socket.
    log.reopen()?;
    assert!(log.resolve(&error).await?);
    log.close().await
}

#[tokio::test]
async fn a_repeated_error_leaves_the_executor_free() -> Result<()> {
    let node = Node::running();
    let log = patient(&node);
    let (lock, mut tail) = (log.lock("job", DAY).await?, log.read(0));
    log.close().await?;
    for count in 0..32 {
        tokio::select! {
            biased;
            result = log.append(b"late") => assert!(result.is_err()),
            _ = async {} => panic!("error {count} is not ready at once"),
        }
    }
    for kind in 0..5 {
        let retries = async {
            for _ in 0..3 {
                match kind {
                    0 => drop(tail.next().await),
                    1 => drop(log.send(b"late").await),
                    2 => drop(log.lock("job", DAY).await),
                    3 => drop(log.flush().await),
                    _ => tokio::select! { _ = tail.next() => {}, _ = lock.lost() => {} },
                }
            }
        };
        tokio::select! {
            biased;
            _ = retries => panic!("loop {kind} never yields"),
            _ = async {} => {}
        }
    }
    Ok(())
}

/// What a program that polls once learns of an append.
async fn refusal(append: thole::Append) -> Option<Error> {
    tokio::select! {
        biased;
        result = append => result.err(),
        _ = async {} => None,
    }
}

#[tokio::test]
async fn one_poll_sees_each_refusal_of_a_full_queue_and_of_a_closed_client() {
    let node = Node::new();
    let log = patient(&node);
    let _waiting = Vec::from_iter((0..70).map(|number| log.send(&part(number))));
    for _ in 0..100 {
        let error = refusal(log.append(b"shed")).await;
        assert!(error.expect("a refusal").would_block());
    }
    let _closed = log.close();
    assert!(refusal(log.send(b"late")).await.is_some());
    for _ in 0..50 {
        for append in [
            log.append(b"late"),
            log.append_at(b"late", 0),
            log.append_batch(&[b"late"], None),
        ] {
            assert_eq!(refusal(append).await.unwrap().errno(), ESHUTDOWN);
        }
    }
}

#[tokio::test]
async fn a_standby_with_a_tick_takes_over_from_a_dead_holder() -> Result<()> {
    let node = Node::running();
    let lease = Duration::from_secs(3);
    let token = node.client().lock("job", lease, None)?;
    let log = patient(&node);
    for _ in 0..100 {
        if let Ok(lock) = timeout(lease / 3, log.lock("job", lease)).await {
            assert!(lock?.token() > token);
            return Ok(());
        }
    }
    panic!("no attempt has got the lock")
}

/// The node is frozen until the append has timed out. Then the session continues.
async fn unknown(node: &Node, log: &Shared, data: &[u8], offset: Option<u64>) -> Result<Error> {
    log.send(b"-").await?;
    node.signal("STOP");
    let error = log.send_batch(&[data], offset).await.unwrap_err();
    assert!(error.is_unknown());
    let error = log.resolve(&error).await.unwrap_err();
    assert!(error.is_unknown() && error.errno() == ESHUTDOWN);
    assert_eq!(error.reason(), Some(Reason::TimedOut));
    node.signal("CONT");
    node.client().connect()?; // The node has read its socket.
    log.reopen()?;
    log.send(b"-").await?; // It may get the same number.
    Ok(error)
}

#[tokio::test]
async fn unknown_outcomes_are_resolved_although_others_append() -> Result<()> {
    let node = Node::running();
    let settings = node.settings().timeout(Duration::from_secs(5));
    let log = Client::open(settings.session("orders"))?.share();
    let arrived = unknown(&node, &log, b"a", None).await?;
    assert_eq!(arrived.sequence(), Some(2));
    assert!(log.resolve(&arrived).await?);
    let incomplete = unknown(&node, &log, &part(b'b'), None).await?;
    assert!(!log.resolve(&incomplete).await?);
    let conditional = unknown(&node, &log, b"c", Some(0)).await?;
    for error in [conditional, incomplete] {
        assert!(log.resolve(&error).await.unwrap_err().is_unknown());
    }
    assert_eq!(first_bytes(&node), b"-a-----");
    Ok(())
}

#[tokio::test]
async fn a_lock_passes_on_at_a_drop_an_unlock_and_a_close() -> Result<()> {
    let node = Node::running();
    let (first, second) = (patient(&node), patient(&node));
    for _ in 0..20 {
        drop(first.lock("job", DAY));
    }
    let lock = first.lock("job", DAY).await?;
    assert_eq!(first.lock("job", DAY).await.unwrap_err().errno(), EBUSY);
    assert!(waits(second.lock("job", DAY)).await && waits(lock.lost()).await);
    assert_eq!(second.send(b"x").await.unwrap_err().errno(), ENOLCK);
    let (token, last) = (lock.token(), first.send(b"a"));
    drop(lock);
    assert_eq!(first.send(b"x").await.unwrap_err().errno(), ENOLCK);
    let lock = second.lock("job", DAY).await?;
    assert!(lock.token() > token && last.await? == 0);
    lock.unlock().await?;
    let _kept = first.lock("job", DAY).await?;
    first.close().await?;
    second.lock("job", DAY).await?.unlock().await
}

#[tokio::test]
async fn a_holder_learns_of_its_loss_in_an_outage_and_locks_again() -> Result<()> {
    let node = Node::running();
    let log = patient(&node);
    let old = log.lock("job", Duration::from_secs(5)).await?;
    let taken = node.client().lock("job", DAY, Some(MOMENT)).unwrap_err();
    assert!(taken.would_block() && taken.to_string().contains("job"));
    node.signal("STOP");
    tokio::select! {
        error = old.lost() => assert_eq!(error.errno(), ENOLCK),
        _ = sleep(DAY) => unreachable!(),
    }
    node.signal("CONT");
    let new = log.lock("job", DAY).await?;
    assert_eq!(old.unlock().await.unwrap_err().errno(), ENOLCK);
    assert!(new.lease_left().await? > MOMENT);
    log.send(b"a").await.map(drop)
}

#[tokio::test]
async fn a_position_finds_the_snapshot_and_keeps_it_from_trims() -> Result<()> {
    let node = Node::running();
    let log = patient(&node);
    for number in 0..5 {
        log.send(&part(number)).await?;
    }
    log.set_position("snapshot", 4).await?;
    assert_eq!(log.trim(5).await.unwrap_err().errno(), EBUSY);
    assert!((1..=4).contains(&log.trim_up_to_readers(5).await?));
    assert!(log.trim(4).await? > 0);
    assert_eq!(
        log.read(0).next().await.unwrap().unwrap_err().errno(),
        ERANGE
    );
    let mut records = log.read(log.position("snapshot").await?.unwrap());
    assert!(records.next().await.unwrap()?.data == part(4));
    assert!(records.next().await.is_none());
    assert_eq!(log.rewind_position("snapshot", 3).await?, 3);
    log.force_trim(5).await?;
    assert!(log.forget_position("snapshot").await?);
    assert_eq!(log.position("snapshot").await?, None);
    Ok(())
}
