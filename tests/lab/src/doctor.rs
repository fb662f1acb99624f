//! Installs the program under test in a lab.

use std::path::Path;

use anyhow::Result;
use swarm_package::{Source, debian};

use crate::{Lab, Node};

impl Lab {
    /// Installs the doctor on each node: on servers from its Debian package, elsewhere as a single file.
    ///
    /// # Errors
    /// If the package cannot be built or installed.
    pub fn install_doctor(&self, doctor: &Path) -> Result<()> {
        if !self.nodes().iter().all(Node::is_server) {
            return self
                .nodes()
                .iter()
                .try_for_each(|node| node.install(doctor));
        }
        let source = Source {
            binary: doctor.to_owned(),
            notices: Vec::new(),
            time: 0,
            folder: self.dir().to_owned(),
        };
        let package = debian::package(&source, debian::Compression::None)?;
        self.nodes()
            .iter()
            .try_for_each(|node| node.install_package(&package))
    }
}
