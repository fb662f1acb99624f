//! Classifies a value by the last word of its name, such as the `HOST` in `DB_HOST`.

use super::forms::is_among;
use crate::names::{is_secret, words};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueKind {
    /// A secret or a login: not even a number is harmless.
    Secret,
    /// Names of hosts or of other objects.
    Host,
    /// One of the words that a program offers.
    Choice,
    /// A size, a duration or a count.
    Quantity,
    /// The name says nothing.
    Other,
}

const SECRET: &str = "code credentials hash hashes key keys licence license login otp passcode pepper pin pins salt salts secrets \
                      tokens u user users";
const HOST: &str = "addr address addresses addrs advertise alias aliases bind broker brokers cluster connect dns domain domains \
                    endpoint endpoints fqdn h host hostname hostnames hosts join listen listeners master masters member members \
                    name namespace network node nodename nodes peer peers proxy registry replset seeds server servers service \
                    stack target targets upstream uri url urls";
const CHOICE: &str = "arch backend bridge certresolver condition driver entrypoints env environment format image interface lang \
                      level locale method middlewares mode policy profile protocol provider region role roles runtime scheme \
                      stage strategy tag tier timezone type tz vendor version zone";
const QUANTITY: &str = "buffer bytes count delay gid interval limit max maxmemory memory millis min ms period seconds size \
                        timeout ttl uid";

impl ValueKind {
    /// `is_setting` recognizes further names whose values are not secret.
    pub(super) fn new(name: &str, is_setting: fn(&str) -> bool) -> Self {
        let words = words(name);
        let is_word = |word: &&String| !word.bytes().all(|byte| byte.is_ascii_digit());
        // Numbers at the end are ignored, so `DB_HOST_1` and `DB_HOST2` both end in `host`.
        let last = words
            .iter()
            .rfind(is_word)
            .map(|word| word.trim_end_matches(char::is_numeric));
        let ends_in = |list: &str| last.is_some_and(|last| is_among(list, last));

        if is_secret(name) || ends_in(SECRET) {
            Self::Secret
        } else if ends_in(HOST) {
            Self::Host
        } else if ends_in(QUANTITY) {
            Self::Quantity
        } else if ends_in(CHOICE) || is_setting(name) {
            Self::Choice
        } else {
            Self::Other
        }
    }

    /// Whether any plain word is harmless.
    pub(super) fn takes_words(self) -> bool {
        matches!(self, Self::Host | Self::Choice)
    }
}
