//! What a client is opened with.

use crate::handle::{c_string, nanoseconds, Handle};
use crate::{sys, Result};
use std::ffi::CString;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::Duration;
use std::{mem, ptr};

type Text = Option<Result<CString>>;

/// When an append gets its offset.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub enum Ack {
    /// When a majority of the voters have the record on disk.
    #[default]
    Durable,
    /// Also when every voter has it in memory. It is lost only if a majority fail before their
    /// writes end. A [flush](crate::Client::flush) makes it durable.
    Early,
}

/// What happens if a record that [`set_first`](crate::Client::set_first) repeats differs from the
/// stored one.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub enum Repeats {
    /// Another name of `Check`.
    CheckRecovered,
    /// The session stops with [`Reason::Differs`](crate::Reason::Differs) before it appends
    /// anything. It also stops if trimmed repeats have no later match.
    #[default]
    Check,
    /// The record counts as committed, and the log keeps the stored one.
    Accept,
}

/// The cluster and the options for [`Client::open`](crate::Client::open). They may hold a key, so
/// a program cannot print them:
///
/// ```compile_fail,E0277
/// println!("{:?}", thole::Settings::file("cluster.ini"));
/// ```
#[derive(Clone, Default)]
#[must_use]
pub struct Settings {
    path: Text,
    addresses: Text,
    session: Text,
    key: Text,
    net: Text,
    cluster: u64,
    memory_bytes: u64,
    timeout_ns: u64,
    records_max: u32,
    group: u32,
    group_count: u32,
    ack: Ack,
    repeats: Repeats,
    touch_memory: bool,
}

impl Settings {
    /// The cluster of a configuration file.
    pub fn file(path: impl AsRef<Path>) -> Self {
        Self {
            path: Some(c_string("path", path.as_ref().as_os_str().as_bytes())),
            ..Self::default()
        }
    }

    /// The cluster with this id, at addresses such as `"10.0.0.1:7001,db2:7001"`.
    pub fn addresses(cluster: u64, addresses: &str) -> Self {
        Self {
            cluster,
            addresses: Some(c_string("list of addresses", addresses.as_bytes())),
            ..Self::default()
        }
    }

    /// Names the session, so that a later process can continue it.
    pub fn session(mut self, name: &str) -> Self {
        self.session = Some(c_string("name", name.as_bytes()));
        self
    }

    /// A line of `thole key new`, in place of the key file.
    pub fn key(mut self, key: &str) -> Self {
        self.key = Some(c_string("key", key.as_bytes()));
        self
    }

    /// The network port, such as `"memif:/run/thole/link"`.
    pub fn net(mut self, port: &str) -> Self {
        self.net = Some(c_string("port", port.as_bytes()));
        self
    }

    /// The limit for an outcome, and for a read without progress. The default is 30 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout_ns = nanoseconds(timeout);
        self
    }

    /// The limit of the client's memory. The default is 16 MiB.
    pub fn memory_bytes(mut self, bytes: u64) -> Self {
        self.memory_bytes = bytes;
        self
    }

    /// Whether the client takes all of its memory when it opens, which spares the first appends
    /// their page faults. By default only a client on a DPDK port does.
    pub fn touch_memory(mut self, touches: bool) -> Self {
        self.touch_memory = touches;
        self
    }

    /// The limit of records whose outcomes the program has not taken. The default is 16384, or
    /// 8192 with less than 8 MiB of memory.
    pub fn records_max(mut self, count: u32) -> Self {
        self.records_max = count;
        self
    }

    /// Whether an append waits for the disks, which is the default.
    pub fn ack(mut self, ack: Ack) -> Self {
        self.ack = ack;
        self
    }

    /// Whether the client compares repeated records with the log.
    pub fn repeats(mut self, repeats: Repeats) -> Self {
        self.repeats = repeats;
        self
    }

    /// One of several Raft groups.
    pub fn group(mut self, group: u32) -> Self {
        (self.group, self.group_count) = (group, 0);
        self
    }

    /// The group of a key. All calls fail if the cluster has another number of groups.
    pub fn group_of_key(mut self, key: &[u8], group_count: u32) -> Self {
        // SAFETY: the call only reads the slice.
        self.group = unsafe { sys::thole_group_of_key(key.as_ptr(), key.len(), group_count) };
        self.group_count = group_count.max(1);
        self
    }

    pub(crate) fn open(&self) -> Result<Handle> {
        let pointer = |text: &Text| match text {
            None => Ok(ptr::null()),
            Some(Ok(text)) => Ok(text.as_ptr()),
            Some(Err(error)) => Err(error.clone()),
        };
        let settings = sys::thole_settings {
            size: mem::size_of::<sys::thole_settings>(),
            config_path: pointer(&self.path)?,
            addresses: pointer(&self.addresses)?,
            session: pointer(&self.session)?,
            key: pointer(&self.key)?,
            net: pointer(&self.net)?,
            cluster: self.cluster,
            memory_bytes: self.memory_bytes,
            timeout_ns: self.timeout_ns,
            records_max: self.records_max,
            group: self.group,
            group_count: self.group_count.into(),
            ack: match self.ack {
                Ack::Durable => sys::THOLE_ACK_DURABLE,
                Ack::Early => sys::THOLE_ACK_EARLY,
            },
            repeats: match self.repeats {
                Repeats::CheckRecovered => sys::THOLE_REPEATS_CHECK_RECOVERED,
                Repeats::Check => sys::THOLE_REPEATS_CHECK,
                Repeats::Accept => sys::THOLE_REPEATS_ACCEPT,
            },
            touch_memory: self.touch_memory.into(),
            ..Default::default()
        };
        // SAFETY: `self` owns the texts.
        unsafe { Handle::open(&settings) }
    }
}
