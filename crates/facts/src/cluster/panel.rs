//! The web interfaces with which people run a swarm.

use crate::cluster::service::name_and_tag;

/// What a panel needs.
#[derive(Debug)]
pub struct Panel {
    /// The end of the name of its image.
    image: &'static str,
    /// The services that the panel connects to by default. Their names are built into the image, so no variable shows them.
    pub servers: &'static [(&'static str, u16)],
    /// The folder in which it keeps its database, if that is a file.
    pub data_folder: Option<&'static str>,
    /// Whether it can only manage the engine of its own node.
    pub needs_socket: bool,
}

/// Source: the installation script or stack file of each.
const PANELS: [Panel; 4] = [
    Panel {
        image: "dokploy/dokploy",
        servers: &[("dokploy-postgres", 5432), ("dokploy-redis", 6379)],
        data_folder: None,
        needs_socket: true,
    },
    Panel {
        image: "caprover/caprover",
        servers: &[],
        data_folder: Some("/captain"),
        needs_socket: true,
    },
    Panel {
        image: "portainer/portainer-ce",
        servers: &[],
        data_folder: Some("/data"),
        needs_socket: false,
    },
    Panel {
        image: "portainer/portainer-ee",
        servers: &[],
        data_folder: Some("/data"),
        needs_socket: false,
    },
];

impl Panel {
    /// The panel that an image runs.
    pub fn in_image(image: &str) -> Option<&'static Self> {
        PANELS
            .iter()
            .find(|panel| name_and_tag(image).0.ends_with(panel.image))
    }
}
