//! Why a file is not in a container: it is at another path, or a mount covers it.

use super::Reason;
use std::path::Path;
use swarm_catalogue::claim::{Claim, Writer};
use swarm_catalogue::quote::field;
use swarm_facts::service::Service;
use swarm_model::remedy::shell_quote;
use swarm_model::service_edit::rights;
use swarm_model::{Step, Target};

/// A single file that the swarm puts into the containers.
struct Given {
    path: String,
    /// The options of `docker service update` that move it, up to its new target.
    moved: (String, String),
}

pub(super) fn reason(missing: Claim<'_>, writer: Writer, service: &Service) -> Option<Reason> {
    let name = &service.name;
    let provide = remedy!(
        "service/provide-file",
        Target::AnyManager,
        name,
        missing = missing.unconfirmed()
    );
    let given = given(service);
    if let Some(file) = meant(missing.unconfirmed(), &given) {
        let remedy = provide.then([bring_together(missing, file, &given, service)]);
        return Some(Reason {
            clause: format!("it is at {}", file.path),
            remedy: remedy.on_claim(),
        });
    }
    let is_absolute = missing.unconfirmed().starts_with('/');
    let mount = missing
        .in_mount(service)
        .filter(|path| is_absolute && path.mount.kind != "tmpfs")?
        .mount;
    let text = format!(
        "put the file into {} on each node that runs {name}. If the image has it, remove the mount, and update the stack file too",
        mount.source
    );
    // A running web server writes such a line for each request of a page that does not exist.
    let option =
        (writer == Writer::Exited).then(|| format!("--mount-rm {}", shell_quote(&mount.target)));
    Some(Reason {
        clause: format!(
            "{} is mounted over {} and does not have it there",
            mount.source, mount.target
        ),
        remedy: provide.then([Step::update_by_hand(name, text, option)]),
    })
}

/// Points the variables of the service at the file, or else moves the file to where the program looks for it.
fn bring_together(missing: Claim<'_>, file: &Given, given: &[Given], service: &Service) -> Step {
    let mut repointed = Vec::new();
    for (variable, value) in service
        .env
        .iter()
        .filter(|(_, value)| value.starts_with('/'))
    {
        if let Some(meant) = meant(value, given) {
            repointed.push(format!(
                "--env-add {}",
                shell_quote(&format!("{variable}={}", meant.path))
            ));
        }
    }
    // A certificate comes with its key, whose variable is redacted.
    let stem = Path::new(&file.path).file_stem();
    let together: Vec<&Given> = given
        .iter()
        .filter(|other| Path::new(&other.path).file_stem() == stem)
        .collect();
    if service
        .env
        .values()
        .any(|value| value == missing.unconfirmed())
        && repointed.len() >= together.len()
    {
        let text = "write the paths that the files have, and update the stack file too";
        return Step::update_by_hand(&service.name, text, repointed.join(" "));
    }
    // Any other path could be one that the program serves to its clients.
    let Some(wanted) = missing
        .in_settings(service)
        .or_else(|| missing.beside(&file.path))
    else {
        return step!(
            "service/read-given-file",
            Target::AnyManager,
            path = file.path
        );
    };
    let mut options = Vec::new();
    for Given {
        path,
        moved: (option, fields),
    } in together
    {
        let file_name = if *path != file.path {
            Path::new(path).file_name()
        } else {
            None
        };
        let target = match file_name {
            Some(name) => Path::new(wanted.as_str())
                .with_file_name(name)
                .display()
                .to_string(),
            None => wanted.as_str().to_owned(),
        };
        options.push(format!(
            "{option} {}",
            shell_quote(&format!("{fields},{}", field("target", &target)))
        ));
    }
    Step::update_by_hand(
        &service.name,
        "mount it at that path, and update the stack file too",
        options.join(" "),
    )
    .using([wanted])
}

/// The file with the name of this path, where it is elsewhere and nothing is at the path.
fn meant<'a>(path: &str, given: &'a [Given]) -> Option<&'a Given> {
    // `docker stack deploy` puts the stack before a name, and a config without a target has no extension.
    let plain = |path: &str| {
        let name = path
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .to_ascii_lowercase();
        name.replace(['-', '.'], "_")
    };
    let wanted = plain(path);
    let is_alike = |given: &&Given| {
        let own = plain(&given.path);
        own.ends_with(&format!("_{wanted}"))
            || wanted.ends_with(&format!("_{own}"))
            || wanted.starts_with(&format!("{own}_"))
    };
    let found = given
        .iter()
        .find(|it| plain(&it.path) == wanted)
        .or_else(|| given.iter().find(is_alike));
    if !given.iter().all(|it| it.path != path) {
        return None;
    }
    found
}

fn given(service: &Service) -> Vec<Given> {
    let of_swarm = |kind: &str, name: &str, path: String| Given {
        path,
        moved: (
            format!("--{kind}-rm {} --{kind}-add", shell_quote(name)),
            format!("source={name}"),
        ),
    };
    let secrets = service.secrets.iter().map(|(name, file)| {
        of_swarm(
            "secret",
            name,
            Path::new("/run/secrets").join(file).display().to_string(),
        )
    });
    let configs = service.configs.iter().map(|config| {
        let mut file = of_swarm("config", &config.name, config.path.clone());
        file.moved.1 += &rights(config);
        file
    });
    let files = service
        .mounts
        .iter()
        .filter(|mount| mount.kind == "bind" && Path::new(&mount.target).extension().is_some());
    let files = files.map(|it| Given {
        path: it.target.clone(),
        moved: (
            "--mount-add".to_owned(),
            format!(
                "type=bind,{}{}",
                field("source", &it.source),
                if it.read_only { ",readonly" } else { "" }
            ),
        ),
    });
    secrets.chain(configs).chain(files).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_paths_follow_the_files_or_the_file_follows_the_program() {
        let secrets = ["site.crt", "site.key"]
            .map(|name| (name.to_owned(), name.to_owned()))
            .to_vec();
        let mut service = Service {
            name: "web".into(),
            secrets,
            ..Service::default()
        };
        let command = |service: &Service, path| {
            reason(Claim::new(path), Writer::Exited, service)
                .map(|it| it.remedy.steps[0].commands().concat())
        };
        assert_eq!(command(&service, "/certs/site.crt").unwrap(), "");
        service.args = vec!["--cert=/certs/site.crt".into()];
        assert_eq!(
            command(&service, "/certs/site.crt").unwrap(),
            "docker service update --secret-rm site.crt --secret-add source=site.crt,target=/certs/site.crt \
             --secret-rm site.key --secret-add source=site.key,target=/certs/site.key web"
        );
        service.env = [("CERT", "/run/site.crt"), ("KEY", "/run/site.key")]
            .map(|(k, v)| (k.into(), v.into()))
            .into();
        assert_eq!(
            command(&service, "/run/site.crt").unwrap(),
            "docker service update --env-add CERT=/run/secrets/site.crt --env-add KEY=/run/secrets/site.key web"
        );
        assert_eq!(command(&service, "/etc/other.yml"), None);
    }
}
