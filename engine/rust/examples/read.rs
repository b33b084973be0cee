//! Reads the last records again and again. `bench/figures interface-languages` runs it.

use std::time::{Duration, Instant};
use thole::{Client, Range, Settings};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().collect();
    if arguments.len() != 4 {
        return Err("usage: read CONFIG MILLISECONDS RECORDS".into());
    }
    let length = Duration::from_millis(arguments[2].parse()?);
    let client = Client::open(Settings::file(&arguments[1]))?;
    let (begin, mut bytes) = (Instant::now(), 0);
    while begin.elapsed() < length {
        for record in client.read(Range::last(arguments[3].parse()?))? {
            bytes += record?.data.len();
        }
    }
    let ns = begin.elapsed().as_nanos();
    println!(r#"{{"bytes": {bytes}, "ns": {ns}}}"#);
    Ok(())
}
