//! Requests about positions, sessions and groups.

use crate::handle::c_string;
use crate::{sys, Client, Result, Session};
use std::{mem, ptr};

impl Client {
    /// Opens the session now. With a named one, `next` then says where the program continues.
    pub fn connect(&self) -> Result<Session> {
        self.ask(sys::THOLE_CONNECT, "", 0).map(|_| self.session())
    }

    /// Ends a named session. Returns whether there was one.
    pub fn end_session(&self, name: &str) -> Result<bool> {
        Ok(self.find(sys::THOLE_END_SESSION, name)?.is_some())
    }

    /// The number of groups that the nodes run.
    pub fn group_count(&self) -> Result<u32> {
        Ok(self.ask(sys::THOLE_GET_GROUP_COUNT, "", 0)? as u32)
    }

    /// The stored position of the reader `name`.
    pub fn position(&self, name: &str) -> Result<Option<u64>> {
        self.find(sys::THOLE_GET_POSITION, name)
    }

    /// Stores that the reader `name` needs the records from `offset` on. A higher position stays.
    /// Returns the stored one.
    pub fn set_position(&self, name: &str, offset: u64) -> Result<u64> {
        self.ask(sys::THOLE_SET_POSITION, name, offset)
    }

    /// Like [`set_position`](Self::set_position), but a lower position stays.
    pub fn rewind_position(&self, name: &str, offset: u64) -> Result<u64> {
        self.ask(sys::THOLE_REWIND_POSITION, name, offset)
    }

    /// Removes the position of the reader `name`. Returns whether there was one.
    pub fn forget_position(&self, name: &str) -> Result<bool> {
        Ok(self.find(sys::THOLE_FORGET_POSITION, name)?.is_some())
    }

    fn find(&self, verb: u32, name: &str) -> Result<Option<u64>> {
        match self.ask(verb, name, 0) {
            Err(error) if error.errno() == Some(sys::ENOENT) => Ok(None),
            other => other.map(Some),
        }
    }

    /// With `thole_ask()`, each signal would begin the request and its timeout again.
    fn ask(&self, verb: u32, name: &str, value: u64) -> Result<u64> {
        let name = c_string("name", name.as_bytes())?;
        let query = sys::thole_query {
            size: mem::size_of::<sys::thole_query>(),
            name: name.as_ptr(),
            value,
            verb,
            ..Default::default()
        };
        let mut answer = sys::thole_answer {
            size: mem::size_of::<sys::thole_answer>(),
            ..Default::default()
        };
        let (handle, mut request) = (&self.handle, ptr::null_mut());
        // SAFETY: the request lives only within this block.
        unsafe {
            handle.check(sys::thole_request_begin(handle.raw, &query, &mut request))?;
            let result = handle.wait(None, |ms| sys::thole_request_wait(request, &mut answer, ms));
            sys::thole_request_close(request);
            result.map(|_| answer.value)
        }
    }
}
