//! Reads a bundle that was unpacked into a folder, by packing it again in memory.

use super::{FOLDER, MANIFEST, MAX_ARTIFACT_BYTES};
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// Packs the bundle at `path`, which is either the folder with the manifest or its parent.
pub(super) fn pack(path: &Path) -> io::Result<Vec<u8>> {
    let inner = path.join(FOLDER);
    let folder = if inner.is_dir() {
        inner.as_path()
    } else {
        path
    };
    if !folder.join(MANIFEST).is_file() {
        return Err(io::Error::new(
            io::ErrorKind::NotFound,
            format!("the folder has no {MANIFEST}"),
        ));
    }

    let fast_level = 1;
    let mut archive = tar::Builder::new(zstd::Encoder::new(Vec::new(), fast_level)?);
    append_folder(&mut archive, folder, FOLDER)?;
    archive.into_inner()?.finish()
}

/// Adds the files of a folder before its subfolders, because the reader expects the files of one machine to be adjacent.
fn append_folder(
    archive: &mut tar::Builder<impl Write>,
    folder: &Path,
    name: &str,
) -> io::Result<()> {
    let mut entries = std::fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_cached_key(|entry| (entry.path().is_dir(), entry.file_name()));

    for entry in entries {
        let path = entry.path();
        let kind = entry.file_type()?;
        let name = format!("{name}/{}", entry.file_name().to_string_lossy());
        if kind.is_dir() {
            append_folder(archive, &path, &name)?;
        } else if kind.is_file() {
            let size = entry.metadata()?.len();
            if size > MAX_ARTIFACT_BYTES {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    format!("{name} is too large"),
                ));
            }

            let mut header = tar::Header::new_ustar();
            header.set_path(&name)?;
            header.set_size(size);
            header.set_cksum();
            archive.append(&header, File::open(path)?)?;
        } else {
            let message = format!("{name} is neither a file nor a folder");
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
    }
    Ok(())
}
