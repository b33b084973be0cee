//! The records that have failed or were withdrawn without the program's knowledge.

use super::promise::{lock, Notice, Promise, Receipt};
use crate::{sys, Error, Result};
use std::sync::{Arc, Mutex};

/// Those since the last flush. The client has one list, and each clone has another for its own
/// records. Otherwise the flush of one task could hide the loss of another.
#[derive(Default)]
pub struct Losses {
    failures: Vec<(Receipt<u64>, Error)>,
    withdrawn_count: u64,
    /// The failure of early records, whose futures have returned an offset.
    pub unconfirmed: Option<Error>,
}

impl Losses {
    /// The list keeps only what can still be its first unseen failure. So it grows only with the
    /// futures that the program holds.
    fn add(&mut self, receipt: Receipt<u64>, error: Error) {
        if self.failures.len() == self.failures.capacity() {
            let mut is_decided = false;
            self.failures.retain(|(receipt, _)| {
                let notice = receipt.notice();
                let is_kept = !is_decided && notice != Notice::Seen;
                is_decided |= notice == Notice::Missed;
                is_kept
            });
            self.failures.reserve(self.failures.len());
        }
        self.failures.push((receipt, error));
    }

    pub fn check_failures(&self) -> Result<()> {
        if let Some(error) = &self.unconfirmed {
            return Err(error.clone());
        }
        let mut failures = self.failures.iter();
        match failures.find(|(receipt, _)| receipt.notice() != Notice::Seen) {
            Some((_, error)) => Err(error.clone()),
            None => Ok(()),
        }
    }

    pub fn check_withdrawals(&self) -> Result<()> {
        match self.withdrawn_count {
            0 => Ok(()),
            count => Err(Error::of_call(
                sys::ECANCELED,
                format!(
                    "the program has withdrawn {count} of its appends by dropping futures that \
                     waited for room: keep the future of each send()"
                ),
            )),
        }
    }
}

/// Where the outcome of an append goes.
pub struct Caller {
    pub promise: Promise<u64>,
    /// Of the clone that has appended.
    pub losses: Arc<Mutex<Losses>>,
}

impl Caller {
    /// Call it before the promise is settled.
    pub fn note_failure(&self, all: &mut Losses, error: &Error) {
        all.add(self.promise.receipt(), error.clone());
        lock(&self.losses).add(self.promise.receipt(), error.clone());
    }

    pub fn note_withdrawal(&self, all: &mut Losses) {
        all.withdrawn_count += 1;
        lock(&self.losses).withdrawn_count += 1;
    }
}
