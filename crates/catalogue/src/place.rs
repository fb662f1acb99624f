//! Where a text occurs, and the files with the rows of each place.

use super::{Row, embedded};
use serde::Deserialize;
use std::sync::LazyLock;

#[derive(Deserialize)]
struct File {
    error: Vec<Row>,
}

fn parse_rows(files: &[&str]) -> Vec<Row> {
    files
        .iter()
        .flat_map(|text| embedded::<File>(text).error)
        .collect()
}

/// Declares the places: `Variant "id prefix" "description" [placeholders that the check fills] [files, in order];`
macro_rules! places {
    ($($place:ident $name:literal $text:literal [$($value:literal),*] [$($file:literal),*];)*) => {
        /// Where a text occurs. The same words mean different things in different places.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ErrorSource { $(#[doc = $text] $place,)* }

        impl ErrorSource {
            pub const ALL: &'static [Self] = &[$(Self::$place),*];

            /// The prefix of the IDs of this place's rows.
            pub fn name(self) -> &'static str {
                match self { $(Self::$place => $name,)* }
            }

            /// Describes the texts that occur in this place.
            pub fn text(self) -> &'static str {
                match self { $(Self::$place => $text,)* }
            }

            /// The placeholders that are filled from facts instead of from the text.
            pub fn values(self) -> &'static [&'static str] {
                match self { $(Self::$place => &[$($value),*],)* }
            }

            /// The built-in rows, which are parsed on first use.
            pub fn rows(self) -> &'static [Row] {
                match self { $(Self::$place => {
                    static ROWS: LazyLock<Vec<Row>> = LazyLock::new(|| {
                        parse_rows(&[$(include_str!(concat!("../errors/", $file, ".toml"))),*])
                    });
                    &ROWS
                })* }
            }
        }
    };
}

places! {
    EngineExit "engine-exit" "The last message of a dockerd that does not start, or of systemd about it" ["unit", "config"] ["engine-exit"];
    ContainerdExit "containerd-exit" "The last message of a containerd that does not start" ["unit", "config"] ["containerd-exit"];
    Component "component" "The error with which the swarm component of an engine ends" [] ["component"];
    Join "join" "The error with which a join ends" [] ["join"];
    Request "request" "The answer to a request about the swarm or its nodes" [] ["request"];
    Deployment "deployment" "The answer to a request that creates or changes a service, secret or config" [] ["deployment"];
    Pull "pull" "The error with which the pull of an image ends" [] ["pull"];
    TaskStart "task-start" "The error of a task whose container does not start"
        ["service", "image", "mounted_at", "config", "program_on_node", "command_option", "command_line", "each_bind", "each_network", "each_port"] ["task-start-host", "task-start"];
    Health "health" "The output of a health check that fails" ["service"] ["health"];
    ProgramExit "program-exit" "A line with which a program in a container ends" ["service"]
        ["program-exit", "program-exit-data", "program-exit-members", "program-exit-settings"];
    Program "program" "An error that a program may survive; it counts in its last five lines" ["service"] ["program-peers", "program"];
    AppCluster "app-cluster" "A line of a member of an application's cluster that runs without the others" [] ["app-cluster"];
    Nifi "nifi" "A line of a NiFi node about its place in its cluster" ["service"] ["nifi"];
    EngineLog "engine-log" "An error line of dockerd that needs no finding of its own" [] ["engine-log"];
    Command "command" "A command after `$ `, and a line of its output that means something else after other commands" ["service"] ["command"];
    Output "output" "What commands, proxies and the logs of hosts show; `explain` looks here first" ["service"]
        ["output-client", "output-tools", "output-stack", "output-swarm", "output-engine", "output-health", "output-container", "output-task", "output-network", "output-proxy", "output-host", "output-program"];
    Symptom "symptom" "What programs of all kinds write; `explain` looks here last" ["service"] ["symptom-cut", "symptom-members", "symptom-connection", "symptom-program", "symptom-common", "symptom", "symptom-wrapper"];
    Context "context" "Words around a pasted error that show its place" ["cause", "remedy"] ["context"];
    Sign "sign" "Words by which checks recognise a class of errors" ["file", "why", "managers", "have", "are", "know", "reject", "times"] ["sign"];
}

impl ErrorSource {
    /// Whether a program in a container wrote the text, so that its values are only claims.
    pub fn is_of_program(self) -> bool {
        matches!(
            self,
            Self::Health | Self::ProgramExit | Self::Program | Self::AppCluster | Self::Nifi
        )
    }
}
