//! curl decides whether the shop works.

use std::time::Duration;

use anyhow::{Result, bail};
use swarm_lab::{Lab, Node};

use super::{CLIENT, MEMBERS};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// The replicas of the application take turns, so this many requests reach each of them.
const REPLICAS: usize = 3;

/// How the first request that fails does so; `None` if each replica answers.
pub(super) fn failure(client: &Node, url: &str, options: &[String]) -> Result<Option<String>> {
    let limit = swarm_lab::slowed(REQUEST_TIMEOUT).as_secs().to_string();
    let mut curl = vec![
        "curl",
        "-fsS",
        "--fail-early",
        "-m",
        &limit,
        "-H",
        "Connection: close",
    ];
    curl.extend(options.iter().map(String::as_str));
    curl.extend(["-o", "/dev/null", url].repeat(REPLICAS));
    let output = client.exec(&curl)?;
    Ok((!output.success()).then(|| output.stderr.trim().to_owned()))
}

/// Waits until the client outside gets the start page and a large page from each node.
pub(super) fn wait_for_shop(lab: &Lab) -> Result<()> {
    lab.wait("working shop", RECOVERY_TIMEOUT, || {
        for member in MEMBERS {
            for page in ["/", "/big"] {
                let url = format!("http://{}{page}", lab.node(member).address());
                if let Some(failure) = failure(lab.node(CLIENT), &url, &[])? {
                    bail!("{url}: {failure}");
                }
            }
        }
        Ok(true)
    })
}
