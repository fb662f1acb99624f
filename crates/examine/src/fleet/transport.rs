//! Chooses how the other nodes are reached: over ssh, or through a temporary service.

use super::arguments::collect_command;
use super::first::FirstHost;
use super::plan::Target;
use super::progress::Stage;
use super::ssh::Ssh;
use super::swarm::{Job, Service};
use std::time::Duration;
use swarm_collect::Session;
use swarm_facts::bundle::Bundle;
use swarm_facts::swarm::Node;
use swarm_facts::{GapReason, Snapshot};
use swarm_options::{Fleet, SshArguments, Via};
use swarm_terminal::error::{ExpectedError, notice};

pub(super) enum Transport {
    Ssh(Ssh),
    Swarm(Box<Service>),
}

impl Transport {
    /// Takes the transport that `--via` names. By default that is a service if `--image` is given, and ssh if not.
    pub(super) async fn choose(
        fleet: &Fleet,
        template: &SshArguments,
        first: &FirstHost,
        membership: &Snapshot,
        targets: &[Target],
        timeout: Duration,
        arguments: Vec<String>,
    ) -> Result<Self, ExpectedError> {
        if fleet.via == Via::Swarm && fleet.image.is_none() {
            return Err(ExpectedError::usage(
                "--via swarm needs --image, with an image of swarm-doctor that all nodes can pull",
            ));
        }

        if fleet.via != Via::Ssh
            && let Some(image) = &fleet.image
        {
            match find_manager_for_service(fleet, first, membership) {
                Ok((session, nodes)) => {
                    let job = Job {
                        image,
                        registry_auth: fleet.with_registry_auth,
                        timeout,
                        arguments: &arguments,
                        nodes,
                        targets,
                    };
                    let service = Service::create(&session.options, &job).await?;
                    return Ok(Self::Swarm(Box::new(service)));
                }
                Err(obstacle) if fleet.via == Via::Swarm => {
                    return Err(ExpectedError::usage(format!(
                        "--via swarm is not possible: {obstacle}; use --via ssh"
                    )));
                }
                Err(obstacle) => notice(&format!("using ssh: {obstacle}")),
            }
        }

        let command = collect_command(arguments);
        let mut ssh = Ssh::new(template.clone(), timeout, fleet.keep, command)?;
        ssh.is_unasked = !fleet.all_nodes;
        Ok(Self::Ssh(ssh))
    }

    /// Says how a node is asked, for the message about a node that does not answer.
    pub(super) fn describe(&self, target: &Target) -> String {
        match self {
            Self::Ssh(ssh) => ssh.command_line(target),
            Self::Swarm(_) => "its task".to_owned(),
        }
    }

    pub(super) async fn fetch_bundle(
        &self,
        target: &Target,
        stage: &Stage,
    ) -> Result<Bundle, GapReason> {
        match self {
            Self::Ssh(ssh) => ssh.bundle(target, stage).await,
            Self::Swarm(service) => service.bundle(target, stage).await,
        }
    }
}

/// Returns the session with a manager and its node list, or the reason why no service can be used.
fn find_manager_for_service<'a>(
    fleet: &Fleet,
    first: &'a FirstHost,
    membership: &'a Snapshot,
) -> Result<(&'a Session, &'a [Node]), &'static str> {
    let FirstHost::Direct(session) = first else {
        return Err("the engine is reached over ssh");
    };
    let Ok(nodes) = membership.nodes.get() else {
        return Err("no manager with a leader answers here");
    };
    if fleet.hosts.is_some() {
        return Err("--hosts names hosts and not nodes");
    }
    Ok((session, &nodes.value))
}
