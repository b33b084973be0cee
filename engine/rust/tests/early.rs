//! Early acknowledgements from two real nodes whose disks the test holds.

use std::os::unix::fs::FileExt;
use std::process::{self, Child, Command};
use std::{env, fs, path::PathBuf, time::Duration};
use thole::{Ack, Client, Reason, Settings};

struct Pair {
    folder: PathBuf,
    processes: Vec<Child>,
    generation: u64,
}

impl Pair {
    fn start(number: u8) -> Self {
        let [low, high, ..] = process::id().to_le_bytes();
        let host = format!("127.{high}.{low}.{number}");
        let folder = env::temp_dir().join(format!("thole-{host}"));
        let nodes =
            [1, 2].map(|id| format!("[node {id}]\naddress = {host}:700{id}\ndata = n{id}\n"));
        let rest = "[storage]\nsize = 8MiB\nsegment = 1MiB\n[raft]\nelection = 1s-2s\n";
        fs::create_dir(&folder).unwrap();
        fs::write(
            folder.join("cluster.ini"),
            format!("[cluster]\nid = 1\n{}{rest}", nodes.concat()),
        )
        .unwrap();
        let thole = |words: String| {
            Command::new("setpriv")
                .args(["--pdeathsig", "KILL", &env::var("THOLE").expect("THOLE")])
                .args(words.split(' '))
                .current_dir(&folder)
                .spawn()
                .unwrap()
        };
        let processes = [1, 2].map(|id| {
            assert!(thole(format!("format --node {id}"))
                .wait()
                .unwrap()
                .success());
            thole(format!(
                "start --node {id} --idle block --io posix --slow-disk 0ms,file=slow{id}"
            ))
        });
        assert!(thole("check --wait 120s".into()).wait().unwrap().success());
        Self {
            folder,
            processes: processes.into(),
            generation: 1000,
        }
    }

    /// Each commit needs both disks. storage/disks/disk_slow.h has the layout of the file.
    fn hold(&mut self, is_held: bool) {
        let file = fs::File::options()
            .write(true)
            .open(self.folder.join("slow1"))
            .unwrap();
        self.generation += 1;
        for (at, value) in [
            (8, u64::from(is_held) << 40),
            (16, 1_000_000),
            (32, self.generation),
        ] {
            file.write_all_at(&value.to_le_bytes(), at).unwrap();
        }
    }

    fn client(&self) -> Client {
        let settings = Settings::file(self.folder.join("cluster.ini")).ack(Ack::Early);
        let client = Client::open(settings.timeout(Duration::from_secs(4)).records_max(2)).unwrap();
        assert_eq!(client.append_at(b"first", 0).unwrap(), 0);
        client
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill().and_then(|()| process.wait());
        }
        let _ = fs::remove_dir_all(&self.folder);
    }
}

#[test]
fn an_append_precedes_the_disks_and_a_flush_needs_them() {
    let mut pair = Pair::start(2);
    let log = pair.client();
    pair.hold(true);
    log.submit(b"submitted", 7).unwrap();
    assert_eq!(log.append(b"appended").unwrap(), 2);
    assert!(log.outcomes().next().unwrap().is_early);
    pair.hold(false);
    assert_eq!(log.append(b"waits for room").unwrap(), 3);
    log.flush().unwrap();
    pair.hold(true);
    assert_eq!(log.append(b"never confirmed").unwrap(), 4);
    let error = log.flush().unwrap_err();
    assert_eq!(
        (error.is_unknown(), error.reason(), error.sequence()),
        (true, Some(Reason::Unconfirmed), Some(5))
    );
    let refusal = log.append(b"behind a hole").unwrap_err();
    assert_eq!(refusal.reason(), Some(Reason::Unconfirmed));
    assert_eq!((error.detail(), refusal.detail()), (4, 4));
    for text in [error.to_string(), refusal.to_string()] {
        assert!(text.contains("offset 4"), "{text}");
    }
}

#[test]
fn the_flush_of_one_clone_does_not_hide_the_unconfirmed_record_of_another() {
    let mut pair = Pair::start(3);
    let log = pair.client().share();
    pair.hold(true);
    assert_eq!(log.send(b"kept").wait().unwrap(), 1);
    let flush = log.flush();
    pair.hold(false);
    flush.wait().unwrap();
    pair.hold(true);
    assert_eq!(log.send(b"never confirmed").wait().unwrap(), 2);
    let other = log.clone();
    for _ in 0..2 {
        assert_eq!(other.flush().wait().unwrap_err().sequence(), Some(3));
    }
    other.reopen().unwrap();
    other.flush().wait().unwrap();
    assert_eq!(log.flush().wait().unwrap_err().sequence(), Some(3));
    log.close().wait().unwrap();
}

#[test]
fn close_fails_for_an_unconfirmed_record() {
    let mut pair = Pair::start(4);
    let log = pair.client().share();
    pair.hold(true);
    assert_eq!(log.send(b"never confirmed").wait().unwrap(), 1);
    let error = log.close().wait().unwrap_err();
    assert_eq!((error.sequence(), error.detail()), (Some(2), 1));
}
