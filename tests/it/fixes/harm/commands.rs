//! A printed command changes what its step says, and nothing else.

use super::{commands, findings, seen, snapshot};
use swarm_facts::network::MeshPort;
use swarm_facts::service::PublishedPort;
use swarm_model::shell_quote;

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "only a real shell shows how it reads a word"
)]
fn a_shell_reads_each_value_back_exactly() {
    for (shell, value) in [
        ("sh", "http://db:5432/x\nsecond line"),
        ("sh", "-a\t'b' \"c\" \\n $(d) 100%!\r\u{1b}1"),
        ("sh", "Grüße \u{202e}"),
        ("bash", "a\nblock of YAML\n\n"),
    ] {
        let word = shell_quote(value);
        assert!(
            word.bytes().all(|byte| matches!(byte, b' '..=b'~')),
            "{word}"
        );
        let read = std::process::Command::new(shell)
            .args(["-c", &format!("printf %s {word}")])
            .output()
            .unwrap();
        assert_eq!(String::from_utf8(read.stdout).unwrap(), value);
    }
}

#[test]
fn another_port_with_the_same_target_is_published_again() {
    for check in ["service/target-port-closed", "network/swarm-port-published"] {
        let mut snapshot = snapshot(&format!("{check}/fires"));
        if snapshot.services.get().is_ok() {
            for service in seen(&mut snapshot.services) {
                let twin = service.ports.last().map(|port| PublishedPort {
                    published: 18002,
                    ..*port
                });
                service.ports.extend(twin);
            }
        }
        // A worker knows the ports from the ingress network.
        for network in seen(&mut snapshot.hosts[0].networks) {
            let twin = network.ports.first().map(|port| MeshPort {
                published: 18002,
                ..port.clone()
            });
            network.ports.extend(twin);
        }
        let commands = commands(&findings(&snapshot, check)[..1]);
        assert!(commands[0].contains("--publish-rm"), "{commands:?}");
        assert!(commands[1].contains("--publish-add 18002:"), "{commands:?}");
    }
}

#[test]
fn an_edited_config_keeps_its_template_driver() {
    let found = findings(
        &snapshot("service/dependency-unreachable/fires-elsewhere"),
        "service/dependency",
    );
    assert!(
        commands(&found)[0]
            .contains("--template-driver \"$(docker config inspect -f '{{with .Spec.Templating}}")
    );
}
