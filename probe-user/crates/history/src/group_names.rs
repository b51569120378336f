//! Says which group of a system a sentence is about.

use netsplit_spec::system::Word;

/// Joins what was found in each group. What was not found in all has the name of its group.
pub fn named_by_group(each: &[(Option<Word>, Vec<String>)]) -> Vec<String> {
    let mut all = Vec::new();
    for (name, found) in each {
        for one in found {
            let name = name.filter(|_| each.iter().any(|(_, other)| !other.contains(one)));
            let one = name.map_or_else(|| one.clone(), |name| format!("group {name}: {one}"));
            if !all.contains(&one) {
                all.push(one);
            }
        }
    }
    all
}
