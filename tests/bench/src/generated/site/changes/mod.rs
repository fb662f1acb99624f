//! What goes wrong with sites. Nothing here knows whether a change breaks anything, or what the doctor can detect.

mod any_value;
mod nodes;
mod routes;
mod services;
mod typos;

pub(super) use nodes::TASK;

use super::super::parts::Random;
use super::setup::Setup;
use serde::Serialize;

/// Where a fault is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A port is closed, blocked or in the wrong place, or no task is behind it.
    Port,
    /// The proxy's route is missing or wrong.
    Route,
    /// One part of the site cannot reach the next.
    Connection,
    /// Every connection works, and a program fails the request.
    Application,
    /// The DNS record or the certificate of the site's name.
    Name,
}

/// A change, and what a right answer says about it.
#[derive(Debug, Serialize)]
pub struct Change {
    /// Where the fault is.
    pub kind: Kind,
    /// The part of the site that is changed.
    pub part: &'static str,
    /// What is changed.
    pub said: String,
    /// An answer names the setting if it has one of these.
    pub(super) words: Vec<String>,
    /// Commands that make and undo it on a node of the part. Without them it is a change of the setup.
    pub(super) commands: Option<(String, String)>,
}

impl Change {
    /// Whether it is made on a node, and not by a deployment.
    #[must_use]
    pub fn is_on_node(&self) -> bool {
        self.commands.is_some()
    }

    fn new(kind: Kind, part: &'static str, said: impl Into<String>, words: &[&str]) -> Self {
        let words = words.iter().map(|word| (*word).to_owned()).collect();
        Self {
            kind,
            part,
            said: said.into(),
            words,
            commands: None,
        }
    }
}

/// Makes a fault in the setup. `None` if this site cannot have it.
type Make = fn(&mut Setup, &mut Random) -> Option<Change>;

/// The name of each fault, and how often it is drawn compared with the others. One with 0 has to be asked for.
pub(super) const FAULTS: &[(&str, usize, Make)] = &[
    ("any-value", 0, any_value::change),
    ("route-port", 3, routes::wrong_port),
    ("route-backend", 2, routes::wrong_backend),
    ("route-host", 1, routes::wrong_host),
    ("route-path", 1, routes::wrong_path),
    ("route-scheme", 1, routes::wrong_scheme),
    ("route-syntax", 2, routes::syntax_error),
    ("route-middleware", 2, routes::unknown_middleware),
    ("route-entry-point", 2, routes::unknown_entry_point),
    ("route-without-tls", 3, routes::without_tls),
    ("redirect-loop", 3, routes::redirect_loop),
    ("container-labels", 2, routes::container_labels),
    ("certificate", 3, routes::certificate),
    ("dns-record", 1, routes::dns_record),
    ("label-typo", 2, typos::label),
    ("variable-typo", 3, typos::variable),
    ("config-typo", 1, typos::config_line),
    ("published-port", 2, services::published_port),
    ("listener", 3, services::listener),
    ("network", 3, services::network),
    ("network-not-external", 2, services::network_not_external),
    ("database-address", 2, services::database_address),
    ("no-task", 3, services::no_task),
    ("large-header", 1, services::large_header),
    ("limit", 1, services::limit),
    ("mount", 1, services::mount),
    ("proxy-container", 4, nodes::proxy_container),
    ("port-taken", 1, nodes::port_taken),
    ("firewall", 2, nodes::firewall),
    ("packet-path", 2, nodes::packet_path),
    ("process", 1, nodes::process),
    ("database-rights", 1, nodes::database_rights),
];
