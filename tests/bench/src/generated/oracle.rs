//! An application on each node, and whether it works: by real requests and by Docker's own lists.

use std::time::Duration;

use anyhow::{Result, bail};
use swarm_lab::Lab;

/// The command of `api`, and the health check of `web`.
const API_ARGS: &str = "sh -c 'head -c 200000 /dev/zero > /var/www/big; echo api > /var/www/index.html; exec httpd -f -p $BIND -h /var/www'";
pub(super) const HEALTH: &str = "wget -q -O /dev/null http://127.0.0.1:8081/";

/// `web` publishes a port on each node and calls `api`. The lab's kernel has no IPVS, so neither has a VIP.
pub(super) fn deploy(lab: &Lab) -> Result<()> {
    let script = format!(
        r#"docker network create -d overlay app
        create="docker service create -d -q --no-resolve-image --stop-grace-period 1s --update-parallelism 0 --update-failure-action continue
            --restart-delay 2s --mode global --endpoint-mode dnsrr --network app"
        $create --name api -e BIND=0.0.0.0:8080 lab/busybox:1 {API_ARGS}
        $create --name web -e API_URL=http://api:8080/ -p mode=host,published=8000,target=8081 \
            --health-cmd '{HEALTH}' --health-interval 3s --health-retries 4 lab/busybox:1 \
            sh -c 'echo web > /var/www/index.html; httpd -p 8081 -h /var/www; while sleep 3; do timeout 3 wget -q -O /dev/null $API_URL; done'"#
    );
    lab.node("node1").shell(&script, &[])?;
    lab.wait("a working application", Duration::from_secs(120), || {
        symptom(lab).map_or(Ok(true), |it| bail!(it))
    })
}

/// Waits until an update has stopped the old tasks: till then the swarm works, or lacks tasks for a good reason.
pub(super) fn wait_for_update(lab: &Lab) -> Result<()> {
    const OLD: &str = "sleep 2; ! docker service ps -f desired-state=shutdown --format '{{.CurrentState}}' api web | grep Running";
    lab.wait("the end of the old tasks", Duration::from_secs(60), || {
        Ok(lab.node("node1").shell(OLD, &[]).is_ok())
    })?;
    // A new task of `web` counts after its first health check.
    std::thread::sleep(Duration::from_secs(10));
    Ok(())
}

/// The first thing that does not work.
pub(super) fn symptom(lab: &Lab) -> Option<String> {
    const LISTS: &str = r#"
        [ "$(docker node ls --format '{{.Status}}' | grep -c Ready)" = 3 ] || { echo a node is not Ready; exit 1; }
        [ "$(docker service ls --format '{{.Replicas}}' | grep -c '^3/3')" = 2 ] || { echo a service lacks tasks; exit 1; }"#;
    const REQUESTS: &str = r#"
        docker exec "$(docker ps -q -f name=^web -f status=running | head -n 1)" sh -c '
            timeout 3 wget -q -O /dev/null $API_URL || { echo web does not reach $API_URL; exit 1; }
            port=${API_URL##*:}
            set -- $(nslookup -type=a tasks.api 127.0.0.11 | sed -n "s/^Address.* \(10\.[0-9.]*\)$/\1/p")
            [ $# = 3 ] || { echo web resolves $# tasks of api; exit 1; }
            for task; do timeout 4 wget -q -O /dev/null http://$task:${port}big || { echo web does not reach $task; exit 1; }; done'
        curl -fsS -m 3 -o /dev/null "http://$1:8000/" || { echo the published port of $1 does not answer; exit 1; }"#;
    let nodes = lab.nodes();
    let requests = nodes
        .iter()
        .zip(nodes.iter().cycle().skip(1))
        .map(|(node, next)| (node, REQUESTS, next.address()));
    [(&nodes[0], LISTS, "")]
        .into_iter()
        .chain(requests)
        .find_map(|(node, script, argument)| {
            let command = node.command(&["sh", "-ec", script, "sh", argument]);
            let said =
                match command.and_then(|command| command.timeout(Duration::from_secs(20)).run()) {
                    Ok(output) if output.success() => return None,
                    Ok(output) => output
                        .stdout
                        .lines()
                        .chain(output.stderr.lines())
                        .next()
                        .unwrap_or_default()
                        .to_owned(),
                    Err(_) => "no answer".to_owned(),
                };
            Some(format!("{}: {said}", node.name()))
        })
}
