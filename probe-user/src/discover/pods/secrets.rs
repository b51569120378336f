//! The Secrets in which operators keep the login of applications.

use serde_json::Value;

/// A Secret, and the database of its user if the Secret may not name that.
pub(super) type Secret = (String, Option<String>);

/// Returns the Secrets to try for a pod. `object` reads an object by its kind and its name, and returns `null` if the user may not.
pub(super) fn secrets_of(pod: &Value, object: impl Fn(&str, &str) -> Value) -> Vec<Secret> {
    let labels = &pod["metadata"]["labels"];
    if let Some(name) = labels["cnpg.io/cluster"].as_str() {
        return vec![cloudnative_pg_secret(name, &object("clusters.postgresql.cnpg.io", name))];
    }
    // Percona's operator has the labels and the objects of Crunchy's.
    if let Some(name) = labels["postgres-operator.crunchydata.com/cluster"].as_str() {
        return crunchy_secrets(name, &object("postgresclusters.postgres-operator.crunchydata.com", name));
    }
    if let Some(name) = labels["cluster-name"].as_str() {
        return zalando_secrets(name, &object("postgresqls.acid.zalan.do", name), pod);
    }
    Vec::new()
}

/// Returns the Secret that the cluster's `bootstrap` names, or else `CLUSTER-app`.
fn cloudnative_pg_secret(cluster_name: &str, cluster: &Value) -> Secret {
    let methods = ["recovery", "pg_basebackup", "initdb"].map(|method| &cluster["spec"]["bootstrap"][method]);
    let secret = methods.iter().find_map(|method| text(&method["secret"]["name"]));
    let database = methods.iter().find_map(|method| text(&method["database"]));
    (secret.unwrap_or_else(|| format!("{cluster_name}-app")), database)
}

/// Returns the Secret of each user that has a database, and then that of the default user.
fn crunchy_secrets(cluster_name: &str, cluster: &Value) -> Vec<Secret> {
    let mut secrets = Vec::new();
    for user in entries(&cluster["spec"]["users"]).filter(|user| user["databases"][0].is_string()) {
        if let Some(secret) = text(&user["secretName"]) {
            secrets.push((secret, None));
        } else if let Some(user_name) = user["name"].as_str() {
            secrets.push((format!("{cluster_name}-pguser-{user_name}"), None));
        }
    }
    // Without `users`, the only user is named after the cluster.
    secrets.push((format!("{cluster_name}-pguser-{cluster_name}"), None));
    secrets
}

/// Returns the Secret of each database's owner, and then that of the superuser.
fn zalando_secrets(cluster_name: &str, cluster: &Value, pod: &Value) -> Vec<Secret> {
    let of_superuser = superuser_secret(pod)
        .unwrap_or_else(|| format!("postgres.{cluster_name}.credentials.postgresql.acid.zalan.do"));
    let mut secrets = Vec::new();
    // The operator names all Secrets by one template, which begins with the user by default.
    if let Some((_, after_user)) = of_superuser.split_once('.')
        && let Some(owners) = cluster["spec"]["databases"].as_object()
    {
        for (database, owner) in owners {
            let Some(owner) = owner.as_str() else { continue };
            secrets.push((format!("{}.{after_user}", owner.replace('_', "-")), Some(database.clone())));
        }
    }
    secrets.push((of_superuser, None));
    secrets
}

/// Returns the Secret from which a pod of Zalando's operator gets the superuser's password.
fn superuser_secret(pod: &Value) -> Option<String> {
    let mut variables = entries(&pod["spec"]["containers"]).flat_map(|container| entries(&container["env"]));
    let password = variables.find(|variable| variable["name"] == "PGPASSWORD_SUPERUSER")?;
    text(&password["valueFrom"]["secretKeyRef"]["name"])
}

fn text(value: &Value) -> Option<String> {
    value.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

fn entries(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_operator_has_its_own_names() {
        let crunchy = "postgres-operator.crunchydata.com/cluster";
        for (label, spec, secret, database) in [
            ("cnpg.io/cluster", Value::Null, "db-app", None),
            (
                "cnpg.io/cluster",
                json!({"bootstrap": {"initdb": {"database": "shop", "secret": {"name": "mine"}}}}),
                "mine",
                Some("shop"),
            ),
            (crunchy, Value::Null, "db-pguser-db", None),
            (
                crunchy,
                json!({"users": [{"name": "postgres"}, {"name": "web", "databases": ["shop"]}]}),
                "db-pguser-web",
                None,
            ),
            ("cluster-name", Value::Null, "postgres.db.credentials.postgresql.acid.zalan.do", None),
            (
                "cluster-name",
                json!({"databases": {"shop": "web_app"}}),
                "web-app.db.credentials.postgresql.acid.zalan.do",
                Some("shop"),
            ),
        ] {
            let found =
                secrets_of(&json!({"metadata": {"labels": {label: "db"}}}), |_, _| json!({"spec": spec}));
            assert_eq!((&*found[0].0, found[0].1.as_deref()), (secret, database));
        }
    }
}
