//! A lab of a manager, a worker and a host outside the swarm, in which one site after another is deployed.

use super::application::Application;
use super::changes::{Change, TASK};
use super::circumstances::{MANAGER, MEMBERS, OUTSIDE};
use super::deploy::{deploy, items};
use super::layout::Layout;
use super::outside::{Outside, PAGES};
use super::setup::Setup;
use super::supplies;
use crate::report::KERNEL;
use crate::run::Bench;
use anyhow::{Context, Result, bail};
use serde_json::{Value, json};
use std::thread::sleep;
use std::time::Duration;
use swarm_lab::{Lab, Node};

const START_TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A printed remedy may have undone the fault already.
const UNDO: &str = "[ ! -e /srv/site/undo ] || sh /srv/site/undo || true; rm -f /srv/site/undo";

const REMOVE_WORKLOADS: &str = "docker service ls -q | xargs -r docker service rm
docker ps -aq -f name=dokploy-traefik | xargs -r docker rm -f
docker config ls -q | xargs -r docker config rm";

const OVERLAYS: &str =
    "docker network ls -f driver=overlay --format '{{.Name}}' | sed /^ingress$/d";

pub(super) struct Site {
    lab: Lab,
}

impl Site {
    /// Starts a lab for these layouts. One with a name is fit for all layouts, stays up, and is used again.
    pub(super) fn up(
        layouts: &[Layout],
        application: Application,
        name: Option<&str>,
        bench: &Bench,
    ) -> Result<Self> {
        let lab = match name.map(Lab::open) {
            Some(Ok(lab)) => {
                lab.node(MANAGER)
                    .read_file(supplies::AUTHORITY)
                    .context("that lab was not made for a site")?;
                lab
            }
            _ => new_lab(
                if name.is_some() {
                    &Layout::ALL
                } else {
                    layouts
                },
                application,
                name,
                bench,
            )?,
        };
        for node in lab.nodes() {
            node.install(&bench.doctor)?;
            if !swarm_lab::balances() {
                node.write_file(
                    "/etc/swarm-doctor.toml",
                    format!("checks = [\"!{KERNEL}\"]\n"),
                )?;
            }
        }
        Ok(Self { lab })
    }

    pub(super) fn lab(&self) -> &Lab {
        &self.lab
    }

    pub(super) fn manager(&self) -> &Node {
        self.lab.node(MANAGER)
    }

    /// The host that has only deploy credentials.
    pub(super) fn runner(&self) -> &Node {
        self.lab.node(OUTSIDE)
    }

    /// The hosts on which a doctor is asked.
    pub(super) fn doctor_hosts(&self) -> [&Node; 2] {
        [self.manager(), self.runner()]
    }

