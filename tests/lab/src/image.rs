//! The images of the lab. Nothing can be pulled: each node imports a static busybox, and Debian packages where
//! a fault needs a real server.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::builder::each;
use crate::cache;
use crate::debian;
use crate::lab::Lab;
use crate::node::Node;
use crate::program::run;

/// The image that every node with an engine has.
pub const IMAGE: &str = "lab/busybox:1";

/// The image's root file system as a tar file in the cache, built if it is not there.
pub(crate) fn tar() -> Result<PathBuf> {
    cache::item("busybox-only.tar", |new| {
        build(new).context("failed to build the busybox image")
    })
}

pub(crate) fn import(node: &Node, tar: &Path) -> Result<()> {
    let step = || format!("{}: failed to import {IMAGE}", node.name());
    let bytes = fs::read(tar).with_context(step)?;
    let words = ["docker", "import", "--change", r#"CMD ["sh"]"#, "-", IMAGE];
    let output = node
        .command(&words)?
        .stdin(bytes)
        .run()
        .with_context(step)?;
    ensure!(
        output.success(),
        "{}: {}\n{}",
        step(),
        output.stderr.trim(),
        node.log_tail()
    );
    Ok(())
}

impl Node {
    /// Imports Debian packages, with all that they depend on and a shell, as an image.
    ///
    /// # Errors
    /// If a package cannot be fetched, or the engine does not answer.
    pub fn import_packages(&self, packages: &str, image: &str) -> Result<()> {
        self.import_root(&fetch_packages(packages)?, image)
    }

    /// Imports busybox and only these programs of the packages, with their libraries. That is far faster than whole packages.
    ///
    /// # Errors
    /// If a package cannot be fetched, or the engine does not answer.
    pub fn import_programs(&self, packages: &str, programs: &[&str], image: &str) -> Result<()> {
        self.import_root(&fetch_programs(packages, programs)?, image)
    }

    /// Imports a root file system as an image.
    pub(crate) fn import_root(&self, tar: &Path, image: &str) -> Result<()> {
        let bytes = fs::read(tar)?;
        // With the image store of containerd, the engine compresses the layer.
        let import = self
            .command(&["docker", "import", "-", image])?
            .timeout(Duration::from_secs(600));
        let output = import.stdin(bytes).run()?;
        ensure!(
            output.success(),
            "{}: failed to import {image}: {}",
            self.name(),
            output.stderr.trim()
        );
        Ok(())
    }
}

/// The root file system of an image with these packages, as a tar file in the cache.
pub fn fetch_packages(packages: &str) -> Result<PathBuf> {
    let packages = format!("{packages} dash coreutils procps");
    let tar = cache::item(
        &format!("{}.tar", debian::name_of("image", &packages)),
        |new| {
            let root = new.with_extension("root");
            unpack("bookworm", &packages, &root)?;
            pack(&root, new)
        },
    );
    tar.with_context(|| format!("failed to make an image of {packages}"))
}

/// Copies the programs at these paths, and the libraries that they load, to `/chosen`.
const COPY_PROGRAMS: &str = r#"
for word in "$@" $(for program; do LD_TRACE_LOADED_OBJECTS=1 "$program"; done); do
    case $word in /*) cp --dereference --parents "$word" /chosen ;; esac
done"#;

fn fetch_programs(packages: &str, programs: &[&str]) -> Result<PathBuf> {
    let (whole, busybox) = (fetch_packages(packages)?, tar()?);
    let name = debian::name_of("programs", &format!("{packages} {programs:?}"));
    let tar = cache::item(&format!("{name}.tar"), |new| {
        let root = new.with_extension("root");
        let chosen = root.join("chosen");
        fs::create_dir_all(&chosen)?;
        for (tar, folder) in [(&whole, &root), (&busybox, &chosen)] {
            run(Command::new("tar")
                .arg("-xf")
                .arg(tar)
                .arg("-C")
                .arg(folder))?;
        }
        run(Command::new("chroot")
            .arg(&root)
            .args(["sh", "-euc", COPY_PROGRAMS, "sh"])
            .args(programs))?;
        pack(&chosen, new)
    });
    tar.with_context(|| format!("failed to make an image of {programs:?}"))
}

/// Makes the root file system of an image from Debian packages.
pub(crate) fn unpack(suite: &str, packages: &str, root: &Path) -> Result<()> {
    debian::unpack(suite, packages, root)?;
    for unused in ["usr/share/doc", "usr/share/man", "usr/share/locale"] {
        fs::remove_dir_all(root.join(unused)).or_else(|_| fs::create_dir_all(root.join(unused)))?;
    }
    // PostgreSQL depends on a compiler for queries, which would be half of its image.
    run(Command::new("find").arg(root).args([
        "(", "-name", "libLLVM*", "-o", "-name", "libz3*", "-o", "-name", "*.bc", ")", "-delete",
    ]))?;
    fs::create_dir_all(root.join("tmp"))?;
    Ok(fs::write(
        root.join("etc/passwd"),
        "root:x:0:0:root:/root:/bin/sh\n",
    )?)
}

/// Writes a root file system to a tar file.
pub(crate) fn pack(root: &Path, tar: &Path) -> Result<()> {
    run(Command::new("tar")
        .arg("--directory")
        .arg(root)
        .args(["--create", "--file"])
        .arg(tar)
        .arg("."))
    .map(drop)
}

impl Lab {
    /// Gives every node that is on an image with this program as its entrypoint, together with the libraries that it
    /// needs.
    pub fn import_program(&self, program: &Path, image: &str) -> Result<()> {
        let stage = self.dir().join("program-image");
        let tar = self.dir().join("program-image.tar");
        let name = program
            .file_name()
            .and_then(|name| name.to_str())
            .context("the program has no name")?;
        fs::create_dir_all(stage.join("tmp"))?;
        // Symbols make it several times larger.
        run(Command::new("strip")
            .arg("-o")
            .arg(stage.join(name))
            .arg(program))?;
        let needed = run(Command::new("ldd").arg(program)).unwrap_or_default();
        for library in needed
            .split_whitespace()
            .filter(|word| word.starts_with('/'))
        {
            // The image has no ld.so.conf, so a library in a folder such as /opt would not be found.
            let place = match library.strip_prefix("/lib") {
                Some(_) => stage.join(&library[1..]),
                None => stage.join("lib").join(
                    Path::new(library)
                        .file_name()
                        .context("a library has no name")?,
                ),
            };
            fs::create_dir_all(place.parent().context("a library has no directory")?)?;
            fs::copy(library, place)?;
        }
        pack(&stage, &tar)?;
        let bytes = fs::read(&tar)?;
        let entrypoint = format!("ENTRYPOINT [\"/{name}\"]");
        each(self.nodes(), |node| {
            if node.pid1().is_none() {
                return Ok(());
            }
            let words = ["docker", "import", "--change", &entrypoint, "-", image];
            let output = node.command(&words)?.stdin(bytes.clone()).run()?;
            ensure!(
                output.success(),
                "{}: failed to import {image}: {}",
                node.name(),
                output.stderr.trim()
            );
            Ok(())
        })
    }
}

fn build(tar: &Path) -> Result<()> {
    let stage = tar.with_extension("stage");
    let root = stage.join("root");
    for path in ["bin", "etc", "tmp", "var/www"] {
        fs::create_dir_all(root.join(path))?;
    }
    let busybox = root.join("bin/busybox");
    fs::copy(static_busybox(&stage)?, &busybox)?;
    let programs = run(Command::new(&busybox).arg("--list"))?;
    for program in programs.lines().filter(|&program| program != "busybox") {
        symlink("busybox", root.join("bin").join(program))?;
    }
    fs::write(
        root.join("etc/passwd"),
        "root:x:0:0:root:/:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/sh\n",
    )?;
    fs::write(root.join("etc/group"), "root:x:0:\nnogroup:x:65534:\n")?;
    pack(&root, tar)
}

/// The busybox of the host if it is static, else that of the Debian package.
fn static_busybox(stage: &Path) -> Result<PathBuf> {
    let installed = Path::new("/bin/busybox");
    // `ldd` fails on a program without dynamic libraries.
    if installed.is_file() && run(Command::new("ldd").arg(installed)).is_err() {
        return Ok(installed.to_owned());
    }
    let download = [
        "--quiet=2",
        "--option=APT::Sandbox::User=root",
        "download",
        "busybox-static",
    ];
    run(Command::new("apt-get").current_dir(stage).args(download))?;
    let mut files = fs::read_dir(stage)?.flatten().map(|entry| entry.path());
    let package = files.find(|path| path.extension().is_some_and(|end| end == "deb"));
    let unpacked = stage.join("package");
    run(Command::new("dpkg-deb")
        .arg("--extract")
        .arg(package.context("nothing was downloaded")?)
        .arg(&unpacked))?;
    let mut places = ["usr/bin/busybox", "bin/busybox"]
        .map(|place| unpacked.join(place))
        .into_iter();
    places
        .find(|place| place.is_file())
        .context("the package holds no busybox")
}
