//! A text that is prepared once for many patterns.

use std::borrow::Cow;
use std::cell::OnceCell;

pub struct Text<'t> {
    pub(crate) given: Form<'t>,
    /// The text joined into one line, if it has several.
    pub(crate) unwrapped: Option<Form<'t>>,
}

impl<'t> Text<'t> {
    /// A text that a terminal or an editor may have wrapped.
    pub fn of(text: &'t str) -> Self {
        let unwrapped = text
            .contains('\n')
            .then(|| text.split_whitespace().collect::<Vec<_>>().join(" "));
        Self {
            given: Form::new(text.into()),
            unwrapped: unwrapped.map(|line| Form::new(line.into())),
        }
    }

    /// A line as its program wrote it.
    pub fn line(text: &'t str) -> Self {
        Self {
            given: Form::new(text.into()),
            unwrapped: None,
        }
    }
}

/// One form of a text. It is put in lower case only when a pattern needs that.
pub(crate) struct Form<'t> {
    pub(crate) written: Cow<'t, str>,
    lower: OnceCell<String>,
}

impl<'t> Form<'t> {
    fn new(written: Cow<'t, str>) -> Self {
        Self {
            written,
            lower: OnceCell::new(),
        }
    }

    pub(crate) fn lower(&self) -> &str {
        self.lower.get_or_init(|| self.written.to_ascii_lowercase())
    }
}
