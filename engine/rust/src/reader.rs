//! Ranges of the log, and their readers.

use crate::handle::nanoseconds;
use crate::health::Tail;
use crate::{sys, Client, Result};
use std::num::NonZeroU64;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{mem, ptr, slice};

/// What to read. An offset converts to the range from there to the committed end.
///
/// A read has every record that was acknowledged to any client before it began.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Range {
    raw: sys::thole_range,
    previous: u64,
}

impl From<u64> for Range {
    fn from(offset: u64) -> Self {
        // libthole refuses such an offset, but the two highest ones have another meaning.
        Self::new(offset.min(sys::THOLE_END - 1), 0)
    }
}

impl Range {
    fn new(from: u64, last: u64) -> Self {
        let raw = sys::thole_range {
            size: mem::size_of::<sys::thole_range>(),
            from,
            last,
            large: true,
            ..Default::default()
        };
        let previous = sys::THOLE_NO_FINGERPRINT;
        Self { raw, previous }
    }

    /// All records that are not trimmed.
    pub fn all() -> Self {
        Self::new(sys::THOLE_START, 0)
    }

    /// The last `count` records.
    pub fn last(count: u64) -> Self {
        Self::new(sys::THOLE_END, count)
    }

    /// At most this many records.
    pub fn count(mut self, count: NonZeroU64) -> Self {
        self.raw.count = count.get();
        self
    }

    /// Only records with at least this time. The read fails with `ERANGE` if a trim has removed a
    /// part of the period.
    pub fn since(mut self, time: SystemTime) -> Self {
        self.raw.since_ns = since_epoch_ns(time);
        self
    }

    /// Only records with an earlier time.
    pub fn until(mut self, time: SystemTime) -> Self {
        self.raw.until_ns = since_epoch_ns(time);
        self
    }

    /// Reads from this node.
    pub fn node(mut self, node: u32) -> Self {
        self.raw.node = node;
        self
    }

    /// Waits for further records at the end of the log.
    pub fn follow(mut self) -> Self {
        self.raw.follow = true;
        self
    }

    /// Reads what one node has, which may lack acknowledged records. It needs no leader.
    pub fn stale(mut self) -> Self {
        self.raw.stale = true;
        self
    }

    /// Reads what remains of a [period](Self::since) that is partly trimmed.
    pub fn accept_trimmed(mut self) -> Self {
        self.raw.accept_trimmed = true;
        self
    }

    /// Names the default.
    pub fn linearizable(mut self) -> Self {
        self.raw.linearizable = true;
        self
    }

    /// Names the record before the range's offset by its [fingerprint](Record::fingerprint), or none
    /// by 0. The read fails with `ESTALE` if the log has another record there, or ends before the
    /// offset. If the [log](Bounds::log) starts just at the offset, the read continues unchecked.
    pub fn previous(mut self, fingerprint: u64) -> Self {
        self.previous = fingerprint;
        self
    }
}

/// A committed record. One that a reader [lends](Reader::lend) has a slice as its data.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Record<Data = Vec<u8>> {
    /// Its place in the log.
    pub offset: u64,
    /// The Raft term of its entry.
    pub term: u64,
    /// The id of the session in which it was appended, or 0.
    pub session: u64,
    /// Its number in that session.
    pub sequence: u64,
    /// When the leader accepted it. Records from before feature level 4 have no time.
    pub time: Option<SystemTime>,
    /// The next record is in the same batch.
    pub continues: bool,
    /// Its bytes.
    pub data: Data,
}

impl<Data: AsRef<[u8]>> Record<Data> {
    /// A number that stands for its time and bytes, and is never 0. It stays the same after a
    /// restore or a recovery. Save it with your offset, for [`Range::previous`].
    pub fn fingerprint(&self) -> u64 {
        let time_ns = self.time.map_or(sys::THOLE_NO_TIME, since_epoch_ns);
        let data = self.data.as_ref();
        // SAFETY: the call only reads the slice.
        unsafe { sys::thole_fingerprint(time_ns, data.as_ptr(), data.len()) }
    }
}

