//! A user without root and sudo, for the tests that want them.

use std::process::Command;

use anyhow::{Context, Result};

use crate::node::Node;
use crate::program::run;
use crate::{cache, debian};

impl Node {
    /// Installs sudo without rules, and adds the user `admin` with root's authorised ssh keys. ssh has to be started first.
    pub fn add_admin(&self) -> Result<()> {
        let suite = self.engine().suite()?;
        let packages = cache::item(&debian::name_of(&suite, "sudo"), |root| {
            debian::unpack(&suite, "sudo", root)
        })?;
        let pid1 = self.pid1().context("it is switched off")?;
        run(Command::new("cp")
            .args([
                "--archive",
                "--no-clobber",
                "--parents",
                "usr/bin/sudo",
                "usr/libexec/sudo",
                "usr/lib",
                "etc/pam.d/sudo",
            ])
            .arg(format!("/proc/{pid1}/root/"))
            .current_dir(packages))?;
        let script = "
            : > /etc/sudoers; chmod 440 /etc/sudoers
            echo 'admin:*:4000:4000::/home/admin:/bin/sh' >> /etc/passwd
            mkdir -p /home/admin/.ssh; cp /root/.ssh/authorized_keys /home/admin/.ssh; chown -R 4000:4000 /home/admin
        ";
        self.shell(script, &[]).map(drop)
    }
}
