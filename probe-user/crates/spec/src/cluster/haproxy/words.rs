//! Splits the lines of `haproxy.cfg` into words, with the values of variables, and leaves out the branches of `.if` that do not apply.

use std::{collections::BTreeMap, iter::Peekable, str::Chars};

/// `HAProxy`'s environment.
#[derive(Default)]
pub(super) struct Variables {
    pub(super) values: BTreeMap<String, String>,
    /// Whether `values` has all variables of the process. Otherwise, a variable without a value stays in the text.
    pub(super) is_complete: bool,
}

impl Variables {
    /// Splits a line as `HAProxy` does: at spaces, with quotes and backslashes, up to a comment. Variables count in double quotes.
    pub(super) fn words(&self, line: &str) -> Vec<String> {
        let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
        let mut rest = line.chars().peekable();
        while let Some(one) = rest.next() {
            match (quote, one) {
                (None, '#') => break,
                (None, space) if space.is_whitespace() => words.extend(word.take()),
                (None, '"' | '\'') => {
                    quote = Some(one);
                    word.get_or_insert_default();
                }
                (Some(begin), end) if begin == end => quote = None,
                (None | Some('"'), '\\') => word.get_or_insert_default().extend(rest.next()),
                (Some('"'), '$') => {
                    for (index, part) in self.value(&mut rest).into_iter().enumerate() {
                        words.extend(word.take_if(|_| index > 0));
                        word.get_or_insert_default().push_str(&part);
                    }
                }
                (_, other) => word.get_or_insert_default().push(other),
            }
        }
        words.extend(word);
        words
    }

    /// Replaces the variables in an address. There, they also count without quotes.
    pub(super) fn expand(&self, address: &str) -> String {
        let (mut text, mut rest) = (String::new(), address.chars().peekable());
        while let Some(one) = rest.next() {
            if one == '$' {
                text += &self.value(&mut rest).concat();
            } else {
                text.push(one);
            }
        }
        text
    }

    /// Reads what follows a `$`: `NAME`, `{NAME}`, `{NAME-DEFAULT}` or `{NAME[*]}`. Only the last form yields several words.
    fn value(&self, rest: &mut Peekable<Chars<'_>>) -> Vec<String> {
        let term: String = if rest.next_if_eq(&'{').is_some() {
            rest.by_ref().take_while(|one| *one != '}').collect()
        } else {
            std::iter::from_fn(|| rest.next_if(|one| one.is_ascii_alphanumeric() || *one == '_')).collect()
        };
        let (name, default) = term.split_once('-').map_or((&*term, None), |(name, text)| (name, Some(text)));
        let list = name.strip_suffix("[*]");
        match self.values.get(list.unwrap_or(name)).map(String::as_str).or(default) {
            Some(value) if list.is_some() => value.split_whitespace().map(str::to_owned).collect(),
            Some(value) => vec![value.to_owned()],
            None if self.is_complete => Vec::new(),
            None => vec![format!("${{{term}}}")],
        }
    }

    /// Evaluates the condition of `.if` or `.elif`. Returns `None` if it depends on how `HAProxy` was built, or has groups.
    fn holds(&self, condition: &str) -> Option<bool> {
        let all = |terms: &str| terms.split("&&").try_fold(true, |all, term| Some(self.term(term)? && all));
        condition.split("||").try_fold(false, |any, terms| Some(all(terms)? || any))
    }

    fn term(&self, term: &str) -> Option<bool> {
        let term = term.trim();
        if let Some(negated) = term.strip_prefix('!') {
            return self.term(negated).map(|holds| !holds);
        }
        let Some((predicate, arguments)) = term.strip_suffix(')').and_then(|term| term.split_once('('))
        else {
            return if term.is_empty() {
                Some(false)
            } else {
                term.parse::<i64>().ok().map(|number| number != 0)
            };
        };
        match (predicate, arguments.split_once(',')) {
            ("defined", None) if self.values.contains_key(arguments) => Some(true),
            ("defined", None) => self.is_complete.then_some(false),
            _ if arguments.contains("${") => None,
            ("streq", Some((one, other))) => Some(one == other),
            ("strneq", Some((one, other))) => Some(one != other),
            _ => None,
        }
    }
}

/// The `.if` blocks around a line, from the outermost one.
#[derive(Default)]
pub(super) struct Blocks(Vec<Branch>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Branch {
    Taken,
    /// No branch was taken so far.
    Open,
    /// An earlier branch was taken, or the whole block is left out.
    Closed,
}

impl Blocks {
    /// Returns whether `HAProxy` reads the lines at this place.
    pub(super) fn apply(&self) -> bool {
        self.0.last().is_none_or(|branch| *branch == Branch::Taken)
    }

    /// Follows a directive such as `.if`. Returns `false` if its condition cannot be evaluated. Its branch is then taken.
    pub(super) fn follow(&mut self, directive: &str, condition: &str, variables: &Variables) -> bool {
        match directive {
            ".if" => self.0.push(if self.apply() { Branch::Open } else { Branch::Closed }),
            ".elif" | ".else" => {}
            ".endif" => {
                self.0.pop();
                return true;
            }
            _ => return true,
        }
        let Some(branch) = self.0.last_mut() else { return true };
        if *branch != Branch::Open {
            *branch = Branch::Closed;
            return true;
        }
        let holds = if directive == ".else" { Some(true) } else { variables.holds(condition) };
        if holds != Some(false) {
            *branch = Branch::Taken;
        }
        holds.is_some()
    }
}
