//! Compresses a file into the program while it is compiled. A run reads little of the megabyte of rows, remedies and schemas.

use proc_macro::{Literal, TokenStream};
use std::path::PathBuf;

/// `include_packed!("errors/", "join", ".toml")` is that file of the crate as a `&[u8]` for `rows::unpack`.
#[proc_macro]
pub fn include_packed(parts: TokenStream) -> TokenStream {
    // Between the quotes stand the parts of the path, which have no escapes.
    let name: String = parts.to_string().split('"').skip(1).step_by(2).collect();
    let path = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default()).join(&name);
    let code = match std::fs::read_to_string(&path) {
        Ok(text) => {
            let packed = Literal::byte_string(&miniz_oxide::deflate::compress_to_vec(text.as_bytes(), 6));
            // The unused constant makes cargo watch the file.
            format!("{{ const _: &str = include_str!({path:?}); {packed}.as_slice() }}")
        }
        Err(error) => format!("compile_error!({:?})", format!("cannot read {name}: {error}")),
    };
    code.parse().unwrap_or_default()
}
