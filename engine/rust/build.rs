//! Finds libthole: beside the file that `THOLE_LIBRARY` names, or else through pkg-config.

use std::env;
use std::path::Path;
use std::process::{self, Command};

/// The crate may call every function of the library that is released with it.
const NEEDED: &str = concat!("libthole >= ", env!("CARGO_PKG_VERSION"));

/// Whether the file's name shows an earlier version, as in `libthole.so.0.7.0`.
fn is_older(file: &Path) -> bool {
    let numbers = |version: &str| -> Option<Vec<u32>> {
        version.split('.').take(2).map(|n| n.parse().ok()).collect()
    };
    let found = file.canonicalize().ok().and_then(|target| {
        let name = target.file_name()?.to_str()?;
        numbers(name.strip_prefix("libthole.so.")?)
    });
    matches!(&found, Some(parts) if parts.len() == 2) && found < numbers(env!("CARGO_PKG_VERSION"))
}

fn find_folder() -> Result<String, String> {
    if let Some(file) = env::var_os("THOLE_LIBRARY").filter(|file| !file.is_empty()) {
        let file = Path::new(&file);
        return match file.parent() {
            _ if is_older(file) => Err(format!("THOLE_LIBRARY is {file:?}, which is too old")),
            Some(folder) if file.is_absolute() && file.is_file() => {
                Ok(folder.display().to_string())
            }
            _ => Err(format!(
                "THOLE_LIBRARY is {file:?}, which is not the absolute path of a file"
            )),
        };
    }
    let output = Command::new(env::var_os("PKG_CONFIG").unwrap_or_else(|| "pkg-config".into()))
        .args(["--print-errors", "--variable=libdir", NEEDED])
        .output()
        .map_err(|error| format!("cannot run pkg-config: {error}"))?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).trim().into());
    }
    Ok(String::from_utf8_lossy(&output.stdout)
        .trim()
        .replace("\\ ", " "))
}

fn main() {
    for name in ["THOLE_LIBRARY", "PKG_CONFIG", "PKG_CONFIG_PATH"] {
        println!("cargo:rerun-if-env-changed={name}");
    }
    let folder = find_folder().unwrap_or_else(|cause| {
        eprintln!("{cause}\nInstall {NEEDED} (libthole-dev), or set THOLE_LIBRARY to its path.");
        process::exit(1)
    });
    println!("cargo:rustc-link-search=native={folder}");
    println!("cargo:rustc-link-lib=dylib=thole");
}
