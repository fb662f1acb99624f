//! How a program can run while the cause of its error is still being repaired.

/// The id of a row, and what lets its program run in spite of that error. It has to be right for any configuration.
const WORKAROUNDS: [(&str, &str); 1] = [(
    "program-exit/haproxy-server-unresolved",
    "HAProxy starts and uses its other servers if you add a section resolvers docker with nameserver dns 127.0.0.11:53, \
     and set default-server resolvers docker init-addr last,libc,none",
)];

/// The workaround for the error of this row, if it has one.
#[doc(hidden)]
pub fn workaround(row_id: &str) -> Option<&'static str> {
    let (_, advice) = WORKAROUNDS.iter().find(|(id, _)| *id == row_id)?;
    Some(advice)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ErrorSource;

    #[test]
    fn each_belongs_to_a_row() {
        let rows = ErrorSource::ProgramExit.rows();
        for (id, _) in WORKAROUNDS {
            assert!(rows.iter().any(|row| row.id == id), "{id}");
        }
    }
}
