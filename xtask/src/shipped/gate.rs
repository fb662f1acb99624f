//! The action and the example in the manual: the doctor decides the job, and the upload does not.

use super::yaml;
use serde_json::Value;
use std::{env, fs};

fn action() -> Value {
    yaml::parse(include_str!("../../../.github/actions/gate/action.yml"))
}

fn example() -> Value {
    let manual = include_str!("../../../docs/reference/gates.md");
    let (_, section) = manual.split_once("## GitHub").unwrap();
    let (_, block) = section.split_once("```yaml\n").unwrap();
    yaml::parse(block.split_once("```").unwrap().0)
}

fn is_upload(step: &Value) -> bool {
    let action = step["uses"].as_str().unwrap_or_default();
    action.contains("/upload-sarif@")
}

#[test]
fn only_the_upload_may_fail_without_failing_the_job() {
    let (action, example) = (action(), example());
    for steps in [&action["runs"], &example["jobs"]["examine"]].map(|job| &job["steps"]) {
        let steps = steps.as_array().unwrap();
        for step in steps {
            let may_fail = step.get("continue-on-error").is_some_and(|it| it == "true");
            assert_eq!(may_fail, is_upload(step), "{step}");
        }

        // Findings matter most after the doctor has failed the job.
        let upload = steps.iter().find(|step| is_upload(step)).unwrap();
        assert!(upload["if"].as_str().unwrap().contains("!cancelled()"));
    }
}

#[test]
fn a_failed_upload_is_a_warning() {
    let action = action();
    let steps = action["runs"]["steps"].as_array().unwrap();
    let upload = steps.iter().position(is_upload).unwrap();
    let (id, warning) = (steps[upload]["id"].as_str().unwrap(), &steps[upload + 1]);

    let condition = format!("${{{{ !cancelled() && steps.{id}.outcome == 'failure' }}}}");
    assert_eq!(warning["if"], condition);
    let script = warning["run"].as_str().unwrap();
    let output = xtask::command("bash").args(["-ec", script]).output();
    let output = output.unwrap();
    assert!(output.status.success());
    assert!(output.stdout.starts_with(b"::warning "));
}

#[test]
fn the_action_exits_as_the_doctor_does_and_offers_its_report() {
    let action = action();
    let script = action["runs"]["steps"][0]["run"].as_str().unwrap();
    for code in [0, 1, 3] {
        let folder = tempfile::tempdir().unwrap();
        let doctor = format!(
            r#"for word; do case $word in *=*) echo report >"${{word#*=}}";; esac; done; exit {code}"#
        );
        fs::write(folder.path().join("doctor"), doctor).unwrap();

        let mut bash = xtask::command("bash");
        bash.args(["-eo", "pipefail", "-c", script])
            .current_dir(folder.path())
            .env_clear()
            .env("PATH", env::var_os("PATH").unwrap())
            .env("COMMAND", "sh doctor")
            .env("RUNNER_TEMP", folder.path())
            .env("GITHUB_OUTPUT", "outputs")
            .env("GITHUB_STEP_SUMMARY", "summary");
        assert_eq!(bash.status().unwrap().code(), Some(code));

        let outputs = fs::read_to_string(folder.path().join("outputs")).unwrap();
        let sarif = outputs.trim().strip_prefix("sarif=").unwrap();
        assert_eq!(fs::read_to_string(sarif).unwrap(), "report\n");
    }
}

#[test]
fn the_released_inputs_keep_their_names_and_defaults() {
    let action = action();
    for (input, default) in [
        ("command", ""),
        ("api-only", "false"),
        ("stack", ""),
        ("deployed", ""),
        ("wait", "5m"),
        ("arguments", ""),
        ("upload-sarif", "true"),
    ] {
        assert_eq!(action["inputs"][input]["default"], default, "{input}");
        let steps = action["runs"].to_string();
        assert!(steps.contains(&format!("inputs.{input} ")), "{input}");
    }
}
