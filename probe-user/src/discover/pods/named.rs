//! What the operator names on the command line: a target, the pods with some labels, or a project of Compose.

use std::{fmt, str::FromStr};

use netsplit_spec::cluster::{Pod, Target, TargetError};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Named {
    Target(Target),
    /// `pods:[NAMESPACE/]SELECTOR`, with a selector as for `kubectl get pods --selector`.
    Pods {
        namespace: Option<String>,
        selector: String,
    },
    /// `compose:PROJECT`.
    Compose(String),
}

impl Named {
    /// Returns the target, unless it is in Kubernetes.
    pub(in crate::discover) fn without_kubectl(&self) -> Option<&Target> {
        match self {
            Self::Target(Target::Pod(_)) | Self::Pods { .. } | Self::Compose(_) => None,
            Self::Target(target) => Some(target),
        }
    }

    pub(in crate::discover) fn project(&self) -> Option<&str> {
        if let Self::Compose(project) = self { Some(project) } else { None }
    }
}

impl FromStr for Named {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(project) = text.strip_prefix("compose:") {
            let is_name = !project.is_empty()
                && project.chars().all(|one| one.is_ascii_alphanumeric() || "_-.".contains(one));
            let wrong = || {
                format!("`{project}` is not the name of a project: write one that `docker compose ls` prints")
            };
            return is_name.then(|| Self::Compose(project.to_owned())).ok_or_else(wrong);
        }
        let Some(rest) = text.strip_prefix("pods:") else {
            return text.parse().map(Self::Target).map_err(|error| match error {
                TargetError::BadPod(pod) if pod.contains('=') => {
                    format!("`{pod}` is not a pod: write `pods:{pod}` for the pods with these labels")
                }
                TargetError::Unknown(_) => format!("{error}; `pods:[NAMESPACE/]SELECTOR` names several pods, and `compose:PROJECT` several containers"),
                _ => error.to_string(),
            });
        };
        // The key of a label can have a `/`, too. The part before it is a domain, and a namespace has no dot.
        let (namespace, selector) = match rest.split_once('/') {
            Some((first, selector)) if Pod::is_name(first) && !first.contains('.') => (Some(first), selector),
            _ => (None, rest),
        };
        if selector.trim().is_empty() || selector.starts_with('/') {
            return Err(format!(
                "`{text}` has no selector: write `pods:[NAMESPACE/]KEY=VALUE`, with a label that `kubectl get pods --show-labels` prints"
            ));
        }
        Ok(Self::Pods { namespace: namespace.map(str::to_owned), selector: selector.to_owned() })
    }
}

impl fmt::Display for Named {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Target(target) => target.fmt(f),
            Self::Compose(project) => write!(f, "compose:{project}"),
            Self::Pods { namespace: Some(namespace), selector } => write!(f, "pods:{namespace}/{selector}"),
            Self::Pods { namespace: None, selector } => write!(f, "pods:{selector}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_is_told_from_the_prefix_of_a_label() {
        for (text, namespace, selector) in [
            ("pods:app=pg", None, "app=pg"),
            ("pods:shop/app=pg", Some("shop"), "app=pg"),
            ("pods:cnpg.io/cluster=x", None, "cnpg.io/cluster=x"),
            ("pods:shop/cnpg.io/cluster=x", Some("shop"), "cnpg.io/cluster=x"),
            ("pods:app=pg,cnpg.io/cluster=x", None, "app=pg,cnpg.io/cluster=x"),
            ("pods:shop/role in (a, b),!x.io/y", Some("shop"), "role in (a, b),!x.io/y"),
        ] {
            let named: Named = text.parse().expect("pods");
            assert_eq!(
                named,
                Named::Pods { namespace: namespace.map(str::to_owned), selector: selector.to_owned() }
            );
            assert_eq!(named.to_string(), text);
        }
        for (text, fix) in [
            ("pods:", "KEY=VALUE"),
            ("pods:shop/", "KEY=VALUE"),
            ("pods:/app=pg", "KEY=VALUE"),
            ("pod:shop/app=pg", "`pods:shop/app=pg`"),
            ("app=pg", "`pods:[NAMESPACE/]SELECTOR`"),
        ] {
            let error = text.parse::<Named>().expect_err("no pods");
            assert!(error.contains(fix), "{error}");
        }
    }
}
