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
    pub(super) fn parse(tool: &str, arguments: JsonObject) -> Result<Self, String> {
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

        // Serde takes the only key of an object for the variant, as in `{"why": {"what": "web"}}`.
        serde_json::from_value(json!({ tool: arguments }))
            .map_err(|error| format!("cannot call {tool}: {error}"))
    }

    /// Tells the client how to ask for less if the answer had to be cut.
    pub(super) fn advice_if_cut(&self) -> &'static str {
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

struct Argument {
    name: &'static str,
    description: &'static str,
    is_required: bool,
}

fn required(name: &'static str, description: &'static str) -> Argument {
    Argument {
        name,
        description,
        is_required: true,
    }
}

fn optional(name: &'static str, description: &'static str) -> Argument {
    Argument {
        name,
        description,
        is_required: false,
    }
}

fn tool(name: &'static str, description: &'static str, arguments: &[Argument]) -> Tool {
    let mut properties = JsonObject::new();
    let mut required_names = Vec::new();
    for argument in arguments {
        let property = json!({"type": "string", "description": argument.description});
        properties.insert(argument.name.to_owned(), property);
        if argument.is_required {
            required_names.push(argument.name);
        }
    }

    let schema = json!({
        "type": "object",
        "properties": properties,
        "required": required_names,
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
            &[],
        ),
        tool(
            "why",
            "Follows one thing hop by hop, and gives the cause and the remedy. For a URL, each examined node may send one GET to the \
             swarm's published port. If the proxy forwards it and it fails, the GET is repeated at up to 4 tasks of each of up to 8 \
             backends. Do not pass a URL whose GET changes data.",
            &[
                required("what", "A service, stack or node, `:PORT`, or a URL"),
                optional("target", "`NAME:PORT` that this service connects to"),
            ],
        ),
        tool(
            "show",
            "All facts about one object. For a service: settings, last update, tasks, connections, limits, data, log and configs. \
             For a node: addresses, routes, MTUs, firewall and disks.",
            &[optional(
                "name",
                "A service, stack, node, network or volume; leave it out for a list",
            )],
        ),
        tool(
            "logs",
            "The end of the log of a service, or the warnings of a node's engine, with repeated lines folded.",
            &[
                required("name", "A service or node"),
                optional(
                    "containing",
                    "Only lines with this text, in any letter case",
                ),
            ],
        ),
        tool(
            "timeline",
            "Past outages, elections, crashes and updates.",
            &[
                optional(
                    "since",
                    "Such as `2h`, `03:00` (UTC) or RFC 3339; the default is 24h",
                ),
                optional("until", "The end, in the same forms"),
            ],
        ),
        tool(
            "explain",
            "Explains an error message, a log or the ID of a check.",
            &[required("text", "The text itself")],
        ),
        tool(
            "preflight",
            "Predicts what a change would break, without making it.",
            &[
                required("change", "`drain`, `reboot` or `upgrade`"),
                required("target", "The node, or the version of the engine"),
            ],
        ),
    ]
}
