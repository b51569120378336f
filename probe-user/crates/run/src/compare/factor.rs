//! Reads `--vary KEY=A,B,…`: the factor and its levels.

use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A factor: a setting that the comparison varies.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Factor {
    /// The name of the setting, such as `action`, `ttl` or `step.2.wait`.
    pub key: String,
    /// The factor's levels: the values that the comparison gives to the setting. There are at least two, and all are different.
    pub levels: Vec<String>,
}

impl Factor {
    /// The key of the last factor in the comparison of a folder. Its levels are the scenarios.
    pub const SCENARIO: &'static str = "scenario";

    /// The key whose levels are the files of applications. The pool adds them to its runs.
    pub const APP: &'static str = "app";
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FactorError {
    #[error("`{0}` does not say which values to compare; write KEY=A,B as in action=drop,reset")]
    NoLevels(String),
    #[error("`{0}` has only one value; write at least two, with a comma between them")]
    TooFew(String),
    #[error("`{key}` is set to `{level}` twice; `--repeat` runs each combination several times")]
    Twice { key: String, level: String },
}

impl FromStr for Factor {
    type Err = FactorError;

    fn from_str(text: &str) -> Result<Self, FactorError> {
        let (key, levels) = text.split_once('=').ok_or_else(|| FactorError::NoLevels(text.to_owned()))?;
        let key = key.trim().to_owned();
        let levels = split(levels);
        if key.is_empty() {
            return Err(FactorError::NoLevels(text.to_owned()));
        }
        if levels.len() < 2 || levels.iter().any(String::is_empty) {
            return Err(FactorError::TooFew(text.to_owned()));
        }
        for (index, level) in levels.iter().enumerate() {
            if levels[..index].contains(level) {
                return Err(FactorError::Twice { key, level: level.clone() });
            }
        }
        Ok(Self { key, levels })
    }
}

/// Splits at commas, except within the brackets, braces and quotes of TOML values.
fn split(text: &str) -> Vec<String> {
    let (mut levels, mut depth, mut quote) = (vec![String::new()], 0_usize, None);
    for letter in text.chars() {
        match (letter, quote) {
            (',', None) if depth == 0 => {
                levels.push(String::new());
                continue;
            }
            ('[' | '{', None) => depth += 1,
            (']' | '}', None) => depth = depth.saturating_sub(1),
            ('"' | '\'', None) => quote = Some(letter),
            (_, Some(open)) if letter == open => quote = None,
            _ => {}
        }
        if let Some(last) = levels.last_mut() {
            last.push(letter);
        }
    }
    levels.iter().map(|level| level.trim().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_toml_values_with_commas_between() {
        for (text, key, levels) in [
            ("action=drop,reject, reset", "action", vec!["drop", "reject", "reset"]),
            ("ports=[5432,8008],[5432]", "ports", vec!["[5432,8008]", "[5432]"]),
            (
                "delay={ time = '1s', jitter = '1,5s' },{time='2s'}",
                "delay",
                vec!["{ time = '1s', jitter = '1,5s' }", "{time='2s'}"],
            ),
            ("step.2.wait=5s,50s", "step.2.wait", vec!["5s", "50s"]),
            ("description=\"a, b\",c", "description", vec!["\"a, b\"", "c"]),
        ] {
            let factor: Factor = text.parse().unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!(
                (factor.key.as_str(), factor.levels),
                (key, levels.iter().map(|&l| l.to_owned()).collect())
            );
        }
    }

    #[test]
    fn a_factor_without_two_different_levels_is_refused() {
        for bad in ["action", "=a,b", "action=", "action=drop", "action=drop,,reset", "action=drop,drop"] {
            assert!(bad.parse::<Factor>().is_err(), "{bad}");
        }
    }
}
