//! The client of thole, a durable replicated log. It wraps libthole, whose header `thole.h` has
//! the details of each call.
//!
//! ```no_run
//! use thole::{Client, Settings};
//!
//! let client = Client::open(Settings::file("cluster.ini"))?;
//! let offset = client.append(b"paid")?;
//! for record in client.read(offset)? {
//!     println!("{:?}", record?);
//! }
//!
//! let log = client.share(); // Any thread or task may use it now.
//! log.send(b"shipped").wait()?; // Or `.await`, on any executor.
//! log.close().wait()?;
//! # Ok::<(), thole::Error>(())
//! ```
#![warn(missing_docs)]

mod client;
mod error;
mod handle;
mod health;
mod reader;
mod requests;
mod settings;
mod shared;
mod sys;
mod tenure;

pub use client::{Client, Outcome, Session, NO_OFFSET};
pub use error::{Error, Reason, Result};
pub use health::Health;
pub use reader::{Bounds, Range, Reader, Record};
pub use settings::{Ack, Repeats, Settings};
pub use shared::{Append, Call, Lock, Records, Shared};
pub use tenure::Tenure;
