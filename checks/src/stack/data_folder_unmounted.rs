use swarm_model::workloads::data_folder;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// The volume of a database is not mounted where its image stores the data.
    ///
    /// ## Why it matters
    /// The official images declare their data folder as a volume. If no volume of the stack is mounted at exactly that folder,
    /// each task gets a new, empty one: after an update or a restart the data is gone, although a volume is mounted one folder
    /// above. From PostgreSQL 18 on the folder is `/var/lib/postgresql`, and the image refuses to start with a volume at
    /// `/var/lib/postgresql/data`.
    ///
    /// ## How to fix it
    /// Mount the volume at the folder named.
    ///
    /// ## When it is wrong
    /// The image was changed, or a configuration file in it names another folder.
    ///
    /// Source: the `VOLUME` lines of the official images; docker-library/postgres#1259.
    "stack/data-folder-unmounted": Error, "a volume is not mounted where its image stores the data";
    healthy "the volumes of databases are mounted where their images store the data";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    super::report_flaws(data_folder::flaws, ctx, out)
}
