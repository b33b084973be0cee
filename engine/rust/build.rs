//! Finds libthole: beside the file that `THOLE_LIBRARY` names, or else through pkg-config.

use std::env;
use std::path::Path;
use std::process::{self, Command};

/// The first version with `THOLE_TRIM_UP_TO_READERS`.
const NEEDED: &str = "libthole >= 0.7.0";

fn find_folder() -> Result<String, String> {
    if let Some(file) = env::var_os("THOLE_LIBRARY").filter(|file| !file.is_empty()) {
        let file = Path::new(&file);
        return match file.parent() {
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
