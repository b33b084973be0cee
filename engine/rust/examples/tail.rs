//! Appends each record when its tail has the last one. `bench/figures interface-languages` runs it.

use std::time::{Duration, Instant};
use thole::{Client, Range, Settings};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().collect();
    if arguments.len() != 4 {
        return Err("usage: tail CONFIG MILLISECONDS BYTES".into());
    }
    let length = Duration::from_millis(arguments[2].parse()?);
    let record = vec![0; arguments[3].parse()?];
    let client = Client::open(Settings::file(&arguments[1]))?;
    let mut tail = client.read(Range::last(0).follow())?;
    tail.bounds()?;
    let (begin, mut bytes) = (Instant::now(), 0);
    while begin.elapsed() < length {
        client.append(&record)?;
        bytes += tail.next().ok_or("the tail has ended")??.data.len();
    }
    let ns = begin.elapsed().as_nanos();
    println!(r#"{{"bytes": {bytes}, "ns": {ns}}}"#);
    Ok(())
}
