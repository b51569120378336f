//! The signs that a line names the reason of a phase. Each counts the same, and none knows a product.

/// The levels of a warning or worse, as one of a line's first words. Some logs shorten them to a letter or a mark.
const ERRORS: &str = "w e c warn warning err error fatal panic critical crit alert";

/// The beginnings of words with which a program says that something does not work. A space ends a whole word.
const REFUSALS: &str = "no |not |non |cannot|can't|unable|fail |failed|failing|abort|cancel|refus|reject|denied|disabled|invalid|wrong|\
    exceed|too |full |missing|paused|suspend|waits |killed|corrupt";

/// The beginnings of words about the choice of a leader.
const OF_TAKEOVERS: &str = "failover|promot|elect|quorum|majority|vote|candidate";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sign {
    /// Its level is that of a warning, or worse.
    IsAnError,
    /// It says that something does not work.
    Refuses,
    /// Its source decides in this phase: the server that chooses leaders, the leader, or the system's own check.
    IsOfTheDecider,
    /// It speaks of a takeover.
    IsAboutATakeover,
    /// Its source said it once.
    CameOnce,
    /// Its source had nothing else to say for the rest of the phase.
    IsTheLastWord,
}

/// Returns the signs that the words of a line have.
pub(super) fn in_text(line: &str) -> Vec<Sign> {
    let is_level = |word: &str| ERRORS.split(' ').any(|level| level.eq_ignore_ascii_case(word));
    let of_postgres = line.split_once(":  ").and_then(|(head, _)| head.rsplit(' ').next());
    let first_words = words(line).filter(|word| !word.contains(char::is_numeric)).take(2);
    let mut signs = Vec::new();
    if line.starts_with('#') || first_words.chain(of_postgres).any(is_level) {
        signs.push(Sign::IsAnError);
    }
    if refuses(line) {
        signs.push(Sign::Refuses);
    }
    if is_about_a_takeover(line) {
        signs.push(Sign::IsAboutATakeover);
    }
    signs
}

/// A path can have a product's name, such as `pg_auto_failover`.
pub(super) fn is_about_a_takeover(line: &str) -> bool {
    line.split(' ').any(|token| !token.contains('/') && has_any(token, OF_TAKEOVERS))
}

pub(super) fn refuses(line: &str) -> bool {
    has_any(line, REFUSALS)
}

fn has_any(line: &str, beginnings: &str) -> bool {
    let spaced = format!(" {} ", words(line).collect::<Vec<_>>().join(" ")).to_lowercase();
    beginnings.split('|').any(|beginning| spaced.contains(&format!(" {beginning}")))
}

fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split(|letter: char| !letter.is_alphanumeric() && letter != '\'').filter(|word| !word.is_empty())
}

/// Returns whether a line with these signs is worth a place in a summary.
pub(super) fn are_telling(signs: &[Sign]) -> bool {
    let has = |sign| signs.contains(&sign);
    has(Sign::IsAnError) || has(Sign::Refuses) || has(Sign::IsOfTheDecider) && has(Sign::IsTheLastWord)
}
