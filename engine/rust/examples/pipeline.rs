//! Keeps a client full of records, and prints what was committed. `bench/figures rust` runs it.

use std::time::{Duration, Instant};
use thole::{Client, Settings};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().collect();
    if arguments.len() != 4 {
        return Err("usage: pipeline CONFIG MILLISECONDS BYTES".into());
    }
    let length = Duration::from_millis(arguments[2].parse()?);
    let record = vec![0; arguments[3].parse()?];
    let client = Client::open(Settings::file(&arguments[1]).touch_memory(true))?;
    client.connect()?;

    let (begin, mut bytes) = (Instant::now(), 0);
    while begin.elapsed() < length {
        loop {
            match client.submit(&record, 0) {
                Err(error) if error.would_block() => break,
                other => other?,
            }
        }
        client.poll(None)?;
        for outcome in client.outcomes() {
            outcome.offset?;
            bytes += record.len();
        }
    }
    println!(
        r#"{{"bytes": {bytes}, "ns": {}}}"#,
        begin.elapsed().as_nanos()
    );
    Ok(())
}
