//! The appends of a blocking client that belong to one tenure of its lock.

use crate::{sys, Client, Result};

/// One tenure of a client's lock. Its calls fail with `ENOLCK` once the lock is lost or released,
/// also if the client has acquired it again. Dropping it does not release the lock.
#[derive(Clone, Copy, Debug)]
pub struct Tenure<'client> {
    client: &'client Client,
    number: u64,
}

impl Client {
    /// The current tenure of the [lock](Self::lock). It fails with `ENOLCK` if there is none.
    pub fn tenure(&self) -> Result<Tenure<'_>> {
        self.lease_left().map(|_| Tenure {
            client: self,
            number: self.tenure_number(),
        })
    }

    pub(crate) fn tenure_number(&self) -> u64 {
        // SAFETY: the client is open.
        unsafe { sys::thole_tenure(self.handle.raw) }
    }
}

impl Tenure<'_> {
    /// Like [`Client::append`].
    pub fn append(&self, data: &[u8]) -> Result<u64> {
        self.bind(|client| client.append(data))
    }

    /// Like [`Client::append_at`].
    pub fn append_at(&self, data: &[u8], offset: u64) -> Result<u64> {
        self.bind(|client| client.append_at(data, offset))
    }

    /// Like [`Client::append_batch`].
    pub fn append_batch(&self, records: &[&[u8]], offset: Option<u64>) -> Result<u64> {
        self.bind(|client| client.append_batch(records, offset))
    }

    /// Like [`Client::submit`].
    pub fn submit(&self, data: &[u8], tag: u64) -> Result<()> {
        self.bind(|client| client.submit(data, tag))
    }

    /// Like [`Client::submit_at`].
    pub fn submit_at(&self, data: &[u8], offset: u64, tag: u64) -> Result<()> {
        self.bind(|client| client.submit_at(data, offset, tag))
    }

    /// Like [`Client::submit_batch`].
    pub fn submit_batch(&self, records: &[&[u8]], offset: Option<u64>, tag: u64) -> Result<()> {
        self.bind(|client| client.submit_batch(records, offset, tag))
    }

    fn bind<T>(&self, append: impl FnOnce(&Client) -> T) -> T {
        self.client.set_caller(0, self.number);
        let result = append(self.client);
        self.client.set_caller(0, 0);
        result
    }
}
