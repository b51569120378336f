//! Errors of making variants.

use netsplit_model::document::LoadError;

#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum VariantError {
    /// The scenario, or a policy that it names, cannot be read.
    #[error(transparent)]
    #[diagnostic(transparent)]
    Load(#[from] LoadError),
    #[error("`{key}` cannot be varied: {why}")]
    #[diagnostic(help("{help}"))]
    Nowhere { key: String, why: String, help: String },
    /// The edited file is not a valid scenario or policy.
    #[error("{set}")]
    Level {
        /// The key and the level, in a sentence.
        set: Box<str>,
        #[source]
        #[diagnostic_source]
        source: LoadError,
    },
}

impl VariantError {
    pub(super) fn nowhere(key: &str, why: &str, help: String) -> Self {
        Self::Nowhere { key: key.to_owned(), why: why.to_owned(), help }
    }
}
