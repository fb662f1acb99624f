use swarm_facts::Host;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// A task still has an image or a mounted file that was replaced on its node.
    ///
    /// ## Why it matters
    /// Swarm replaces tasks only when the specification changes. Rebuilding an image under the same tag without a registry
    /// does not change the specification, so `docker stack deploy` leaves the old code running. A mount stays bound to the
    /// file or folder that existed when the task started, even after an editor, `sed -i` or a new checkout has replaced it.
    ///
    /// ## How to fix it
    /// Run `docker service update --force`. Give each build a unique tag, and mount the folder instead of the file.
    ///
    /// ## When it is wrong
    /// The new image or file is meant for a later update.
    ///
    /// Source: moby `daemon/list.go`, `refreshImage`; proc_pid_mountinfo(5).
    "service/task-outdated": Warning, "a task still has an image or a file that was replaced";
    healthy "the examined tasks have the present images and files of their node";
    needs Connections;
    shows Progress;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let clients = host.clients.get()?;
    super::gaps::record_unread_files_on_node(clients, out);

    // A plain container has no service name, and is no task.
    for client in clients.iter().filter(|client| !client.service.is_empty()) {
        let name = &client.service;
        let node = &host.name;
        let (summary, shown, advice) = match (
            &client.replaced_image,
            client.replaced_mounts.first(),
        ) {
            (Some(image), _) => (
                format!(
                    "{name} still runs an earlier build of {image}: a deployment with the same tag replaces no task"
                ),
                format!("{image} is another image on {node} now"),
                "give each build a unique tag",
            ),
            (None, Some(path)) => (
                format!(
                    "{name} still sees the old {path}: its source on {node} was replaced after the task started"
                ),
                format!("the source of the mount {path} is deleted"),
                "mount the folder above it",
            ),
            (None, None) => continue,
        };

        out.report(
            Subject::Service(name.clone()),
            summary,
            Evidence::value(clients, format!("{}: {shown}", client.name)),
        )
        .remedy(remedy!("service/renew-tasks", host, service = name, advice));
    }
    Ok(())
}
