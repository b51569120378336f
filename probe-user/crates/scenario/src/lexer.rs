//! Splits an expression into tokens with their positions.

use netsplit_spec::document::{NoSpan, time_span};

/// The error in an expression, and its position.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what}")]
pub struct ExpressionError {
    pub what: String,
    pub help: String,
    /// Its position in the text, in bytes.
    pub offset: usize,
    /// Its length in bytes.
    pub length: usize,
}

pub(crate) const UNITS: &str = "the units are `ms`, `s`, `m`, `h` and `d`";

/// A token and its position.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Token<'text> {
    pub(crate) symbol: Symbol<'text>,
    offset: usize,
    length: usize,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Symbol<'text> {
    Number(f64),
    /// Seconds.
    Span(f64),
    Word(&'text str),
    Plus,
    Minus,
    Times,
    Open,
    Close,
    /// A character that is not allowed in expressions.
    Other,
}

impl Token<'_> {
    pub(crate) fn error(&self, what: &str, help: &str) -> ExpressionError {
        ExpressionError {
            what: what.to_owned(),
            help: help.to_owned(),
            offset: self.offset,
            length: self.length,
        }
    }
}

pub(crate) struct Lexer<'text> {
    text: &'text str,
    offset: usize,
    peeked: Option<Token<'text>>,
}

impl<'text> Lexer<'text> {
    pub(crate) fn new(text: &'text str) -> Self {
        Self { text, offset: 0, peeked: None }
    }

    pub(crate) fn peek(&mut self) -> Result<Option<Token<'text>>, ExpressionError> {
        if self.peeked.is_none() {
            self.peeked = self.scan()?;
        }
        Ok(self.peeked)
    }

    pub(crate) fn next(&mut self) -> Result<Option<Token<'text>>, ExpressionError> {
        match self.peeked.take() {
            Some(token) => Ok(Some(token)),
            None => self.scan(),
        }
    }

    pub(crate) fn end_error(&self, what: &str, help: &str) -> ExpressionError {
        ExpressionError { what: what.to_owned(), help: help.to_owned(), offset: self.text.len(), length: 0 }
    }

    fn scan(&mut self) -> Result<Option<Token<'text>>, ExpressionError> {
        let rest = &self.text[self.offset..];
        self.offset += rest.len() - rest.trim_start().len();
        let rest = rest.trim_start();
        let Some(first) = rest.chars().next() else { return Ok(None) };
        if let Some(span) = self.span(rest)? {
            return Ok(Some(span));
        }
        let symbol = match first {
            '+' => Symbol::Plus,
            '-' => Symbol::Minus,
            '*' => Symbol::Times,
            '(' => Symbol::Open,
            ')' => Symbol::Close,
            '0'..='9' | '.' => return self.number(rest).map(Some),
            'a'..='z' | 'A'..='Z' | '_' => {
                let word = prefix(rest, |c| c.is_ascii_alphanumeric() || c == '_');
                return Ok(Some(self.token(Symbol::Word(word), word.len())));
            }
            _ => Symbol::Other,
        };
        Ok(Some(self.token(symbol, first.len_utf8())))
    }

    /// Reads all up to the next operator as one time span, if it is one.
    fn span(&mut self, rest: &'text str) -> Result<Option<Token<'text>>, ExpressionError> {
        let text = prefix(rest, |c| !"+-*()".contains(c)).trim_end();
        if text.parse::<f64>().is_ok() {
            return Ok(None);
        }
        let place = Token { symbol: Symbol::Other, offset: self.offset, length: text.len() };
        match time_span(text) {
            Ok(_)
                if text
                    .split(',')
                    .skip(1)
                    .any(|behind| prefix(behind, |c| c.is_ascii_digit()).len() == 3) =>
            {
                Err(place.error(
                    "the comma may separate thousands or a fraction",
                    "leave it out, or write a point",
                ))
            }
            Ok(span) => Ok(Some(self.token(Symbol::Span(span.as_secs_f64()), text.len()))),
            Err(why @ NoSpan::TooLong) => Err(place.error(&why.to_string(), &why.fix())),
            Err(_) => Ok(None),
        }
    }

    fn number(&mut self, rest: &'text str) -> Result<Token<'text>, ExpressionError> {
        let digits = prefix(rest, |c| c.is_ascii_digit() || c == '.');
        let unit = prefix(&rest[digits.len()..], |c| c.is_ascii_alphabetic());
        let place = |offset, length| Token { symbol: Symbol::Other, offset, length };
        let Ok(value) = digits.parse::<f64>() else {
            let place = place(self.offset, digits.len());
            return Err(place.error("not a number", "write digits with at most one point, as in 1.5s"));
        };
        let symbol = match unit {
            "" => Symbol::Number(value),
            "ms" => Symbol::Span(value / 1e3),
            "s" => Symbol::Span(value),
            "m" => Symbol::Span(value * 60.0),
            "h" => Symbol::Span(value * 3600.0),
            _ => {
                let place = place(self.offset + digits.len(), unit.len());
                return Err(place.error("unknown unit", UNITS));
            }
        };
        Ok(self.token(symbol, digits.len() + unit.len()))
    }

    fn token(&mut self, symbol: Symbol<'text>, length: usize) -> Token<'text> {
        let offset = self.offset;
        self.offset += length;
        Token { symbol, offset, length }
    }
}

fn prefix(text: &str, belongs: impl Fn(char) -> bool) -> &str {
    let end = text.find(|c| !belongs(c)).unwrap_or(text.len());
    &text[..end]
}
