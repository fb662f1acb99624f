//! Responses of NiFi's REST API.

use super::{App, HttpProbe, Reply};
use serde::Deserialize;

/// A node in NiFi's list of cluster members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterNode {
    /// The address that the node advertised.
    pub address: String,
    pub api_port: u16,
    /// Such as `CONNECTED`.
    pub status: String,
}

/// The state of a NiFi in its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Membership {
    /// Whether it is configured as a cluster node.
    pub clustered: bool,
    pub connected_to_cluster: bool,
    pub connected_node_count: u32,
    pub total_node_count: u32,
}

impl App {
    /// The first response for `path`, whatever its status.
    pub fn answer(&self, path: &str) -> Option<(&HttpProbe, &Reply)> {
        self.responses(path).next()
    }

    /// The cluster nodes that this NiFi lists. Empty if it did not respond.
    pub fn nodes(&self) -> Vec<ClusterNode> {
        #[derive(Deserialize)]
        struct Body {
            cluster: Cluster,
        }
        #[derive(Deserialize)]
        struct Cluster {
            #[serde(default)]
            nodes: Vec<ClusterNode>,
        }

        let body = self
            .json_body("/nifi-api/controller/cluster")
            .and_then(|body| serde_json::from_str::<Body>(body).ok());
        body.map(|body| body.cluster.nodes).unwrap_or_default()
    }

    pub fn membership(&self) -> Option<Membership> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Body {
            cluster_summary: Membership,
        }

        let body = self.json_body("/nifi-api/flow/cluster/summary")?;
        serde_json::from_str::<Body>(body)
            .ok()
            .map(|body| body.cluster_summary)
    }

    pub fn version(&self) -> Option<String> {
        #[derive(Deserialize)]
        struct Body {
            about: About,
        }
        #[derive(Deserialize)]
        struct About {
            version: String,
        }

        let body = self.json_body("/nifi-api/flow/about")?;
        serde_json::from_str::<Body>(body)
            .ok()
            .map(|body| body.about.version)
    }

    fn json_body(&self, path: &str) -> Option<&str> {
        // NiFi refuses an unknown host with status 200 and an HTML page, so look at the body too.
        self.responses(path)
            .find(|(_, reply)| reply.status == 200 && reply.body.trim_start().starts_with('{'))
            .map(|(_, reply)| reply.body.as_str())
    }

    /// The responses to those probes of `path` that did not override the `Host` header.
    fn responses(&self, path: &str) -> impl Iterator<Item = (&HttpProbe, &Reply)> {
        self.http_probes
            .iter()
            .filter(move |probe| probe.host.is_none() && probe.url.ends_with(path))
            .filter_map(|probe| Some((probe, probe.result.as_ref().ok()?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn app(path: &str, bodies: &[&str]) -> App {
        let asked = |body: &&str| HttpProbe {
            url: format!("http://nifi1:8080{path}"),
            host: None,
            target: String::new(),
            addr: None,
            certified_instead: Vec::new(),
            result: Ok(Reply {
                status: 200,
                body: (*body).to_owned(),
            }),
        };
        App {
            http_probes: bodies.iter().map(asked).collect(),
            ..App::default()
        }
    }

    #[test]
    fn a_page_that_refuses_with_200_is_no_answer() {
        let path = "/nifi-api/flow/cluster/summary";
        let page = "<h1>System Error</h1>";
        let body = r#"{"clusterSummary":{"clustered":true,"connectedToCluster":false,"totalNodeCount":0}}"#;
        assert_eq!(app(path, &[page]).membership(), None);
        let membership = app(path, &[page, body]).membership().unwrap();
        assert!(membership.clustered && !membership.connected_to_cluster);
    }

    #[test]
    fn reads_the_nodes_of_a_cluster() {
        let body = r#"{"cluster":{"nodes":[{"nodeId":"a","address":"localhost","apiPort":8080,"status":"CONNECTED","roles":[]}]}}"#;
        let nodes = app("/nifi-api/controller/cluster", &[body]).nodes();
        assert_eq!(nodes[0].address, "localhost");
        assert!(
            app("/nifi-api/controller/cluster", &["no JSON"])
                .nodes()
                .is_empty()
        );
    }
}
