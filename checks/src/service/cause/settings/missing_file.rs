//! Why a file is not in a container: it is at another path, or a mount covers it.

use super::Reason;
use std::path::Path;
use swarm_catalogue::claim::{Claim, Writer};
use swarm_catalogue::quote::csv_field;
use swarm_facts::service::{Mount, Service};
use swarm_model::ServiceChange;
use swarm_model::UpdateOption;
use swarm_model::service_edit::owner_and_mode_fields;
use swarm_model::{Step, Target};

/// A single file that the swarm puts into the containers.
struct ProvidedFile {
    path: String,
    /// A mount needs none, because a new one replaces it.
    removal: Option<ServiceChange>,
    addition: UpdateOption,
    /// The value of the addition, without its `target` field.
    fields: String,
}

/// `missing` is the path as the program reports it, and `writer` says whether the program has exited or still runs.
pub(super) fn explain(missing: Claim<'_>, writer: Writer, service: &Service) -> Option<Reason> {
    let name = &service.name;
    let provide = remedy!(
        "service/provide-file",
        Target::AnyManager,
        name,
        missing = missing.unconfirmed()
    );

    let provided = provided_files(service);
    if let Some(file) = find_misplaced_file(missing.unconfirmed(), &provided) {
        let remedy = provide.then([align_paths(missing, file, &provided, service)]);
        return Some(Reason {
            clause: format!("it is at {}", file.path),
            remedy: remedy.on_claim(),
        });
    }

    // A mount may cover the file. That can be judged only for an absolute path, and a tmpfs has no source to put the file into.
    let is_absolute = missing.unconfirmed().starts_with('/');
    let mount = missing
        .in_mount(service)
        .filter(|path| is_absolute && path.mount.kind != "tmpfs")?
        .mount;
    let text = format!(
        "put the file into {} on each node that runs {name}. If the image has it, remove the mount, and update the stack file too",
        mount.source
    );
    // A running web server logs such a line for every page that does not exist, so offer the command only after an exit.
    let option = (writer == Writer::Exited).then(|| UpdateOption::MountRm.with(&mount.target));
    Some(Reason {
        clause: format!(
            "{} is mounted over {} and does not have it there",
            mount.source, mount.target
        ),
        remedy: provide.then([Step::update_by_hand(name, text, option)]),
    })
}

/// Points the variables of the service at the file, or else moves the file to where the program looks for it.
fn align_paths(
    missing: Claim<'_>,
    file: &ProvidedFile,
    provided: &[ProvidedFile],
    service: &Service,
) -> Step {
    let corrections = options_to_correct_variables(provided, service);

    // Handle files with the same stem together, such as site.crt and site.key.
    let stem = Path::new(&file.path).file_stem();
    let related: Vec<&ProvidedFile> = provided
        .iter()
        .filter(|other| Path::new(&other.path).file_stem() == stem)
        .collect();
    let is_path_from_variable = service
        .env
        .values()
        .any(|value| value == missing.unconfirmed());
    // The variable for a key may be redacted. Then there are fewer corrections than files, and the files have to move instead.
    let corrects_all_related = corrections.len() >= related.len();
    if is_path_from_variable && corrects_all_related {
        let text = "write the paths that the files have, and update the stack file too";
        return Step::update_by_hand(&service.name, text, corrections);
    }

    // Move the file only to a path that the settings name, or within its folder. At any other path, the program might serve
    // the file to its clients.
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

    let options = options_to_move(file, &related, wanted.as_str());
    Step::update_by_hand(
        &service.name,
        "mount it at that path, and update the stack file too",
        options,
    )
    .using([wanted])
}

/// An `--env-add` for each variable that points to the wrong path for a provided file.
fn options_to_correct_variables(
    provided: &[ProvidedFile],
    service: &Service,
) -> Vec<ServiceChange> {
    let mut options = Vec::new();
    for (variable, value) in &service.env {
        if value.starts_with('/')
            && let Some(file) = find_misplaced_file(value, provided)
        {
            options.push(ServiceChange::variable(variable, &file.path));
        }
    }
    options
}

