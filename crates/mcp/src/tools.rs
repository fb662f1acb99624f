//! The tools as a client sees them, and their arguments.

use rmcp::model::{JsonObject, Tool, ToolAnnotations};
use serde::Deserialize;
use serde_json::json;

/// The longest argument other than a pasted text, in bytes.
const LONGEST_NAME: usize = 2 << 10;
const LONGEST_TEXT: usize = 1 << 20;

/// A call with valid arguments. None of them is ever a path or an option.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub(super) enum Call {
    Run {},
    Why {
        what: String,
        target: Option<String>,
    },
    Show {
        name: Option<String>,
    },
    Logs {
        name: String,
        containing: Option<String>,
    },
    Timeline {
        since: Option<String>,
        until: Option<String>,
    },
    Explain {
        text: String,
    },
    Preflight {
        change: Change,
        target: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Change {
    Drain,
    Reboot,
    Upgrade,
}

impl Call {
    pub(super) fn read(tool: &str, arguments: JsonObject) -> Result<Self, String> {
        for (name, value) in &arguments {
            let longest = if name == "text" {
                LONGEST_TEXT
            } else {
                LONGEST_NAME
            };
            if value.as_str().is_some_and(|text| text.len() > longest) {
                return Err(format!("{name} is longer than {longest} bytes"));
            }
        }
        serde_json::from_value(json!({ tool: arguments }))
            .map_err(|error| format!("cannot call {tool}: {error}"))
    }

    /// What to do about an answer that is cut.
    pub(super) fn narrowing(&self) -> &'static str {
        match self {
            Self::Run {} | Self::Why { .. } | Self::Preflight { .. } => {
                "Call `why` with one service or node."
            }
            Self::Show { .. } => "Call `show` with one service, or `logs` for its log.",
            Self::Logs { .. } => "Pass `containing` with a word to look for.",
            Self::Timeline { .. } => "Pass `since` and `until` for a shorter period.",
            Self::Explain { .. } => "Pass only the lines around the error.",
        }
    }
}

/// `required` says how many of the first arguments must be given.
fn tool(
    name: &'static str,
    description: &'static str,
    required: usize,
    arguments: &[(&str, &str)],
) -> Tool {
    let property = |(name, about): &(&str, &str)| {
        (
            (*name).to_owned(),
            json!({"type": "string", "description": about}),
        )
    };
    let schema = json!({
        "type": "object",
        "properties": JsonObject::from_iter(arguments.iter().map(property)),
        "required": Vec::from_iter(arguments.iter().take(required).map(|(name, _)| name)),
        "additionalProperties": false,
    });
    let annotations = ToolAnnotations::new()
        .read_only(true)
        .destructive(false)
        .idempotent(true)
        .open_world(false);
    Tool::new(
        name,
        description,
        schema.as_object().cloned().unwrap_or_default(),
    )
    .annotate(annotations)
}

pub(super) fn all() -> Vec<Tool> {
    vec![
        tool(
            "run",
            "Start here. Lists the root causes that the checks find, and the nodes and services of the swarm.",
            0,
            &[],
        ),
        tool(
            "why",
            "Follows one thing hop by hop, and gives the cause and the remedy. For a URL, each examined node may send one GET to the \
             swarm's published port. If the proxy forwards it and it fails, the GET is repeated at up to 4 tasks of each of up to 8 \
             backends. Do not pass a URL whose GET changes data.",
            1,
            &[
                ("what", "A service, stack or node, `:PORT`, or a URL"),
                ("target", "`NAME:PORT` that this service connects to"),
            ],
        ),
        tool(
            "show",
            "All facts about one object. For a service: settings, last update, tasks, connections, limits, data, log and configs. \
             For a node: addresses, routes, MTUs, firewall and disks.",
            0,
            &[(
                "name",
                "A service, stack, node, network or volume; leave it out for a list",
            )],
        ),
        tool(
            "logs",
            "The end of the log of a service, or the warnings of a node's engine, with repeated lines folded.",
            1,
            &[
                ("name", "A service or node"),
                (
                    "containing",
                    "Only lines with this text, in any letter case",
                ),
            ],
        ),
        tool(
            "timeline",
            "Past outages, elections, crashes and updates.",
            0,
            &[
                (
                    "since",
                    "Such as `2h`, `03:00` (UTC) or RFC 3339; the default is 24h",
                ),
                ("until", "The end, in the same forms"),
            ],
        ),
        tool(
            "explain",
            "Explains an error message, a log or the ID of a check.",
            1,
            &[("text", "The text itself")],
        ),
        tool(
            "preflight",
            "Predicts what a change would break, without making it.",
            2,
            &[
                ("change", "`drain`, `reboot` or `upgrade`"),
                ("target", "The node, or the version of the engine"),
            ],
        ),
    ]
}
