//! Validates JSON with check-jsonschema. A Rust validator would add features to crates of the product,
//! which Cargo would then compile twice.

use crate::consumer::ran;
use crate::fetched;
use std::process::Command;

/// Why no document can be validated here.
pub fn missing() -> Option<String> {
    if fetched("python/check_jsonschema").is_dir() {
        return None;
    }
    Some("no check-jsonschema; `cargo xtask test` installs it".to_owned())
}

/// Returns the validator's complaints if the document does not follow the schema.
pub fn validate(schema: &str, document: &str) -> Result<(), String> {
    let schema_file = tempfile::NamedTempFile::with_suffix(".json").unwrap();
    std::fs::write(&schema_file, schema).unwrap();

    let mut validator = Command::new("python3");
    validator.env("PYTHONPATH", fetched("python"));
    validator.args(["-m", "check_jsonschema", "--no-cache", "--schemafile"]);
    ran(validator.arg(schema_file.path()).arg("-"), document).map(drop)
}
