//! Values that were read from a message, and what it takes to put one into a command.
//!
//! Anyone who can send a request to a program can write into its log. A value from there is a [`Claim`], which cannot be
//! formatted or quoted for a shell. Each method that turns it into a [`Logged`] value asks for a fact that confirms it.

use serde::Serialize;
use std::path::Path;
use swarm_facts::service::{Mount, Service};

/// A host, path or name in the output of a program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Claim<'a>(&'a str);

/// A value from a message that is safe to use in a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Logged {
    value: String,
    origin: ValueOrigin,
}

/// Why a value from a message is trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ValueOrigin {
    /// The engine or the host wrote the message.
    EngineMessage,
    /// A program wrote it, and the settings of its service have the same value.
    Settings,
    /// A program wrote it, and the path lies in a folder that its service mounts.
    Mount,
    /// A program wrote it in its last lines, and the engine saw the program exit.
    Exit,
    /// A program wrote it, and a rule of the user puts it into the command.
    OwnRule,
}

/// The state of the program that wrote an error. It comes from the engine, so it can confirm a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Writer {
    /// The program still runs, so a request may have caused the line.
    Running,
    /// The engine saw the program exit.
    Exited,
}

impl Logged {
    /// Returns `None` if a command could take the value for more than a name: an option, another field in one of docker's
    /// comma-separated lists, a template, or a path that leaves its folder. Shell quoting prevents none of these.
    pub fn new(value: &str, origin: ValueOrigin) -> Option<Self> {
        let is_one_name = !value.is_empty()
            && !value.starts_with('-')
            && !value.contains(|char: char| char.is_control() || [',', '=', '"'].contains(&char))
            && !value.contains("{{")
            && value.split('/').all(|part| part != "..");
        is_one_name.then(|| Self {
            value: value.to_owned(),
            origin,
        })
    }

    /// The value. It still needs quotes for the shell.
    pub fn as_str(&self) -> &str {
        &self.value
    }
}

/// A path of a container that lies in one of its mounts.
pub struct Mounted<'s> {
    pub mount: &'s Mount,
    /// The path inside the container.
    pub path: Logged,
}

impl<'s> Mounted<'s> {
    /// Finds the innermost mount that contains the path.
    pub fn find(path: Logged, service: &'s Service) -> Option<Self> {
        let containing = service
            .mounts
            .iter()
            .filter(|mount| Path::new(&path.value).starts_with(&mount.target));
        Some(Self {
            mount: containing.max_by_key(|mount| mount.target.len())?,
            path,
        })
    }

    /// The part of the path below the mount point; empty for the mount point itself.
    pub fn below(&self) -> &Path {
        Path::new(&self.path.value)
            .strip_prefix(&self.mount.target)
            .unwrap_or(Path::new(""))
    }

    /// The path that the file would have if the mount were at `root`.
    pub fn under(&self, root: &str) -> String {
        if self.below().as_os_str().is_empty() {
            root.to_owned()
        } else {
            Path::new(root).join(self.below()).display().to_string()
        }
    }
}

impl<'a> Claim<'a> {
    /// A value that nothing has confirmed yet.
    pub fn new(text: &'a str) -> Self {
        Self(text)
    }

    /// The text, for a sentence or for a comparison with facts. It must not go into a command.
    pub fn unconfirmed(self) -> &'a str {
        self.0
    }

    /// The value, if the service has a variable with this name, or names it in a variable or in its command.
    pub fn in_settings(self, service: &Service) -> Option<Logged> {
        let texts = service
            .env
            .values()
            .chain(&service.command)
            .chain(&service.args);
        let mut words =
            texts.flat_map(|text| text.split([' ', '\n', '=', ',', ';', '@', '"', '\'', '(', ')']));
        let is_named = service.env.contains_key(self.0) || words.any(|word| word == self.0);
        if !is_named {
            return None;
        }
        Logged::new(self.0, ValueOrigin::Settings)
    }

    /// The path, if it lies inside a mount of the service. A relative one is taken from the root of the container.
    pub fn in_mount(self, service: &Service) -> Option<Mounted<'_>> {
        let absolute = format!("/{}", self.0.trim_start_matches('/'));
        Mounted::find(Logged::new(&absolute, ValueOrigin::Mount)?, service)
    }

    /// The path, if it is in the folder of a file that the service mounts.
    pub fn beside(self, mounted_file: &str) -> Option<Logged> {
        let is_beside = Path::new(self.0).parent() == Path::new(mounted_file).parent();
        if !is_beside {
            return None;
        }
        Logged::new(self.0, ValueOrigin::Mount)
    }

    /// The value, if it has the form of a variable's name or of a version, and the program exited after writing it. While the
    /// program runs, anyone may have caused the line with a request.
    pub fn at_exit(self, writer: Writer) -> Option<Logged> {
        let is_word = self
            .0
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || ['_', '.'].contains(&char));
        if !is_word || writer != Writer::Exited {
            return None;
        }
        Logged::new(self.0, ValueOrigin::Exit)
    }
}