/// The options that mount `file` at `wanted`, and the other related files beside it.
fn options_to_move(
    file: &ProvidedFile,
    related: &[&ProvidedFile],
    wanted: &str,
) -> Vec<ServiceChange> {
    let mut options = Vec::new();
    for ProvidedFile {
        path,
        removal,
        addition,
        fields,
    } in related
    {
        let target = match Path::new(path).file_name() {
            Some(name) if *path != file.path => {
                Path::new(wanted).with_file_name(name).display().to_string()
            }
            _ => wanted.to_owned(),
        };
        let value = format!("{fields},{}", csv_field("target", &target));
        options.extend(removal.clone());
        options.push(addition.with(value));
    }
    options
}

/// If no file is at `path`, finds one with the same or a similar name.
fn find_misplaced_file<'a>(path: &str, provided: &'a [ProvidedFile]) -> Option<&'a ProvidedFile> {
    if provided.iter().any(|file| file.path == path) {
        return None;
    }

    let wanted = normalized_name(path);
    let same_name = provided
        .iter()
        .find(|file| normalized_name(&file.path) == wanted);
    same_name.or_else(|| {
        provided
            .iter()
            .find(|file| is_similar(&normalized_name(&file.path), &wanted))
    })
}

fn normalized_name(path: &str) -> String {
    let name = path.rsplit('/').next().unwrap_or_default();
    name.to_ascii_lowercase().replace(['-', '.'], "_")
}

/// Whether two names differ only by a prefix, such as the stack's name that `docker stack deploy` adds, or by the extension
/// that a config without a target lacks.
fn is_similar(name: &str, wanted: &str) -> bool {
    name.ends_with(&format!("_{wanted}"))
        || wanted.ends_with(&format!("_{name}"))
        || wanted.starts_with(&format!("{name}_"))
}

fn provided_files(service: &Service) -> Vec<ProvidedFile> {
    let mut files = Vec::new();
    for (name, file) in &service.secrets {
        let path = Path::new("/run/secrets").join(file).display().to_string();
        files.push(ProvidedFile::from_swarm(
            [UpdateOption::SecretRm, UpdateOption::SecretAdd],
            name,
            path,
        ));
    }
    for config in &service.configs {
        let mut file = ProvidedFile::from_swarm(
            [UpdateOption::ConfigRm, UpdateOption::ConfigAdd],
            &config.name,
            config.path.clone(),
        );
        file.fields += &owner_and_mode_fields(config);
        files.push(file);
    }
    for mount in &service.mounts {
        // The spec does not say whether a bind mount is a file, so go by the extension.
        if mount.kind == "bind" && Path::new(&mount.target).extension().is_some() {
            files.push(ProvidedFile::from_bind_mount(mount));
        }
    }
    files
}

impl ProvidedFile {
    fn from_swarm([removal, addition]: [UpdateOption; 2], name: &str, path: String) -> Self {
        Self {
            path,
            removal: Some(removal.with(name)),
            addition,
            fields: format!("source={name}"),
        }
    }

    fn from_bind_mount(mount: &Mount) -> Self {
        let access = if mount.read_only { ",readonly" } else { "" };
        Self {
            path: mount.target.clone(),
            removal: None,
            addition: UpdateOption::MountAdd,
            fields: format!("type=bind,{}{}", csv_field("source", &mount.source), access),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misplaced_file_is_moved_or_its_variable_is_corrected() {
        let secrets = ["site.crt", "site.key"]
            .map(|name| (name.to_owned(), name.to_owned()))
            .to_vec();
        let mut service = Service {
            name: "web".into(),
            secrets,
            ..Service::default()
        };
        let command = |service: &Service, path| {
            explain(Claim::new(path), Writer::Exited, service)
                .map(|it| it.remedy.steps[0].commands().concat())
        };

        // No setting names the path, so there is no command.
        assert_eq!(command(&service, "/certs/site.crt").unwrap(), "");

        // An argument names the path, so the files move there.
        service.args = vec!["--cert=/certs/site.crt".into()];
        assert_eq!(
            command(&service, "/certs/site.crt").unwrap(),
            "docker service update --secret-rm site.crt --secret-add source=site.crt,target=/certs/site.crt \
             --secret-rm site.key --secret-add source=site.key,target=/certs/site.key web"
        );

        // Variables name the paths, so they are pointed at the files.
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
