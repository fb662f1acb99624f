use swarm_facts::Host;
use swarm_facts::engine::{UnitMistake, UnitMistakeKind};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// systemd refuses the unit of the engine, because it does not have exactly one `ExecStart=` command.
    ///
    /// ## Why it matters
    /// An `ExecStart=` in a drop-in adds a second command to the unit, unless an empty `ExecStart=` comes before it.
    /// systemd then refuses to start or restart the engine. A running dockerd is not affected, so the mistake shows up at
    /// the next reboot.
    ///
    /// ## How to fix it
    /// Write an empty `ExecStart=` line, and then one with the command. Run `systemctl daemon-reload`.
    ///
    /// ## When it is wrong
    /// A drop-in outside the unit's own `.d` directories, such as one from a generator, replaces the command again.
    /// `engine/unreachable` reports other mistakes in a unit, once they keep the engine from starting.
    ///
    /// Source: systemd.service(5), `ExecStart=`.
    "engine/unit-refused": Error, "systemd refuses the unit of the engine";
    healthy "the unit of the engine has one start command";
    needs EngineProcess;
    shows Unit;
    it predicts;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let engine = host.engine.get()?;
    let Some(UnitMistake { kind, file, line }) = &engine.unit_mistake else {
        return Ok(());
    };

    let unit = host.engine_service().name;
    // `edit` is a `sed` script: `3i ExecStart=` inserts an empty `ExecStart=` before line 3, and `3d` deletes line 3.
    let (problem, line_effect, remedy) = match kind {
        UnitMistakeKind::SecondCommand => (
            "two ExecStart= commands",
            "adds a command, and no empty ExecStart= comes before it",
            remedy!(
                "engine/clear-first-command",
                host,
                unit,
                file,
                line,
                edit = format!("{line}i ExecStart=")
            ),
        ),
        UnitMistakeKind::NoCommand => (
            "no ExecStart= command",
            "clears ExecStart=, and no command follows",
            remedy!(
                "engine/keep-command",
                host,
                unit,
                file,
                line,
                edit = format!("{line}d")
            ),
        ),
    };

    let is_running = engine.running().is_some();
    let effect = if is_running {
        "will fail at its next start"
    } else {
        "cannot start"
    };
    let evidence = Evidence::value(engine, format!("line {line} of {file} {line_effect}"));
    out.report(
        host,
        format!("dockerd {effect} because {unit} has {problem}"),
        evidence,
    )
    .remedy(remedy.then((!is_running).then(|| Step::start_engine(host))));
    Ok(())
}
