//! The master and the workers of Spark.

use super::url_host_and_port;
use crate::app::program::{Config, Endpoint, HostSetting, Malformed, Program, Version};
use crate::app::settings::Settings;

const WORKER_CLASS: &str = "org.apache.spark.deploy.worker.Worker";

pub(in crate::app) const SPARK: Program = Program {
    name: "spark",
    title: "Spark",
    images: &["spark", "spark-master", "spark-worker"],
    signature_vars: &["SPARK_MASTER_HOST"],
    files: &[],
    // The URL of the master may stand alone in the command, and then has the empty name.
    keys: &[
        "SPARK_MASTER_HOST",
        "SPARK_MASTER_URL",
        "SPARK_MASTER",
        "master",
        WORKER_CLASS,
        "",
    ],
    read: read_config,
};

/// The master binds its configured host, and exits if the container does not have that address. Workers keep using their
/// connection, whatever address the master advertises.
fn read_config(settings: &Settings, _: Version) -> Config {
    // A worker may have `SPARK_MASTER_HOST` too, but does not bind it. It is recognised by the Java class in its command.
    let is_worker = settings.first(&[WORKER_CLASS]).is_some();
    let host = if is_worker {
        None
    } else {
        settings.value(&["SPARK_MASTER_HOST"]).map(HostSetting::of)
    };

    let endpoint = host.map(|host| Endpoint {
        what: "master".into(),
        advertise: Some(host.clone()).filter(|host| host.host != "0.0.0.0"),
        bind: Some(host),
        port: None,
    });

    Config {
        endpoints: endpoint.into_iter().collect(),
        malformed: find_host_with_underscore(settings).into_iter().collect(),
        ..Config::default()
    }
}

/// A URL of the master whose host `java.net.URI` does not accept.
fn find_host_with_underscore(settings: &Settings) -> Option<Malformed> {
    let masters = settings
        .entries
        .iter()
        .filter(|setting| setting.value.starts_with("spark://"));
    // A host with `{{` is a template, whose value is unknown.
    let (setting, host) = masters
        .map(|setting| (setting, url_host_and_port(&setting.value).0))
        .find(|(_, host)| host.contains('_') && !host.contains("{{"))?;
    Some(Malformed {
        setting: setting.clone(),
        why: format!("exits at startup: Java rejects hostnames with an underscore, such as {host}"),
        meant: None,
        advice: format!(
            "give the master an alias without an underscore on the common network, such as {}, and use that in the URL",
            host.replace('_', "-")
        ),
    })
}
