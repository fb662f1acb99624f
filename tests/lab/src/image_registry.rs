//! A real registry for images: Debian's `docker-registry`, with TLS, on a host of its own.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::builder::each;
use crate::guest::stock;
use crate::lab::Lab;
use crate::program::run;
use crate::{cache, debian, namespaces, registry, switch};

/// The registry, as the name of an image begins.
pub const REGISTRY: &str = "registry.test:5000";
const HOSTNAME: &str = "registry.test";
const HOST_NUMBER: usize = 254;

const CONFIG: &str = "version: 0.1
storage: { filesystem: { rootdirectory: images }, delete: { enabled: true } }
http: { addr: ':5000', tls: { certificate: tls.crt, key: tls.key } }
";

/// The registry, unpacked in the cache.
pub(crate) fn programs() -> Result<PathBuf> {
    cache::item(&debian::name_of("registry", "docker-registry"), |root| {
        debian::unpack("bookworm", "docker-registry", root)
    })
}

impl Lab {
    /// Starts [`REGISTRY`]. Each node resolves its name and trusts its certificate.
    pub fn start_registry(&self) -> Result<()> {
        ensure!(
            self.nodes().len() < HOST_NUMBER,
            "no address is left for a registry"
        );
        let installed = programs()?;
        let dir = self.dir().join("registry");
        fs::create_dir(&dir).context("failed to create the folder of the registry")?;
        fs::write(dir.join("config.yml"), CONFIG)?;
        stock::copy_registry(&dir)?;
        run(Command::new("openssl")
            .args(
                "req -x509 -newkey rsa:2048 -nodes -days 365 -keyout tls.key -out tls.crt"
                    .split(' '),
            )
            .args([
                "-subj",
                &format!("/CN={HOSTNAME}"),
                "-addext",
                &format!("subjectAltName=DNS:{HOSTNAME}"),
            ])
            .current_dir(&dir))?;

        let script = r#"read -r registered || exit 1; cd "$1"; echo ready
            exec "$2/usr/bin/docker-registry" serve config.yml </dev/null >&2"#;
        let arguments = [&*dir.to_string_lossy(), &*installed.to_string_lossy()];
        let process = namespaces::start(
            &["--net"],
            script,
            &arguments,
            &dir.join("log"),
            |process| registry::set_image_registry(self.dir(), process),
        )?;
        let switch = registry::record(self.dir())?
            .switch
            .context("the lab has no switch")?;
        let address = switch::address(HOST_NUMBER);
        switch::plug(switch, "registry", process)?;
        switch::configure(process, &address)?;

        let certificate = fs::read(dir.join("tls.crt"))?;
        let trusted = format!("/etc/docker/certs.d/{REGISTRY}/ca.crt");
        each(self.nodes(), |node| {
            node.write_file(&trusted, certificate.clone())?;
            node.shell(r#"echo "$1 $2" >>/etc/hosts"#, &[&address, HOSTNAME])?;
            let request = [
                "curl",
                "-fsS",
                "--cacert",
                &trusted,
                &format!("https://{REGISTRY}/v2/"),
            ];
            self.wait("registry", Duration::from_secs(20), || {
                node.expect(&request).map(|_| true)
            })
        })
    }
}
