//! The memory of a client. This file has one test, because it counts the pages of its process.

use thole::{Client, Settings};

fn resident_kib() -> u64 {
    let summary = std::fs::read_to_string("/proc/self/smaps_rollup").unwrap();
    let (_, rest) = summary.split_once("Anonymous:").unwrap();
    rest.split_whitespace().next().unwrap().parse().unwrap()
}

#[test]
fn only_a_setting_touches_all_memory_at_the_open() -> thole::Result<()> {
    let settings = Settings::addresses(1, "127.0.0.1:9");
    let before = resident_kib();
    let _usual = Client::open(settings.clone())?;
    assert!(resident_kib() - before < 2 * 1024);
    let _touched = Client::open(settings.touch_memory(true))?;
    assert!(resident_kib() - before > 15 * 1024);
    Ok(())
}
