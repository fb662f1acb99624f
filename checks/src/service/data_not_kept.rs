use swarm_facts::connection::{AnonymousVolume, Client};
use swarm_facts::detail::Unmounted;
use swarm_facts::{Host, Sourced};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject};

check! {
    /// A task writes its data to an anonymous volume, although its service asks for a mount.
    ///
    /// ## Why it matters
    /// An image declares the folder of its data with `VOLUME`, such as `/var/lib/postgresql/data` or `/data/db`. Unless the service
    /// mounts exactly that path, the engine puts a new, empty volume there for each task, also inside another mount. A
    /// line under `volumes:` without a source does the same. The service
    /// works, and loses its data with each update or restart.
    ///
    /// ## How to fix it
    /// Copy the data of the running task to a named volume, and mount that at the path of the image. Do not scale the service down
    /// first: swarm removes an anonymous volume with its task.
    ///
    /// ## When it is wrong
    /// The folder holds only a cache.
    ///
    /// Source: moby `daemon/create_unix.go`; the page of the official PostgreSQL image, "Where to Store Data".
    "service/data-not-kept": Warning, "a task keeps its data in an anonymous volume";
    healthy "no examined task keeps its data in an anonymous volume";
    needs Connections;
    shows Data;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let clients = host.clients.get()?;
    super::gaps::record_unread_files_on_node(clients, out);

    report_anonymous_volumes(clients, host, out);
    report_lost_files(host, out);
    Ok(())
}

fn report_anonymous_volumes(clients: &Sourced<Vec<Client>>, host: &Host, out: &mut Findings<'_>) {
    // `clients` are the examined containers. Those without a service are not tasks.
    let tasks = clients.iter().filter(|client| !client.service.is_empty());
    for client in tasks {
        let Some(AnonymousVolume {
            path,
            source,
            inside,
        }) = &client.anonymous_volume
        else {
            continue;
        };

        let service = &client.service;
        let why = inside
            .as_ref()
            .map(|outer_mount| format!(", which covers that part of the mount {outer_mount}"))
            .unwrap_or_default();
        let summary = format!(
            "{service} loses {path} with each new task because it is an anonymous volume{why}"
        );
        let shown = format!("{}: {source} is mounted at {path}", client.name);

        // A local volume is stored in ROOT/volumes/NAME/_data.
        let [_, old_name, volumes_dir] = source.rsplitn(3, '/').collect::<Vec<_>>()[..] else {
            continue;
        };
        // The first six characters of the old name make the new name unique.
        let volume = format!("{service}-{}", old_name.get(..6).unwrap_or(old_name));
        let copy = format!("{volumes_dir}/{volume}/_data");

        out.report(
            Subject::Service(service.clone()),
            summary,
            Evidence::value(clients, shown),
        )
        .remedy(remedy!(
            "service/keep-data",
            host,
            service,
            container = client.name,
            path,
            source,
            copy,
            volume,
            mount = format!("type=volume,source={volume},target={path}")
        ));
    }
}

/// Reports files that the previous task wrote outside any volume. These are collected only if the user asks about the service.
fn report_lost_files(host: &Host, out: &mut Findings<'_>) {
    let Ok(details) = host.details.get() else {
        return;
    };

    for detail in details.iter() {
        let Some(Unmounted {
            folder,
            files,
            container,
            ..
        }) = detail.unmounted.iter().find(|written| written.is_lost)
        else {
            continue;
        };

        let service = &detail.service;
        let shown = format!("files that its previous task left in {folder}: {files}");
        let volume = format!("{service}-{container}");
        let mount = format!(
            "source={volume},{}",
            swarm_catalogue::quote::csv_field("target", folder)
        );
        let remedy = remedy!(
            "service/rescue-files",
            host,
            service,
            folder,
            volume,
            mount,
            from = format!("{container}:{folder}/.")
        );

        let summary = format!(
            "{service} loses {folder} with each new task because that folder is in no volume"
        );
        out.report(
            Subject::Service(service.to_owned()),
            summary,
            Evidence::value(details, shown),
        )
        .confidence(Confidence::Medium)
        .remedy(remedy);
    }
}
