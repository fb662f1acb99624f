//! The headers that the docker command adds to its requests, such as the key for a proxy before the engine.
//!
//! Source: docker/cli `cli/command/cli_options.go`, `withCustomHeadersFromEnv`.

use super::endpoint::EndpointError;
use crate::host::files;
use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;

#[derive(Deserialize)]
struct Config {
    #[serde(rename = "HttpHeaders")]
    headers: BTreeMap<String, String>,
}

/// `variable` is `DOCKER_CUSTOM_HEADERS`, a line of CSV with `NAME=value`. It replaces the headers of config.json.
pub(super) fn of_docker_command(
    config: &Path,
    variable: Option<String>,
) -> Result<HeaderMap, EndpointError> {
    let path = config.join("config.json");
    let (source, pairs) = match variable {
        Some(line) => ("DOCKER_CUSTOM_HEADERS".into(), pairs_in(&line)),
        None => {
            let file = files::read(&path).ok().flatten();
            let config = file.and_then(|file| serde_json::from_slice::<Config>(&file.content).ok());
            (path, Some(config.map(|it| it.headers).unwrap_or_default()))
        }
    };

    let header = |(name, value): (String, String)| {
        let mut value = HeaderValue::try_from(value).ok()?;
        value.set_sensitive(true);
        Some((HeaderName::try_from(name.trim()).ok()?, value))
    };
    let headers = pairs.and_then(|pairs| pairs.into_iter().map(header).collect());
    headers.ok_or_else(|| EndpointError::File {
        path: source,
        what: "a header lacks a valid name or value".to_owned(),
    })
}

fn pairs_in(line: &str) -> Option<BTreeMap<String, String>> {
    let mut reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .from_reader(line.as_bytes());
    let record = reader.records().next()?.ok()?;
    let pairs = record.iter().map(|field| field.split_once('='));
    pairs
        .map(|pair| pair.map(|(name, value)| (name.to_owned(), value.to_owned())))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::of_docker_command;

    #[test]
    fn the_variable_replaces_the_file_and_no_value_is_printed() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(
            folder.path().join("config.json"),
            r#"{"HttpHeaders": {"X-Key": "tulip"}}"#,
        )
        .unwrap();
        let headers =
            |variable: Option<&str>| of_docker_command(folder.path(), variable.map(Into::into));

        let of_file = headers(None).unwrap();
        assert_eq!(of_file["x-key"], "tulip");
        assert!(!format!("{of_file:?}").contains("tulip"));
        let of_variable = headers(Some(r#"A=1,"B=2,3""#)).unwrap();
        assert_eq!(
            (of_variable.len(), of_variable["b"].as_bytes()),
            (2, &b"2,3"[..])
        );
        assert!(headers(Some("tulip")).is_err());
    }
}
