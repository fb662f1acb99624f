//! A bundle that was unpacked into a folder. It is packed again in memory, and read as any other.

use super::{FOLDER, MANIFEST, MAX_ARTIFACT_BYTES};
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// The bytes of the bundle: of the folder that has its manifest, or of the one around it.
pub(super) fn packed(path: &Path) -> io::Result<Vec<u8>> {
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
    let mut archive = tar::Builder::new(zstd::Encoder::new(Vec::new(), 1)?);
    add(&mut archive, folder, FOLDER)?;
    archive.into_inner()?.finish()
}

/// Adds the files of a folder, then those of the folders in it: the files of one machine have to stand together.
fn add(archive: &mut tar::Builder<impl Write>, folder: &Path, name: &str) -> io::Result<()> {
    let mut entries = std::fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_cached_key(|entry| (entry.path().is_dir(), entry.file_name()));
    for entry in entries {
        let (path, kind) = (entry.path(), entry.file_type()?);
        let name = format!("{name}/{}", entry.file_name().to_string_lossy());
        if kind.is_dir() {
            add(archive, &path, &name)?;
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
            let what = format!("{name} is neither a file nor a folder");
            return Err(io::Error::new(io::ErrorKind::InvalidData, what));
        }
    }
    Ok(())
}
