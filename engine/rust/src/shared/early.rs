//! The appends that have had an early outcome, until they are durable or have failed.

use super::losses::Losses;
use super::promise::lock;
use crate::{sys, Error};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

pub struct Replicated {
    pub tag: u64,
    /// It has ended when this many early outcomes of the client have.
    pub count: u64,
    pub losses: Arc<Mutex<Losses>>,
}

#[derive(Default)]
pub struct Early {
    pub waiting: VecDeque<Replicated>,
    failed_count: u64,
}

impl Early {
    /// Removes the appends that have ended. Returns a new failure, which their clones get too.
    pub fn advance(&mut self, counts: &sys::thole_early, failed_offset: u64) -> Option<Error> {
        self.remove(counts.confirmed + self.failed_count);
        if counts.failed == self.failed_count {
            return None;
        }
        self.failed_count = counts.failed;
        let error = Error::unconfirmed(counts, failed_offset);
        for append in &self.waiting {
            lock(&append.losses)
                .unconfirmed
                .get_or_insert_with(|| error.clone());
        }
        self.remove(counts.confirmed + counts.failed);
        Some(error)
    }

    fn remove(&mut self, ended_count: u64) {
        let count = self
            .waiting
            .partition_point(|append| append.count <= ended_count);
        self.waiting.drain(..count);
    }
}