    pub(super) fn outside(&self) -> Outside<'_> {
        Outside(&self.lab)
    }

    /// Replaces the last site with a new one that works. No container, and so no log, is carried over.
    pub(super) fn start(&self, setup: &Setup) -> Result<()> {
        self.clear()?;
        let drawn = &setup.circumstances;
        let ssh_config = if drawn.has_ssh {
            ""
        } else {
            "PubkeyAuthentication no\n"
        };
        self.manager().write_file("/root/.ssh/config", ssh_config)?;
        if drawn.layout != Layout::Nginx {
            self.manager().docker(&[
                "network",
                "create",
                "-d",
                "overlay",
                "--attachable",
                drawn.layout.proxy_network(),
            ])?;
        }
        // An application runs before its owner stops it.
        let mut first = setup.clone();
        if let Some(blog) = first.services.get_mut("blog") {
            blog["deploy"]["replicas"] = json!(1);
        }
        self.outside().set_records(setup)?;
        deploy(&self.lab, &first, None)?;
        self.wait_for_swarm()?;
        deploy(&self.lab, setup, Some(&first))?;
        self.wait_until_working(setup)?;
        if drawn.has_traffic {
            self.outside()
                .set_traffic(&PAGES.map(|page| drawn.url(page)))?;
        }
        Ok(())
    }

    fn clear(&self) -> Result<()> {
        self.outside().set_traffic(&[])?;
        for node in MEMBERS {
            self.lab.node(node).shell(UNDO, &[])?;
        }
        self.manager().shell(REMOVE_WORKLOADS, &[])?;
        self.wait_for_no_output("docker ps -aq")?;
        self.lab
            .wait("removal of the networks", START_TIMEOUT, || {
                self.manager()
                    .shell(&format!("{OVERLAYS} | xargs -r docker network rm"), &[])
                    .map(|_| true)
            })?;
        self.wait_for_no_output(OVERLAYS)?;
        self.manager()
            .shell("rm -rf /etc/dokploy /captain /srv/site/*.yml", &[])
            .map(drop)
    }

    fn wait_for_no_output(&self, command: &str) -> Result<()> {
        for node in MEMBERS {
            self.lab.wait(
                &format!("empty `{command}` on {node}"),
                START_TIMEOUT,
                || {
                    let is_empty = self.lab.node(node).shell(command, &[])?.is_empty();
                    if !is_empty {
                        sleep(POLL_INTERVAL);
                    }
                    Ok(is_empty)
                },
            )?;
        }
        Ok(())
    }

    /// Deploys a changed setup. Unless it is an update, the changed services are removed first, and have no earlier specification.
    pub(super) fn change(&self, from: &Setup, to: &Setup, is_update: bool) -> Result<()> {
        for part in to
            .parts()
            .iter()
            .filter(|part| !is_update && to.differs(from, part))
        {
            let name = to.layout().workload(part);
            self.manager()
                .shell("docker service rm $1 || docker rm -f $1", &[&name])?;
            self.wait_for_no_output(&format!("docker ps -q -f name={name}"))?;
        }
        if to.wrong_address != from.wrong_address {
            self.outside().set_records(to)?;
        }
        deploy(&self.lab, to, Some(from))
    }

    /// Runs the commands of a change, if it has any, at one container of its part. Returns the node, which keeps the undo in a file.
    pub(super) fn run_commands(
        &self,
        setup: &Setup,
        change: &Change,
    ) -> Result<Option<&'static str>> {
        let Some((make, undo)) = &change.commands else {
            return Ok(None);
        };
        let name = setup.layout().workload(change.part);
        for node in MEMBERS {
            if self
                .lab
                .node(node)
                .shell("docker ps -q -f name=$1", &[&name])?
                .is_empty()
            {
                continue;
            }
            let script = format!("{TASK}(set; echo \"$4\") > /srv/site/undo\n{make}");
            let port = setup.circumstances.port().to_string();
            self.lab.node(node).shell(
                &script,
                &[&name, setup.layout().network_of(change.part), &port, undo],
            )?;
            return Ok(Some(node));
        }
        bail!("{name} has no container")
    }

    /// Waits until swarm has done what it can about a deployment. It sends no request to the site.
    pub(super) fn wait_for_swarm(&self) -> Result<()> {
        self.wait_for_swarm_within(START_TIMEOUT)
    }

    pub(super) fn wait_for_swarm_within(&self, limit: Duration) -> Result<()> {
        self.lab.wait("end of the deployment", limit, || {
            sleep(POLL_INTERVAL);
            let services = self.manager().engine_api("/services", None)?;
            let tasks = self.manager().engine_api("/tasks", None)?;
            Ok(items(&services).all(|service| has_settled(service, &tasks)))
        })
    }

    pub(super) fn wait_until_working(&self, setup: &Setup) -> Result<()> {
        self.lab.wait("working site", START_TIMEOUT, || {
            sleep(POLL_INTERVAL);
            match self.outside().first_failure(&setup.circumstances)? {
                Some((page, failure)) => bail!("{page}: {failure}"),
                None => Ok(true),
            }
        })
    }
}

fn new_lab(
    layouts: &[Layout],
    application: Application,
    name: Option<&str>,
    bench: &Bench,
) -> Result<Lab> {
    let engines: Vec<&str> = bench.engines.iter().map(String::as_str).collect();
    let mut builder = Lab::builder()
        .managers(1)
        .workers(1)
        .nodes(1)
        .engines(&engines);
    if let Some(name) = name {
        builder = builder.name(name);
    }
    let mut lab = builder.up()?;
    lab.start_ssh()?;
    supplies::provide(&lab, layouts, application)?;
    Outside(&lab).start()?;
    if name.is_some() {
        lab.keep()?;
    }
    Ok(lab)
}

fn has_settled(service: &Value, tasks: &Value) -> bool {
    let own: Vec<&Value> = items(tasks)
        .filter(|task| task["ServiceID"] == service["ID"])
        .collect();
    let count = |states: &[&str]| {
        own.iter()
            .filter(|task| states.iter().any(|state| task["Status"]["State"] == *state))
            .count() as u64
    };
    if own
        .iter()
        .any(|task| task["Status"]["State"] == "running" && task["DesiredState"] != "running")
    {
        return false;
    }
    // Its update would never end.
    if own.iter().any(|task| {
        task["Status"]["Err"]
            .as_str()
            .is_some_and(|error| error.contains("constraints not satisfied on 2 nodes"))
    }) {
        return true;
    }
    let is_updating = matches!(
        service["UpdateStatus"]["State"].as_str(),
        Some("updating" | "rollback_started")
    );
    let replicas = service["Spec"]["Mode"]["Replicated"]["Replicas"]
        .as_u64()
        .unwrap_or(1);
    !is_updating && count(&["running", "complete", "failed", "rejected"]) >= replicas
}
