use swarm_facts::Host;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The file system of the engine's data root has no `d_type` support.
    ///
    /// ## Why it matters
    /// overlay2 then cannot hide files of lower layers: containers fail with `device or resource busy` or `no such file`, and files
    /// that an image removed are still there. Newer engines do not start on such a file system. XFS lacks it when it was formatted
    /// with `ftype=0`, the default of CentOS 7 before 7.3.
    ///
    /// ## How to fix it
    /// Format the file system again with `ftype=1`, or move the data root to another one.
    ///
    /// ## When it is wrong
    /// This finding is never wrong, because the engine itself detected the problem.
    ///
    /// Source: moby `daemon/graphdriver/overlayutils/overlayutils.go`, `ErrDTypeNotSupported`.
    "host/d-type-missing": Warning, "the file system of the data root has no d_type support";
    healthy "the file system of the data root supports d_type";
    needs Info;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    let Some(warning) = info
        .warnings
        .iter()
        .find(|warning| warning.contains("without d_type support"))
    else {
        return Ok(());
    };

    let summary = headline!(
        "the file system of {} on {} has no d_type support",
        info.data_root,
        host.name
    );
    out.report(host, summary, Evidence::value(info, warning))
        .remedy(remedy!(
            "host/move-data-root-d-type",
            host,
            data_root = info.data_root
        ));
    Ok(())
}
