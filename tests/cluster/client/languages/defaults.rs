//! The program of test_language_defaults.py for Rust. Its first argument is `client` or `shared`.

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::{Duration, SystemTime};
use thole::{Client, Range, Repeats, Result, Settings};

const PATIENCE: Duration = Duration::from_secs(1);

fn read(mut settings: Settings, words: &[&str]) -> Result<()> {
    let mut range = Range::all().node(words[0].parse().unwrap());
    for word in &words[1..] {
        match *word {
            "stale" => range = range.stale(),
            "accept_trimmed" => range = range.accept_trimmed(),
            "linearizable" => range = range.linearizable(),
            "follow" => range = range.follow(),
            "since" => range = range.since(SystemTime::now() - Duration::from_secs(3600)),
            "hasty" => settings = settings.timeout(PATIENCE),
            _ => {}
        }
    }
    for record in Client::open(settings)?.read(range)? {
        println!("{}", record?.offset);
    }
    Ok(())
}

/// Only this panic counts as an error of the crate.
fn check_drop<T>(client: T) -> Result<()> {
    if catch_unwind(AssertUnwindSafe(|| drop(client))).is_err() {
        std::process::exit(1);
    }
    Ok(())
}

fn write(kind: &str, settings: Settings, words: &[&str]) -> Result<()> {
    let settings = settings.session(words[0]);
    let client = Client::open(match words[2] {
        "check" => settings.repeats(Repeats::Check),
        "check_recovered" => settings.repeats(Repeats::CheckRecovered),
        "accept" => settings.repeats(Repeats::Accept),
        _ => settings,
    })?;
    client.set_first(words[3].parse().unwrap())?;
    let mut records = words[4..].iter().map(|word| word.as_bytes());
    let (is_pipelined, is_dropped) = (words[1] == "pipelined", words[1] == "dropped");
    if kind == "shared" {
        let log = client.share();
        if !is_pipelined {
            records.try_for_each(|data| log.send(data).wait().map(drop))?;
        } else {
            let _futures: Vec<_> = records.map(|data| log.send(data)).collect();
            log.flush().wait()?;
        }
        return if is_dropped {
            check_drop(log)
        } else {
            log.close().wait()
        };
    }
    if !is_pipelined {
        records.try_for_each(|data| client.append(data).map(drop))?;
    } else {
        records.try_for_each(|data| client.submit(data, 0))?;
    }
    if is_dropped {
        return check_drop(client);
    }
    client.flush()?;
    let mut outcomes = client.outcomes();
    outcomes.try_for_each(|outcome| outcome.offset.map(drop))
}

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let settings = Settings::file(words[2]);
    let result = match words[1] {
        "read" => read(settings, &words[3..]),
        _ => write(words[0], settings, &words[3..]),
    };
    if let Err(error) = result {
        eprintln!("{error}");
        std::process::exit(1);
    }
}
