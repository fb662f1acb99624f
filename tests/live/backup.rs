//! `backup` on a locked swarm of three managers, the loss of all of them, and `restore` on a host with another address.

use crate::live::doctor::install;
use crate::live::needs_a_lab;
use lab::Lab;
use std::time::Duration;

const FILE: &str = "/root/swarm.tar.zst";

#[test]
fn a_swarm_comes_back_from_its_backup_on_another_host() {
    needs_a_lab!();
    let lab = Lab::builder().managers(3).nodes(1).up().unwrap();
    let (old, new) = (lab.node("node1"), lab.node("node4"));
    install(old);
    install(new);
    let script = "docker swarm update --autolock=true; echo s3cret | docker secret create password -; echo a | docker config create site -
        docker network create -d overlay app
        docker service create -q --no-resolve-image --name web --network app --secret password --config site $1 sleep 9999";
    old.shell(script, &[lab::IMAGE]).unwrap();
    let key = old.docker(&["swarm", "unlock-key", "-q"]).unwrap();
    let said = old.shell(r#"swarm-doctor backup -f "$1"; stat -c %a "$1""#, &[FILE]).unwrap();
    assert!(said.contains("unlock key of") && said.ends_with("600"), "{said}");
    let restore = |content: &[u8], key: &str| {
        new.write_file(FILE, content).unwrap();
        let words = ["swarm-doctor", "restore", FILE, "--key-stdin", "--advertise-addr", new.address()];
        let command = new.command(&[&words[..], &["--yes", "--confirm", "restore=node4"]].concat()).unwrap();
        let output = command.stdin(key.as_bytes().to_vec()).timeout(Duration::from_secs(300)).run().unwrap();
        (output.status.code().unwrap(), format!("{}{}", output.stdout, output.stderr))
    };
    let archive = old.read_file(FILE).unwrap();
    let (code, said) = restore(&archive[..archive.len() / 2], &key);
    assert!(code == 2 && said.contains("cannot read the backup"), "{said}");
    let (code, said) = restore(&archive, &key);
    assert!(code == 5 && said.contains("the manager at 192.0.2.1 is running"), "{said}");
    assert_eq!(new.docker(&["info", "--format", "{{.Swarm.LocalNodeState}}"]).unwrap(), "inactive");

    lab.nodes()[..3].iter().for_each(|node| node.power_off().unwrap());
    new.shell("ip neigh flush all", &[]).unwrap();
    let (code, said) = restore(&archive, &key);
    assert_eq!(code, 0, "{said}");
    let secret = || new.shell("docker exec $(docker ps -q) cat /site /run/secrets/password", &[]);
    lab.wait("the task", Duration::from_secs(90), || Ok(secret()? == "a\ns3cret")).unwrap();
    let file = new.read_file("/var/lib/docker/swarm/certificates/swarm-node.key").unwrap();
    assert!(String::from_utf8(file).unwrap().contains("ENCRYPTED"), "the engine locks its key again");
}
