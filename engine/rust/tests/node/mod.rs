//! A node in memory for one test. The variable THOLE names the program.

use std::process::{self, Child, Command, Stdio};
use std::sync::atomic::{AtomicU8, Ordering};
use std::{env, fs, io, path::PathBuf, thread, time::Duration};
use thole::{Client, Settings};

pub struct Node {
    pub address: String,
    pub folder: PathBuf,
    process: Option<Child>,
}

impl Node {
    /// It has a loopback address of its own, and does not run yet.
    pub fn new() -> Self {
        static COUNT: AtomicU8 = AtomicU8::new(2);
        let [low, high, ..] = process::id().to_le_bytes();
        let host = format!("127.{high}.{low}.{}", COUNT.fetch_add(1, Ordering::Relaxed));
        Self::at(format!("{host}:7001"))
    }

    pub fn at(address: String) -> Self {
        let folder = env::temp_dir().join(format!("thole-{address}"));
        let storage = "[storage]\ndurability = memory\nsize = 128MiB\nsegment = 1MiB\n";
        let node = format!("[node 1]\naddress = {address}\ndata = unused\n");
        let config = format!("[cluster]\nid = 1\n{node}{storage}");
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("cluster.ini"), config).unwrap();
        let made = Command::new(env::var("THOLE").expect("THOLE"))
            .args(["key", "new", "nodes", "node", "--output", "cluster.keys"])
            .current_dir(&folder)
            .output();
        assert!(made.unwrap().status.success());
        Self {
            address,
            folder,
            process: None,
        }
    }

    pub fn running() -> Self {
        let mut node = Self::new();
        node.start();
        node
    }

    pub fn start(&mut self) {
        let process = Command::new("setpriv")
            .args(["--pdeathsig", "KILL", &env::var("THOLE").expect("THOLE")])
            .args(["start", "--node", "1", "--idle", "block"])
            .current_dir(&self.folder)
            .stderr(Stdio::null())
            .spawn();
        self.process = Some(process.unwrap());
        self.client().connect().unwrap();
    }

    /// After STOP it waits until all threads have stopped.
    pub fn signal(&self, name: &str) {
        let id = self.process.as_ref().unwrap().id().to_string();
        assert!(Command::new("kill")
            .args(["-s", name, &id])
            .status()
            .unwrap()
            .success());
        let runs = |task: io::Result<fs::DirEntry>| {
            fs::read_to_string(task.unwrap().path().join("stat"))
                .map_or(false, |stat| !stat.contains(") T "))
        };
        while name == "STOP" && fs::read_dir(format!("/proc/{id}/task")).unwrap().any(runs) {
            thread::yield_now();
        }
    }

    pub fn settings(&self) -> Settings {
        Settings::file(self.folder.join("cluster.ini")).timeout(Duration::from_secs(120))
    }

    pub fn client(&self) -> Client {
        Client::open(self.settings()).unwrap()
    }

    /// A client that may also time out at a running node, if the machine is busy.
    pub fn hasty_client(&self) -> Client {
        Client::open(self.settings().timeout(Duration::from_secs(1))).unwrap()
    }

    pub fn records(&self) -> Vec<Vec<u8>> {
        self.client()
            .read(0)
            .unwrap()
            .map(|record| record.unwrap().data)
            .collect()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(process) = &mut self.process {
            let _ = process.kill().and_then(|()| process.wait());
        }
        let _ = fs::remove_dir_all(&self.folder);
    }
}
