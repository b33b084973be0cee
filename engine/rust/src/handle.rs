//! An open client of libthole, and the conventions of its calls.

use crate::{sys, Error, Result};
use std::ffi::{CStr, CString};
use std::os::raw::c_int;
use std::ptr::NonNull;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The remedies in the messages of libthole, and their names in this crate.
const NAMES: [(&str, &str); 10] = [
    ("thole_reopen()", "reopen()"),
    ("thole_lock()", "lock()"),
    ("thole_unlock()", "unlock()"),
    ("thole_flush()", "flush()"),
    ("thole_set_first()", "set_first()"),
    ("range.stale", "Range::stale()"),
    ("range.accept_trimmed", "Range::accept_trimmed()"),
    ("range.linearizable", "Range::linearizable()"),
    ("range.node", "Range::node()"),
    ("THOLE_REPEATS_ACCEPT", "Repeats::Accept"),
];

/// Closes the client when its handle is gone and no wake is in progress.
struct Open(NonNull<sys::thole>);

// SAFETY: a client is bound to no thread. Only the one `Handle` makes calls besides thole_wake().
unsafe impl Send for Open {}
unsafe impl Sync for Open {}

impl Drop for Open {
    fn drop(&mut self) {
        // SAFETY: nothing refers to the client any more.
        unsafe { sys::thole_close(self.0.as_ptr()) }
    }
}

pub struct Waker(Weak<Open>);

impl Waker {
    pub fn wake(&self) {
        if let Some(open) = self.0.upgrade() {
            // SAFETY: any thread may wake an open client.
            unsafe { sys::thole_wake(open.0.as_ptr()) }
        }
    }
}

/// It is not `Sync`, and the client has no callbacks. So no two calls with `raw` overlap.
pub struct Handle {
    pub raw: *mut sys::thole,
    open: Arc<Open>,
}

// SAFETY: see `Open`.
unsafe impl Send for Handle {}

impl Handle {
    /// # Safety
    /// Each text of the settings must be null or a valid C string.
    pub unsafe fn open(settings: &sys::thole_settings) -> Result<Self> {
        let mut error = sys::thole_error::default();
        let raw = sys::thole_client_open(settings, &mut error);
        match NonNull::new(raw) {
            Some(client) => Ok(Self {
                raw,
                open: Arc::new(Open(client)),
            }),
            None => {
                let text = CStr::from_ptr(error.text.as_ptr()).to_string_lossy();
                Err(Error::of_call(error.code, text.into_owned()))
            }
        }
    }

    pub fn waker(&self) -> Waker {
        Waker(Arc::downgrade(&self.open))
    }

    pub fn error_text(&self) -> String {
        // SAFETY: the text stays valid until the next call.
        let text = unsafe { CStr::from_ptr(sys::thole_error_text(self.raw)) };
        let rename = |text: String, (in_c, in_rust)| text.replace(in_c, in_rust);
        NAMES
            .into_iter()
            .fold(text.to_string_lossy().into(), rename)
    }

    #[inline]
    pub fn check(&self, result: c_int) -> Result<u32> {
        u32::try_from(result).map_err(|_| self.error(-result))
    }

    /// The errors of a busy loop allocate nothing.
    #[cold]
    fn error(&self, errno: c_int) -> Error {
        match errno {
            sys::EAGAIN => Error::of_call(errno, "the client is full: poll it, and take outcomes"),
            sys::EINPROGRESS => Error::of_call(errno, "there is no result yet"),
            _ => Error::of_call(errno, self.error_text()),
        }
    }

    /// Makes a call with a timeout in milliseconds, and repeats it after a signal.
    pub fn wait(
        &self,
        timeout: Option<Duration>,
        mut call: impl FnMut(c_int) -> c_int,
    ) -> Result<u32> {
        let end = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        loop {
            let result = call(milliseconds(
                end.map(|end| end.saturating_duration_since(Instant::now())),
            ));
            if result != -sys::EINTR {
                return self.check(result);
            }
        }
    }
}

/// The message leaves the text out, because it may be a key.
pub fn c_string(what: &str, text: &[u8]) -> Result<CString> {
    CString::new(text)
        .map_err(|_| Error::of_call(sys::EINVAL, format!("the {what} has a NUL byte")))
}

/// A timeout of libthole, rounded up.
pub fn milliseconds(timeout: Option<Duration>) -> c_int {
    timeout.map_or(-1, |left| {
        c_int::try_from((left.as_nanos() + 999_999) / 1_000_000).unwrap_or(c_int::MAX)
    })
}

/// Never 0, which means a default or no limit for libthole.
pub fn nanoseconds(duration: Duration) -> u64 {
    duration.as_nanos().clamp(1, i64::MAX as u128) as u64
}
