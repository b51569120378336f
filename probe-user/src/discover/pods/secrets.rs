//! The Secrets in which operators keep the login of applications.

use serde_json::Value;

/// A Secret, and the database of its user if the Secret may not name that.
pub(super) type Secret = (String, Option<String>);

/// Returns the Secrets to try for a pod. `object` reads an object by its kind and its name, and returns `null` if the user may not.
pub(super) fn secrets_of(pod: &Value, object: impl Fn(&str, &str) -> Value) -> Vec<Secret> {
    let label = |key: &str| pod["metadata"]["labels"][key].as_str();
    if let Some(name) = label("cnpg.io/cluster") {
        let cluster = object("clusters.postgresql.cnpg.io", name);
        let ways = ["recovery", "pg_basebackup", "initdb"].map(|way| &cluster["spec"]["bootstrap"][way]);
        let secret = ways.iter().find_map(|way| text(&way["secret"]["name"]));
        return vec![(
            secret.unwrap_or_else(|| format!("{name}-app")),
            ways.iter().find_map(|way| text(&way["database"])),
        )];
    }
    // Percona's operator has the labels and the objects of Crunchy's. Without `users`, the only one is named after the cluster.
    if let Some(name) = label("postgres-operator.crunchydata.com/cluster") {
        let cluster = object("postgresclusters.postgres-operator.crunchydata.com", name);
        let named = entries(&cluster["spec"]["users"]).filter(|user| user["databases"][0].is_string());
        let named = named.filter_map(|user| {
            text(&user["secretName"]).or_else(|| Some(format!("{name}-pguser-{}", user["name"].as_str()?)))
        });
        return named.chain([format!("{name}-pguser-{name}")]).map(|secret| (secret, None)).collect();
    }
    let Some(name) = label("cluster-name") else { return Vec::new() };
    // Zalando's operator names all Secrets by one template, which begins with the user by default.
    let mut variables = entries(&pod["spec"]["containers"]).flat_map(|container| entries(&container["env"]));
    let password = variables.find(|variable| variable["name"] == "PGPASSWORD_SUPERUSER");
    let of_superuser = password.and_then(|it| text(&it["valueFrom"]["secretKeyRef"]["name"]));
    let of_superuser =
        of_superuser.unwrap_or_else(|| format!("postgres.{name}.credentials.postgresql.acid.zalan.do"));
    let cluster = object("postgresqls.acid.zalan.do", name);
    let owners =
        cluster["spec"]["databases"].as_object().into_iter().flatten().filter_map(|(database, owner)| {
            let rest = of_superuser.split_once('.')?.1;
            Some((format!("{}.{rest}", owner.as_str()?.replace('_', "-")), Some(database.clone())))
        });
    owners.chain([(of_superuser.clone(), None)]).collect()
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
