//! Masks secrets in events, answers and files. It goes by the keys of their JSON, so a new field is masked without a line here.

use std::borrow::Cow;

use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

use super::Secrets;

/// The keys of names and of fixed words. Their values are never masked.
const NAMES: &str = "address application by client cluster cut database directory from holder id kind lab machine name new_leader node \
    nodes phase place proxy scenario scope service source state status table transport uid wall";

/// The keys of messages. `before` and `after` have one if an event's payload is only a text.
const MESSAGES: &str = "after answers before down error last_lines lost mend mended outcome output said seen stopped unknown unseen why";

/// The keys of texts in which a scenario looks for words.
const SEARCHED: &str = "body output text";

/// Stands between a masked text and the words of the scenario that the mask covers.
const COVERED: &str = "masked text has: ";

impl Secrets {
    /// Returns any data without secrets in its texts.
    pub fn in_data<T: Serialize + DeserializeOwned>(&self, data: T) -> T {
        self.changed(&data, |_| true).unwrap_or(data)
    }

    /// Returns the text of a file without secrets. A line stays as it is if the file would not be valid with its mask.
    pub fn in_file(&self, text: &str, is_valid: impl Fn(&str) -> bool) -> String {
        match self.in_text(text) {
            Cow::Borrowed(_) => return text.to_owned(),
            Cow::Owned(masked) if is_valid(&masked) => return masked,
            Cow::Owned(_) => {}
        }
        let mut lines: Vec<_> = text.split_inclusive('\n').map(Cow::Borrowed).collect();
        for (index, line) in text.split_inclusive('\n').enumerate() {
            lines[index] = self.in_text(line);
            if lines[index] != line && !is_valid(&lines.concat()) {
                lines[index] = Cow::Borrowed(line);
            }
        }
        lines.concat()
    }

    /// Masks each text that can be changed. A text that stands for a variant of a type cannot, and `is_same` can refuse others. Returns
    /// `None` if the data has no secret.
    pub fn changed<T: Serialize + DeserializeOwned>(
        &self,
        data: &T,
        is_same: impl Fn(&T) -> bool,
    ) -> Option<T> {
        if self.is_empty() {
            return None;
        }
        let mut json = serde_json::to_value(data).ok()?;
        let mut changes = Vec::new();
        self.find_changes(&json, "", &mut Vec::new(), &mut changes);
        if changes.is_empty() {
            return None;
        }
        for (pointer, masked) in changes {
            let text = std::mem::replace(json.pointer_mut(&pointer)?, masked.into());
            if !T::deserialize(&json).is_ok_and(|masked| is_same(&masked)) {
                *json.pointer_mut(&pointer)? = text;
            }
        }
        T::deserialize(&json).ok()
    }

    /// Collects the JSON pointer of each text that has a secret, with the masked text. `key` is the last key on the `path` to `json`.
    fn find_changes(&self, json: &Value, key: &str, path: &mut Vec<String>, all: &mut Vec<(String, String)>) {
        let mut enter = |step: String, key: &str, json: &Value| {
            path.push(step);
            self.find_changes(json, key, path, all);
            path.pop();
        };
        match json {
            Value::Object(fields) => fields.iter().for_each(|(key, it)| enter(key.clone(), key, it)),
            Value::Array(items) => {
                items.iter().enumerate().for_each(|(at, it)| enter(at.to_string(), key, it));
            }
            Value::String(text) => {
                if let Some(masked) = self.in_field(key, text) {
                    let steps =
                        path.iter().flat_map(|it| ["/".into(), it.replace('~', "~0").replace('/', "~1")]);
                    all.push((steps.collect(), masked));
                }
            }
            _ => {}
        }
    }

    fn in_field(&self, key: &str, text: &str) -> Option<String> {
        let is_among = |keys: &str| keys.split(' ').any(|known| known == key);
        let Cow::Owned(mut masked) =
            (if is_among(MESSAGES) { self.in_message(text) } else { self.in_text(text) })
        else {
            return None;
        };
        // The scenario has these words anyway, and its expectations must still find them.
        for wanted in self.wanted.iter().filter(|wanted| is_among(SEARCHED) && text.contains(*wanted)) {
            let wanted = self.in_text(wanted);
            if !masked.contains(&*wanted) {
                masked = format!("{masked} ({COVERED}{wanted})");
            }
        }
        (!is_among(NAMES)).then_some(masked)
    }
}