fn since_epoch_ns(time: SystemTime) -> u64 {
    nanoseconds(time.duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// What a reader has found when it began.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Bounds {
    /// The offsets of the log.
    pub log: std::ops::Range<u64>,
    /// Those between the times of the range.
    pub period: std::ops::Range<u64>,
    /// Trimmed records may have been in the period.
    pub may_lack_records: bool,
    /// The period may be wrong, because the search has met records without a time.
    pub meets_untimed: bool,
}

/// Returns committed records in order, each once. It ends only when its range is complete.
///
/// The read continues after `ETIMEDOUT` and `EACCES`. Every further call repeats any other error,
/// so a loop must not skip errors.
///
/// A lent record is valid until the next call:
///
/// ```compile_fail,E0499
/// fn run(reader: &mut thole::Reader) {
///     let _both = (reader.lend(None), reader.lend(None));
/// }
/// ```
#[derive(Debug)]
#[must_use]
pub struct Reader<'client> {
    client: &'client Client,
    raw: *mut sys::thole_reader,
    pub(crate) tail: Tail,
}

impl Client {
    /// Opens a reader without waiting. The client can append and have other readers meanwhile.
    pub fn read(&self, range: impl Into<Range>) -> Result<Reader<'_>> {
        let (range, mut raw) = (range.into(), ptr::null_mut());
        // SAFETY: the reader borrows the client, so it stays on its thread and closes before it.
        let result = unsafe { sys::thole_reader_open(self.handle.raw, &range.raw, &mut raw) };
        self.handle.check(result)?;
        let reader = Reader {
            client: self,
            raw,
            tail: range.raw.follow.then_some(raw),
        };
        // SAFETY: the reader is open.
        let result = unsafe { sys::thole_reader_expect(raw, range.previous) };
        self.handle.check(result).map(|_| reader)
    }
}

impl Reader<'_> {
    /// Waits until the read has begun.
    pub fn bounds(&mut self) -> Result<Bounds> {
        self.take_bounds(true)
    }

    pub(crate) fn take_bounds(&mut self, polls: bool) -> Result<Bounds> {
        let mut raw = sys::thole_bounds {
            size: mem::size_of::<sys::thole_bounds>(),
            ..Default::default()
        };
        self.client.handle.wait(None, |ms| {
            let ms = if polls { ms } else { sys::THOLE_NO_POLL };
            // SAFETY: the reader is open, here and below.
            unsafe { sys::thole_reader_bounds(self.raw, &mut raw, ms) }
        })?;
        Ok(Bounds {
            log: raw.start..raw.end,
            period: raw.period_start..raw.period_end,
            may_lack_records: raw.may_lack_records,
            meets_untimed: unsafe { sys::thole_reader_meets_untimed(self.raw) },
        })
    }

    /// The next record without a copy, or `None` at the end of the range. After `timeout` it fails
    /// with [`would_block`](crate::Error::would_block), and also with
    /// [`is_unavailable`](crate::Error::is_unavailable) if the client is cut off.
    pub fn lend(&mut self, timeout: Option<Duration>) -> Result<Option<Record<&[u8]>>> {
        let (client, tail) = (self.client, self.tail);
        self.take_record(timeout, true).map_err(|error| {
            if timeout == Some(Duration::ZERO) {
                client.look_up_aside();
            }
            client.explain_wait(error, timeout.unwrap_or_default(), tail)
        })
    }

    /// Like [`lend`](Self::lend), for an event loop: it only looks at what polls have received.
    pub fn try_lend(&mut self) -> Result<Option<Record<&[u8]>>> {
        self.take_record(None, false)
    }

    pub(crate) fn take_record<'a, Data: From<&'a [u8]>>(
        &'a mut self,
        timeout: Option<Duration>,
        polls: bool,
    ) -> Result<Option<Record<Data>>> {
        let mut item = ptr::null();
        let count = self.client.handle.wait(timeout, |ms| {
            let ms = if polls { ms } else { sys::THOLE_NO_POLL };
            // SAFETY: the reader is open.
            unsafe { sys::thole_reader_next(self.raw, &mut item, ms) }
        })?;
        if count == 0 {
            return Ok(None);
        }
        // SAFETY: both lie in the reader's memory, where only its next call changes them.
        let (item, data) = unsafe {
            (
                *item,
                slice::from_raw_parts((*item).data, (*item).bytes as usize),
            )
        };
        Ok(Some(Record {
            offset: item.offset,
            term: item.term,
            session: item.session,
            sequence: item.sequence,
            time: (item.time_ns != sys::THOLE_NO_TIME)
                .then(|| UNIX_EPOCH + Duration::from_nanos(item.time_ns)),
            continues: item.continues,
            data: data.into(),
        }))
    }
}

impl Iterator for Reader<'_> {
    type Item = Result<Record>;

    fn next(&mut self) -> Option<Self::Item> {
        self.take_record(None, true).transpose()
    }
}

impl Drop for Reader<'_> {
    fn drop(&mut self) {
        // SAFETY: the client is still open.
        unsafe { sys::thole_reader_close(self.raw) }
    }
}
