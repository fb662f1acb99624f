//! Compresses the files of rows. A run reads few of them, and as text they would add most of a megabyte to the program.

use std::path::PathBuf;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=errors");
    let folder = PathBuf::from(env::var("OUT_DIR").map_err(io::Error::other)?);
    for file in fs::read_dir("errors")? {
        let file = file?;
        let packed = miniz_oxide::deflate::compress_to_vec(&fs::read(file.path())?, 6);
        fs::write(folder.join(file.file_name()).with_extension("deflate"), packed)?;
    }
    Ok(())
}
